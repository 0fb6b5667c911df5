// What distinguishes some events from the others. Only differences that are both large and unlikely to be chance are reported.
export const eventsLeast = 50;
const groupLeast = 10;
const changesMost = 10;
const perColumnMost = 3;
const scoreLeast = 4; // standard errors: hundreds of values are compared, and three would be passed by chance

// Of `measure`, the mean; without it, the share of the events. Of the events whose `column` has `value`; without it, of all.
export interface Change {
  column?: number;
  value?: string;
  measure?: number;
  inside: number;
  outside: number;
  score: number;
}

type Row = string[]; // JSON tokens, one for each column

function moments(rows: Row[], column: number) {
  const values = rows.map((r) => Number(r[column])).filter(Number.isFinite);
  const mean = values.reduce((sum, v) => sum + v, 0) / values.length;
  return { n: values.length, mean, variance: values.reduce((sum, v) => sum + (v - mean) ** 2, 0) / (values.length - 1) };
}

// Welch's t-test.
function meanChange(inside: Row[], outside: Row[], measure: number): Change | undefined {
  if (Math.min(inside.length, outside.length) < groupLeast) return undefined;
  const [a, b] = [moments(inside, measure), moments(outside, measure)];
  const by = Math.abs(a.mean - b.mean);
  const size = Math.max(Math.abs(a.mean), Math.abs(b.mean));
  if (Math.min(a.n, b.n) < groupLeast || !(by > 0.15 * size)) return undefined;
  return { measure, inside: a.mean, outside: b.mean, score: by / Math.max(Math.sqrt(a.variance / a.n + b.variance / b.n), size / 1000) };
}

// The z-test of two proportions.
function shareChange(a: number, ofA: number, b: number, ofB: number): Change | undefined {
  const [inside, outside, both] = [a / ofA, b / ofB, (a + b) / (ofA + ofB)];
  if (a + b < groupLeast || Math.abs(inside - outside) < 0.01) return undefined;
  return { inside, outside, score: Math.abs(inside - outside) / Math.sqrt(both * (1 - both) * (1 / ofA + 1 / ofB)) };
}

// The strongest first. `isMeasure`: for each column, whether its mean is compared instead of its values.
export function changesOf(inside: Row[], outside: Row[], isMeasure: boolean[]): Change[] {
  const measures = isMeasure.flatMap((is, i) => (is ? [i] : []));
  const strongest = (all: (Change | undefined)[], most: number) =>
    all
      .filter((c): c is Change => c !== undefined && c.score >= scoreLeast)
      .sort((a, b) => b.score - a.score)
      .slice(0, most);
  const found = strongest(
    measures.map((m) => meanChange(inside, outside, m)),
    changesMost,
  );
  isMeasure.forEach((is, column) => {
    if (is) return;
    const groups = new Map<string, [Row[], Row[]]>();
    [inside, outside].forEach((rows, side) => {
      for (const row of rows) {
        if (!groups.has(row[column]!)) groups.set(row[column]!, [[], []]);
        groups.get(row[column]!)![side]!.push(row);
      }
    });
    const ofColumn = [...groups].flatMap(([value, [a, b]]) => {
      // A value that most events have only repeats the change of the overall mean.
      const means = a.length < 0.8 * inside.length ? measures.map((m) => meanChange(a, b, m)) : [];
      return [shareChange(a.length, inside.length, b.length, outside.length), ...means].map((c) => c && { ...c, column, value });
    });
    found.push(...strongest(ofColumn, perColumnMost));
  });
  return strongest(found, changesMost);
}
