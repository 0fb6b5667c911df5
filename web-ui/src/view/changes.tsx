// The form for a stream of the changes of a view or a table.
import { streamPath } from "../base/router.tsx";
import { ident } from "../server/api.ts";
import { Onward } from "../ui/action.ts";
import { Field, need, SqlDialog, useFields } from "../ui/form.tsx";

export function StreamChanges({ name, close }: { name: string; close: () => void }) {
  const field = useFields();
  const write = () => {
    need(field("name"), "Enter a name.");
    return [`CREATE STREAM ${ident(field("name"))} AS CHANGES OF ${ident(name)}`];
  };
  return (
    <SqlDialog
      title={`Stream the changes of ${name}`}
      verb="Create the stream"
      fields={field}
      write={write}
      done={() => new Onward(streamPath(field("name")))}
      close={close}
    >
      <p class="dim">
        The stream is a compacted Kafka topic. It begins with the present rows, and then gets a record for each row that changes or goes.
      </p>
      <Field label="Name" name="name" value={`${name}_changes`} />
    </SqlDialog>
  );
}
