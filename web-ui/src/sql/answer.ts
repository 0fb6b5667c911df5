// The answer of POST /v1/sql, read in pieces. Values stay the text that came.
import { items, parse, valueEnd } from "../base/json.ts";
import type { Column } from "../base/schema.ts";

interface End {
  truncated: boolean;
  applied_index: string;
  elapsed_ms: number;
  warnings?: string[];
  health?: string; // absent while it is current; the first warning says why
  notice?: string;
}

// {"columns":[...],"rows":[[...],...],"truncated":...}, in pieces that end anywhere.
export class AnswerReader {
  end: End | undefined;
  private text = "";
  private inRows = false;
  private wait = 0; // so many characters are worth another look: a long row is not read again with each piece

  constructor(
    private rows: string[],
    private head: (columns: Column[]) => void,
  ) {}

  take(piece: string, last: boolean) {
    this.text += piece;
    if (this.text.length < this.wait && !last) return;
    this.wait = 0;
    if (!this.inRows) {
      const mark = ',"rows":[';
      const lead = '{"columns":';
      if (this.text.length < lead.length) return;
      const end = this.tryEnd(lead.length);
      if (end < 0 || this.text.length < end + mark.length) return;
      this.head(parse(this.text.slice(lead.length, end)) as unknown as Column[]);
      this.text = this.text.slice(end + mark.length);
      this.inRows = true;
    }
    let at = 0;
    for (;;) {
      if (this.text[at] === ",") at++;
      if (this.text[at] !== "[") break;
      const end = this.tryEnd(at);
      if (end < 0) break;
      this.rows.push(this.text.slice(at, end));
      at = end;
    }
    this.text = this.text.slice(at);
    if (last && this.text.startsWith("]")) this.end = parse(`{${this.text.slice(2)}`) as unknown as End;
    if (this.text.length > 1 << 17) this.wait = this.text.length * 2;
  }

  private tryEnd(at: number): number {
    try {
      return valueEnd(this.text, at);
    } catch {
      return -1;
    }
  }
}

export const isNumber = (token: string) => /^[-\d]/.test(token);

// The values of a row as JSON, each as it came.
export const cells = (row: string): string[] => items(row, 0).items.map((i) => row.slice(i.start, i.end));

// Of two members with one name most readers keep the last: a, a becomes a, a_2, and never what another column is called.
export function apart(columns: Column[]): Column[] {
  const names = columns.map((c) => c.name);
  const taken = new Set(names);
  return columns.map((c, i) => {
    if (names.indexOf(c.name) === i) return c;
    let n = 2;
    while (taken.has(`${c.name}_${n}`)) n++;
    const name = `${c.name}_${n}`;
    taken.add(name);
    return { ...c, name };
  });
}
