// The routes that follow the APIs of other systems. Each has that system's format for errors.
import { anyObject, type Bodies, bytes, choice, count, flag, integer, json, list, object, ok, type Operation, operationsOf, type Part, type Paths, problem, query, response, segment, text } from "./parts.ts";

const sending = [404, 409, 429, 504];

const protobuf: Bodies = { "application/x-protobuf": bytes };
const otlp = operationsOf("OpenTelemetry", { ...json(object({ code: integer(), message: text() })), ...protobuf });
const otlpPaths: Paths = Object.fromEntries(
  ["Logs", "Traces", "Metrics"].map((signal) => [
    `/v1/${signal.toLowerCase()}`,
    {
      post: otlp({
        id: `sendOtlp${signal}`,
        summary: `Store OTLP ${signal.toLowerCase()} in otel_${signal.toLowerCase()}`,
        role: "sender",
        body: { ...json(anyObject("An export request of OTLP.")), ...protobuf },
        responses: { 200: response("They are stored, except for those in partialSuccess.", { ...json(object({ "partialSuccess?": anyObject() })), ...protobuf }) },
        fails: sending,
      }),
    },
  ]),
);

const elasticError = { error: anyObject(), status: integer() };
const elastic = operationsOf("Elasticsearch", json(object(elasticError)));
const index = segment("index", "The stream's name.", "app");
const bulk = (id: string, parameters?: Part[]) =>
  elastic({
    id,
    summary: "Store a batch of documents",
    role: "sender",
    parameters,
    body: { "application/x-ndjson": text("Pairs of lines: an action, and a document.", { examples: ['{"index":{"_index":"app"}}\n{"message":"started"}\n'] }) },
    responses: ok(object({ took: integer(), errors: flag(), items: list(anyObject()) })),
    fails: sending,
  });
const storedDocument = json(object({ _index: text(), _id: text(), result: choice(["created", "noop"]) }));
const oneDocument = (id: string, parameters: Part[]) =>
  elastic({
    id,
    summary: "Store one document",
    role: "sender",
    parameters,
    body: json(anyObject()),
    responses: { 200: response("It is a duplicate.", storedDocument), 201: response("It is stored.", storedDocument) },
    fails: sending,
  });
const elasticPaths: Paths = {
  "/es": { get: elastic({ id: "getElasticVersion", summary: "Get the version that senders check", role: "sender", responses: ok(anyObject()) }) },
  "/es/_bulk": { post: bulk("sendElasticBulk") },
  "/es/{index}/_bulk": { post: bulk("sendElasticBulkToIndex", [index]) },
  "/es/{index}/_doc": { post: oneDocument("sendElasticDocument", [index]) },
  "/es/{index}/_doc/{id}": { put: oneDocument("putElasticDocument", [index, segment("id", "The document's id.", "1")]) },
  "/es/{index}": {
    get: elastic({ id: "getElasticIndex", summary: "Say that an index or a template exists", role: "sender", parameters: [index], responses: ok(anyObject()), fails: [404] }),
    put: elastic({ id: "putElasticIndex", summary: "Acknowledge an index or a template, and ignore it", role: "sender", parameters: [index], responses: ok(anyObject()), fails: sending }),
    delete: elastic({ id: "deleteElasticIndex", summary: "Refuse to delete: documents can only be added", role: "sender", parameters: [index], responses: {}, fails: [404] }),
  },
};

const influx = operationsOf("InfluxDB", json(object({ code: text(), message: text(), error: text() })));
const points = (id: string, name: string) => ({
  post: influx({
    id,
    summary: "Store points",
    role: "sender",
    parameters: [query(name, "The stream's name. The default is influx.", text(), "sensors"), query("precision", "The unit of the timestamps.", choice(["ns", "us", "ms", "s", "m", "h"]))],
    body: { "text/plain": text("The line protocol.", { examples: ["air,room=hall temp=21.5"] }) },
    responses: { 204: response("They are stored.") },
    fails: sending,
  }),
});
const createDatabase = (id: string) =>
  influx({ id, summary: "Acknowledge CREATE DATABASE", role: "sender", parameters: [query("q!", "The statement.", text(), "CREATE DATABASE sensors")], responses: ok(object({ results: list(anyObject()) })) });
