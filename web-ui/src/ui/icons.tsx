// Line icons, 16 by 16, drawn here: no font, no file.
const shapes = {
  overview: "M2 13V8m4 5V3m4 10V6m4 7V9",
  streams: "M2 4h8a3 3 0 0 1 3 3v6M2 8h4a3 3 0 0 1 3 3v2M13 3v1",
  views: "M2.5 3.5h11v9h-11zM2.5 7h11M7 7v5.5",
  dead: "M8 2.5 14 13H2zM8 6.5v3M8 11.2v.3",
  schema: "M6 2.500H4.500V6.500L3 8l1.500 1.500v4H6M10 2.500h1.500v4L13 8l-1.500 1.500v4H10",
  trace: "M2 3.500h12M4 8h5M8 12.500h5",
  sql: "M3 4l3.5 3.5L3 11M8 12h5",
  saved: "M4 2.5h8v11l-4-3-4 3z",
  dashboard: "M2.5 2.5h4.500v11H2.500zM9.500 2.500h4v4h-4zM9.500 9.500h4v4h-4z",
  consumers: "M1.500 4h9M1.500 8h5M1.500 12h7M12 2.500L13.500 4 12 5.500M8 6.500L9.500 8 8 9.500M10 10.500l1.500 1.500-1.500 1.500",
  pipeline: "M1.500 6h4v4h-4zM10.500 2h4v4h-4zM10.500 10h4v4h-4zM5.500 8H8M10.500 4H8v8h2.500",
  wall: "M2 3h12v8H2zM8 11v2.500M5.500 13.500h5",
  plus: "M8 3v10M3 8h10",
  metrics: "M2 12l3.5-4 3 2.5L14 4M10.5 4H14v3.5",
  bell: "M3 11.500h10L11.500 9.500V6a3.500 3.500 0 0 0-7 0v3.500zM6.500 13.500h3",
  cluster: "M8 2.5v3M8 10.5l-4 2.500M8 10.5l4 2.500M5.500 5.500h5v5h-5zM2.500 13h2M11.500 13h2",
  settings: "M3 4.500h5.500M11.500 4.500H13M3 11.500h1.500M7.500 11.500H13M10 3v3M6 10v3",
  book: "M8 4.500C6.500 3.300 4.500 3 2.500 3v9.500c2 0 4 .3 5.500 1.500 1.500-1.200 3.500-1.500 5.500-1.500V3c-2 0-4 .3-5.500 1.500zM8 4.500V14",
  search: "M7 2.500a4.500 4.500 0 1 1 0 9 4.500 4.500 0 0 1 0-9zM10.300 10.300 13.500 13.500",
  copy: "M5.500 5.500h8v8h-8zM10.500 5.500v-3h-8v8h3",
  check: "M3 8.500 6.500 12 13 4.500",
  cross: "M4 4l8 8M12 4l-8 8",
  pause: "M5.500 3v10M10.500 3v10",
  play: "M4.500 3v10l8-5z",
  down: "M4 6.500 8 10.500l4-4",
  right: "M6.500 4 10.500 8l-4 4",
  left: "M9.500 4 5.500 8l4 4",
  warn: "M8 2.500 14 13H2zM8 6.500v3M8 11.200v.3",
  ok: "M8 2.500a5.500 5.500 0 1 1 0 11 5.500 5.500 0 0 1 0-11zM5.500 8.200 7.300 10l3.400-3.800",
  lock: "M4 7.500h8v6H4zM5.500 7.500V5a2.500 2.500 0 0 1 5 0v2.500",
  clock: "M8 2.500a5.500 5.500 0 1 1 0 11 5.500 5.500 0 0 1 0-11zM8 5v3.200l2 1.300",
  theme: "M8 2.500a5.500 5.500 0 1 0 0 11z M8 2.500a5.500 5.500 0 1 1 0 11",
  help: "M8 2.500a5.500 5.500 0 1 1 0 11 5.500 5.500 0 0 1 0-11zM6.500 6.500a1.500 1.500 0 1 1 1.800 1.500c-.3.1-.3.4-.3.8M8 11v.2",
  send: "M2.500 8h10M8.500 4l4 4-4 4",
  save: "M8 2.500v8M4.500 7.500 8 11l3.500-3.500M3 13.500h10",
  more: "M3 4.500h10M3 8h10M3 11.500h10",
  dot: "M8 6.500a1.500 1.500 0 1 1 0 3 1.500 1.500 0 0 1 0-3z",
} as const;

export type IconName = keyof typeof shapes;

export function Icon({ name, size = 16 }: { name: IconName; size?: number }) {
  return (
    <svg class="icon" width={size} height={size} viewBox="0 0 16 16" aria-hidden="true" focusable="false">
      <path d={shapes[name]} />
    </svg>
  );
}
