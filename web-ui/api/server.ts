// The routes for operators and for the page: nodes, settings, keys, logins, metrics and health checks.
import { anyObject, bytes, closed, count, flag, json, list, object, ok, operationsOf, type Part, type Paths, problem, query, ref, response, segment, text } from "./parts.ts";
import { newRole } from "./schemas.ts";

const cluster = operationsOf("Cluster");
const keys = operationsOf("Keys and logins");
const health = operationsOf("Monitoring");

const node = segment("node", "The node's name.", "n2");
const key = segment("key", "The key's name.", "shop");
const plain = { "text/plain": text() };
const page = { "text/html": text() };
const failedLogin = response("A page that says why the login failed.", { ...page, ...problem });
const command = (id: string, summary: string, parameters: Part[]) => ({ post: cluster({ id, summary, role: "admin", parameters, responses: ok(ref("Message")), fails: [404, 409, 504] }) });

export const serverPaths: Paths = {
  "/v1/cluster": { get: cluster({ id: "getCluster", summary: "List nodes and shards", role: "reader", responses: ok(ref("Cluster")) }) },
  "/v1/cluster/nodes/{node}/add": command("addNode", "Add a waiting node", [node, query("vote", "Makes it a voter.", flag()), query("shard", "The shard that it joins.", count(0, 65_535))]),
  "/v1/cluster/nodes/{node}/remove": command("removeNode", "Remove a node", [node]),
  "/v1/cluster/nodes/{node}/replace": command("replaceNode", "Readmit a node that lost its data", [node]),
  "/v1/cluster/nodes/{node}/lead": command("makeLeader", "Make a node the leader", [node]),
  "/v1/cluster/shards": command("addShard", "Make a shard of waiting nodes", [query("nodes!", "Their names, with commas between them.", text(), "n4,n5,n6")]),
  "/v1/cluster/shards/{shard}/remove": command("removeShard", "Remove an empty shard", [
    segment("shard", "The shard's number.", 1, count(0, 65_535)),
    query("force", "Also removes a shard that is lost.", flag()),
  ]),
  "/v1/cluster/scrub": command("startScrub", "Check all stored files against their checksums", [query("give_up", "Gives up data that no node can heal.", flag())]),
  "/v1/backup": {
    post: cluster({
      id: "readBackup",
      summary: "Read a part of a backup",
      about: "It serves `weir backup create`, and its format is internal.",
      role: "admin",
      parameters: [query("node", "The node to copy, for another shard.")],
      body: { "application/octet-stream": bytes },
      responses: { 200: response("The part.", { "application/octet-stream": bytes }), 202: response("The copy is being prepared.", { "application/octet-stream": bytes }) },
      fails: [404, 409],
    }),
  },
  "/v1/undo": {
    post: cluster({
      id: "sendUndoStep",
      summary: "Send one step of an undo",
      about: "It serves `weir archive undo`, and its format is internal.",
      role: "admin",
      parameters: [query("shard", "The shard of the object.")],
      body: { "application/octet-stream": bytes },
      responses: { 200: response("Nothing, or the state of the shard if the request has no body.", { "application/octet-stream": bytes }) },
      fails: [404, 409, 504],
    }),
  },
  "/v1/archive/resume": {
    post: cluster({
      id: "resumeShard",
      summary: "End the hold of a restored shard",
      about: "It lists the keys, sources and alerts that start, and the streams that lose events to RETAIN.",
      role: "admin",
      parameters: [query("yes", "Ends the hold. Without it, nothing changes.", flag()), query("detach", "Pauses all connectors, and silences alerts.", flag())],
      responses: ok(object({ resumed: flag(), starts: list(object({ kind: text(), name: text(), effect: text() })) })),
      fails: [409, 504],
    }),
  },
  "/v1/config/reload": {
    post: cluster({ id: "reloadSettings", summary: "Read this node's settings again", role: "admin", responses: ok(object({ changed: list(text()), at_next_start: list(text()) })) }),
  },
  "/v1/connections/{name}": {
    put: cluster({
      id: "setConnection",
      summary: "Add or replace a connection on all nodes",
      about: "Its host must be in the setting outbound.allow. The server tests it first. Nothing of an earlier connection is kept, and no secret is ever sent back.",
      role: "admin",
      parameters: [
        segment("name", "The connection's name.", "chat"),
        query("dry_run", "Only checks and tests it.", flag()),
        query("test", "With false, it is stored without a test.", flag()),
      ],
      body: json(
        closed({
          url: text("Of a webhook, a mail server, PostgreSQL, ClickHouse, Redis or S3."),
          "secret?": text("The password, S3's secret key, or what a webhook's requests are signed with."),
          "headers?": list(text(), "Of a webhook, each as Name: value."),
          "ca?": text("Certificates to trust, as PEM."),
        }),
      ),
      responses: ok(object({ name: text(), kind: text(), address: text(), replaced: flag(), users: list(text(), "The sinks, sources and alerts that name it."), "found?": text("What the test has found."), "warning?": text() })),
      fails: [404, 409, 504],
    }),
    delete: cluster({
      id: "removeConnection",
      summary: "Remove a connection that a request has added",
      about: "It is refused while a sink, source or alert uses the connection.",
      role: "admin",
      parameters: [segment("name", "The connection's name.", "chat")],
      responses: ok(object({ name: text(), "warning?": text() })),
      fails: [404, 409, 504],
    }),
  },
  "/v1/connections/{name}/test": {
    post: cluster({
      id: "testConnection",
      summary: "Try a connection from this node",
      role: "admin",
      parameters: [segment("name", "The connection's name.", "lake")],
      responses: ok(object({ name: text(), found: text() })),
      fails: [404, 409, 504],
    }),
  },
  "/v1/keys/{key}": {
    post: keys({
      id: "addKey",
      summary: "Add an API key",
      role: "admin",
      parameters: [
        key,
        query("role!", "What it may do.", newRole, "reader"),
        query("streams", "Limits it to these streams, such as shop_*,returns."),
        query("groups", "Limits it to these consumer groups. The default is streams."),
        query("events_per_second", "Limits what it may send to each node.", count(1, 1e12)),
        query("bytes_per_second", "The same in bytes.", count(1, 1e12)),
        query("origins", "The sites that may use a public key, such as https://shop.example."),
        query("per_address", "A public key's events per second from one address.", count(1, 1e6, 20)),
        query("expires", "A duration such as 90d, or a date.", text(), "90d"),
        query("strict", "Begins its PostgreSQL sessions with weir.strict on.", flag()),
        query("careful", "Refuses its changes, definitions and tokens' queries if they have a doubt.", flag()),
        query("per_customer", "Limits a reader or a writer to queries and tokens for named customers. A writer can also send events.", flag()),
        query("all_customers", "Lets a reader or a writer read the rows of all customers, without naming one.", flag()),
      ],
      responses: ok(ref("NewKey")),
      fails: [404, 409, 504],
    }),
    delete: keys({
      id: "removeKey",
      summary: "Remove a stored key, and end its connections",
      role: "admin",
      parameters: [key],
      responses: ok(object({ name: text(), "warning?": text(), "keys_made?": list(text(), "The keys that it added, which stay.") })),
      fails: [404, 409, 504],
    }),
  },
  "/v1/first-key": {
    get: keys({
      id: "findFirstKeyToken",
      summary: "Say where the token for the first key is",
      about: "A 409 says why the server offers none.",
      role: "reader",
      responses: ok(object({ token_file: text("A path on the server's machine.") })),
      fails: [409],
    }),
    post: keys({
      id: "makeFirstKey",
      summary: "Make the first key of a single node",
      about: "The key is an admin's. From then on, senders and readers without a key are refused.",
      role: "none",
      body: json(object({ name: text(), token: text("The content of weir.token in the data directory.") })),
      responses: ok(ref("NewKey")),
      fails: [409, 504],
    }),
  },
  "/login": {
    get: keys({ id: "getLoginWays", summary: "Say whether there is single sign-on", role: "none", responses: ok(object({ single_sign_on: flag(), "signed_out?": flag() })) }),
    post: keys({ id: "logIn", summary: "Trade a key for the page's cookie", role: "reader", responses: ok(object({})), fails: [504] }),
    delete: keys({ id: "logOut", summary: "End the cookie's login", about: "Only the server's own page may ask.", role: "none", responses: ok(object({})), fails: [504] }),
  },
  "/sso": {
    post: keys({
      id: "beginSignOn",
      summary: "Begin a single sign-on",
      about: "Only the server's own page may ask.",
      role: "none",
      parameters: [query("base", "The path that a proxy puts in front."), query("to", "The path to return to.")],
      responses: ok(object({ url: text("Where the browser goes.") })),
      fails: [404],
    }),
    get: keys({
      id: "finishSignOn",
      summary: "Finish a single sign-on",
      about: "The provider sends the browser here.",
      role: "none",
      parameters: ["state", "code", "iss", "error", "error_description"].map((name) => query(name, "As in OpenID Connect.")),
      responses: { 303: response("The user is logged in, and goes on to the page."), ...Object.fromEntries([400, 401, 403, 404, 500, 503].map((status) => [status, failedLogin])) },
    }),
    delete: keys({ id: "leaveSignOn", summary: "Get the address of the provider's logout", role: "none", responses: ok(object({ "url?": text() })), fails: [404] }),
  },
  "/metrics": { get: health({ id: "getMetrics", summary: "Get metrics for Prometheus", role: "reader", responses: { 200: response("Prometheus' text format.", plain) } }) },
  "/v1/metrics/history": {
    get: health({
      id: "getMetricsHistory",
      summary: "Get this node's measurements of the last day",
      role: "reader",
      parameters: [
        query("series", "Names, with commas between them. The default is all."),
        query("from", "A time, or an age such as 15m.", text(), "15m"),
        query("to", "A time, or an age."),
        query("step", "A duration such as 30s.", text(), "30s"),
      ],
      responses: ok(ref("MetricsHistory")),
    }),
  },
  "/livez": { get: health({ id: "checkLive", summary: "Check that the process runs", role: "none", responses: { 200: response("It runs.", plain) } }) },
  "/readyz": { get: health({ id: "checkReady", summary: "Check that the node accepts events and queries", role: "none", responses: { 200: response("It is ready.", plain) } }) },
  "/openapi.json": { get: health({ id: "getDescription", summary: "Get this description", role: "none", responses: ok(anyObject()) }) },
  "/": { get: health({ id: "getHome", summary: "Get the web page, or a list of routes as text", role: "none", responses: { 200: response("The page, if Accept names text/html.", { ...plain, ...page }) } }) },
};
