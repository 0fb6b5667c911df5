// Renders its children once the rarely used parts of the Stream view have loaded.
import type { ComponentChildren } from "preact";
import { usePart } from "../server/api.ts";

export function Later({ children }: { children: (parts: typeof import("./explore.ts")) => ComponentChildren }) {
  const parts = usePart(() => import("./explore.ts")).data.value;
  return <>{parts && children(parts)}</>;
}
