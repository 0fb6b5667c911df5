// Pieces that show bytes: a line that opens, hex, text where it is text.
import { useSignal } from "@preact/signals";
import { parse, pretty } from "../base/json.ts";

// One line that opens; indented where it is JSON.
export function Folded({ text }: { text: string }) {
  const open = useSignal(false);
  const whole = () => {
    try {
      parse(text);
      return pretty(text);
    } catch {
      return text;
    }
  };
  return (
    <details class="folded" onToggle={(e) => (open.value = e.currentTarget.open)}>
      <summary>{text.slice(0, 300)}</summary>
      {open.value && <pre>{whole()}</pre>}
    </details>
  );
}

// As text where it is UTF-8. Of a part the last character may be cut: it is left out.
export function textOf(bytes: Uint8Array, isPart = false): string | undefined {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes, { stream: isPart });
  } catch {
    return undefined;
  }
}

// Offset, sixteen bytes, and what of them is text.
export function hexDump(data: Uint8Array): string {
  const out: string[] = [];
  for (let i = 0; i < data.length; i += 16) {
    const row = data.subarray(i, i + 16);
    const digits = Array.from(row, (b, j) => b.toString(16).padStart(2, "0") + (j === 7 ? " " : "")).join(" ");
    const letters = Array.from(row, (b) => (b >= 32 && b < 127 ? String.fromCharCode(b) : "·")).join("");
    out.push(`${i.toString(16).padStart(8, "0")}  ${digits.padEnd(49)} ${letters}`);
  }
  return out.join("\n");
}
