// Adds a connection, or replaces one. The server never sends a secret back, so a replacement begins with empty fields.
// For a host that outbound.allow does not cover, it gives the one piece of advice that fits where that setting comes from.
import { useSignal } from "@preact/signals";
import { useRef } from "preact/hooks";
import { parse } from "../base/json.ts";
import { Link } from "../base/router.tsx";
import { say } from "../base/say.ts";
import { Problem, rows, text, useResource } from "../server/api.ts";
import { me } from "../server/me.ts";
import { staysOpen } from "./action.ts";
import { cliOf, Copy, shell } from "./copy.tsx";
import { Check, Field, type Fields, FormDialog, need, Opener, Select, useFields } from "./form.tsx";
import { Status } from "./values.tsx";

const systems = [
  ["webhook", "Chat or webhook", "chat"],
  ["smtp", "Mail server", "mail"],
  ["postgresql", "PostgreSQL", "db"],
  ["clickhouse", "ClickHouse", "warehouse"],
  ["redis", "Redis", "cache"],
  ["s3", "S3 bucket", "lake"],
] as const;
const mailPorts = [
  ["587", "587 (STARTTLS)"],
  ["465", "465 (TLS)"],
  ["25", "25 (a relay)"],
] as const;
const postgresModes = [
  ["", "required if remote"],
  ["verify-full", "required and verified"],
  ["disable", "off (disable)"],
] as const;
const relayModes = [
  ["", "required and verified if remote"],
  ["unverified", "any certificate (tls=unverified)"],
  ["false", "off (tls=false)"],
] as const;

export const maySetConnections = () => me.value?.manages_keys ?? true;

const encoded = encodeURIComponent;
const mailAddress = (address: string) => encoded(address).replaceAll("%40", "@");
const listOf = (all: string, between: RegExp) => all.split(between).filter((one) => one.trim());
// A login and port 465 always have verified TLS.
const isRelay = (field: Fields) => !field("user") && field("port") !== "465";

// "": a field that it needs is empty. `password` goes between the user and the host.
function urlOf(field: Fields, password = ""): string {
  const [kind, host] = [field("kind"), field("host")];
  if (kind === "webhook") return field("url");
  const login = field("user") || (kind === "redis" && password) ? `${encoded(field("user"))}${password}@` : "";
  const path = field("path") && `/${field("path").split("/").filter(Boolean).map(encoded).join("/")}`;
  const options = Object.entries({ sslmode: field("sslmode"), region: field("region"), endpoint: field("endpoint") })
    .filter(([, value]) => value)
    .map(([name, value]) => `${name}=${encoded(value)}`);
  if (kind === "clickhouse" && field("tls")) options.push("tls=true");
  if (kind === "smtp") {
    const to = listOf(field("to"), /[\s,;]+/);
    if (!field("from") || to.length === 0) return "";
    options.push(`from=${mailAddress(field("from"))}`, `to=${to.map(mailAddress).join(",")}`);
    if (isRelay(field) && field("relay_tls")) options.push(`tls=${field("relay_tls")}`);
  }
  const scheme = field("port") === "465" ? "smtps" : kind === "redis" && field("tls") ? "rediss" : kind;
  return (
    host && `${scheme}://${login}${host}${field("port") && `:${field("port")}`}${path}${options.length ? "?" : ""}${options.join("&")}`
  );
}

type Setting = Record<"key" | "origin", string> & Record<"value" | "source", string | null>;

function useOutbound() {
  const found = useResource((signal) =>
    rows<Setting>("SELECT key, value, origin, source FROM sys.config WHERE key IN ('node.data_dir', 'outbound.allow')", { signal }),
  ).data.value;
  const [folder, allow] = ["node.data_dir", "outbound.allow"].map((key) => found?.find((row) => row.key === key));
  return found && { ...allow, folder: folder?.value ?? "DIR", allowed: listOf(allow?.value ?? "", /[\s,]+/) };
}

const Snippet = ({ of, label }: { of: string; label?: string }) => (
  <p class="snippet">
    <code class="spring">{of}</code>
    <Copy text={of} label={label} />
  </p>
);

