// Named values as horizontal bars, each with its number beside it.
export interface Bar {
  label: string;
  text: string; // the value as it is shown
  value: number;
}

export function Bars({ bars, name }: { bars: Bar[]; name: string }) {
  const most = Math.max(...bars.map((b) => Math.abs(b.value)), 1e-300);
  return (
    <ul class="tally" aria-label={name} style={{ "--bars": bars.length }}>
      {bars.map(({ label, text, value }, i) => (
        <li key={i}>
          <span class="tally-label" title={label}>{label === "" ? "\u00a0" : label}</span>
          <span class="tally-line" aria-hidden="true"><i class={value < 0 ? "below" : undefined} style={{ width: `${(100 * Math.abs(value)) / most}%` }} /></span>
          <b class="num">{text}</b>
        </li>
      ))}
    </ul>
  );
}