const influxPaths: Paths = {
  "/api/v2/write": points("sendInfluxPoints", "bucket"),
  "/write": points("sendInfluxPointsV1", "db"),
  "/query": { get: createDatabase("getInfluxQuery"), post: createDatabase("postInfluxQuery") },
  "/ping": { get: influx({ id: "pingInflux", summary: "Answer a sender's health check", role: "none", responses: { 204: response("The server runs.") } }) },
  "/health": { get: influx({ id: "getInfluxHealth", summary: "Answer a sender's health check", role: "none", responses: ok(object({ name: text(), status: text(), checks: list({}) })) }) },
};

const push = (tag: string, id: string, summary: string, body: Bodies) => ({
  post: operationsOf(tag, { "text/plain": text() })({ id, summary, role: "sender", body, responses: { 204: response("They are stored.") }, fails: sending }),
});
const pushPaths: Paths = {
  "/api/v1/write": push("Prometheus", "sendPrometheusSamples", "Store samples of remote write 1.0 in prometheus_metrics", protobuf),
  "/loki/api/v1/push": push("Loki", "sendLokiLines", "Store log lines in loki_logs", { ...json(object({ streams: list(anyObject("Labels in `stream`, and lines in `values`.")) })), ...protobuf }),
};

const registryJson = (schema: Part): Bodies => ({ "application/vnd.schemaregistry.v1+json": schema });
const registryOperation = operationsOf("Schema registry", { ...registryJson(object({ error_code: integer(), message: text() })), ...problem });
const registry = (id: string, summary: string, result: Part, parameters: Part[] = [], more: Partial<Operation> = {}) =>
  registryOperation({ id, summary, role: "any", parameters, responses: { 200: response("It succeeded.", registryJson(result)) }, fails: [404, 409, 422, 504], ...more });
const subject = segment("subject", "The subject's name.", "orders-value");
const version = segment("version", "A number, or latest.", "latest");
const schemaId = segment("id", "The schema's id.", 1, count(1));
const deleted = query("deleted", "Includes what is deleted, but not permanently.", flag());
const permanent = query("permanent", "Deletes it for good, after a first deletion.", flag());
const subjectPrefix = query("subjectPrefix", "Only subjects that begin with this.");
const schemaMembers = {
  schema: text(undefined, { examples: ['"string"'] }),
  "schemaType?": choice(["AVRO", "JSON", "PROTOBUF"]),
  "references?": list(object({ name: text(), subject: text(), version: integer() })),
};
const subjectVersion = object({ subject: text(), version: integer(), id: integer(), ...schemaMembers });
const withSchema = { body: json(object(schemaMembers)) };
const byAdmin = { role: "admin" } as const;
const schemaText = { description: "The schema's own text, which is not JSON for Protobuf." };
const compatibility = object({ is_compatible: flag(), "messages?": list(text()) });
const verbose = query("verbose", "Also says why.", flag());
const levels = choice(["NONE", ...["BACKWARD", "FORWARD", "FULL"].flatMap((level) => [level, `${level}_TRANSITIVE`])]);
const modes = choice(["READWRITE", "READONLY", "IMPORT"]);
function setting(name: string, what: string, sent: Part, shown: Part, parameters: Part[]) {
  const inherited = parameters.map(() => query("defaultToGlobal", "Falls back on the setting of all subjects.", flag()));
  return {
    get: registry(`get${name}`, `Get ${what}`, shown, [...parameters, ...inherited]),
    put: registry(`set${name}`, `Set ${what}`, sent, parameters, { ...byAdmin, body: json(sent) }),
    delete: registry(`reset${name}`, `Reset ${what}`, shown, parameters, byAdmin),
  };
}
const [sentLevel, shownLevel, mode] = [object({ compatibility: levels }), object({ compatibilityLevel: levels }), object({ mode: modes })];
const registryPaths: Paths = {
  "/registry/contexts": { get: registry("listContexts", "List the one context", list(text())) },
  "/registry/schemas": { get: registry("listSchemas", "List all versions", list(subjectVersion), [subjectPrefix, deleted, query("latestOnly", "Only each subject's latest.", flag())]) },
  "/registry/schemas/types": { get: registry("listSchemaTypes", "List the types of schemas", list(text())) },
  "/registry/schemas/ids/{id}": { get: registry("getSchema", "Get a schema", object(schemaMembers), [schemaId]) },
  "/registry/schemas/ids/{id}/schema": { get: registry("getSchemaText", "Get a schema's text", schemaText, [schemaId]) },
  "/registry/schemas/ids/{id}/subjects": { get: registry("listSchemaSubjects", "List the subjects that have a schema", list(text()), [schemaId, deleted]) },
  "/registry/schemas/ids/{id}/versions": { get: registry("listSchemaVersions", "List the versions that have a schema", list(object({ subject: text(), version: integer() })), [schemaId, deleted]) },
  "/registry/subjects": { get: registry("listSubjects", "List subjects", list(text()), [subjectPrefix, deleted]) },
  "/registry/subjects/{subject}": {
    post: registry("lookUpSchema", "Find a schema among a subject's versions", subjectVersion, [subject, deleted], withSchema),
    delete: registry("deleteSubject", "Delete a subject", list(integer()), [subject, permanent], byAdmin),
  },
  "/registry/subjects/{subject}/versions": {
    get: registry("listVersions", "List a subject's versions", list(integer()), [subject, deleted]),
    post: registry("registerSchema", "Register a schema", object({ id: integer() }), [subject], { ...withSchema, role: "sender" }),
  },
  "/registry/subjects/{subject}/versions/{version}": {
    get: registry("getVersion", "Get a version", subjectVersion, [subject, version, deleted]),
    delete: registry("deleteVersion", "Delete a version", integer(), [subject, version, permanent], byAdmin),
  },
  "/registry/subjects/{subject}/versions/{version}/schema": { get: registry("getVersionText", "Get a version's text", schemaText, [subject, version, deleted]) },
  "/registry/subjects/{subject}/versions/{version}/referencedby": { get: registry("listReferences", "List the schemas that refer to a version", list(integer()), [subject, version]) },
  "/registry/compatibility/subjects/{subject}/versions": { post: registry("testCompatibility", "Test whether a schema could be registered", compatibility, [subject, verbose], withSchema) },
  "/registry/compatibility/subjects/{subject}/versions/{version}": {
    post: registry("testVersionCompatibility", "Test a schema against one version", compatibility, [subject, version, verbose], withSchema),
  },
  "/registry/config": setting("Compatibility", "the compatibility level of all subjects", sentLevel, shownLevel, []),
  "/registry/config/{subject}": setting("SubjectCompatibility", "a subject's compatibility level", sentLevel, shownLevel, [subject]),
  "/registry/mode": setting("Mode", "the mode of all subjects", mode, mode, []),
  "/registry/mode/{subject}": setting("SubjectMode", "a subject's mode", mode, mode, [subject]),
};

