// *Why?* shows what each reader has made of one event: the answer of EXPLAIN EVENTS, drawn as the pipeline's tree.
import { useSignal } from "@preact/signals";
import { Link, sqlPath } from "../base/router.tsx";
import { ident, rows, useResource } from "../server/api.ts";
import { CopyAs, formsOf } from "../ui/copy.tsx";
import { Dialog } from "../ui/dialog.tsx";
import { Shown } from "../ui/states.tsx";
import { Status, type Tone } from "../ui/values.tsx";

type Place = { partition: number | string; offset: number | string } | { id: number }; // of an event, or of a dead letter

interface Step {
  depth: number;
  relation: string | null;
  kind: string | null;
  outcome: string;
  basis: "recorded" | "recomputed" | "unknown";
  detail: string;
  query: string | null;
}
interface Branch extends Step {
  readers: Branch[];
}

// The server lists each relation before its readers.
function treeOf(steps: Step[]): Branch[] {
  const levels: Branch[][] = [[]];
  for (const step of steps) {
    const branch: Branch = { ...step, readers: [] };
    levels[step.depth]?.push(branch);
    levels[step.depth + 1] = branch.readers;
  }
  return levels[0]!;
}

function toneOf({ outcome, basis }: Step): Tone {
  if (["stored", "counted", "row found", "delivered", "committed"].includes(outcome)) return "ok";
  if (outcome === "dead letter" || outcome === "refused") return "err";
  return basis === "unknown" ? "off" : "warn";
}
const arrows = { ok: "flowing", warn: "slow", err: "slow", off: "" };

const Branches = ({ of }: { of: Branch[] }) => (
  <ul class="flow-branches">
    {of.map((step, i) => (
      <li key={i} class={arrows[toneOf(step)]}>
        <div class="flow-step">
          <p class="flow-arrow">
            <b>
              <Status tone={toneOf(step)}>{step.outcome}</Status>
            </b>
            <span>{step.basis !== "unknown" && step.basis}</span>
          </p>
          <div class="flow-box">
            <b>
              {step.relation} <small>{step.kind}</small>
            </b>
            <p>{step.detail}</p>
            {step.query && <Link to={sqlPath(step.query)}>Open the query</Link>}
          </div>
        </div>
        {step.readers.length > 0 && <Branches of={step.readers} />}
      </li>
    ))}
  </ul>
);

function Why({ statement, onClose }: { statement: string; onClose: () => void }) {
  const answer = useResource((signal) => rows<Step>(statement, { signal }));
  return (
    <Dialog title="Where is this event?" class="why" onClose={onClose}>
      <Shown of={answer} what="The explanation">
        {(steps) => (
          <div
            class="flow"
            tabIndex={0}
            role="region"
            aria-label="The event's way through the pipeline"
            style={{ "--steps": String(Math.max(2, ...steps.map((step) => step.depth + 1))) }}
          >
            <Branches of={treeOf(steps)} />
          </div>
        )}
      </Shown>
      <div class="row why-foot">
        <Link to="/manual/why">What the outcomes mean</Link>
        <span class="spring" />
        <button type="button" class="button small" onClick={() => answer.reload()}>
          Check again
        </button>
        <CopyAs forms={() => formsOf(statement)} />
      </div>
    </Dialog>
  );
}

export function WhyButton({ stream, place, isQuiet }: { stream: string; place: Place; isQuiet?: boolean }) {
  const isOpen = useSignal(false);
  const statement =
    "id" in place
      ? `EXPLAIN EVENTS FROM ${ident(`${stream}_dead_letters`)} WHERE id = ${place.id}`
      : `EXPLAIN EVENTS FROM ${ident(stream)} WHERE _partition = ${place.partition} AND _offset = ${place.offset}`;
  return (
    <>
      <button type="button" class={isQuiet ? "button small quiet" : "button small"} onClick={() => (isOpen.value = true)}>
        Why?
      </button>
      {isOpen.value && <Why key={statement} statement={statement} onClose={() => (isOpen.value = false)} />}
    </>
  );
}
