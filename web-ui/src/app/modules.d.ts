declare module "pages:loaders" {
  import type { ComponentType } from "preact";
  import type { PageProps } from "../ui/pages.ts";
  export const loaders: Record<string, (() => Promise<{ default: ComponentType<PageProps> }>) | undefined>;
}
declare module "*.css";
declare module "manual:programs" {
  const programs: Record<"js" | "python" | "go", string>;
  export default programs;
}
declare module "manual:text" {
  export type ManualNode = string | [tag: string, properties: Partial<Record<"id" | "to" | "how" | "src", string>>, ...nodes: ManualNode[]];
  export interface ManualPage {
    id: string; // "sql", of manual/sql.md
    title: string;
    group: string; // "Data in"
    body: ManualNode[];
  }
  export type ManualBook = { pages: ManualPage[]; fillers: string[] } & Record<"keywords" | "synonyms", [string, string][]>;
  const book: ManualBook;
  export default book;
}
