// Who can use the server: the keys of the settings and the catalog, and the users of single sign-on.
import { signal, useSignal } from "@preact/signals";
import { parse } from "../base/json.ts";
import { say } from "../base/say.ts";
import { get, origin, rows, setApiKey, text, useResource } from "../server/api.ts";
import { logIn } from "../ui/account.tsx";
import { staysOpen } from "../ui/action.ts";
import { cliOf, Copy, CopyAs, curlOf, shell } from "../ui/copy.tsx";
import { Danger } from "../ui/danger.tsx";
import { Dialog } from "../ui/dialog.tsx";
import { Field, type Fields, FormDialog, Select, useFields } from "../ui/form.tsx";
import { Empty, Shown } from "../ui/states.tsx";
import { Status, Time } from "../ui/values.tsx";

interface Key {
  name: string;
  role: string;
  streams: string | null;
  origin: string;
  state: string;
  user_name: string | null;
  expires_at: string | null;
  made_by: string | null;
  origins: string | null;
  per_customer?: boolean;
  all_customers?: boolean;
}

const listing = "SELECT * FROM sys.keys ORDER BY name";
const pathOf = (name: string) => `/v1/keys/${encodeURIComponent(name)}`;
const origins: Record<string, string> = { settings: "in the settings", first: "the first key", catalog: "stored", oidc: "single sign-on" };

// Outside the view, which the login replaces for a moment when the server begins to ask for keys.
const firstSecret = signal("");

export default function Keys() {
  const list = useResource((abort) => rows<Key>(listing, { signal: abort }), 10_000);
  const adding = useSignal(false);
  const isFirst = useSignal(false);
  const removing = useSignal("");
  const made = list.data.value?.filter((key) => key.made_by === removing.value).map((key) => key.name) ?? [];
  const remove = async () => {
    const name = removing.value;
    await text(pathOf(name), { method: "DELETE" });
    say(`Removed ${name}`);
    list.reload();
  };
  return (
    <>
      <div class="page-head">
        <h1>Keys</h1>
        <span class="spring" />
        <CopyAs forms={() => ({ curl: curlOf(`/v1/sql?query=${encodeURIComponent(listing)}`), cli: cliOf("key ls"), sql: listing })} />
        {!!list.data.value?.length && (
          <button type="button" class="button primary" onClick={() => (adding.value = true)}>
            New key
          </button>
        )}
      </div>
      <Shown of={list} what="The list of keys">
        {(all) =>
          all.length === 0 ? (
            <Empty title="This server has no keys" icon="lock">
              <p>Everybody who can reach it is an admin.</p>
              <button type="button" class="button primary" onClick={() => (isFirst.value = true)}>
                Make the first key
              </button>
            </Empty>
          ) : (
            <ul class="access-list">
              {all.map((key) => (
                <li class="panel" key={`${key.origin} ${key.name} ${key.role} ${key.streams}`}>
                  <div class="panel-head">
                    <h2>{key.user_name ?? key.name}</h2>
                    <span>
                      {key.role} of {key.streams?.replaceAll(",", ", ") ?? "all streams"}
                      {key.origins && `, from ${key.origins.replaceAll(",", ", ")}`}
                      {key.per_customer && ", per customer"}
                      {key.all_customers && key.role !== "admin" && ", of all customers"}
                    </span>
                    <span class="dim">
                      {origins[key.origin]}
                      {key.made_by && `, added by ${key.made_by}`}
                      {key.expires_at && (
                        <>
                          , until <Time at={key.expires_at} />
                        </>
                      )}
                    </span>
                    {key.state !== "active" && <Status tone="warn">{key.state}</Status>}
                    <span class="spring" />
                    {key.origin !== "settings" && key.origin !== "first" && (
                      <button
                        type="button"
                        class="button quiet small"
                        aria-label={`Remove ${key.name}`}
                        onClick={() => (removing.value = key.name)}
                      >
                        Remove
                      </button>
                    )}
                  </div>
                </li>
              ))}
            </ul>
          )
        }
      </Shown>
      {adding.value && <NewKey close={() => (adding.value = false)} added={list.reload} />}
      {(isFirst.value || firstSecret.value) && <FirstKey close={() => (isFirst.value = false)} />}
      {removing.value && (
        <Danger
          title={`Remove ${removing.value}?`}
          text={`weir key rm ${removing.value}`}
          verb="Remove it"
          close={() => (removing.value = "")}
          run={remove}
        >
          <p>Its logins and open connections end on all nodes. A user of single sign-on can log in again while the provider allows it.</p>
          {made.length > 0 && <p>It added these keys, which stay until you remove them: {made.join(", ")}.</p>}
        </Danger>
      )}
    </>
  );
}

