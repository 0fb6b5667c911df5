// Rows to lines over the same times.
export interface Point {
  at: number; // epoch ms
  label: string; // of its line
  value: number | null;
}

// Lines in the order of their first points; `twice`: a line had two values at one time.
export function linesOf(points: Point[]) {
  const times = [...new Set(points.map((p) => p.at))].sort((a, b) => a - b);
  const place = new Map(times.map((t, i) => [t, i]));
  const lines = new Map<string, { label: string; values: (number | null)[]; sum: number }>();
  let twice = false;
  for (const { at, label, value } of points) {
    if (value === null) continue;
    const line = lines.get(label) ?? { label, values: times.map(() => null), sum: 0 };
    lines.set(label, line);
    const i = place.get(at)!;
    twice ||= line.values[i] !== null;
    line.values[i] = value;
    line.sum += Math.abs(value);
  }
  return { times, lines: [...lines.values()], twice };
}
type Lines = ReturnType<typeof linesOf>["lines"];

// The eight largest lines. In a stack, which adds its lines up anyway, the rest become one, "others".
export function largestEight(lines: Lines, isStacked: boolean) {
  const sorted = [...lines].sort((a, b) => b.sum - a.sum);
  const rest = sorted.splice(8);
  if (rest.length === 0 || !isStacked) return sorted;
  const values = rest[0]!.values.map((_, i) => rest.reduce<number | null>((sum, l) => (l.values[i] === null ? sum : (sum ?? 0) + l.values[i]!), null));
  return [...sorted, { label: "others", values, color: 0 }];
}

// Where windows that begin at `times` are drawn to. Overlapping ones end where the next begins, and so does a day that a
// change of the clock made longer.
export const windowEnds = (times: number[], sizeMs: number) => times.map((t, i) => ((times[i + 1] ?? Infinity) - t < sizeMs * 1.05 ? times[i + 1]! : t + sizeMs));
