// Builds the parts of an OpenAPI 3.1 description: schemas, parameters, responses and operations.
export type Part = Record<string, unknown>;
export type Paths = Record<string, Record<string, Part>>;

const typed = (type: string) => (description?: string, more: Part = {}): Part => ({ type, description, ...more });
export const text = typed("string");
export const number = typed("number");
export const flag = typed("boolean");
export const integer = (description?: string, more: Part = {}): Part => ({ type: "integer", format: "int64", description, ...more });
export const count = (least: number, most?: number, usual?: number): Part => integer(undefined, { minimum: least, maximum: most, default: usual });
export const time = (description?: string): Part => text(description, { format: "date-time" });
export const choice = (values: string[], description?: string): Part => text(description, { enum: values });
export const list = (items: Part, description?: string, more: Part = {}): Part => ({ type: "array", description, items, ...more });
export const orNull = (schema: Part): Part => ({ ...schema, type: [schema["type"], "null"] });
export const ref = (name: string): Part => ({ $ref: `#/components/schemas/${name}` });
export const anyObject = (description?: string): Part => ({ type: "object", description, additionalProperties: true });
export const bytes = text(undefined, { format: "binary" });

// A member is required unless its name ends in "?".
export function object(members: Record<string, Part>, description?: string): Part {
  const required = Object.keys(members).filter((name) => !name.endsWith("?"));
  const properties = Object.fromEntries(Object.entries(members).map(([name, schema]) => [name.replace(/\?$/, ""), schema]));
  return { type: "object", description, properties, required: required.length > 0 ? required : undefined };
}

// Describes an object of a request, in which the server refuses unknown members.
export const closed = (members: Record<string, Part>): Part => ({ ...object(members), additionalProperties: false });

const parameter = (place: string) => (name: string, description: string, schema: Part = text(), example?: unknown): Part => ({
  name: name.replace(/!$/, ""),
  in: place,
  description,
  required: place === "path" || name.endsWith("!") || undefined,
  schema,
  example,
});
// A parameter outside the path is optional unless its name ends in "!".
export const query = parameter("query");
export const header = parameter("header");
export const segment = (name: string, description: string, example: unknown, schema: Part = text(undefined, { minLength: 1 })): Part =>
  parameter("path")(name, description, schema, example);

// Maps media types to their schemas.
export type Bodies = Record<string, Part>;
export const json = (schema: Part): Bodies => ({ "application/json": schema });
const content = (bodies: Bodies): Part => Object.fromEntries(Object.entries(bodies).map(([type, schema]) => [type, { schema }]));

export function response(description: string, bodies?: Bodies, headers?: Record<string, string>): Part {
  const described = headers && Object.fromEntries(Object.entries(headers).map(([name, says]) => [name, { description: says, schema: text() }]));
  return { description, headers: described, content: bodies && content(bodies) };
}

const statuses: Record<number, [name: string, meaning: string]> = {
  400: ["BadRequest", "The request is wrong."],
  401: ["Unauthorized", "The API key is missing or wrong."],
  403: ["Forbidden", "The key may not do this, or a web page of another origin asked."],
  404: ["NotFound", "It does not exist, or the key does not see it."],
  408: ["Timeout", "The request arrived too slowly, or its query ran out of time."],
  409: ["Conflict", "The name is taken, or the present state does not allow this."],
  413: ["TooLarge", "The request exceeds a limit."],
  415: ["UnsupportedMediaType", "The Content-Type or Content-Encoding is not supported."],
  421: ["Misdirected", "The Host header names a server that this one does not know."],
  422: ["Unprocessable", "The request is well-formed, but its content is refused."],
  426: ["UpgradeRequired", "The request must be a WebSocket handshake."],
  429: ["TooManyRequests", "The key has reached its rate limit. Nothing was stored."],
  500: ["ServerError", "The server could not read or write its data."],
  503: ["Unavailable", "The server is busy or starting, or its disk is full. Nothing was changed."],
  504: ["OutcomeUnknown", "A change may or may not have been made, or a browser's query ran out of time."],
};
const everywhere = [400, 401, 403, 408, 413, 415, 421, 500, 503];

export const problem: Bodies = { "application/problem+json": ref("Problem") };

// The error responses that operations refer to, by name. failure() adds each when it is first used.
export const failures: Part = {};
function failure(status: number, prefix: string, bodies: Bodies): Part {
  const [name, meaning] = statuses[status]!;
  failures[prefix + name] ??= response(meaning, bodies, status === 429 || status === 503 ? { "Retry-After": "Seconds to wait before the next attempt." } : undefined);
  return { $ref: `#/components/responses/${prefix}${name}` };
}

export interface Operation {
  id: string;
  summary: string;
  about?: string;
  role: "none" | "any" | "sender" | "reader" | "writer" | "admin"; // the lowest that may use it; "none": it needs no key
  parameters?: Part[];
  body?: Bodies;
  responses: Record<number, Part>;
  fails?: number[]; // besides the statuses that every route can have
}

// Returns a function that makes the operations of one tag. `errors` are for APIs with an error format of their own.
// A malformed address is refused before any API sees it, so a 400 can always be a problem.
export const operationsOf = (tag: string, errors?: Bodies) => (said: Operation): Part => ({
  operationId: said.id,
  tags: [tag],
  summary: said.summary,
  description: [said.about, said.role === "none" ? "It needs no key." : said.role === "any" ? "Any key may use it." : `It needs the role ${said.role}.`].filter(Boolean).join(" "),
  security: said.role === "none" ? [] : undefined,
  parameters: said.parameters,
  requestBody: said.body && { required: true, content: content(said.body) },
  responses: {
    ...Object.fromEntries(
      [...everywhere, ...(said.fails ?? [])]
        .filter((status) => status !== 401 || said.role !== "none")
        .map((status) => [status, failure(status, errors ? tag.split(" ")[0]! : "", status === 400 ? { ...errors, ...problem } : (errors ?? problem))]),
    ),
    ...said.responses,
  },
});

export const ok = (schema: Part, description = "It succeeded."): Record<number, Part> => ({ 200: response(description, json(schema)) });
