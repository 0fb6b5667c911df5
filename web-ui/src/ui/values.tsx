// Numbers and times with their unit, their zone, and the whole value in the title.
import type { ComponentChildren } from "preact";
import * as f from "../base/format.ts";
import { Link } from "../base/router.tsx";
import { Icon } from "./icons.tsx";

export const Count = ({ of, unit = "" }: { of: f.Num; unit?: string }) => (
  <span class="num" title={f.full(of, unit)}>
    {f.count(of)}
    {unit && <small> {f.noun(of, unit)}</small>}
  </span>
);
export const Bytes = ({ of }: { of: f.Num }) => (
  <span class="num" title={f.full(of, "bytes")}>
    {f.bytes(of)}
  </span>
);
// `short`: the zone stands above, today is not named.
export const Time = ({ at, short }: { at: string | number | null | undefined; short?: boolean }) => {
  const ms = f.millis(at);
  return ms === undefined ? (
    <span class="dim">–</span>
  ) : (
    <time class="num" dateTime={new Date(ms).toISOString()} title={`${new Date(ms).toISOString()}, ${f.ago(ms)}`}>
      {short ? f.shortFineTime(ms, f.finerDigits(String(at))) : f.time(ms)}
    </time>
  );
};

// What a view says first, in a sentence: is all well.
export const Says = ({ tone, head, children }: { tone: Tone; head: string; children?: ComponentChildren }) => (
  <p class={`headline ${tone}`}>
    <Icon name={tone === "ok" ? "ok" : tone === "off" ? "clock" : "warn"} size={18} />
    <span>
      <b>{head}</b> {children}
    </span>
  </p>
);

// What may be wider than its place scrolls by itself, with the keys too.
export const Wide = ({ name, children }: { name: string; children: preact.ComponentChildren }) => (
  <div class="scroll-x" tabIndex={0} role="region" aria-label={name}>
    {children}
  </div>
);

// One number of a few that a view begins with.
export function Tile({ name, value, note, to, tone = "" }: { name: string; value: string; note: string; to?: string; tone?: string }) {
  const inner = (
    <>
      <div class="tile-name">{name}</div>
      <div class="tile-value">{value}</div>
      <div class="tile-note">{note}</div>
    </>
  );
  return to ? (
    <Link to={to} class={`tile ${tone}`}>
      {inner}
    </Link>
  ) : (
    <div class={`tile ${tone}`}>{inner}</div>
  );
}

export type Tone = "ok" | "warn" | "err" | "off";
const marks = { ok: "ok", warn: "warn", err: "cross", off: "dot" } as const;
export const Status = ({ tone, children }: { tone: Tone; children: ComponentChildren }) => (
  <span class={`status ${tone}`}>
    <Icon name={marks[tone]} /> {children}
  </span>
);

// One in twenty: below that a few bad events raise no alarm, anywhere on the page.
export const isAlarming = (dead: number, received: number) => dead > received / 20;

// `of`: how full it is, 0 to 1.
export function Meter({
  name,
  value,
  of,
  note,
  bad,
}: {
  name: string;
  value: string;
  of?: number | undefined;
  note: string;
  bad?: boolean;
}) {
  return (
    <div class={`meter ${bad ? "warn" : ""}`}>
      <span>{name}</span> <b>{value}</b>
      {of !== undefined && (
        <div class="track" aria-hidden="true">
          <i style={{ width: `${Math.min(100, 100 * of)}%` }} />
        </div>
      )}
      <small>{note}</small>
    </div>
  );
}

// A name on one line. Long names often differ at their end, so they are shortened in the middle.
export function Name({ of }: { of: string }) {
  if (of.length <= 16)
    return (
      <span class="short">
        <span>{of}</span>
      </span>
    );
  return (
    <span class="short">
      <span>{of.slice(0, -10)}</span>
      <span>{of.slice(-10)}</span>
    </span>
  );
}

// The headings of a plain table. right() is for a column of numbers, and unseen() for one of buttons. A false one is left out.
export const right = (name: string) => <th class="right">{name}</th>;
export const unseen = (name: string) => (
  <th>
    <span class="offscreen">{name}</span>
  </th>
);
export const Head = ({ of }: { of: ComponentChildren[] }) => (
  <thead>
    <tr>{of.map((one) => (typeof one === "string" ? <th>{one}</th> : one))}</tr>
  </thead>
);
