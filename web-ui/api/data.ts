// The routes that applications use: events, SQL, streams, views, saved queries, dashboards and consumer groups.
import { anyObject, type Bodies, bytes, choice, count, flag, header, integer, json, list, object, ok, operationsOf, orNull, type Paths, problem, query, ref, response, segment, text } from "./parts.ts";
import { appliedIndex } from "./schemas.ts";

const events = operationsOf("Events");
const sql = operationsOf("SQL");
const streams = operationsOf("Streams and views");
const saved = operationsOf("Saved queries and dashboards");
const groups = operationsOf("Consumer groups");

const stream = segment("stream", "The stream's name.", "orders");
const withBindings = query("bindings", "Adds the bindings, for a client that runs the SQL itself.", flag());
const savedQuery = segment("query", "The saved query's name.", "revenue");
const dashboard = segment("dashboard", "The dashboard's name.", "shop");
const tileRange = query("range", "A duration that ends now, instead of the dashboard's.", text(), "7d");
const group = segment("group", "The group's name.", "billing");
const shard = query("shard", "The shard whose objects are meant.", count(0, 65535, 0));
const objectKind = choice(["stream", "table", "view", "plain view", "sink", "source", "alert", "query", "dashboard"]);
const where = query("where", "An SQL condition that the events must satisfy.");
const from = query("from", "A cursor, beginning, end, or an RFC 3339 time.", text(), "beginning");
const moment = "An RFC 3339 time, milliseconds since 1970, or an age such as 15m.";
const tailToken = query("token", "A customer's token, for a client that cannot send it as a header.");
const lastEventId = header("Last-Event-ID", "The id of the last message that was received. It replaces from.");
const ifNoneMatch = header("If-None-Match", "The ETag of the result that the client has.");
const eventStream: Bodies = { "text/event-stream": text() };

const sqlOptions = [
  query("format", "The form of the result. Without it, the result is a SqlResult.", choice(["ndjson", "csv", "excel", "parquet", "JSON", "JSONEachRow", "CSVWithNames"])),
  query("timeout_ms", "The time limit. A JSON body has it as a member instead.", count(1)),
  query("max_rows", "Cuts the result after so many rows. Without it, a result has all rows. A JSON body has it as a member instead.", count(1)),
  query("min_index", "Waits until the server has applied this applied_index. A JSON body has it as a member instead."),
  query("require_current", "Also fails with 409 if the rows are only behind.", flag()),
  query("allow_stale", "Returns stopped or incomplete rows with a warning, instead of failing with 409.", flag()),
  query("careful", "Refuses a change or a definition that has a doubt.", flag()),
  query("customer", "Runs the query for this customer, as a token would. It can be repeated. A per-customer key needs it."),
  query("time_zone", "The zone of days, hours and times without an offset, such as Europe/Berlin. The default is UTC."),
];
const sqlResult = {
  200: response(
    "The result. Rows are streamed, and an error in the middle breaks the connection.",
    { ...json({ anyOf: [ref("SqlResult"), ref("SqlObjects")] }), "application/x-ndjson": text(), "text/csv": text(), "application/vnd.apache.parquet": bytes },
    {
      "X-Truncated": "In formats that have only rows: there were more than max_rows.",
      "X-Warning": "In those formats: a warning.",
      "Weir-Health": "The worst health of what the query has read, unless that is current: behind, incomplete or stopped.",
      "Weir-Health-Since": "Since when that has been so.",
    },
  ),
};

const publicKey = query("key!", "A public key that names the stream.");
const publicResult = object({ accepted: integer("Duplicates count too."), rejected: integer(), errors: list(object({ index: integer(), code: text() })) });
const oneOrMany = json({ anyOf: [anyObject("One event."), list(anyObject(), "A batch of events.")] });

const runOptions = [
  query("weir.timeout_ms", "The time limit, instead of the query's TIMEOUT. Not with a token.", count(1)),
  query("weir.max_rows", "Cuts the result after so many rows. Not with a token.", count(1)),
  query("weir.time_zone", "The time zone of the query. Not with a token.", text(), "Europe/Berlin"),
  query("weir.customer", "Runs the query for this customer, as a token would. A per-customer key needs it. Not with a token."),
];

