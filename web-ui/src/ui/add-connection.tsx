// The command that adds a connection, for forms in which none fits. The page itself can never add one.
import { Link } from "../base/router.tsx";
import { rows, useResource } from "../server/api.ts";
import { cliOf, Copy, shell } from "./copy.tsx";

export function AddConnection({ name, about }: { name: string; about: string }) {
  const folder =
    useResource((signal) => rows<{ value: string }>("SELECT value FROM sys.config WHERE key = 'node.data_dir'", { signal })).data.value?.[0]
      ?.value ?? "DIR";
  const command = cliOf(`connection add ${name} --data ${shell(folder)}`);
  return (
    <div class="stack">
      <p class="dim">
        To add {about}, run this on the server's machine{!folder.startsWith("/") && ", in the server's working directory"}, and paste{" "}
        <Link to="/manual/connectors#connections">its URL</Link>.
      </p>
      <p class="snippet">
        <code class="spring">{command}</code>
        <Copy text={command} />
      </p>
    </div>
  );
}
