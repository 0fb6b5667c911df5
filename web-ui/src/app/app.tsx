// The frame: rail, top bar, the view of the present address, dialogs, the live region.
import { signal, useComputed } from "@preact/signals";
import type { ComponentType } from "preact";
import { useEffect, useErrorBoundary } from "preact/hooks";
import { loaders } from "pages:loaders";
import { clock, seconds, zoneName } from "../base/format.ts";
import { useKeys } from "../base/keys.ts";
import { theme, zone } from "../base/prefs.ts";
import { base, go, Link, path } from "../base/router.tsx";
import { said } from "../base/say.ts";
import { node, nodeName, rows, usePart, useResource, warnings } from "../server/api.ts";
import { cluster, loadCluster } from "../server/cluster.ts";
import { loadFaults } from "../server/conditions.ts";
import { socketBlocked } from "../server/live.ts";
import { hasMetricStreams, loadMetricStreams } from "../server/metric-streams.ts";
import { Account } from "../ui/account.tsx";
import { Icon } from "../ui/icons.tsx";
import { Help, helpOpen, Palette, paletteOpen } from "../ui/menu.tsx";
import { groups, isOffered, isWall, match, type Page, type PageProps, pages } from "../ui/pages.ts";
import { Empty, KeyBox, Loading, Nowhere } from "../ui/states.tsx";
import { Status } from "../ui/values.tsx";

const label = signal("");
const readsOnly = signal(false);
const firing = signal(0); // alerts that are not silenced

const Badge = () =>
  firing.value > 0 ? (
    <b class="rail-badge" role="img" aria-label={`${firing.value} firing`}>
      {firing.value}
    </b>
  ) : null;

const toggleZone = () => (zone.value = zone.value === "utc" ? "local" : "utc");
const nextTheme = () => (theme.value = theme.value === "auto" ? "light" : theme.value === "light" ? "dark" : "auto");

export function App() {
  useKeys([
    { keys: "?", about: "these keys", run: () => (helpOpen.value = true) },
    { keys: "Ctrl+k", about: "go to anything", run: () => (paletteOpen.value = true) },
    { keys: "u", about: "UTC or local time", run: toggleZone },
    { keys: "Escape", about: "close", run: () => undefined },
    ...pages.filter((p) => p.key).map((p) => ({ keys: `g ${p.key}`, about: p.title, run: () => go(p.path) })),
  ]);
  const found = match(path.value);
  const lit = found?.page.of ?? found?.page.tabOf ?? found?.page.id;
  useEffect(() => {
    const name = found && (found.rest[0] ? `${found.rest[0]}, ${found.page.title}` : found.page.title);
    document.title = [name, label.value, "Weirhouse"].filter(Boolean).join(" · ");
  }, [path.value, label.value]);
  if (found && isWall())
    return <main class="wall">{node.value.state === "locked" ? <KeyBox /> : <Outlet id={found.page.id} rest={found.rest} />}</main>;
  return (
    <>
      <a
        class="skip"
        href="#main"
        onClick={(e) => {
          e.preventDefault();
          document.getElementById("main")?.focus();
        }}
      >
        Skip to content
      </a>
      <nav class="rail" aria-label="Views">
        <Link to="/" class="brand" aria-label="Weirhouse, overview">
          <svg width="22" height="22" viewBox="0 0 32 32" aria-hidden="true">
            <rect width="32" height="32" rx="7" />
            <path d="M6 9h9a5 5 0 0 1 5 5v9M6 16h4a4 4 0 0 1 4 4v3M26 9v14" />
          </svg>
          <span>Weirhouse</span>
        </Link>
        <Entries group={undefined} lit={lit} />
        {groups.map((group) => (
          <Entries key={group} group={group} lit={lit} />
        ))}
        <button type="button" class="rail-link more" onClick={() => (paletteOpen.value = true)}>
          <Icon name="more" />
          <span>More</span>
          <Badge />
        </button>
      </nav>
      <div class="column">
        <TopBar about={found?.page} />
        <NodeBanner saysItself={found?.page.id === "cluster"} />
        <Warnings />
        <main id="main" class="main" tabIndex={-1}>
          {found && node.value.state !== "locked" && <Tabs page={found.page} />}
          {node.value.state === "locked" && found?.page.id !== "manual" ? (
            <KeyBox />
          ) : found ? (
            <Outlet key={found.page.id} id={found.page.id} rest={found.rest} />
          ) : (
            <Nowhere first />
          )}
        </main>
      </div>
      {paletteOpen.value && <Palette loadSavedPath={() => import("../sql/saved.tsx").then((part) => part.savedPath)} />}
      {helpOpen.value && <Help />}
      <div class="toast" role="status" data-shown={said.value.isShown}>
        {said.value.text}
      </div>
    </>
  );
}