const Command = ({ lead, name, folder }: { lead: string; name: string; folder: string }) => (
  <>
    <p class="dim">
      {lead} run this on each server's machine{!folder.startsWith("/") && ", in the server's working directory"}, and paste{" "}
      <Link to="/manual/connectors#connections">its URL</Link>.
    </p>
    <Snippet of={cliOf(`connection add ${shell(name)} --data ${shell(folder)}`)} />
  </>
);

function SystemFields({ kind, hasRelayTls }: { kind: string; hasRelayTls: boolean }) {
  if (kind === "webhook") return <Field label="URL" name="url" placeholder="the webhook's whole address" />;
  if (kind === "smtp")
    return (
      <>
        <div class="fields">
          <Field label="Server" name="host" placeholder="smtp.example.com" />
          <Select label="Port" name="port" of={mailPorts} />
          <Field label="User" name="user" placeholder="no login" />
        </div>
        <div class="fields">
          <Field label="From" name="from" placeholder="weir@example.com" />
          <Field label="To" name="to" placeholder="ann@example.com, bob@example.com" />
        </div>
        {hasRelayTls && <Select label="TLS" name="relay_tls" of={relayModes} />}
      </>
    );
  if (kind === "s3")
    return (
      <>
        <div class="fields">
          <Field label="Bucket" name="host" />
          <Field label="Folder" name="path" placeholder="none" />
          <Field label="Region" name="region" placeholder="us-east-1" />
        </div>
        <div class="fields">
          <Field label="Endpoint" name="endpoint" placeholder="Amazon's, or the URL of another" />
          <Field label="Access key id" name="user" />
        </div>
      </>
    );
  return (
    <>
      <div class="fields">
        <Field label="Server" name="host" placeholder="db.example.com, or with :PORT" />
        <Field label="Database" name="path" placeholder={kind === "redis" ? "0" : "shop"} />
        <Field label="User" name="user" />
        {kind === "postgresql" && <Select label="TLS" name="sslmode" of={postgresModes} />}
      </div>
      {kind !== "postgresql" && <Check label="Use TLS" name="tls" />}
    </>
  );
}

interface Props {
  kinds?: readonly string[]; // those that the caller can use; the first is proposed
  done?: (name: string, kind: string) => void;
}

