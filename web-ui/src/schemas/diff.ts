// The differences between two texts, line by line.
export interface Line {
  change: "same" | "added" | "removed";
  text: string;
}

const cellsMax = 4_000_000; // beyond it, what lies between the common ends counts as replaced

export function diff(before: string[], after: string[]): Line[] {
  let head = 0,
    tail = 0;
  while (head < before.length && before[head] === after[head]) head++;
  while (head + tail < Math.min(before.length, after.length) && before.at(-1 - tail) === after.at(-1 - tail)) tail++;
  const a = before.slice(head, before.length - tail),
    b = after.slice(head, after.length - tail);

  // common(i, j): the length of the longest common subsequence of a from i and b from j.
  const fits = a.length * b.length <= cellsMax;
  const cells = new Uint16Array(fits ? (a.length + 1) * (b.length + 1) : 0);
  const common = (i: number, j: number) => cells[i * (b.length + 1) + j] ?? 0;
  for (let i = fits ? a.length - 1 : -1; i >= 0; i--)
    for (let j = b.length - 1; j >= 0; j--)
      cells[i * (b.length + 1) + j] = a[i] === b[j] ? common(i + 1, j + 1) + 1 : Math.max(common(i + 1, j), common(i, j + 1));

  const same = (text: string): Line => ({ change: "same", text });
  const lines = before.slice(0, head).map(same);
  for (let i = 0, j = 0; i < a.length || j < b.length;) {
    if (a[i] === b[j]) {
      lines.push(same(a[i++]!));
      j++;
    } else if (j === b.length || (i < a.length && common(i + 1, j) >= common(i, j + 1))) lines.push({ change: "removed", text: a[i++]! });
    else lines.push({ change: "added", text: b[j++]! });
  }
  return lines.concat(before.slice(before.length - tail).map(same));
}