function Entries({ group, lit }: { group: Page["group"]; lit: string | undefined }) {
  return (
    <ul aria-label={group} data-group={group}>
      {pages
        .filter((p) => p.rail && p.group === group && (isOffered(p) || p.id === lit))
        .map((p) => (
          <li key={p.id}>
            <Link to={p.path} class="rail-link" aria-current={p.id === lit ? "page" : undefined} title={p.entry ?? p.title}>
              <Icon name={p.rail!} />
              <span>{p.entry ?? p.title}</span>
              {p.id === "alerts" && <Badge />}
            </Link>
          </li>
        ))}
    </ul>
  );
}

// The views that share an entry of the rail with this one.
function Tabs({ page }: { page: Page }) {
  const all = pages.filter((p) => (p.tabOf ?? p.id) === (page.tabOf ?? page.id));
  if (all.length < 2) return null;
  return (
    <nav class="tabs siblings" aria-label="Related screens">
      {all.map((p) => (
        <Link key={p.id} to={p.path} aria-current={p === page ? "page" : undefined}>
          {p.title}
        </Link>
      ))}
    </nav>
  );
}

function Outlet({ id, rest }: { id: string; rest: string[] }) {
  const view = usePart<{ default: ComponentType<PageProps> }>(loaders[id]!);
  const [broken, retry] = useErrorBoundary((e) => console.error(e));
  if (broken)
    return (
      <Empty title="This page has crashed" icon="warn">
        <p class="mono">{String(broken)}</p>
        <button type="button" class="button" onClick={retry}>
          Try again
        </button>
      </Empty>
    );
  const View = view.data.value?.default;
  if (View) return <View rest={rest} />;
  const lost = view.error.value;
  if (!lost) return <Loading />;
  return lost.status === 0 ? (
    <Empty title="This page is still loading" icon="clock" first>
      <p>The server is not responding. The page keeps trying.</p>
    </Empty>
  ) : (
    <Empty title="This part of the page could not be loaded" icon="warn" first>
      <p>The server does not have it. It may be running another version now.</p>
      <button type="button" class="button" onClick={() => location.reload()}>
        Reload the page
      </button>
    </Empty>
  );
}

function TopBar({ about }: { about: Page | undefined }) {
  // Whose page this is; and whether it is still there, also where a view asks nothing any more.
  useResource(
    async (s) => {
      const c = await loadCluster(s);
      nodeName.value = c.nodes
        .filter((n) => n.name === c.node || c.nodes.length === 1)
        .map((n) => `${n.name}, weir ${n.version}`)
        .join("");
      label.value = c.label ?? "";
      readsOnly.value = c.page_reads_only ?? false;
      document.documentElement.dataset.band = c.colour ?? "";
    },
    () => ((cluster.peek()?.nodes.length ?? 1) > 1 ? 2_000 : 5_000),
  );
  // The rail shows Metrics only if a stream has some. Ask once the server has accepted the key.
  const isAccepted = useComputed(() => cluster.value !== undefined);
  useResource(
    (s) => (isAccepted.value ? loadMetricStreams(s) : undefined),
    () => (hasMetricStreams.peek() ? 0 : 30_000),
  );
  useResource(
    async (signal) => {
      if (!isAccepted.value || !path.value) return; // each new screen asks again
      const [found] = await rows<{ n: number }>(
        "SELECT count(DISTINCT name) AS n FROM sys.alerts WHERE state = 'firing' AND silenced_until IS NULL",
        { signal },
      );
      firing.value = found!.n;
    },
    () => (path.peek().startsWith("/alerts") ? 2_000 : 15_000),
  );
  return (
    <header class="top">
      <button type="button" class="button quiet go" onClick={() => (paletteOpen.value = true)}>
        <Icon name="search" /> <span>Go to</span> <kbd aria-hidden="true">Ctrl K</kbd>
      </button>
      {label.value && <b class="label">{label.value}</b>}
      {readsOnly.value && (
        <span
          class="dim wide"
          title="This page is read-only: the setting ui.read_only is on. The command line and the API can still make changes."
        >
          read-only
        </span>
      )}
      <span class="spring" />
      <span class="node-name dim">{nodeName.value}</span>
      <Health />
      <Account />
      <button
        type="button"
        class="button quiet"
        onClick={toggleZone}
        aria-label={`Times in ${zoneName()}; switch`}
        title={`Show times in ${zone.value === "utc" ? "your own zone" : "UTC"} (u)`}
      >
        <Icon name="clock" /> <span class="wide">Times in {zoneName()}</span>
      </button>
      <button
        type="button"
        class="button quiet square"
        onClick={nextTheme}
        aria-label={`Theme: ${theme.value}; switch`}
        title={`Theme: ${theme.value}`}
      >
        <Icon name="theme" />
      </button>
      <Link
        to={`/manual/${about?.manual ?? ""}`}
        class="button quiet"
        aria-label={`Docs: ${about?.manual ? `${about.title} in the manual` : "the manual"}`}
      >
        <Icon name="book" /> <span class="wide">Docs</span>
      </Link>
      <button
        type="button"
        class="button quiet square"
        onClick={() => (helpOpen.value = true)}
        aria-label="Shortcuts"
        title="Shortcuts (?)"
      >
        <Icon name="help" />
      </button>
    </header>
  );
}

