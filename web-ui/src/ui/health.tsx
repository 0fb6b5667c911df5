// Whether the rows of a stream, table or view can be trusted, as sys.health says it.
import type { ComponentChildren } from "preact";
import { Link } from "../base/router.tsx";
import { rows, useResource } from "../server/api.ts";
import { Says, Time } from "./values.tsx";

export type Health = "behind" | "incomplete" | "stopped";
export const healthWord = (health: Health) => (health === "stopped" ? "out of date" : health);

interface Fault {
  health: Health;
  since: string | null;
  cause: string | null;
  message: string | null;
} // a limited key gets no cause

// `children` say why, without a final full stop.
export const HealthBanner = ({ health, children }: { health: Health; children: ComponentChildren }) => (
  <Says tone={health === "stopped" ? "err" : "warn"} head={`These rows are ${healthWord(health)}.`}>
    {children}
    {children && ". "}
    <Link to="/manual/health">What this means</Link>
  </Says>
);

// Shows nothing while the relation is current. `saysOwn`: the screen already tells why the relation itself has stopped.
export function HealthNotice({ name, saysOwn = false }: { name: string; saysOwn?: boolean }) {
  const load = (signal: AbortSignal) =>
    rows<Fault>("SELECT health, since, cause, message FROM sys.health WHERE name = ?1 AND health <> 'current'", { params: [name], signal });
  const fault = useResource(load, 5_000).data.value?.[0];
  if (!fault || (saysOwn && (fault.cause ?? name) === name)) return null;
  return (
    <HealthBanner health={fault.health}>
      {fault.message ??
        (fault.since && (
          <>
            That has been so since <Time at={fault.since} />
          </>
        ))}
    </HealthBanner>
  );
}
