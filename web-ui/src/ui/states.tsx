// What every view shows when it has nothing, nothing yet, or no longer: empty, loading, failed, forbidden, stale.
import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect } from "preact/hooks";
import { clock, zoneName } from "../base/format.ts";
import { Link, path } from "../base/router.tsx";
import { node, nodeName, notOurs, notResponding, type Problem, type Resource } from "../server/api.ts";
import { me } from "../server/me.ts";
import { logIn, logOut, SingleSignOn } from "./account.tsx";
import { Copy } from "./copy.tsx";
import { Icon, type IconName } from "./icons.tsx";

// `first`: it stands for the whole view, so its title is the view's heading.
export function Empty({
  title,
  icon = "dot",
  first = false,
  children,
}: {
  title: string;
  icon?: IconName;
  first?: boolean;
  children?: ComponentChildren;
}) {
  return (
    <div class="state">
      <Icon name={icon} size={28} />
      {first ? <h1>{title}</h1> : <h2>{title}</h2>}
      {children}
    </div>
  );
}

// The server gives a key for some streams no rows about itself. That must not look as if there were none.
export const UnlessLimited = ({ what, children }: { what: string; children: ComponentChildren }) =>
  me.value?.streams ? (
    <Empty title="Your key may not see this" icon="lock">
      <p>
        It is limited to {me.value.streams.join(", ")}. Only a key for all streams can see {what}.
      </p>
    </Empty>
  ) : (
    <>{children}</>
  );

// An address that is none: mistyped, or of something that has another one now.
export const Nowhere = ({ first }: { first?: boolean }) => (
  <Empty title="There is nothing at this address" icon="search" first={first}>
    <p class="mono">{path.value}</p>
    <div class="row center">
      <Link to="/" class="button">
        Overview
      </Link>
      <Link to="/streams" class="button">
        All data
      </Link>
    </div>
    <p class="dim wide">
      <kbd>Ctrl K</kbd> finds anything by its name.
    </p>
  </Empty>
);

// Reserved space; bars only after 150 ms, so that quick answers do not flicker.
export function Loading({ rows = 6 }: { rows?: number }) {
  const late = useSignal(false);
  useEffect(() => {
    const timer = setTimeout(() => (late.value = true), 150);
    return () => clearTimeout(timer);
  }, []);
  return (
    <div class="loading" aria-busy="true">
      <span class="offscreen">{late.value ? "Loading" : ""}</span>
      {late.value && Array.from({ length: rows }, (_, i) => <div class="bone" key={i} />)}
    </div>
  );
}

type List = "streams" | "views" | "dashboards"; // where it would stand, and others do

export function Failed({ problem, retry, what, all }: { problem: Problem; retry?: () => void; what: string; all?: List }) {
  if (problem.status === 403) {
    return (
      <Empty title={me.value ? "This key may not do that" : "That may not be done here"} icon="lock">
        <p>{problem.detail}</p>
        {me.value && (
          <button type="button" class="button" onClick={logOut}>
            Use another key
          </button>
        )}
      </Empty>
    );
  }
  const text = `${what}: ${problem.status > 0 ? `HTTP ${problem.status} ` : ""}${problem.code}: ${problem.detail}`;
  return (
    <div class="state err" role="alert">
      <Icon name="warn" size={28} />
      <h2>{problem.status === 404 ? "Not there" : problem.status === 0 ? "The server is not responding" : `${what} failed`}</h2>
      {problem.detail !== notResponding && <p>{problem.detail.replace(`${notResponding}. `, "")}</p>}
      <p class="dim">
        {problem.code}
        {problem.status > 0 && `, HTTP ${problem.status}`}
        {problem.status > 0 && problem.code !== notOurs && nodeName.value && `, said by ${nodeName.value}`}
        {retry && (problem.status === 0 || problem.status === 503) && ", tried again by itself"}
      </p>
      <div class="row center">
        {retry && (
          <button type="button" class="button" onClick={retry}>
            Try again
          </button>
        )}
        {all && (
          <Link to={`/${all}`} class="button">
            All {all}
          </Link>
        )}
        <Copy text={() => [text, nodeName.value, location.href, new Date().toISOString()].join("\n")} label="Copy diagnostics" />
      </div>
    </div>
  );
}

// A resource as what it is: bones, a failure, or its content; content that can no longer be refreshed stays, marked.
export function Shown<T>({
  of,
  what,
  all,
  children,
  rows,
}: {
  of: Resource<T>;
  what: string;
  all?: List;
  children: (data: T) => ComponentChildren;
  rows?: number;
}) {
  const data = of.data.value;
  const error = of.error.value;
  if (data === undefined) return error ? <Failed problem={error} retry={of.reload} what={what} all={all} /> : <Loading rows={rows} />;
  return (
    <div class={error ? "stale" : undefined}>
      {error && (
        <p class="stale-line" role="status">
          <Icon name="clock" /> as of {clock(of.at.value, { withMs: false })} {zoneName()}: {error.detail}
        </p>
      )}
      {children(data)}
    </div>
  );
}

export function KeyBox() {
  const key = useSignal("");
  const refusal = useSignal("");
  const state = node.value;
  return (
    <form
      class="state keybox"
      onSubmit={(e) => {
        e.preventDefault();
        refusal.value = "";
        void logIn(key.value).then((why) => (refusal.value = why));
      }}
    >
      <Icon name="lock" size={28} />
      <h1>This server needs an API key</h1>
      <p class="dim">{refusal.value || (state.state === "locked" ? state.detail : "")}</p>
      <label>
        API key
        <input
          type="password"
          autocomplete="off"
          spellcheck={false}
          value={key.value}
          onInput={(e) => (key.value = e.currentTarget.value)}
        />
      </label>
      <button type="submit" class="button primary" disabled={key.value.trim() === ""}>
        Unlock
      </button>
      <SingleSignOn />
      <p class="dim">
        You stay logged in for 12 hours. The key is sent only to this server. Readers can see everything, writers can also send events,
        admins can also make changes.
      </p>
    </form>
  );
}
