// A small line without axes. Its numbers stand beside it. Without `width` it fills its box.
export function Spark({ values: all, width }: { values: (number | null)[]; width?: number }) {
  const values = all.slice(all.findIndex((v) => v !== null));
  const known = values.filter((v): v is number => v !== null);
  const [low, high] = [Math.min(0, ...known), Math.max(...known, 1e-9)];
  const runs: [x: string, y: string][][] = []; // a missing value breaks the line
  values.forEach((v, i) => {
    if (v === null) return;
    if (values[i - 1] == null) runs.push([]);
    runs.at(-1)!.push([((100 * i) / (values.length - 1)).toFixed(2), (97 - (92 * (v - low)) / (high - low)).toFixed(1)]);
  });
  return (
    <svg class="spark" width={width ?? "100%"} height={20} viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
      {values.length > 1 && (
        <>
          <path class="spark-area" d={runs.map((run) => `M${run[0]![0]} 100L${run.join("L")}V100z`).join("")} />
          <path stroke-linecap="round" d={runs.map((run) => `M${run.join("L")}h0`).join("")} />
        </>
      )}
    </svg>
  );
}
