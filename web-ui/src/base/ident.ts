// A name in SQL: quoted where it must be. These words the server would take for something else when they stand bare.
const words = new Set(
  (
    "add all alter and as asc autoincrement begin between by case cast check collate commit constraint create cross " +
    "current_date current_time current_timestamp dedup default deferrable delete desc distinct drop else end escape event " +
    "except exists explain false filter foreign from full glob group having if in index inner insert intersect into is isnull " +
    "join left like limit match materialized natural not nothing notnull null offset on or order outer over partition pragma " +
    "primary raise references regexp returning right select set show table then to transaction true union unique update using " +
    "values view when where window with"
  ).split(" "),
);
export const ident = (name: string) =>
  /^[A-Za-z_][A-Za-z0-9_]*$/.test(name) && !words.has(name.toLowerCase()) ? name : `"${name.replaceAll('"', '""')}"`;

// A text as a SQL string.
export const quote = (text: string) => `'${text.replaceAll("'", "''")}'`;
