// The OpenAPI description of the HTTP API. build.mjs writes it to dist/openapi.json, and the server fills in its version.
import { compatiblePaths } from "./compatible.ts";
import { dataPaths } from "./data.ts";
import { failures } from "./parts.ts";
import { schemas } from "./schemas.ts";
import { serverPaths } from "./server.ts";

export const description = {
  openapi: "3.1.0",
  info: {
    title: "Weirhouse",
    version: "@version@",
    description: "Store events, read and follow them, and run SQL. Every GET also answers HEAD. Later versions may add members to responses. The server has its manual at /manual.",
    license: { name: "Apache-2.0", identifier: "Apache-2.0" },
  },
  servers: [{ url: ".", description: "The server that this description came from." }],
  security: [{ apiKey: [] }, {}],
  paths: { ...dataPaths, ...serverPaths, ...compatiblePaths },
  components: {
    schemas,
    responses: failures,
    securitySchemes: { apiKey: { type: "http", scheme: "bearer", description: "An API key. A server without keys asks for none." } },
  },
};
