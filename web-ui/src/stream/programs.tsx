// The programs of manual/programs.md, with this server's address, this stream and an event that fits it.
import { useSignal } from "@preact/signals";
import programs from "manual:programs";
import type { Json } from "../base/json.ts";
import { Link } from "../base/router.tsx";
import { origin } from "../server/api.ts";
import { Choice } from "../ui/choice.tsx";
import { Copy } from "../ui/copy.tsx";

// An example event has these where a program computes a value.
export interface Marks {
  id: string;
  time: string;
}
const marks: Marks = { id: "\0id", time: "\0time" };

const languages = {
  js: { run: "node send.mjs", id: "randomUUID()", time: "new Date().toISOString()", object: "", yes: "true", none: "null" },
  python: { run: "python3 send.py", id: "str(uuid.uuid4())", time: "int(time.time() * 1000)", object: "", yes: "True", none: "None" },
  go: { run: "go run send.go", id: "newID()", time: "time.Now()", object: "map[string]any", yes: "true", none: "nil" },
};
type Language = keyof typeof languages;

function source(value: Json, language: Language): string {
  const words = languages[language];
  if (value === marks.id) return words.id;
  if (value === marks.time) return words.time;
  if (value === true) return words.yes;
  if (value === null) return words.none;
  if (typeof value !== "object") return JSON.stringify(value);
  return `${words.object}{${Object.entries(value)
    .map(([name, member]) => `${JSON.stringify(name)}: ${source(member as Json, language)}`)
    .join(", ")}}`;
}

export function Programs({ path, example }: { path: string; example: (marks: Marks) => Json }) {
  const language = useSignal<Language>("js");
  const program = programs[language.value]
    .replace("http://127.0.0.1:8080/v1/streams/orders/events", () => origin + path)
    .replace(/(?<=return ).*"event_id".*\}/, () => source(example(marks), language.value));
  return (
    <section class="panel programs" aria-label="Send from a program">
      <div class="panel-head">
        <h2>Send from a program</h2>
        <Choice<Language>
          name="Language"
          of={[
            ["js", "JavaScript"],
            ["python", "Python"],
            ["go", "Go"],
          ]}
          now={language.value}
          set={(next) => (language.value = next)}
        />
        <span class="spring" />
        <Copy text={program} label="Copy the program" />
      </div>
      <div class="pad stack">
        <p class="dim">
          It sends in batches, retries, and stores nothing twice. It needs no library, and takes an API key from <code>WEIR_API_KEY</code>.
          Run it with <code>{languages[language.value].run}</code>. See <Link to="/manual/programs">how it works</Link>, and the{" "}
          <a href={`${origin}/openapi.json`}>OpenAPI description</a>.
        </p>
        <pre tabIndex={0} role="region" aria-label="The program">
          {program}
        </pre>
      </div>
    </section>
  );
}
