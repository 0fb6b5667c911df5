// A small line without axes. Its numbers stand beside it. Without `width` it fills its box.
export function Spark({ values: all, width }: { values: (number | null)[]; width?: number }) {
  const values = all.slice(all.findIndex((v) => v !== null));
  const known = values.filter((v): v is number => v !== null);
  const [low, high] = [Math.min(0, ...known), Math.max(...known, 1e-9)];
  const points = values.flatMap((v, i) => (v === null ? [] : [[(100 * i) / (values.length - 1), 97 - (92 * (v - low)) / (high - low)] as const]));
  const line = points.map(([x, y]) => `${x.toFixed(2)} ${y.toFixed(1)}`).join("L");
  return (
    <svg class="spark" width={width ?? "100%"} height={20} viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
      {points.length > 1 && (
        <>
          <path class="spark-area" d={`M${points[0]![0]} 100L${line}V100z`} />
          <path d={`M${line}`} />
        </>
      )}
    </svg>
  );
}
