// How far each view's results lag behind the events of its stream. The overview and the pipeline show it.
import * as f from "../base/format.ts";
import { rows } from "./api.ts";
import { loadViews, type ViewInfo } from "./views.ts";

export interface Lagging extends ViewInfo {
  lagS: number | null; // from the newest event time back to the watermark; null: the view has no windows, or no watermark
  delayS: number; // the part of it that the stream's DELAY asks for
}

interface Mark {
  view: string;
  watermark: string | null;
  max_event_time: string | null;
}

export async function loadLags(signal: AbortSignal): Promise<Lagging[]> {
  const [views, marks] = await Promise.all([
    loadViews(signal),
    rows<Mark>(
      // A view without windows also has watermarks, but its rows do not wait for them.
      `SELECT view, watermark, max_event_time FROM sys.watermarks
WHERE watermark IS NOT NULL AND view IN (SELECT name FROM sys.views WHERE kind = 'view' AND windows IS NOT NULL)`,
      { signal },
    ),
  ]);
  const byView = new Map<string, { at: number; newest: number }[]>(views.map((v) => [v.name, []]));
  for (const m of marks) byView.get(m.view)?.push({ at: f.millis(m.watermark)!, newest: f.millis(m.max_event_time) ?? -Infinity });
  return views.map((view): Lagging => {
    const own = byView.get(view.name)!.sort((a, b) => a.at - b.at);
    const lowest = own[0];
    return {
      ...view,
      lagS: lowest ? Math.max(0, ...own.map((m) => m.newest - lowest.at)) / 1000 : null,
      delayS: Math.max(0, ...own.map((m) => m.newest - m.at)) / 1000,
    };
  });
}

// Returns a view's share of the apply time in words, or undefined if it is below `least`.
export const applyShare = (v: ViewInfo, least: number) =>
  Number(v.apply_share ?? 0) >= least ? `takes ${f.percent(Number(v.apply_share), 1)} of the apply time` : undefined;
