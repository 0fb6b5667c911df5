// Dialogs that write CREATE SINK and CREATE SOURCE.
import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { encodings } from "../base/encodings.ts";
import { ident, quote, rows, useResource } from "../server/api.ts";
import { AddConnection, AddConnectionButton } from "../ui/add-connection.tsx";
import { Check, Field, need, Select, SqlDialog, useFields } from "../ui/form.tsx";

interface Connection {
  name: string;
  kind: string;
}
interface Props {
  connections: Connection[];
  done: () => void;
  close: () => void;
}

// What the text in connection('...') names, by the kind of connection.
const sinkTargets: Record<string, string> = {
  postgresql: "Table",
  clickhouse: "Table",
  iceberg: "Table",
  mongodb: "Collection",
  redis: "Key",
  s3: "Folder",
  folder: "Folder",
  kafka: "Topic",
};
const sourceTargets: Record<string, [label: string, example: string]> = {
  postgresql: ["Table", "public.customers, or public.*"],
  mysql: ["Table", "shop.orders, or shop.*"],
  s3: ["Files", "exports/*.csv"],
  folder: ["Files", "exports/*.csv"],
  kafka: ["Topic", "orders, or shop.*"],
  mqtt: ["Topic filter", "home/{room}/{sensor}"],
};
// Only the last one takes rows that change.
const sinkFormats = [
  ["PARQUET", "Parquet"],
  ["NDJSON", "NDJSON"],
  ["ICEBERG", "Iceberg"],
] as const;
const streamFormats = [...sinkFormats, ["RECORDS", "Whole records"]] as const;
const folderTimes = [
  ["DAY", "the day"],
  ["HOUR", "the hour"],
] as const;
const starts = [
  ["", "the oldest event"],
  ["NOW", "now"],
] as const;

const optionsOf = (all: Connection[]) => all.map((c) => [c.name, `${c.name} (${c.kind})`] as const);
const nameOf = (text: string) => text.replace(/\W+/g, "_").replace(/^_|_$/g, "");
const clauses = (...all: (string | false)[]) => all.filter(Boolean).join("\n");
const useRelations = () => useResource((signal) => rows<{ name: string; kind: string }>("SHOW TABLES", { signal })).data.value ?? [];

// The kinds that can be added in place.
const sinkKinds = ["postgresql", "clickhouse", "redis", "s3", "webhook"];
const sourceKinds = ["postgresql", "s3"];

// The list is loaded only every few seconds, so it may lack a connection that was just added in the dialog.
function useConnections(listed: Connection[]) {
  const added = useSignal<Connection | undefined>(undefined);
  const all = added.value && !listed.some((c) => c.name === added.value!.name) ? [...listed, added.value] : listed;
  return { all, added: added.value?.name, add: (name: string, kind: string) => void (added.value = { name, kind }) };
}

type Offer = { of: Connection[]; kinds: string[]; done: (name: string, kind: string) => void; children: ComponentChildren };
const WithConnection = ({ of, children, ...rest }: Offer) =>
  of.length > 0 ? (
    <>
      {children}
      <AddConnectionButton {...rest} />
    </>
  ) : (
    <AddConnection name="NAME" about="a connection" {...rest} />
  );

const ConnectionSelect = ({ of, added }: { of: Connection[]; added?: string }) => (
  <Select key={added} label="Connection" name="connection" value={added} of={optionsOf(of)} />
);