const icebergOperation = operationsOf("Iceberg catalog", json(object({ error: object({ code: integer(), type: text(), message: text() }) })));
const iceberg = (id: string, summary: string, responses: Record<number, Part>, parameters: Part[] = []) => icebergOperation({ id, summary, role: "reader", parameters, responses, fails: [404] });
const namespace = segment("namespace", "A connection to S3 or a folder.", "lake");
const table = [namespace, segment("table", "A sink with FORMAT ICEBERG.", "history")];
const readOnly = (id: string) => iceberg(id, "Refuse a change: the catalog is read-only", {}, table);
const icebergPaths: Paths = {
  "/iceberg/v1/config": { get: iceberg("getIcebergConfig", "Get the catalog's endpoints", ok(object({ defaults: anyObject(), overrides: anyObject(), endpoints: list(text()) }))) },
  "/iceberg/v1/namespaces": { get: iceberg("listIcebergNamespaces", "List namespaces", ok(object({ namespaces: list(list(text())) })), [query("parent", "Namespaces have no children.")]) },
  "/iceberg/v1/namespaces/{namespace}": { get: iceberg("getIcebergNamespace", "Get a namespace", ok(object({ namespace: list(text()), properties: anyObject() })), [namespace]) },
  "/iceberg/v1/namespaces/{namespace}/tables": {
    get: iceberg("listIcebergTables", "List tables", ok(object({ identifiers: list(object({ namespace: list(text()), name: text() })) })), [namespace]),
  },
  "/iceberg/v1/namespaces/{namespace}/tables/{table}": {
    get: iceberg("loadIcebergTable", "Load a table", ok(anyObject("Iceberg's LoadTableResult.")), table),
    put: readOnly("putIcebergTable"),
    delete: readOnly("deleteIcebergTable"),
  },
  "/iceberg/v1/namespaces/{namespace}/tables/{table}/metrics": { post: iceberg("reportIcebergMetrics", "Accept a client's metrics, and ignore them", { 204: response("They were ignored.") }, table) },
};

export const compatiblePaths: Paths = { ...otlpPaths, ...elasticPaths, ...influxPaths, ...pushPaths, ...registryPaths, ...icebergPaths };
