// JSON without loss. JSON.parse makes doubles of numbers (1712238412889623552 becomes ...600), drops duplicate keys and
// reorders digits of keys; what others sent is shown as they sent it, so it is read here.

// A number that a double does not hold, as it was written.
export class Exact {
  constructor(readonly text: string) {}
  toString() {
    return this.text;
  }
  valueOf() {
    return Number(this.text);
  }
}

export interface Options {
  raw?: string; // members of this name are not read: their value is the text as it stands
  exact?: boolean; // every number whose text a double would not give back is Exact, 1.0 too; else those that lose digits
}

export class SyntaxFault extends Error {}

const enum C {
  quote = 34,
  comma = 44,
  colon = 58,
  backslash = 92,
  open = 91,
  close = 93,
  brace = 123,
  unbrace = 125,
}

const isSpace = (c: number) => c === 32 || c === 10 || c === 13 || c === 9;

export function skipSpace(text: string, at: number) {
  while (isSpace(text.charCodeAt(at))) at++;
  return at;
}

// Behind the string that begins at `at`.
function stringEnd(text: string, at: number): number {
  for (let i = at + 1; ;) {
    const end = text.indexOf('"', i);
    if (end < 0) throw new SyntaxFault(`a string without an end at ${at}`);
    let slashes = 0;
    while (text.charCodeAt(end - 1 - slashes) === C.backslash) slashes++;
    if (slashes % 2 === 0) return end + 1;
    i = end + 1;
  }
}

// Behind the value that begins at `at`; valid JSON is assumed, nesting costs no stack.
export function valueEnd(text: string, at: number): number {
  let depth = 0;
  for (let i = at; i < text.length;) {
    const c = text.charCodeAt(i);
    if (c === C.quote) {
      i = stringEnd(text, i);
    } else if (c === C.brace || c === C.open) {
      depth++;
      i++;
      continue;
    } else if (c === C.unbrace || c === C.close) {
      depth--;
      i++;
    } else if (c === C.comma || c === C.colon || isSpace(c)) {
      i++;
      continue;
    } else {
      while (i < text.length) {
        const d = text.charCodeAt(i);
        if (d === C.comma || d === C.unbrace || d === C.close || d === C.colon || isSpace(d)) break;
        i++;
      }
    }
    if (depth <= 0) return i;
  }
  if (depth > 0) throw new SyntaxFault("the text ends inside a value");
  return text.length;
}

// The text of a string token: `"a\n"` -> a, newline.
export function unquote(token: string): string {
  return token.indexOf("\\") < 0 ? token.slice(1, -1) : (JSON.parse(token) as string);
}

// What a token says: the text of a string, anything else as it stands.
export const plain = (token: string) => (token.startsWith('"') ? unquote(token) : token);

export type Json = null | boolean | number | string | Exact | Json[] | { [name: string]: Json };

const significantDigits = (number: string) => number.replace(/[eE].*|\D/g, "").replace(/^0+|0+$/g, "");

// Says whether the double is another number than its token, as it is for a long id or a long DECIMAL.
function losesDigits(token: string, value: number): boolean {
  if (Number.isInteger(value) && !Number.isSafeInteger(value)) return true;
  return token.length > 16 && significantDigits(token) !== significantDigits(String(value));
}