export function SinkDialog({ connections: listed, ...rest }: Props) {
  const { all, added, add } = useConnections(listed);
  const connections = all.filter((c) => c.kind !== "smtp" && c.kind !== "mqtt");
  const field = useFields();
  const relations = useRelations();
  const kind = connections.find((c) => c.name === field("connection"))?.kind ?? "";
  const target = sinkTargets[kind];
  const isStream = relations.find((r) => r.name === field("relation"))?.kind === "stream";
  const isTable = relations.find((r) => r.name === field("relation"))?.kind === "table";
  const format = kind === "iceberg" ? "ICEBERG" : field("format");
  const mayBeLossless = isStream && /^(PARQUET|ICEBERG|RECORDS)$/.test(format);
  // Without quotes, a column named day or hour would stand for the event time.
  const column = field("folderColumn") && `"${field("folderColumn").replaceAll('"', '""')}"`;
  const folders = [column, field("folderTime")].filter(Boolean).join(", ");
  const write = () => {
    need(connections.length > 0, "A sink needs a connection.");
    need(field("relation"), "A sink needs a stream, view or table.");
    need(!target || field("target"), `Enter the ${target?.toLowerCase()}.`);
    need(kind !== "iceberg" || field("namespace"), "Enter the namespace.");
    const place = kind === "iceberg" ? `${field("namespace")}.${field("target")}` : field("target");
    need(field("name"), "Enter a name.");
    return [
      clauses(
        `CREATE SINK ${ident(field("name"))} FROM ${ident(field("relation"))}`,
        `INTO ${ident(field("connection"))}${target ? `(${quote(place)})` : ""}`,
        field("answers") && `RETURNING INTO ${ident(field("answers"))} CONCURRENCY ${field("concurrency") || 8}`,
        field("format") && `FORMAT ${field("format")} EVERY ${field("every")}`,
        kind === "iceberg" && `FORMAT ICEBERG EVERY ${field("every")}`,
        folders !== "" && folders !== "DAY" && `PARTITION BY (${folders})`,
        field("lossless") && "LOSSLESS",
        field("inserts") && `EVERY ${field("inserts")}`,
        field("start") ? `FROM ${field("start")}` : isStream && kind === "webhook" && "FROM BEGINNING",
        field("key") &&
          `KEY (${field("key")
            .split(",")
            .map((name) => ident(name.trim()))
            .join(", ")})`,
      ),
    ];
  };
  return (
    <SqlDialog title="New sink" verb="Create" fields={field} write={write} {...rest}>
      <WithConnection of={connections} kinds={sinkKinds} done={add}>
        <div class="fields">
          <Select label="Write" name="relation" of={relations.map((r) => [r.name, `${r.name} (${r.kind})`])} />
          <ConnectionSelect of={connections} added={added} />
          {kind === "iceberg" && <Field label="Namespace" name="namespace" placeholder="shop" />}
          {target && <Field label={target} name="target" value={nameOf(field("relation"))} />}
        </div>
        <div class="fields">
          {target === "Folder" && (
            <Select
              label="Format"
              name="format"
              value={isStream && field("lossless") ? "RECORDS" : ""}
              of={isTable ? sinkFormats.slice(-1) : isStream ? streamFormats : sinkFormats}
            />
          )}
          {kind === "clickhouse" && <Select label="An insert every" name="inserts" of={[["", "1s"], "5s", "30s"]} />}
          {(target === "Folder" || kind === "iceberg") && (
            <Select label="A new file every" name="every" value={field("lossless") ? "10m" : "1m"} of={["10s", "1m", "10m", "1h"]} />
          )}
          {isStream && (
            <Select key={kind === "webhook"} label="Begin with" name="start" value={kind === "webhook" ? "NOW" : ""} of={starts} />
          )}
          {isStream && /^(postgresql|mongodb)$/.test(kind) && (
            <Field label="Replace rows by key" name="key" placeholder="none, or shop, id" />
          )}
        </div>
        {/^(PARQUET|NDJSON)$/.test(format) && (
          <div class="fields">
            <Select label="Partition by" name="folderTime" of={folderTimes} />
            {format === "PARQUET" && <Field label="And by the column" name="folderColumn" placeholder="none, or country" />}
          </div>
        )}
        {isStream && kind === "webhook" && (
          <div class="fields">
            <Field label="Call for each event, and keep the answers in" name="answers" placeholder="no stream: send batches" />
            {field("answers") && <Select label="Calls at a time" name="concurrency" value="8" of={["1", "8", "64", "256"]} />}
          </div>
        )}
        {mayBeLossless && (
          <Check label="Lossless: write whole events, and keep them in the stream until they are written" name="lossless" />
        )}
        {mayBeLossless && !field("lossless") && format !== "RECORDS" && (
          <p class="dim">The files get only the stream's columns. Other members of its events are left out.</p>
        )}
        {field("lossless") && kind !== "iceberg" && format !== "RECORDS" && (
          <p class="dim">Only the format "Whole records" can be loaded back into a stream.</p>
        )}
        <Field label="Name" name="name" value={nameOf(`${field("relation")}_to_${field("connection")}`)} />
      </WithConnection>
    </SqlDialog>
  );
}

