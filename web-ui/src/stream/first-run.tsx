// A server without a stream: how to send the first event, live. The box turns green when it has come, and stays until it
// was seen.
import { useSignal } from "@preact/signals";
import { useEffect, useMemo, useRef } from "preact/hooks";
import { Link, streamPath } from "../base/router.tsx";
import { say } from "../base/say.ts";
import { apiKey, origin } from "../server/api.ts";
import { may, me } from "../server/me.ts";
import { cliOf, Copy, shell } from "../ui/copy.tsx";
import { Opener } from "../ui/form.tsx";
import { Icon } from "../ui/icons.tsx";
import { Later } from "./later.tsx";

// What a view shows instead of itself, if there was no stream when it looked.
export function useFirstRun(all: { name: string }[] | undefined) {
  const waits = useRef(false);
  const left = useSignal(0);
  void left.value;
  if (all?.length === 0) waits.current = true;
  const leave = () => {
    waits.current = false;
    left.value++;
  };
  return waits.current && <FirstRun first={all?.[0]} onDone={leave} />;
}

function FirstRun({ first, onDone }: { first: { name: string } | undefined; onDone: () => void }) {
  useEffect(() => {
    if (first) say(`The first event has arrived, in the stream ${first.name}`, false);
  }, [first !== undefined]);
  const key = apiKey.value || me.value ? ' -H "Authorization: Bearer $(cat key)"' : "";
  const event = useMemo(() => JSON.stringify({ event_id: "1", time: new Date().toISOString(), hello: "world" }), []); // with an id and a time, it gets no warning
  const curl = `curl${key} -d ${shell(event)} ${origin}/v1/streams/test/events`;
  return (
    <div class="first-run">
      <h1>{first ? "The first event has arrived" : "No events yet"}</h1>
      <p class="dim">The first event creates its stream. Run this in a terminal, or send events from your own program:</p>
      <div class={`snippet ${first ? "done" : ""}`}>
        <pre>{curl}</pre>
        <Copy text={curl} />
      </div>
      {first ? (
        <p class="waiting ok">
          <Icon name="ok" size={18} />
          <span>
            The first event is stored in <Link to={streamPath(first.name)}>{first.name}</Link>.
          </span>
          <button type="button" class="button small" onClick={onDone}>
            Continue
          </button>
        </p>
      ) : (
        <p class="waiting">
          <span class="pulse" aria-hidden="true" /> waiting for the first event
        </p>
      )}
      <h2>Or</h2>
      <ul class="first-more">
        {may("write") && (
          <li>
            <Link to="/s/" class="button">
              Upload a file
            </Link>{" "}
            <span class="dim">sends CSV, Excel, JSON or Parquet from this browser</span>
          </li>
        )}
        {may("admin") && (
          <li>
            <Opener label="New stream" class="">
              {(close) => <Later>{({ NewStream }) => <NewStream close={close} />}</Later>}
            </Opener>{" "}
            <span class="dim">declares its columns before the first event</span>
          </li>
        )}
        <li>
          <code>weir demo</code> <span class="dim">starts a second server with live traffic from a sample web shop</span>
        </li>
        <li>
          <code>{cliOf("produce test events.ndjson")}</code> <span class="dim">sends a file with one JSON object per line</span>
        </li>
      </ul>
    </div>
  );
}
