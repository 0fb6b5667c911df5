// Turns what was typed into the filter into a condition, and finds the texts that conditions search for.
//
//   fatal allocator          both, in any case and order     level:error   path:/cart*   user:*   status:>=500
//   "out of memory"          a phrase                        AND, OR, NOT and parentheses combine them
//   -debug                   NOT debug                       status:[400 TO 499]   service=api status=500
//   message:/time(d )?out/   a regular expression            ip:10.0.0.0/8   ip:2001:db8::/32
//
// SQL passes as it is. Of words, only escaped literals reach the SQL.
import { ident } from "../base/ident.ts";
import { type Field, literal, step } from "./fields.ts";
import { levelTermSql } from "./levels.ts";

const sqlSigns = /[=<>]|(?<![\w.])(?!(AND|OR|NOT)\()\w+\(|\b(IS (NOT )?(NULL\b|TRUE\b|FALSE\b|DISTINCT\b|['\d])|(I?LIKE|GLOB|REGEXP) ?'|IN ?\(|BETWEEN ('|-?\d|ago\())/i;
const phrase = /"(?:[^"\\]|\\.)+"/g;
// Lucene's users write 1\/0 for 1/0. A log may also contain that backslash, so patterns match with and without it.
const luceneEscape = /\\(?=[-+/:!&|~^?()[\]{}])/g;
// The end excludes `path:/a OR path:/`. Without a column, a text such as /api/ is a path, unless it has a special character.
const regex = /^\/((?:[^/\\]|\\.)+)(?<![\s:=(])\/(?=[\s)]|$)/;
const regexAt = (text: string, isNamed: unknown) => {
  const found = regex.exec(text);
  return found && (isNamed || /[\\^$*+?([{|]/.test(found[1]!)) ? found : null;
};
const escaped = (text: string) => text.split(luceneEscape).map((part) => part.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")).join("\\\\?");
const columnOf = (field: Field) => (/^\w+$/.test(field.name) && !field.isLevel && !field.needsPath ? ident(field.name) : field.sql);

// `text` is one of AND, OR, NOT, ( and ), or else a value. `field` and `op` stand before it.
interface Token {
  text: string;
  isQuoted?: boolean;
  field?: Field;
  op?: string;
  pattern?: string; // of /pattern/
}
const isSign = (token: Token | undefined, sign: string) => token?.text === sign && !token.isQuoted;

// Reads `name:` or `name >=` of a known column. In "error: no route", the colon belongs to the word.
function fieldAt(rest: string, fields: Field[]) {
  const exact = fields.filter((f) => rest.startsWith(f.name));
  for (const field of [...exact, ...fields.filter((f) => rest.slice(0, f.name.length).toLowerCase() === f.name.toLowerCase())]) {
    const sign = /^\s*(?::?\s*(<>|[!<>]?=|<|>)\s*(?=[^\s)])|:(?=[^\s:)])|:\s+(?=["(]|[^\s)]+\s*($|\)|(AND|OR)\s)))/i.exec(rest.slice(field.name.length));
    if (sign) return { field, op: sign[1] ?? ":", length: field.name.length + sign[0].length };
  }
  return undefined;
}

function tokensOf(typed: string, fields: Field[]): Token[] {
  const tokens: Token[] = [];
  for (let rest = typed.trim(); rest !== ""; ) {
    // In -1 and --force, the dash belongs to the word.
    if (/^-[\p{L}_"(]/u.test(rest) && !fieldAt(rest, fields)) {
      tokens.push({ text: "NOT" });
      rest = rest.slice(1);
    }
    rest = rest.replace(/^_exists_:([^\s()]+)/, "$1:*");
    const named = fieldAt(rest, fields);
    rest = rest.slice(named?.length ?? 0);
    const range = named && /^([[{])(\S+) TO (\S+?)([\]}])/.exec(rest);
    if (range) {
      const end = (text: string, op: string) => ({ text, field: named.field, op: text === "*" ? ":" : op });
      tokens.push({ text: "(" }, end(range[2]!, range[1] === "[" ? ">=" : ">"), end(range[3]!, range[4] === "]" ? "<=" : "<"), { text: ")" });
      rest = rest.slice(range[0].length).trimStart();
      continue;
    }
    const slashed = (named?.op ?? ":") === ":" ? regexAt(rest, named) : null;
    const [all, double, single] = slashed ? [slashed[0]] : (named ? /^(?:"((?:[^"\\]|\\.)*)"|'((?:[^']|'')*)'|[()]|(?:\\[()]|[^\s()])+)/ : /^(?:"((?:[^"\\]|\\.)+)"|[()]|(?:\\[()]|[^\s()])+)/).exec(rest)!;
    const quoted = double?.replace(/\\(["\\])/g, "$1") ?? single?.replaceAll("''", "'");
    tokens.push({ text: quoted ?? all, isQuoted: quoted !== undefined, field: named?.field, op: named?.op, pattern: slashed?.[1] });
    rest = rest.slice(all.length).trimStart();
  }
  // In small letters, "not" is mostly a word of the message: "not found".
  return tokens.map((token, i) => {
    const [before, after] = [tokens[i - 1], tokens[i + 1]];
    if (token.field || token.isQuoted || !after) return token;
    if (before && /^(&&|\|\|)$/.test(token.text)) return { text: token.text === "&&" ? "AND" : "OR" };
    const isOperator = /^(and|or)$/i.test(token.text) ? before : /^not$/i.test(token.text) && (after.field || isSign(after, "(") || /^(and|or)$/i.test(before?.text ?? ""));
    return isOperator ? { text: token.text.toUpperCase() } : token;
  });
}

// Returns the regular expression that finds a word or a phrase inside a text.
const inside = ({ text, isQuoted, pattern }: Token) => pattern ?? (isQuoted ? text.split(/\s+/).map(escaped).join("\\s+") : text.split("*").filter(Boolean).map(escaped).join("\\S*"));

// Only the fields of the newest events are known. So `err.code:42` finds both that text and older events with such a field.
function wordSql(token: Token): string {
  const inText = `json_regexp_like(_value, ${literal(inside(token))}, 'i')`;
  const [, name, op, text = ""] = /^([A-Za-z_]\w*(?:\.\w+)*):(?![:\\]|\/\/)([<>]=?|!=)?(.+)$/.exec(token.text) ?? [];
  if (!name || token.isQuoted) return inText;
  const member = `iif(json_valid(_value), _value ->> ${literal(`$${name.split(".").map(step).join("")}`)}, NULL)`;
  const field = { name, needsPath: true, sql: op ? member : `CAST(${member} AS TEXT)`, type: op ? "REAL" : "TEXT" } as Field;
  return `(${inText} OR ${termSql({ text, pattern: regexAt(text, true)?.[1] }, field, op ?? ":")})`;
}

// Returns the first and the last address of an IPv4 or IPv6 subnet.
function subnetEnds(text: string): string[] | undefined {
  const [, v4, v6, bits] = /^(?:((?:\d+\.){3}\d+)|((?:[\da-f]{0,4}:){2,7}[\da-f]{0,4}))\/(\d+)$/i.exec(text) ?? [];
  const [width, radix] = v4 ? [8, 10] : [16, 16];
  const parts = v4?.split(".") ?? v6?.replace("::", ":".repeat(10 - v6.split(":").length)).split(":");
  if (parts?.length !== width / 2 || Number(bits) > parts.length * width) return undefined;
  return [0, 1].map((isLast) =>
    parts
      .map((part, i) => {
        const free = (1 << Math.max(0, Math.min(width, (i + 1) * width - Number(bits)))) - 1;
        return ((parseInt(part || "0", radix) & ~free) + isLast * free).toString(radix);
      })
      .join(v4 ? "." : ":"),
  );
}

function termSql(token: Token, field: Field | undefined, op: string): string {
  if (!field) return wordSql(token);
  const { text, isQuoted } = token;
  const left = columnOf(field);
  const ofLevel = field.isLevel && !isQuoted && levelTermSql(left, field, op, text);
  if (ofLevel) return ofLevel;
  const matches = (pattern: string) => `regexp_like(${left}, ${literal(pattern)}, 'i')`;
  const value = field.type !== "TEXT" && /^(-?\d+(\.\d+)?|true|false)$/i.test(text) ? text : literal(text.replace(luceneEscape, ""));
  if (op !== ":") return `${left} ${op} ${value}`;
  if (text === "*" && !isQuoted) return `${left} IS NOT NULL`;
  if ((field.isMessage || (field.type === "TEXT" && /(message|msg|exception|stack(_?trace)?)$/i.test(field.name))) && text !== "") return matches(inside(token));
  const ends = subnetEnds(text.replace(luceneEscape, ""));
  if (ends) return `(${left} = ${value} OR inet(${left}) BETWEEN inet('${ends[0]}') AND inet('${ends[1]}'))`;
  // As in Lucene, the pattern must match the whole value. It may also be a path, such as /cart/*/.
  if (token.pattern) return matches(`(?s)^(?:${token.pattern}|${text.split("*").map(escaped).join(".*")})$`);
  if (text.includes("*") && !isQuoted) return matches(`(?s)^${text.split("*").map(escaped).join(".*")}$`);
  return field.type === "TEXT" && !field.isIdentity && text.toLowerCase() !== text.toUpperCase() ? matches(`^${escaped(text)}$`) : `${left} = ${value}`;
}

// NOT binds most tightly, and OR least. An operator with nothing to work on is a word, and parentheses need not be closed.
function wordsSql(tokens: Token[]): string {
  let at = 0;
  const isOver = (i = at) => i >= tokens.length || isSign(tokens[i], ")");
  const takes = (operator: string) => isSign(tokens[at], operator) && !tokens[at]!.field && !isOver(at + 1) && ++at > 0;
  // `outer` is the parenthesis whose column and comparison apply inside it, as in `status:>=(500)`.
  const one = (outer: Token | undefined): string => {
    // An event without the column must count as not matching, so that NOT keeps it.
    if (takes("NOT")) return `NOT coalesce(${one(outer)}, FALSE)`;
    const token = tokens[at++]!;
    const named = token.field ? token : outer;
    if (!isSign(token, "(") || isOver()) return termSql(token, named?.field, named?.op ?? ":");
    const group = any(named);
    at++;
    return `(${group})`;
  };
  const all = (outer: Token | undefined) => {
    const parts = [one(outer)];
    while (takes("AND") || !(isOver() || (isSign(tokens[at], "OR") && !isOver(at + 1)))) parts.push(one(outer));
    return parts.join(" AND ");
  };
  const any = (outer: Token | undefined): string => {
    const parts = [all(outer)];
    while (takes("OR")) parts.push(all(outer));
    return parts.join(" OR ");
  };
  return any(undefined);
}

// Leaves out empty parentheses, and closing ones that close nothing.
function withoutStrays(tokens: Token[]): Token[] {
  const kept: Token[] = [];
  let open = 0;
  for (const token of tokens) {
    if (isSign(token, ")") && open === 0) continue;
    open += Number(isSign(token, "(")) - Number(isSign(token, ")"));
    if (isSign(token, ")") && isSign(kept.at(-1), "(")) kept.pop();
    else kept.push(token);
  }
  return kept;
}

// SQL may name a column as its heading shows it, and `path = "/"` and `level=error` mean a text, as in other log tools.
function typedSql(typed: string, fields: Field[]): string {
  const named = (name: string | undefined) => fields.find((f) => f.name === name);
  const [, name, op, value = ""] = /^(.+?)\s*(<>|[!<>]?=|<|>)\s*(.+)$/.exec(typed) ?? [];
  const [field, quoted] = [named(name), /^"([^"]+)"$/.exec(value)?.[1]];
  const isWord = /^(?!(null|true|false)$)\p{L}[\p{L}\d_]*$/iu.test(value) && !fields.some((f) => f.name.toLowerCase() === value.toLowerCase());
  const ofLevel = field?.isLevel && isWord && levelTermSql(columnOf(field), field, op!, value);
  if (ofLevel) return ofLevel;
  if (field?.type === "TEXT" && isWord) return `${columnOf(field)} ${op} ${literal(value)}`;
  return field ? `${columnOf(field)} ${op} ${quoted && !named(quoted) ? literal(quoted) : value}` : typed;
}

// Recognizes plain comparisons that would not work as SQL: without AND between them, with a text that has no quotes, or of a
// field that is not a column.
function areTerms(tokens: Token[], fields: Field[]): boolean {
  const isValue = ({ text, isQuoted }: Token) => !fields.some((f) => f.name.toLowerCase() === text.toLowerCase()) && (isQuoted || /^(?!null$)(-?\d+(\.\d+)?|[\p{L}/][\p{L}\d_./-]*)$/iu.test(text));
  const failsAsSql = ({ field, text, isQuoted }: Token, i: number) => field && (field.needsPath || tokens[i - 1]?.field || (field.type === "TEXT" && !isQuoted && /^[\p{L}/]/u.test(text)));
  return tokens.every((token) => (token.field ? isValue(token) : /^(AND|OR|NOT)$/.test(token.text))) && tokens.some(failsAsSql);
}

// Phones and word processors make quotes curly. Inside straight quotes, curly ones are text.
const withStraightQuotes = (typed: string) =>
  typed.replace(/"(?:[^"\\]|\\.)*"|(?<!\w)'[^']*'|[“”„]([^“”„"]+)[“”]/g, (all, inner?: string) => (inner === undefined ? all : `"${inner}"`));

export function filterSql(written: string, known: Field[]): string {
  // `level:` means a log's level, whatever its column is called.
  const levels = known.filter((f) => f.isLevel).map((f) => ({ ...f, name: "level" }));
  // OpenTelemetry's users know `resource.service.name` as `service.name`.
  const attributes = known.flatMap((f) => /^(?:resource|attributes)\.(.+)/.exec(f.name)?.slice(1).map((name) => ({ ...f, name, needsPath: true })) ?? []);
  const fields = [...levels, ...known, ...attributes];
  const typed = withStraightQuotes(written);
  const words = typed.split(/[\s()]+/).filter((word) => !/^(|NOT|AND|OR)$/i.test(word));
  if (words.length > 0 && words.every((word) => fields.some((f) => f.type === "BOOLEAN" && f.sql === word))) return typed;
  // SQL has a colon only inside quotes, or doubled.
  const bare = typed.replace(/"(?:[^"\\]|\\.)*"|'[^']*'/g, '""');
  const hasField = tokensOf(bare, fields).some((token) => token.op === ":") || /:\s*[<>]|\w:[^\s:]/.test(bare);
  const hasAddress = /(^|\s)\/\S*\?/.test(bare);
  const all = tokensOf(typed, fields);
  if (!hasField && !hasAddress && !tokensOf(bare, fields).some((token) => token.pattern) && !areTerms(all, fields) && sqlSigns.test(typed.replace(phrase, '""'))) return typedSql(typed, fields);
  const tokens = withoutStrays(all);
  return wordsSql(tokens.length > 0 ? tokens : [{ text: typed, isQuoted: true }]);
}

// Returns what to highlight: the texts that these conditions search for outside NOT. Only plain pieces of their patterns are
// used, because a link can have any pattern, and the browser's regular expressions can take exponential time.
export function hitsOf(conditions: string[]): RegExp | undefined {
  const pieces = new Set<string>();
  for (const condition of conditions) {
    const negated = [false]; // for each open parenthesis
    let pattern = "";
    for (const [token] of condition.matchAll(/, 'i'\)|'(?:[^']|'')*'|\bNOT\s*\w*\(|[()]/gi)) {
      if (token.startsWith("'")) pattern = token.slice(1, -1).replaceAll("''", "'");
      else if (token.endsWith("(")) negated.push((negated.at(-1) ?? false) !== token.length > 1);
      else if (!negated.pop() && token.length > 1)
        for (const piece of pattern.split(/\\S\*|\\\\\?/)) if (/^(?!\\s)(?:[^\\^$.*+?()[\]{}|]|\\[\\^$.*+?()[\]{}|]|\\s\+(?!\\s|\s))+$/.test(piece)) pieces.add(piece);
    }
  }
  return pieces.size > 0 ? new RegExp(`(${[...pieces].sort((a, b) => b.length - a.length).join("|")})`, "iu") : undefined;
}