export function SourceDialog({ connections: listed, ...rest }: Props) {
  const { all, added, add } = useConnections(listed);
  const field = useFields();
  const relations = useRelations();
  const connections = all.filter((c) => sourceTargets[c.kind]);
  const kind = connections.find((c) => c.name === field("connection"))?.kind ?? "";
  const [target, example] = sourceTargets[kind] ?? ["Files", ""];
  const isMirror = kind === "postgresql" || kind === "mysql";
  const database = kind === "mysql" ? "MySQL" : "PostgreSQL";
  const hasMany = (isMirror || kind === "kafka") && /[*,]/.test(field("target"));
  const write = () => {
    need(connections.length > 0, "A source needs a connection to PostgreSQL, MySQL, Kafka, MQTT, S3 or a folder.");
    need(field("target"), `Enter the ${target.toLowerCase()}.`);
    need((hasMany || field("into")) && field("name"), "Enter the names.");
    if (hasMany) {
      const tables = field("target")
        .split(",")
        .map((table) => table.trim())
        .filter(Boolean);
      return [
        clauses(
          `CREATE SOURCE ${ident(field("name"))} FROM ${ident(field("connection"))}(${tables.map(quote).join(", ")})`,
          field("groups") && "WITH GROUPS",
          field("prefix") && `PREFIX ${ident(field("prefix"))}`,
        ),
      ];
    }
    need(isMirror || kind === "mqtt" || into, `There is no stream ${field("into")}. Enter the name of one that exists.`);
    return [
      clauses(
        `CREATE SOURCE ${ident(field("name"))} FROM ${ident(field("connection"))}(${quote(field("target"))})`,
        `INTO ${ident(field("into"))}`,
        field("format") && `FORMAT ${field("format")}`,
        field("encoding") && `ENCODING ${quote(field("encoding"))}`,
        field("each") && `EACH ${quote(field("each"))}`,
        field("follow") && "FOLLOW",
        field("start") && `FROM ${field("start")}`,
      ),
    ];
  };
  const into = relations.find((r) => r.name.toLowerCase() === field("into").toLowerCase());
  return (
    <SqlDialog title="New source" verb="Create" fields={field} write={write} {...rest}>
      <WithConnection of={connections} kinds={sourceKinds} done={add}>
        <div class="fields">
          <ConnectionSelect of={connections} added={added} />
          <Field label={target} name="target" placeholder={example} />
          {target === "Files" && (
            <Select
              label="Format"
              name="format"
              of={[
                ["", "by the file's name"],
                "CSV",
                "NDJSON",
                ["COMBINED", "access log"],
                ["RAW", "lines of text"],
                ["PARQUET", "Parquet"],
                ["XLSX", "Excel workbook"],
              ]}
            />
          )}
          {kind === "kafka" && !hasMany && <Select label="Begin with" name="start" of={starts} />}
        </div>
        {target === "Files" && !["PARQUET", "XLSX"].includes(field("format")) && (
          <div class="fields">
            <Select label="Encoding" name="encoding" of={encodings} />
            {["", "NDJSON"].includes(field("format")) && (
              <Field label="Array that holds the events" name="each" placeholder="none, or $.Records" />
            )}
          </div>
        )}
        {hasMany && !isMirror && <Check label="Copy the positions of consumer groups" name="groups" />}
        {kind === "folder" && <Check label="Follow files that grow, such as logs" name="follow" />}
        <div class="fields">
          {hasMany && isMirror && <Field label="Prefix of the mirrors' names" name="prefix" placeholder="none, or shop_" />}
          {!hasMany && (
            <Field
              label={isMirror ? "Into the table" : "Into the stream"}
              name="into"
              value={nameOf(field("target").replace(isMirror ? /^.*\./ : /[*?{+#].*/, ""))}
            />
          )}
          <Field
            label="Name"
            name="name"
            value={hasMany ? nameOf(field("connection")) : field("into") && nameOf(`${field("into")}_from_${field("connection")}`)}
          />
        </div>
        {hasMany && (
          <p class="dim">
            {isMirror
              ? `Each table gets a mirror of its own name, with ${database}'s columns and key.`
              : "Each topic gets a stream of its own name, with Kafka's settings and offsets."}
          </p>
        )}
        {kind === "mqtt" && (
          <p class="dim">
            {!into && "The stream is created, with a column for each {name}. "}
            Give the broker a large queue. In Mosquitto, also set upgrade_outgoing_qos true; with other brokers, publish at QoS 1.
          </p>
        )}
        {field("into") && (into || isMirror) && (
          <p class="dim">
            {into
              ? `The ${into.kind} ${into.name} exists, and gets the rows.`
              : `The table is created, with ${database}'s columns and key.`}
          </p>
        )}
      </WithConnection>
    </SqlDialog>
  );
}
