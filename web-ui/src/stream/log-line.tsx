// An event of a log, for reading: its whole message, its stack traces, and then its other fields.
import { labelOf, wholeText } from "../events/fields.ts";
import { Marked } from "../ui/marked.tsx";
import type { Pick } from "../ui/payload.tsx";

const pickedMost = 300; // characters of a value that can become a filter

export function LogLine({
  members,
  messagePath,
  hits,
  onPick,
}: {
  members: Map<string, string>;
  messagePath: string;
  hits: RegExp | undefined;
  onPick?: (pick: Pick) => void;
}) {
  const all = [...members].map(([path, token]) => ({ path, token, text: wholeText(token) }));
  const message = all.filter((member) => member.path === messagePath);
  const others = all.filter((member) => member.path !== messagePath);
  const long = others.filter(({ text }) => text.length > pickedMost || text.includes("\n"));
  return (
    <div class="log-line mono">
      {[...message, ...long].map(({ path, text }) => (
        <div key={path}>
          {path !== messagePath && <span class="dim">{labelOf(path)}</span>}
          <pre class="lines">
            <Marked text={text} hits={hits} />
          </pre>
        </div>
      ))}
      <dl>
        {others
          .filter((member) => !long.includes(member))
          .map(({ path, token, text }) => (
            <div key={path}>
              <dt class="dim">{labelOf(path)}</dt>
              <dd>
                <button
                  type="button"
                  class="pick"
                  title={`Only events with this ${labelOf(path)}`}
                  onClick={() => onPick?.({ path, token })}
                >
                  <Marked text={text || token} hits={hits} />
                </button>
              </dd>
            </div>
          ))}
      </dl>
    </div>
  );
}
