// Whether all is well, in one sentence, and a line and a button for each condition. Overview and Pipeline show both.
import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { withLocalTimes } from "../alerts/model.ts";
import * as f from "../base/format.ts";
import { Link } from "../base/router.tsx";
import { node, type Resource, useResource, whyNotReady } from "../server/api.ts";
import type { Conditions, Fault } from "../server/conditions.ts";
import { socketBlocked } from "../server/live.ts";
import { Icon, type IconName } from "../ui/icons.tsx";
import { Says, type Tone } from "../ui/values.tsx";

const firesFor = ({ object, objects }: Fault) =>
  `is firing${objects > 1 ? ` for ${f.full(objects, "groups")}` : object === null ? "" : ` for ${object}`}`;

const faultInWords = (fault: Fault) =>
  fault.about === null ? `The alert ${fault.name} ${firesFor(fault)}.` : `${fault.about}: ${fault.object}.`;

// Cuts a long message, at the end of a word if one is near.
const shortened = (message: string) => (message.length <= 240 ? message : `${message.slice(0, 240).replace(/\s\S{0,30}$/, "")}…`);

const buttons: [link: RegExp, icon: IconName, label: string][] = [
  [/^\/alerts/, "bell", "Show the alert"],
  [/^\/cluster/, "warn", "Show the cluster"],
  [/^\/connectors/, "warn", "Show connectors"],
  [/^\/consumers/, "warn", "Show the group"],
  [/^\/dead-letters/, "dead", "Show dead letters"],
  [/^\/keys/, "warn", "Show the keys"],
  [/^\/manual/, "warn", "Show the settings"],
  [/^\/streams/, "warn", "Show the largest streams"],
  [/^\/s\//, "warn", "Show the stream"],
  [/^\/v\/.+\/late$/, "clock", "Show late rows"],
  [/^\/v\//, "warn", "Show the view"],
];

// It says that all is well only while the server's newest responses do.
function verdictOf(conditions: Conditions, notReady: Resource<string>): [Tone, string] {
  const { faults, doubt } = conditions.data.value ?? {};
  const failure = conditions.error.value ?? notReady.error.value;
  if (node.value.state === "down" || failure?.status === 0) return ["warn", "The server is not responding."];
  if (notReady.data.value) return ["err", `The server is not ready: ${notReady.data.value}.`];
  if (failure) return ["warn", `The server's health is unknown: ${failure.detail}.`];
  if (faults?.[1]) return ["warn", `${f.full(faults.length)} things need attention.`];
  if (faults?.[0]) return ["warn", `${faultInWords(faults[0])}${faults[0].silenced ? " It is silenced." : ""}`];
  if (doubt) return ["warn", `The server's health is not fully known: ${doubt}.`];
  if (socketBlocked.value) return ["warn", "The server works, but this page gets no live updates."];
  return faults && notReady.data.value === "" ? ["ok", "Everything is working."] : ["off", ""];
}

export function Verdict({ of, children }: { of: Conditions; children?: ComponentChildren }) {
  const [tone, head] = verdictOf(of, useResource(whyNotReady, 5_000));
  return (
    <>
      <Says tone={tone} head={head}>
        {children}
      </Says>
      <Attention faults={of.data.value?.faults ?? []} />
    </>
  );
}

const shownMax = 5;

function Attention({ faults }: { faults: Fault[] }) {
  const showsAll = useSignal(false);
  if (faults.length === 0) return null;
  return (
    <section class="panel attention" aria-label="Needs attention">
      <div class="panel-head">
        <h2>Needs attention</h2>
        <span class="dim num">{faults.length}</span>
        <span class="spring" />
        {faults.length > shownMax && (
          <button type="button" class="button quiet small" onClick={() => (showsAll.value = !showsAll.value)}>
            {showsAll.value ? "Show fewer" : "Show all"}
          </button>
        )}
      </div>
      <ul>
        {faults.slice(0, showsAll.value ? undefined : shownMax).map((fault) => {
          const [, icon = "warn", button = "Show"] = buttons.find(([link]) => link.test(fault.link)) ?? [];
          const message = shortened(withLocalTimes(fault.message ?? ""));
          const silence = fault.silenced > 0 && <span class="dim">(silenced)</span>;
          return (
            <li key={`${fault.name} ${fault.object} ${fault.silenced}`}>
              <Icon name={icon} />
              {fault.about === null ? (
                <span>
                  <b>{fault.name}</b> {firesFor(fault)}
                  {fault.objects > 1 ? ", such as" : ":"} {message} {silence}
                </span>
              ) : (
                <span>
                  <b>{fault.about}.</b> {message} {silence}
                </span>
              )}
              <Link to={fault.link} class="button small">
                {button}
              </Link>
            </li>
          );
        })}
      </ul>
    </section>
  );
}