export function parse(text: string, options: Options = {}): Json {
  // Without a number that a double might change there is nothing to lose, and the browser's own is ten times as fast:
  // 10,000 streams are 2 MB.
  if (options.raw === undefined && !options.exact && !/\d{16}|[\d.]{17}/.test(text)) {
    try {
      return JSON.parse(text) as Json;
    } catch {
      // Read below, which says where.
    }
  }
  let at = 0;
  const fault = (): never => {
    throw new SyntaxFault(`not JSON at ${at}: ${text.slice(at, at + 20)}`);
  };
  const number = (): number | Exact => {
    const start = at;
    while (at < text.length && "+-.eE0123456789".includes(text[at]!)) at++;
    const token = text.slice(start, at);
    const value = Number(token);
    if (token === "" || Number.isNaN(value)) fault();
    if (options.exact ? String(value) !== token : losesDigits(token, value)) return new Exact(token);
    return value;
  };
  const word = <T>(token: string, value: T): T => {
    if (!text.startsWith(token, at)) fault();
    at += token.length;
    return value;
  };
  const string = () => {
    const start = at;
    at = stringEnd(text, at);
    return unquote(text.slice(start, at));
  };
  const value = (): Json => {
    at = skipSpace(text, at);
    switch (text.charCodeAt(at)) {
      case C.quote:
        return string();
      case C.brace: {
        const out: { [name: string]: Json } = {};
        at = skipSpace(text, at + 1);
        if (text.charCodeAt(at) === C.unbrace) return (at++, out);
        for (;;) {
          at = skipSpace(text, at);
          if (text.charCodeAt(at) !== C.quote) fault();
          const name = string();
          at = skipSpace(text, at);
          if (text.charCodeAt(at++) !== C.colon) fault();
          if (name === options.raw) {
            const start = skipSpace(text, at);
            at = valueEnd(text, start);
            out[name] = text.slice(start, at);
          } else if (name === "__proto__") {
            Object.defineProperty(out, name, { value: value(), enumerable: true });
          } else {
            out[name] = value();
          }
          at = skipSpace(text, at);
          const c = text.charCodeAt(at++);
          if (c === C.unbrace) return out;
          if (c !== C.comma) fault();
        }
      }
      case C.open: {
        const out: Json[] = [];
        at = skipSpace(text, at + 1);
        if (text.charCodeAt(at) === C.close) return (at++, out);
        for (;;) {
          out.push(value());
          at = skipSpace(text, at);
          const c = text.charCodeAt(at++);
          if (c === C.close) return out;
          if (c !== C.comma) fault();
        }
      }
      case 116:
        return word("true", true);
      case 102:
        return word("false", false);
      case 110:
        return word("null", null);
      default:
        return number();
    }
  };
  const out = value();
  at = skipSpace(text, at);
  if (at < text.length) fault();
  return out;
}

export type Kind = "object" | "array" | "string" | "number" | "word";
export interface Item {
  key?: string; // the token as it stands, quotes included; of an object's member
  start: number; // of the value
  end: number; // the text's end where the text is only the beginning of an event and stops in here
}

export function kindAt(text: string, at: number): Kind {
  switch (text.charCodeAt(at)) {
    case C.brace:
      return "object";
    case C.open:
      return "array";
    case C.quote:
      return "string";
    case 116:
    case 102:
    case 110:
      return "word";
    default:
      return "number";
  }
}

// Where the text stops inside of what `find` looks for: its end.
function endOr(find: (text: string, at: number) => number, text: string, at: number): number {
  try {
    return find(text, at);
  } catch (e) {
    if (e instanceof SyntaxFault) return text.length;
    throw e;
  }
}

// The members or elements of the object or array at `at`: at most `most` behind the first `from`. `total` is of all
// that the text has.
export function items(text: string, at: number, from = 0, most = Infinity): { items: Item[]; total: number } {
  const isObject = text.charCodeAt(at) === C.brace;
  const out: Item[] = [];
  let total = 0;
  let i = skipSpace(text, at + 1);
  while (i < text.length && text.charCodeAt(i) !== C.close && text.charCodeAt(i) !== C.unbrace) {
    let key: string | undefined;
    if (isObject) {
      const end = endOr(stringEnd, text, i);
      key = text.slice(i, end);
      i = skipSpace(text, skipSpace(text, end) + 1);
      if (i >= text.length) break;
    }
    const end = endOr(valueEnd, text, i);
    if (total >= from && out.length < most) out.push({ key, start: i, end });
    total++;
    i = skipSpace(text, end);
    if (text.charCodeAt(i) === C.comma) i = skipSpace(text, i + 1);
  }
  return { items: out, total };
}

// Indented, every token as it stands.
export function pretty(text: string): string {
  let out = "";
  let depth = 0;
  const newline = () => (out += `\n${"  ".repeat(depth)}`);
  for (let i = 0; i < text.length;) {
    const c = text.charCodeAt(i);
    if (isSpace(c)) {
      i++;
    } else if (c === C.quote) {
      const end = stringEnd(text, i);
      out += text.slice(i, end);
      i = end;
    } else if (c === C.brace || c === C.open) {
      const next = skipSpace(text, i + 1);
      const n = text.charCodeAt(next);
      if (n === C.unbrace || n === C.close) {
        out += text[i]! + text[next]!;
        i = next + 1;
      } else {
        out += text[i]!;
        depth++;
        newline();
        i++;
      }
    } else if (c === C.unbrace || c === C.close) {
      depth--;
      newline();
      out += text[i++]!;
    } else if (c === C.comma) {
      out += ",";
      newline();
      i++;
    } else if (c === C.colon) {
      out += ": ";
      i++;
    } else {
      const end = valueEnd(text, i);
      out += text.slice(i, end);
      i = end;
    }
  }
  return out;
}
