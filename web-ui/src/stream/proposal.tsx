// Dialogs that propose a statement, show it, and run it only when asked: "Count by" and "Declare columns".
import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { type Problem, sql } from "../api.ts";
import { full } from "../format.ts";
import { go, streamPath, viewPath } from "../router.tsx";
import { say } from "../say.ts";
import { Choice, plainly } from "../ui/choice.tsx";
import { Copy } from "../ui/copy.tsx";
import { Dialog } from "../ui/dialog.tsx";
import { Status } from "../ui/values.tsx";
import { type Field, membersOf } from "./fields.ts";
import { chips, whereOf } from "./scope.ts";
import { type Measure, streamSql, viewName, viewSql } from "./statements.ts";

interface ProposalProps {
  title: string;
  action: string;
  name: string; // proposed for what is created
  statementFor: (name: string) => string;
  pathOf: (name: string) => string;
  onClose: () => void;
  children: ComponentChildren;
}

function Proposal({ title, action, name: proposed, statementFor, pathOf, onClose, children }: ProposalProps) {
  const name = useSignal(proposed);
  const busy = useSignal(false);
  const failure = useSignal("");
  const statement = statementFor(name.value.trim());
  const run = async () => {
    busy.value = true;
    try {
      await sql(statement);
      say(`Created ${name.value}`);
      onClose();
      go(pathOf(name.value.trim()));
    } catch (e) {
      failure.value = (e as Problem).detail;
    }
    busy.value = false;
  };
  return (
    <Dialog title={title} onClose={onClose} class="roomy">
      <form class="form" onSubmit={(e) => { e.preventDefault(); void run(); }}>
        {children}
        <label>Name<input type="text" class="mono" spellcheck={false} value={name.value} onInput={(e) => (name.value = e.currentTarget.value)} /></label>
        <pre tabIndex={0} role="region" aria-label="The statement">{statement}</pre>
        {failure.value && <p role="alert"><Status tone="err">{failure.value}</Status></p>}
        <div class="row">
          <button type="submit" class="button primary" disabled={busy.value || name.value.trim() === ""}>{action}</button>
          <button type="button" class="button" onClick={onClose}>Cancel</button>
          <span class="spring" />
          <Copy text={statement} label="Copy SQL" />
        </div>
      </form>
    </Dialog>
  );
}

export function CountBy({ stream, by, measure, onClose }: { stream: string; by: Field; measure: Measure; onClose: () => void }) {
  const window = useSignal("1m");
  return (
    <Proposal title={`Count by ${by.name}`} action="Create view" name={viewName(stream, by)} pathOf={viewPath} onClose={onClose} statementFor={(name) => viewSql(name, stream, window.value, whereOf(chips()), by, measure)}>
      <p>A view counts the stored events, and stays up to date as new ones arrive.</p>
      <div class="row"><b>Window</b><Choice name="Window" of={plainly(["10s", "1m", "10m", "1h", "1d"])} now={window.value} set={(w) => (window.value = w)} /></div>
    </Proposal>
  );
}

export function Declare({ stream, fields, sample, onClose }: { stream: string; fields: Field[]; sample: string[]; onClose: () => void }) {
  const members = sample.map(membersOf);
  const isInAll = (path: string) => members.every((m) => (m.get(path) ?? "null") !== "null");
  return (
    <Proposal title="Declare columns" action="Create stream" name={`${stream}_typed`} pathOf={(name) => streamPath(name, "schema")} onClose={onClose} statementFor={(name) => streamSql(name, fields, isInAll)}>
      <p>These columns fit the newest {full(sample.length, "events")}. This creates a new, empty stream that checks each event against them. Send new events there; {stream} keeps the events that it has.</p>
    </Proposal>
  );
}
