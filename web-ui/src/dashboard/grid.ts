// Places the tiles of a dashboard so that the grid has no holes.
export type Area = [top: number, left: number, bottom: number, right: number];

// Each tile takes the first place that fits. Then tiles grow into the empty cells beside, below and above them.
export function packed(sizes: [width: number, height: number][], columns: number): Area[] {
  const areas: Area[] = [];
  const isFree = ([top, left, bottom, right]: Area, own?: Area) =>
    top >= 0 &&
    left >= 0 &&
    right <= columns &&
    areas.every((a) => a === own || a[0] >= bottom || a[1] >= right || a[2] <= top || a[3] <= left);
  for (const [width, height] of sizes) {
    const at = (cell: number): Area => [
      Math.floor(cell / columns),
      cell % columns,
      Math.floor(cell / columns) + height,
      (cell % columns) + Math.min(width, columns),
    ];
    let cell = 0;
    while (!isFree(at(cell))) cell++;
    areas.push(at(cell));
  }
  const rows = Math.max(...areas.map((a) => a[2]));
  for (const [side, by] of [
    [3, 1],
    [2, 1],
    [1, -1],
    [0, -1],
  ] as const) {
    for (const area of areas) {
      do area[side] += by;
      while (area[2] <= rows && isFree(area, area));
      area[side] -= by;
    }
  }
  return areas;
}

// The style sheet decides the sizes, because they depend on the window's width.
export function fillGrid(board: HTMLElement) {
  const tiles = [...board.children] as HTMLElement[];
  const number = (of: HTMLElement, name: string) => Number(getComputedStyle(of).getPropertyValue(name)) || 1;
  const columns = Math.min(number(board, "--shown-columns"), number(board, "--most-columns"));
  packed(
    tiles.map((tile) => [number(tile, "--shown-width"), number(tile, "--height")]),
    columns,
  ).forEach((area, i) => {
    tiles[i]!.style.gridArea = area.map((line) => line + 1).join(" / ");
  });
}