function Health() {
  const n = node.value;
  if (n.state === "up") return <Status tone="ok">Connected</Status>;
  if (n.state === "down") return <Status tone="err">Disconnected</Status>;
  if (n.state === "locked") return <Status tone="warn">API key needed</Status>;
  return <Status tone="off">Connecting</Status>;
}

const Warnings = () =>
  warnings.value.length === 0 ? null : (
    <div class="banner warn warnings" role="alert">
      <Icon name="warn" />
      <div class="spring">
        <b>The change was made, with {warnings.value.length === 1 ? "a warning" : "warnings"}:</b>
        {warnings.value.map((warning) => (
          <p key={warning}>{warning}</p>
        ))}
      </div>
      <button type="button" class="button small" onClick={() => (warnings.value = [])}>
        Dismiss
      </button>
    </div>
  );

// This address on the other nodes of the cluster, as they were last known.
function OtherNodes() {
  const others = cluster.value?.nodes.filter((n) => n.name !== cluster.value?.node && n.address !== "") ?? [];
  if (others.length === 0) return null;
  return (
    <>
      Open it on{" "}
      {others.map((n, i) => (
        <>
          {i > 0 && " or "}
          <a href={`${location.protocol}//${n.address}${base}${path.value}${location.search}`}>{n.name}</a>
        </>
      ))}
      .
    </>
  );
}

// A node without a majority may not answer a query, so the state of the shards also counts.
function ClusterBanner() {
  const conditions = useResource(loadFaults, 5_000);
  const faults = (!conditions.error.value && conditions.data.value?.faults.filter((fault) => fault.link === "/cluster")) || [];
  const stopped = cluster.value?.shards.find((shard) => shard.state !== "ready");
  const [first] = faults;
  if (!first && !stopped) return null;
  const objects = faults.filter((fault) => fault.name === first?.name).map((fault) => fault.object);
  return (
    <div class={`banner ${stopped?.state === "unavailable" ? "err" : "warn"}`} role="status">
      <Icon name="warn" />{" "}
      <span>
        {first ? `${first.about}: ${objects.join(", ")}.` : `Shard ${stopped!.shard} is ${stopped!.state}.`} {cluster.value?.outlook}{" "}
        <Link to="/cluster">Show the cluster</Link>
      </span>
    </div>
  );
}

// `saysItself`: the view below has a headline about the cluster.
function NodeBanner({ saysItself }: { saysItself: boolean }) {
  const n = node.value;
  if (n.state === "down")
    return (
      <div class="banner err" role="alert">
        <Icon name="warn" />
        <span>
          No connection to the server since {clock(n.since, { withMs: false })} {zoneName()}. This page shows older data and keeps trying to
          reconnect. <OtherNodes />
        </span>
      </div>
    );
  if (n.state !== "up") return null;
  return (
    <>
      {!saysItself && (cluster.value?.nodes.length ?? 1) > 1 && <ClusterBanner />}
      {socketBlocked.value && (
        <div class="banner warn" role="status">
          <Icon name="warn" />
          <span>
            No live updates: HTTP works, but the WebSocket at /v1/ws cannot connect. A proxy in front of the server must forward the
            Upgrade, Connection and Host headers, and its name must be in http.hosts.{" "}
            <Link to="/manual/tls#behind-a-proxy">How to configure a proxy</Link>
          </span>
        </div>
      )}
      {Math.abs(n.skewMs) > 2000 && (
        <div class="banner warn" role="status">
          <Icon name="clock" /> The clocks of this browser and the server differ by {seconds(Math.abs(n.skewMs) / 1000)}, so ages on this
          page are off by that much.
        </div>
      )}
    </>
  );
}
