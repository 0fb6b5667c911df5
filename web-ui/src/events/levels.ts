// The levels of a log, however it writes them: as words, or as the numbers of pino, Bunyan, Python, syslog or OTLP.

export const levels = ["fatal", "error", "warn", "info", "debug", "trace"] as const;
export type Level = (typeof levels)[number];

// How the words of each level begin.
const words = ["fatal|d?panic|crit|emerg|alert", "err|severe", "warn", "info|notice", "debug|fine$", "trace|verbose|fine[rs]"];
const wordPatterns = words.map((word) => new RegExp(`^(${word})`, "i"));

// The first and the last number of each level.
const scales = {
  pino: [[60, 99], [50, 59], [40, 49], [30, 39], [20, 29], [10, 19]],
  python: [[50, 99], [40, 49], [30, 39], [20, 29], [10, 19], [1, 9]],
  otlp: [[21, 24], [17, 20], [13, 16], [9, 12], [5, 8], [1, 4]],
  syslog: [[0, 2], [3, 3], [4, 4], [5, 6], [7, 7], [8, 8]],
} as const;
export type Scale = keyof typeof scales;

// `numbers`: some of the field's values.
export function scaleOf(name: string, numbers: number[]): Scale {
  if (/number/i.test(name)) return "otlp";
  if (/levelno/i.test(name)) return "python";
  if (/priority/i.test(name) || (numbers.length > 0 && numbers.every((n) => n < 8))) return "syslog";
  return /severity/i.test(name) ? "otlp" : "pino";
}

export function levelOf(value: string, scale: Scale | undefined): Level | undefined {
  if (scale && /^\d+$/.test(value)) return levels[scales[scale].findIndex(([from, to]) => Number(value) >= from && Number(value) <= to)];
  return levels[wordPatterns.findIndex((pattern) => pattern.test(value))];
}

// Finds the level near the start of a line of text. Both the browser and the server run it.
export const levelInText = /\b(FATAL|PANIC|CRITICAL|CRIT|SEVERE|ERROR|WARNING|WARN|NOTICE|INFO|DEBUG|TRACE)\b|\[(\w+:)?(emerg|alert|crit|error|warn|notice|info|debug)\]/;
export const levelWordIn = (message: string) => /\w+(?=\]?$)/.exec(levelInText.exec(message.slice(0, 100))?.[0] ?? "")?.[0] ?? "";
export const levelWordSql = (message: string) => `regexp_extract(regexp_extract(substr(${message}, 1, 100), '${levelInText.source}'), '(\\w+)\\]?$', 1)`;

interface Column {
  kind: string;
  scale?: Scale;
}

// The condition that `sql` has one of some levels, which are neighbours.
export function levelsSql(sql: string, { kind, scale }: Column, wanted: readonly Level[]): string {
  if (wanted.length === 0) return "FALSE";
  const places = wanted.map((level) => levels.indexOf(level));
  const numbers = scale ? places.flatMap((i) => [...scales[scale][i]!]) : [];
  const between = `BETWEEN ${Math.min(...numbers)} AND ${Math.max(...numbers)}`;
  if (kind === "number") return `${sql} ${between}`;
  const byWord = `regexp_like(${sql}, '^(${places.map((i) => words[i]).join("|")})', 'i')`;
  return scale ? `(${byWord} OR CAST(regexp_extract(${sql}, '^\\d+$') AS INTEGER) ${between})` : byWord;
}

// The level's name in SQL, or NULL.
export const levelNameSql = (sql: string, column: Column) => (column.scale ? `CASE ${levels.map((level) => `WHEN ${levelsSql(sql, column, [level])} THEN '${level}'`).join(" ")} END` : `lower(${sql})`);

// The condition for `level:error` or `level:>=warn`. Undefined: the value is compared as it is, as in `level:50` or `level:notice`.
export function levelTermSql(sql: string, column: Column, op: string, value: string): string | undefined {
  const level = /^[a-z]+$/i.test(value) ? levelOf(value, undefined) : undefined;
  const isOrder = /^[<>]=?$/.test(op);
  if (!level || (!column.scale && !isOrder && !/^(fatal|err|error|warn|warning|info|debug|trace)$/i.test(value))) return undefined;
  const at = levels.indexOf(level);
  if (isOrder) return levelsSql(sql, column, levels.filter((_, i) => (i === at ? op.endsWith("=") : i < at === op.startsWith(">"))));
  const has = levelsSql(sql, column, [level]);
  return op === ":" || op === "=" ? has : `NOT coalesce(${has}, FALSE)`;
}