const Secret = ({
  title,
  secret,
  use,
  warning,
  close,
}: {
  title: string;
  secret: string;
  use?: string;
  warning?: string;
  close: () => void;
}) => (
  <Dialog title={title} onClose={close}>
    <div class="form">
      <p role="status">Copy the key now. The server stores only its digest.</p>
      <pre class="access-secret">{secret}</pre>
      {warning && (
        <p>
          <Status tone="warn">Warning:</Status> {warning}
        </p>
      )}
      {use && (
        <>
          <p>A page sends an event like this:</p>
          <pre class="access-secret">{use}</pre>
        </>
      )}
      <div class="row">
        <Copy text={secret} label="Copy the key" />
        <button type="button" class="button primary" onClick={close}>
          Done
        </button>
      </div>
    </div>
  </Dialog>
);

function FirstKey({ close }: { close: () => void }) {
  const offer = useResource((abort) => (firstSecret.value ? undefined : get<{ token_file: string }>("/v1/first-key", { signal: abort })));
  const make = async (field: Fields) => {
    const body = JSON.stringify({ name: field("name"), token: field("token") });
    firstSecret.value = (parse(await text("/v1/first-key", { body, type: "application/json" })) as { key: string }).key;
    setApiKey(firstSecret.value);
    return staysOpen;
  };
  const leave = async () => {
    if (firstSecret.value) await logIn(firstSecret.value);
    firstSecret.value = "";
    close();
  };
  if (firstSecret.value) return <Secret title="The first key" secret={firstSecret.value} close={leave} />;
  return (
    <FormDialog title="The first key" verb="Make the key" isReady={offer.data.value !== undefined} submit={make} close={leave}>
      {offer.error.value && (
        <p class="status err" role="alert">
          {offer.error.value.detail}
        </p>
      )}
      {offer.data.value && (
        <>
          <p>
            <Status tone="warn">Senders and readers without a key will stop.</Status> The first key is an admin's, and the server never
            starts without keys again.
          </p>
          <p>To show that the server is yours, read its one-time token on its machine:</p>
          <pre class="access-secret">cat {shell(offer.data.value.token_file)}</pre>
          <label>
            <span>Token</span>
            <input type="password" name="token" required autocomplete="off" />
          </label>
          <Field label="Name" name="name" value="ops" required />
        </>
      )}
    </FormDialog>
  );
}

function NewKey({ close, added }: { close: () => void; added: () => void }) {
  const secret = useSignal("");
  const use = useSignal("");
  const warning = useSignal("");
  const fields = useFields(),
    role = fields("role");
  const isPublic = role === "public";
  const add = async () => {
    const name = fields("name"),
      said = new URLSearchParams(fields.names().flatMap((one) => (one !== "name" && fields(one) ? [[one, fields(one)]] : [])));
    const answer = parse(await text(`${pathOf(name)}?${said}`, { method: "POST", showsWarnings: true })) as {
      key: string;
      warning?: string;
    };
    secret.value = answer.key;
    warning.value = answer.warning ?? "";
    const stream = encodeURIComponent(said.get("streams")?.split(",")[0]?.trim() ?? "");
    if (isPublic)
      use.value = `navigator.sendBeacon("${origin}/v1/public/${stream}?key=${secret.value}", JSON.stringify({ url: location.href }));`;
    added();
    return staysOpen;
  };
  const field = (name: string, label: string, placeholder: string) => (
    <Field label={label} name={name} placeholder={placeholder} required={name === "name"} />
  );
  if (secret.value) return <Secret title="New key" secret={secret.value} use={use.value} warning={warning.value} close={close} />;
  return (
    <FormDialog title="New key" verb="Add the key" fields={fields} submit={add} close={close}>
      {field("name", "Name", "who or what uses it")}
      <Select label="Role" name="role" of={["reader", "writer", "admin", "sender", "public"]} />
      {isPublic && <p class="dim">A public key stands in a web page, where anybody can read it. It can only send.</p>}
      {field("streams", "Streams", isPublic ? "whole names, such as visits" : "all, or such as shop_*, returns")}
      {isPublic && field("origins", "Origins", "the address of each site, without a path")}
      {isPublic && field("per_address", "Events per second from one address", "20")}
      {field("expires", "Expires", "never, or such as 90d")}
      {!isPublic && field("groups", "Consumer groups", "named like its streams")}
      {field("events_per_second", "Events per second", isPublic ? "10000" : "no limit")}
      {field("bytes_per_second", "Bytes per second", isPublic ? "10485760" : "no limit")}
      {!isPublic && (
        <label class="check">
          <input type="checkbox" name="strict" value="true" /> Strict PostgreSQL sessions, for an ORM
        </label>
      )}
      {(role === "reader" || role === "writer") && (
        <>
          <label class="check">
            <input type="checkbox" name="all_customers" value="true" /> All customers: read their rows without naming one
          </label>
          <label class="check">
            <input type="checkbox" name="per_customer" value="true" /> Per customer: do nothing without a customer
          </label>
        </>
      )}
    </FormDialog>
  );
}