export function ConnectionDialog({
  kinds,
  replaced,
  done,
  close,
}: Props & { replaced?: { name: string; kind: string }; close: () => void }) {
  const field = useFields();
  const outbound = useOutbound();
  const taken = useResource((signal) => rows<{ name: string }>("SELECT name FROM sys.connections", { signal })).data.value;
  const secret = useRef<HTMLInputElement>(null); // the fields are trimmed, and a password must not be
  const answer = useSignal<{ found?: string; entry?: string }>({});
  const [kind, name] = [field("kind"), replaced?.name ?? field("name")];
  const offered = systems.filter(([id]) => (replaced ? id === replaced.kind : (kinds?.includes(id) ?? true)));
  const check = () => {
    need(
      urlOf(field),
      kind === "webhook"
        ? "Enter the URL."
        : `Enter the ${kind === "s3" ? "bucket" : "server"}${kind === "smtp" ? " and the addresses" : ""}.`,
    );
    need(name, "Enter a name.");
    need(replaced || !taken?.some((one) => one.name === name), `There is a connection ${name} already. Choose another name.`);
    return [];
  };
  const send = async (query: string, isRead = false) => {
    answer.value = {};
    check();
    const url = urlOf(field);
    const body = JSON.stringify({ url, secret: secret.current!.value, ca: field("ca"), headers: listOf(field("headers"), /\r?\n/) });
    try {
      const said = await text(`/v1/connections/${encoded(name)}${query}`, { method: "PUT", body, type: "application/json", isRead });
      return parse(said) as unknown as { found?: string };
    } catch (e) {
      if (!(e instanceof Problem) || !e.outboundAllow) throw e;
      answer.value = { entry: e.outboundAllow };
      throw new Error(`The server's settings do not allow ${e.outboundAllow}.`, { cause: e });
    }
  };
  const test = async () => {
    answer.value = { found: (await send("?dry_run=true", true)).found };
    return staysOpen;
  };
  const save = async () => {
    await send(field("untested") && "?test=false");
    say(`Connection ${name}: done`);
    done?.(name, kind);
  };
  const { found, entry } = answer.value;
  const shownUrl = kind !== "webhook" && urlOf(field, field("user") || field("secret") ? ":PASSWORD" : "");
  const rarer = (
    <>
      {kind === "webhook" && (
        <label>
          <span>Headers, one on each line</span>
          <textarea name="headers" rows={2} spellcheck={false} placeholder="Authorization: Bearer ..." />
        </label>
      )}
      <label>
        <span>CA certificate, if the server's is not from a public authority</span>
        <textarea name="ca" rows={3} spellcheck={false} placeholder="-----BEGIN CERTIFICATE-----" />
      </label>
      <Check label="Save without a test" name="untested" />
    </>
  );
  // The dialog may stand inside another form, which must not hear its events.
  const keepInside = (e: Event) => e.stopPropagation();
  return (
    <div style={{ display: "contents" }} onSubmit={keepInside} onInput={(e) => (keepInside(e), (answer.value = { entry }))}>
      <FormDialog
        title={replaced ? `Replace ${replaced.name}` : "Add a connection"}
        verb={replaced ? "Replace" : "Add"}
        fields={field}
        write={check}
        submit={save}
        more={[["Test", test]]}
        folded={{ note: kind === "webhook" ? "headers, certificate" : "certificate", fields: rarer }}
        close={close}
      >
        <div class="fields">
          <Select label="System" name="kind" value={kinds?.[0]} of={offered.map(([id, label]) => [id, label] as const)} />
          {!replaced && <Field label="Name" name="name" value={systems.find(([id]) => id === kind)?.[2]} />}
        </div>
        {!replaced && kind === "postgresql" && (
          <p class="dim">
            MySQL, MariaDB and other systems that are not listed need <Link to="/manual/connectors#connections">a command</Link> on each
            server.
          </p>
        )}
        {replaced && <p class="dim">Nothing of the old connection is kept, so enter all of it again.</p>}
        <SystemFields key={kind} kind={kind} hasRelayTls={isRelay(field)} />
        <label key={`secret of ${kind}`}>
          <span>
            {kind === "webhook" ? "Signing secret, if the receiver checks one" : kind === "s3" ? "Secret access key" : "Password"}
          </span>
          <input type="password" name="secret" autocomplete="new-password" ref={secret} />
        </label>
        {found && (
          <p role="status">
            <Status tone="ok">Works: {found}</Status>
          </p>
        )}
        {entry && outbound?.origin === "file" ? (
          <div class="stack">
            <p>
              Put this entry first in the list <code>outbound.allow</code> in {outbound.source} on every node, and run{" "}
              <code>weir config reload</code>.
            </p>
            <Snippet of={`"${entry}",`} />
          </div>
        ) : entry && outbound?.origin === "env" ? (
          <div class="stack">
            <p>Change this variable on every node, and restart it.</p>
            <Snippet of={`WEIR_OUTBOUND_ALLOW=${[...outbound.allowed, entry].join(",")}`} />
          </div>
        ) : (
          outbound?.allowed.length === 0 && (
            <div class="stack">
              <Command lead="The settings allow no hosts for this form, so" name={name || "NAME"} folder={outbound.folder} />
              {shownUrl && <Snippet of={shownUrl} label="Copy URL" />}
              {shownUrl && shownUrl.includes(":PASSWORD@") && <p class="dim">Replace PASSWORD with yours, percent-encoded.</p>}
            </div>
          )
        )}
      </FormDialog>
    </div>
  );
}

export const AddConnectionButton = ({ class: look, ...rest }: Props & { class?: string }) =>
  maySetConnections() ? (
    <div>
      <Opener label="Add connection" class={look}>
        {(close) => <ConnectionDialog {...rest} close={close} />}
      </Opener>
    </div>
  ) : null;

// For a form in which no connection fits. Without `kinds`, it is one of an alert.
export function AddConnection({ name, about, kinds = ["webhook", "smtp"], done }: Props & { name: string; about: string }) {
  const outbound = useOutbound();
  const needsCommand = outbound && (outbound.allowed.length === 0 || !maySetConnections());
  return (
    <div class="stack">
      {needsCommand && <Command lead={`To add ${about},`} name={name} folder={outbound.folder} />}
      <AddConnectionButton kinds={kinds} done={done} />
    </div>
  );
}