export const dataPaths: Paths = {
  "/v1/hooks/{hook}": {
    post: events({
      id: "deliverWebhook",
      summary: "Store a signed webhook",
      about: "The headers have a signature in the scheme that the hook's settings name. A body can have 4 MiB.",
      role: "none",
      parameters: [segment("hook", "The hook's name in the settings.", "stripe")],
      body: oneOrMany,
      responses: {
        200: response("The event is on disk, also if it became a dead letter.", json(ref("IngestResult"))),
        400: response("A stream without dead letters rejected the event, or the request itself is wrong.", { ...json(ref("IngestResult")), ...problem }),
        401: response("The signature is missing, wrong or too old.", problem),
      },
      fails: [404, 409, 429, 504],
    }),
  },
  "/v1/public/{stream}": {
    post: events({
      id: "sendPublicEvents",
      summary: "Store a web page's events",
      about: "Origin must be among the origins of the public key. A body can have 64 KiB and 500 events.",
      role: "none",
      parameters: [stream, publicKey],
      body: { ...oneOrMany, "text/plain": text("JSON or NDJSON.") },
      responses: {
        200: response("Everything that was not rejected is on disk.", json(publicResult)),
        400: response("All events were rejected, or the request itself is wrong.", { ...json(publicResult), ...problem }),
        401: response("The public key is missing or wrong.", problem),
      },
      fails: [404, 429, 504],
    }),
    options: events({
      id: "preflightPublicEvents",
      summary: "Answer a browser's preflight",
      role: "none",
      parameters: [stream, publicKey],
      responses: { 204: response("This origin may send."), 401: response("The public key is missing or wrong.", problem) },
    }),
  },
  "/v1/streams/{stream}/events": {
    post: events({
      id: "sendEvents",
      summary: "Store events",
      about: "It answers when they are on disk. The first event creates a stream that does not exist. A body can have 64 MiB, and may be compressed with gzip or zstd. Text is UTF-8, unless a byte order mark or the charset in Content-Type names another encoding.",
      role: "sender",
      parameters: [
        stream,
        query("dry_run", "Says what would happen, and stores nothing.", flag()),
        query("each", "The path of an array, such as $.metrics. Each of its elements becomes an event."),
        header("Idempotency-Key", "For 24 hours, the same key with the same body returns the first response again.", text(undefined, { minLength: 1, maxLength: 256 })),
      ],
      body: {
        ...json({ anyOf: [anyObject("One event."), list(anyObject(), "A batch of events.")] }),
        "application/x-ndjson": text("One object on each line."),
        "text/csv": text("A header, and one event in each row."),
        "application/cloudevents+json": anyObject(),
        "application/cloudevents-batch+json": list(anyObject()),
      },
      responses: {
        200: response("Everything that was not rejected is on disk. Look at rejected.", json(ref("IngestResult")), {
          "Idempotency-Replayed": "This is the response to an earlier request.",
          "Weir-Created": "The request has created the stream, with this retention: retain=7d.",
          "Weir-Stream": "With an Idempotency-Key: the ids of the cluster and the stream, with a slash between them.",
        }),
        400: response("All events were rejected, or the request itself is wrong.", { ...json(ref("IngestResult")), ...problem }),
        409: response("With Retry-After: a request with this Idempotency-Key is still running. Otherwise the name belongs to something that takes no events.", problem),
        422: response("This Idempotency-Key was used for another body.", problem),
        504: response("Some or all events may be stored. Send them again if they have ids or the request has an Idempotency-Key.", problem),
      },
      fails: [404, 429],
    }),
    get: events({
      id: "readEvents",
      summary: "Read events from a cursor on",
      role: "reader",
      parameters: [stream, from, query("limit", "The most events to return.", count(1, 10_000)), query("last", "Returns the newest events. It does not go with where.", count(1, 10_000)), where],
      responses: ok(ref("EventPage")),
      fails: [404, 504],
    }),
  },
  "/v1/streams/{stream}/event": {
    get: events({
      id: "readEvent",
      summary: "Read the bytes of one event",
      role: "reader",
      parameters: [stream, query("partition!", "Its partition.", count(0), 0), query("offset!", "Its offset.", count(0), 0), query("bytes", "Returns only the first ones.", count(0))],
      responses: { 200: response("The bytes that were sent.", { "application/octet-stream": bytes }, { "Weir-Event-Bytes": "The event's whole size.", "Weir-Append-Time": "When it arrived." }) },
      fails: [404],
    }),
  },
  "/v1/streams/{stream}/tail": {
    get: events({
      id: "followStream",
      summary: "Follow events as they arrive",
      role: "reader",
      parameters: [stream, from, where, lastEventId, tailToken],
      responses: { 200: response("Server-sent events, without an end.", eventStream) },
      fails: [404],
    }),
  },
  "/v1/ws": {
    get: events({
      id: "openWebSocket",
      summary: "Follow many streams and views over one WebSocket",
      role: "reader",
      responses: { 101: response("The connection is a WebSocket now.") },
      fails: [426],
    }),
  },
  "/v1/streams/{stream}/fields": {
    get: events({ id: "listFields", summary: "List the fields that a search can name", role: "reader", parameters: [stream], responses: ok(ref("Fields")), fails: [404] }),
  },
  "/v1/streams/{stream}/search": {
    get: events({
      id: "explainSearch",
      summary: "Explain a search term by term",
      role: "reader",
      parameters: [stream, query("q", "The search.", text(), "level:error"), query("time_zone", "The zone of times without an offset. The default is UTC.", text(), "Europe/Berlin")],
      responses: ok(ref("ExplainedSearch")),
      fails: [404],
    }),
  },
  "/v1/streams/{stream}/histogram": {
    get: events({
      id: "countEventsOverTime",
      summary: "Count events by their time of arrival",
      role: "reader",
      parameters: [stream, query("from", moment, text(), "15m"), query("to", moment), query("buckets", "How many buckets to aim for.", count(1, 1000))],
      responses: ok(ref("Histogram")),
      fails: [404],
    }),
  },
  "/v1/streams/{stream}/dead-letters/resend": {
    post: events({
      id: "resendDeadLetters",
      summary: "Correct dead letters and send them again",
      about: "One request handles up to 500.",
      role: "writer",
      parameters: [stream],
      body: json(ref("ResendRequest")),
      responses: ok(ref("ResendResult")),
      fails: [404, 409, 504],
    }),
  },
  "/v1/streams/{stream}/proposal": {
    post: events({
      id: "proposeColumns",
      summary: "Propose the columns for a file",
      about: "The body is the file, or its first 4 MiB. The charset in Content-Type names its encoding. Nothing is stored or created.",
      role: "writer",
      parameters: [
        stream,
        query("cut", "The body is only the beginning of the file.", flag()),
        query("date_order", "How to read a date such as 3/5/2026.", choice(["", "dmy", "mdy"])),
        query("dates", "Proposes DATE for days, and TIME for times of day.", flag()),
        query("time_zone", "The ZONE for times without an offset."),
        query("each", "The path of the array that has the events, such as $.Records."),
        query("types", "The body's first line is a JSON object with the SQL types of members, as /v1/unpack gives it.", flag()),
        query("follow", "The file is a log that grows, so its events are kept for 30 days.", flag()),
        query("files", "The sizes of up to 256 CSV files that make up the body, such as `120,4096-cut`. Their columns are united by name."),
        query("text_column", "The name of one more TEXT column for the statement."),
      ],
      body: { ...json({ anyOf: [anyObject(), list(anyObject())] }), "application/x-ndjson": text(), "text/csv": text(), "application/octet-stream": bytes },
      responses: ok(ref("Proposal")),
      fails: [404],
    }),
  },
  "/v1/streams/{stream}/identity": {
    get: events({
      id: "getStreamIdentity",
      summary: "Tell which cluster and which stream a name stands for",
      about: "A sender that keeps a position compares them with the header Weir-Stream of its last response.",
      role: "any",
      parameters: [stream],
      responses: ok(object({ cluster_id: text(), "stream_id?": text("Absent if there is no such stream."), "renamed?": flag("True if the stream was swapped or renamed, and so had another name before.") })),
      fails: [404],
    }),
  },
  "/v1/unpack": {
    post: events({
      id: "unpackFile",
      summary: "Turn a Parquet file or an Excel workbook into text",
      about: "The file and its rows can have 64 MiB each. Nothing is stored.",
      role: "writer",
      parameters: [
        query("sheet", "The sheet of a workbook. Without it, the first visible one that has values is read."),
        query("log", "The file is a text log, and its lines become events.", flag()),
        query("encoding", "The encoding of a log, such as windows-1252. The default is UTF-8."),
      ],
      body: { "application/octet-stream": bytes },
      responses: { 200: response("A line of JSON with content_type, sheets, notes and, for Parquet, types. Then the rows, in that content type.", { "text/plain": text() }) },
      fails: [504],
    }),
  },
  "/v1/sql": {
    post: sql({
      id: "runStatement",
      summary: "Run a statement",
      about: "INSERT and UPDATE need a writer, and CREATE, ALTER and DROP need an admin.",
      role: "reader",
      parameters: sqlOptions,
      body: { ...json(ref("SqlRequest")), "text/plain": text("The statement.", { examples: ["SELECT count(*) FROM orders"] }) },
      responses: sqlResult,
      fails: [404, 409, 504],
    }),
    get: sql({
      id: "runQuery",
      summary: "Run a query",
      role: "reader",
      parameters: [query("query!", "A statement that only reads.", text(), "SELECT * FROM orders"), ...sqlOptions],
      responses: sqlResult,
      fails: [404, 409, 504],
    }),
  },
  "/v1/definitions": {
    get: sql({
      id: "getDefinitions",
      summary: "List the CREATE statements of a shard",
      about: "Each object comes after those that it reads. A key that is limited to some streams is refused.",
      role: "reader",
      parameters: [shard, query("name", "Lists only the objects of this name."), query("saved", "Whether it lists saved queries and dashboards. The default is true.", flag())],
      responses: ok(object({ definitions: list(object({ name: text(), kind: objectKind, statement: text(), "warnings?": list(text(), "What a new server would not get from the statement.") })), "connections?": list(text(), "The names of the connections that requests have added.") })),
      fails: [404],
    }),
  },
  "/v1/plan": {
    post: sql({
      id: "makePlan",
      summary: "Find the statements that make a shard match a file",
      about: "The body has CREATE statements in any order, up to 16 MiB. Nothing is changed. A key that is limited to some streams is refused.",
      role: "admin",
      parameters: [shard, query("allow_drop", "The objects in which something may be lost, with commas between them."), query("careful", "Refuses a step that has a doubt.", flag())],
      body: { "text/plain": text() },
      responses: ok(
        object({
          steps: list(
            object({
              name: text(),
              kind: objectKind,
              action: choice(["create", "alter", "rebuild", "drop", "unchanged", "unlisted", "refused"]),
              statement: text("Empty if there is nothing to send."),
              notes: list(text(), "Why the step is refused, or its warnings."),
              "doubts?": list(text(), "The notes that are doubts."),
              "doubt_codes?": list(object({ code: text(), class: text() }), "One for each doubt, in the same order."),
            }),
            "Those that change something come first, in the order in which they must run.",
          ),
        }),
      ),
      fails: [404],
    }),
  },
  "/v1/streams": {
    get: streams({
      id: "listStreams",
      summary: "List streams",
      role: "reader",
      parameters: [
        query("prefix", "Only names that begin with this."),
        query("sort", "The order; - is for descending.", choice(["name", "events", "bytes", "created_at"].flatMap((by) => [by, `-${by}`]))),
        query("limit", "The size of a page.", count(1, 10_000, 100)),
        query("after", "The next of the page before."),
        query("fields", "The members to return, with commas between them.", text(), "name,events"),
        query("partial", "Names shards that are down in missing_shards, instead of failing.", flag()),
      ],
      responses: ok(object({ streams: list(ref("ListedStream")), "missing_shards?": list(integer()), next: orNull(text()) })),
    }),
  },
  "/v1/streams/{stream}": {
    get: streams({ id: "getStream", summary: "Get a stream's columns, settings and counters", role: "reader", parameters: [stream], responses: ok(ref("Stream")), fails: [404] }),
  },
  "/v1/views": {
    get: streams({ id: "listViews", summary: "List views", role: "reader", responses: ok(object({ views: list(anyObject("A row of sys.views.")) })) }),
  },
  "/v1/views/{view}/tail": {
    get: streams({
      id: "followView",
      summary: "Follow a view's rows as they change",
      role: "reader",
      parameters: [segment("view", "The view's name.", "per_minute"), query("from", "The id of a message, beginning, or end."), lastEventId, tailToken],
      responses: { 200: response("Server-sent events, without an end.", eventStream) },
      fails: [404],
    }),
  },
  "/v1/queries": {
    get: saved({ id: "listQueries", summary: "List saved queries", role: "reader", responses: ok(object({ queries: list(ref("SavedQuery")) })) }),
  },
  "/v1/queries/{query}": {
    get: saved({ id: "getQuery", summary: "Get a saved query", role: "reader", parameters: [savedQuery, withBindings], responses: ok(ref("SavedQuery")), fails: [404] }),
    put: saved({ id: "saveQuery", summary: "Save a query", role: "writer", parameters: [savedQuery], body: json(ref("QueryDefinition")), responses: ok(ref("Changed")), fails: [404, 409, 504] }),
    delete: saved({ id: "deleteQuery", summary: "Delete a saved query", role: "writer", parameters: [savedQuery], responses: ok(ref("Changed")), fails: [404, 504] }),
  },
  "/v1/queries/{query}/rows": {
    get: saved({
      id: "runSavedQuery",
      summary: "Run a saved query",
      about: "The query's own parameters follow in the URL. With a key or a token, this description has a path for each saved query, with its parameters and columns. A token can take the place of the key.",
      role: "reader",
      parameters: [savedQuery, query("format", "The form of the result. Without it, the result is a ServedRows.", choice(["ndjson", "csv", "excel", "JSON"])), query("require_current", "Also fails with 409 if the rows are only behind.", flag()), query("allow_stale", "Returns stopped or incomplete rows with a warning, instead of failing with 409.", flag()), ...runOptions, ifNoneMatch],
      responses: {
        200: response("All rows of the result.", { ...json({ anyOf: [ref("ServedRows"), anyObject()] }), "application/x-ndjson": text(), "text/csv": text() }, { ETag: "Changes with the result." }),
        304: response("The result still has this ETag."),
      },
      fails: [404, 409, 429, 504],
    }),
  },
  "/v1/tokens": {
    post: saved({
      id: "makeToken",
      summary: "Make a token for one customer",
      role: "reader",
      body: json(ref("TokenRequest")),
      responses: ok(object({ token: text(), expires_at: text(undefined, { format: "date-time" }), "warnings?": list(text()) })),
      fails: [404, 409, 504],
    }),
  },
  "/v1/dashboards": {
    get: saved({ id: "listDashboards", summary: "List dashboards", role: "reader", responses: ok(object({ dashboards: list(ref("ListedDashboard")) })) }),
  },
  "/v1/dashboards/{dashboard}": {
    get: saved({ id: "getDashboard", summary: "Get a dashboard", role: "reader", parameters: [dashboard, withBindings], responses: ok(ref("Dashboard")), fails: [404] }),
    put: saved({ id: "saveDashboard", summary: "Save a dashboard", role: "writer", parameters: [dashboard], body: json(ref("DashboardDefinition")), responses: ok(ref("Changed")), fails: [404, 409, 504] }),
    delete: saved({ id: "deleteDashboard", summary: "Delete a dashboard", role: "writer", parameters: [dashboard], responses: ok(ref("Changed")), fails: [404, 504] }),
  },
  "/v1/dashboards/{dashboard}/link": {
    post: saved({
      id: "shareDashboard",
      summary: "Create or replace a dashboard's link",
      about: "A link cannot name a customer, so it shows rows per customer only with all_customers. The link keeps range, the values of variables as v.NAME, and two times as v.from and v.to.",
      role: "admin",
      parameters: [dashboard, tileRange, query("all_customers", "The link shows the rows of all customers.", flag())],
      responses: ok(object({ name: text(), link: text("The link's secret."), applied_index: appliedIndex })),
      fails: [404, 409, 413, 504],
    }),
    delete: saved({ id: "unshareDashboard", summary: "Revoke a dashboard's link", role: "admin", parameters: [dashboard], responses: ok(ref("Changed")), fails: [404, 504] }),
  },
  "/v1/dashboards/{dashboard}/shared": {
    get: saved({
      id: "openSharedDashboard",
      summary: "Open a dashboard by its link",
      role: "none",
      parameters: [dashboard, query("link!", "The link's secret."), query("tile", "Returns this tile's result instead.", count(0)), query("time_zone", "The viewer's zone, for a dashboard that follows it.")],
      responses: ok({ anyOf: [ref("Dashboard"), ref("SqlResult")] }),
      fails: [404, 504],
    }),
  },
  "/v1/dashboards/{dashboard}/embedded": {
    get: saved({
      id: "openEmbeddedDashboard",
      summary: "Open a dashboard with a token",
      about: "It takes only a token, and shows no SQL. The values of variables follow as v.NAME, and two times as v.from and v.to.",
      role: "reader",
      parameters: [
        dashboard,
        query("tile", "Returns this tile's result instead.", count(0)),
        query("choices", "Returns the choices of this variable instead."),
        query("traits", "If it is true and the only parameter, each tile also has what a chart needs to know about its query."),
        tileRange,
        query("time_zone", "The viewer's zone, for a dashboard that follows it."),
        ifNoneMatch,
      ],
      responses: { ...ok({ anyOf: [ref("ServedRows"), anyObject()] }), 304: response("The result still has this ETag.") },
      fails: [404, 409, 429, 504],
    }),
  },
  "/embed/{dashboard}": {
    get: saved({
      id: "embedDashboard",
      summary: "Get the page that shows a dashboard in a frame",
      role: "none",
      parameters: [dashboard, query("token!", "A token that opens this dashboard. Only its origins may show the frame.")],
      responses: { 200: response("The page.", { "text/html": text() }), 401: response("The token is not valid.", problem) },
    }),
  },
  "/v1/groups": {
    get: groups({ id: "listGroups", summary: "List consumer groups with their lag", role: "reader", responses: ok(object({ groups: list(ref("Group")) })) }),
  },
  "/v1/groups/{group}": {
    get: groups({ id: "getGroup", summary: "Get a group's members and offsets", role: "reader", parameters: [group], responses: ok(ref("GroupDetails")), fails: [404] }),
    delete: groups({ id: "deleteGroup", summary: "Delete a group that has no members", role: "writer", parameters: [group], responses: ok(object({ name: text() })), fails: [404, 409, 504] }),
  },
  "/v1/groups/{group}/reset": {
    post: groups({
      id: "resetGroup",
      summary: "Set the offsets of a group that has no members",
      about: "Give either to or offset.",
      role: "writer",
      parameters: [
        group,
        query("to", "beginning, end, a time, or an age such as 15m.", text(), "beginning"),
        query("offset", "The offset to commit.", count(0)),
        query("stream", "Only this stream.", text(), "orders"),
        query("partition", "Only this partition.", count(0)),
        query("dry_run", "Says what would happen, and changes nothing.", flag()),
      ],
      responses: ok(object({ offsets: list(object({ stream: text(), partition: integer(), before: orNull(integer()), committed: integer(), lag: integer() })) })),
      fails: [404, 409, 504],
    }),
  },
};
