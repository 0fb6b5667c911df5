// The manual of the running version, one page at a time.
import { h, type ComponentChild } from "preact";
import { useEffect, useMemo } from "preact/hooks";
import type { ManualBook, ManualNode, ManualPage } from "manual:text";
import { go, hash, Link, query, sqlPath } from "../base/router.tsx";
import { origin, usePart } from "../server/api.ts";
import { NameFilter } from "../ui/choice.tsx";
import { Copy } from "../ui/copy.tsx";
import { Icon } from "../ui/icons.tsx";
import { loadManual, searchOf } from "../ui/manual.ts";
import type { PageProps } from "../ui/pages.ts";
import { Nowhere, Shown } from "../ui/states.tsx";

export default function Manual({ rest }: PageProps) {
  const text = usePart(loadManual);
  return (
    <Shown of={text} what="The manual">
      {(book) => <Book book={book} id={rest[0]} />}
    </Shown>
  );
}

function Book({ book, id }: { book: ManualBook; id: string | undefined }) {
  const { pages } = book;
  const wanted = query.value.get("search")?.trim() ?? "";
  const search = useMemo(() => (wanted ? searchOf(book) : undefined), [wanted !== ""]);
  const found = search?.(wanted).slice(0, 20);
  const at = pages.findIndex((p) => p.id === id);
  const page = pages[at];
  const next = pages[at + 1];
  useEffect(() => {
    if (hash.value.id) document.getElementById(hash.value.id)?.scrollIntoView();
  }, [id, hash.value]);
  if (id !== undefined && !page) return <Nowhere first />;
  return (
    <div class="manual">
      <nav class="manual-pages" aria-label="Pages of the manual">
        <Contents
          pages={pages}
          open={page !== undefined && isReference(page.group)}
          draw={(group, own) => (
            <div key={group}>
              <p>{group}</p>
              <ul aria-label={group}>
                {own.map((p) => (
                  <li key={p.id}>
                    <Link to={`/manual/${p.id}`} aria-current={p === page ? "page" : undefined}>
                      {p.title}
                    </Link>
                    {p === page && (
                      <ul>
                        {headings(p).map(([to, title]) => (
                          <li key={to}>
                            <Link to={`/manual/${p.id}#${to}`}>{title}</Link>
                          </li>
                        ))}
                      </ul>
                    )}
                  </li>
                ))}
              </ul>
            </div>
          )}
        />
      </nav>
      <article>
        <form class="manual-search" role="search" onSubmit={(e) => (e.preventDefault(), found?.[0] && go(found[0].to))}>
          <NameFilter label="Search the manual" of="search" />
        </form>
        {found ? (
          <>
            <h1>Search</h1>
            {found.length === 0 && <p role="status">Nothing was found. Try other words.</p>}
            <dl class="manual-list">
              {found.map(({ to, label, about }) => (
                <div key={to}>
                  <dt>
                    <Link to={to}>{label}</Link>
                  </dt>
                  <dd>{about.replace("manual: ", "")}</dd>
                </div>
              ))}
            </dl>
          </>
        ) : page ? (
          <>
            <p class="dim">
              <Link to="/manual/">Manual</Link> / {page.group}
            </p>
            <h1>{page.title}</h1>
            {page.body.map(shown)}
            {next && (
              <p class="manual-next">
                Next: <Link to={`/manual/${next.id}`}>{next.title}</Link>
              </p>
            )}
          </>
        ) : (
          <>
            <h1>Manual</h1>
            <Contents
              pages={pages}
              open={false}
              draw={(group, own) => (
                <section key={group}>
                  <h2>{group}</h2>
                  <dl class="manual-list">
                    {own.map((p) => (
                      <div key={p.id}>
                        <dt>
                          <Link to={`/manual/${p.id}`}>{p.title}</Link>
                        </dt>
                        <dd>
                          {headings(p)
                            .map(([, title]) => title)
                            .join(" · ")}
                        </dd>
                      </div>
                    ))}
                  </dl>
                </section>
              )}
            />
          </>
        )}
      </article>
    </div>
  );
}

const isReference = (group: string) => group.startsWith("Reference");

interface ContentsProps {
  pages: ManualPage[];
  open: boolean; // whether the reference starts unfolded
  draw: (group: string, own: ManualPage[]) => ComponentChild;
}

// The guide's groups of pages, with those of the reference folded below them.
function Contents({ pages, open, draw }: ContentsProps) {
  const groups = [...new Set(pages.map((p) => p.group))];
  const own = (group: string) => pages.filter((p) => p.group === group);
  return (
    <>
      {groups.filter((group) => !isReference(group)).map((group) => draw(group, own(group)))}
      <details open={open}>
        <summary>Reference</summary>
        {groups.filter(isReference).map((group) => draw(group, own(group)))}
      </details>
    </>
  );
}

const headings = (page: ManualPage) =>
  page.body.flatMap((n) => (typeof n !== "string" && n[0] === "h2" ? [[n[1].id!, n.slice(2).join("")] as const] : []));

function shown(node: ManualNode): ComponentChild {
  if (typeof node === "string") return node;
  const [tag, { to, how, src, ...rest }, ...nodes] = node;
  if (tag === "link") return <Link to={to!}>{nodes.map(shown)}</Link>;
  if (tag === "block") return <Block how={how!} text={(nodes[0] as string).replaceAll("http://127.0.0.1:8080", origin)} />;
  if (tag === "table") return <table class="table">{nodes.map(shown)}</table>;
  return h(tag, { ...rest, src: src && new URL(src, import.meta.url).href }, ...nodes.map(shown));
}

const Block = ({ how, text }: { how: string; text: string }) => (
  <div class="snippet">
    <pre>{text}</pre>
    {how === "sql" && (
      <Link to={sqlPath(text)} class="button quiet small">
        <Icon name="sql" /> Open
      </Link>
    )}
    {how !== "json" && how !== "text" && <Copy text={text} />}
  </div>
);
