// Draws windows of time on a chart's canvas: each is as wide as its time span.
import type uPlot from "uplot";

export interface Windows {
  times: number[]; // their starts, epoch ms
  ends: number[];
  lines: { values: (number | null)[]; color: string }[];
  isPartial: (i: number) => boolean;
}

// The lowest and the highest point of the stacks.
export function stackRange(lines: { values: (number | null)[] }[]): [number, number] {
  const sums = (keep: (a: number, b: number) => number) =>
    (lines[0]?.values ?? []).map((_, i) => lines.reduce((sum, l) => sum + keep(0, l.values[i] ?? 0), 0));
  return [Math.min(0, ...sums(Math.min)), Math.max(0, ...sums(Math.max))];
}

function hatch(ctx: CanvasRenderingContext2D, x: number, y: number, width: number, height: number) {
  ctx.save();
  ctx.beginPath();
  ctx.rect(x, y, width, height);
  ctx.clip();
  for (let at = x - height; at < x + width; at += 6 * devicePixelRatio) {
    ctx.moveTo(at, y + height);
    ctx.lineTo(at + height, y);
  }
  ctx.stroke();
  ctx.restore();
}

export function drawWindows(u: uPlot, { times, ends, lines, isPartial }: Windows) {
  const { ctx } = u;
  const x = (ms: number) => Math.round(u.valToPos(ms / 1000, "x", true));
  const y = (value: number) => Math.round(u.valToPos(value, "y", true));
  const above = times.map(() => 0),
    below = times.map(() => 0);
  ctx.save();
  ctx.lineWidth = 1.5 * devicePixelRatio;
  for (const { values, color } of lines) {
    ctx.fillStyle = ctx.strokeStyle = color;
    values.forEach((value, i) => {
      if (value === null) return;
      const left = x(times[i]!),
        right = x(ends[i]!);
      const stack = value < 0 ? below : above;
      const [from, to] = [y(stack[i]!), y((stack[i]! += value))];
      const gap = Math.floor(Math.min((right - left) / 6, 3 * devicePixelRatio));
      const box = [left, Math.min(from, to), Math.max(right - left - gap, 2), Math.max(Math.abs(to - from), value === 0 ? 0 : 1)] as const;
      if (isPartial(i)) hatch(ctx, ...box);
      else ctx.fillRect(...box);
    });
  }
  ctx.restore();
}
