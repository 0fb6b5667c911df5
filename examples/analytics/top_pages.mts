// Reads a saved query with typed rows. openapi-typescript makes weir.d.ts from the server's /openapi.json.
import createClient from "openapi-fetch";
import type { paths } from "./weir.js";

// The query has no filter of its own, so `key` must be per customer. The server then refuses a request without a site.
export async function topPages(server: string, key: string, site: string): Promise<string[]> {
  const weir = createClient<paths>({ baseUrl: server, headers: { Authorization: `Bearer ${key}` } });
  const { data: result, error } = await weir.GET("/v1/queries/top_pages/rows", {
    params: { query: { "weir.customer": site, count: 3, format: "JSON" } },
  });
  // The type covers all formats, and only format=JSON has `data`.
  if (typeof result !== "object" || !("data" in result)) throw new Error(error?.detail);
  return result.data.map((row) => `${row.page}: ${row.views?.toLocaleString("en")}`);
}
