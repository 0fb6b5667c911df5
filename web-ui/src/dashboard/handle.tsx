// The handle that moves a tile: drag it onto another tile, or press the arrow keys.
import { useLayoutEffect, useRef } from "preact/hooks";

// `at` is the tile's place among `count`.
export function Handle({ title, at, count, move }: { title: string; at: number; count: number; move: (to: number) => void }) {
  const button = useRef<HTMLButtonElement>(null);
  const target = useRef<Element | null | undefined>(undefined); // undefined: nothing is dragged
  const wasPressed = useRef(false);
  // A browser takes the focus from an element that moves.
  useLayoutEffect(() => {
    if (wasPressed.current) button.current!.focus();
    wasPressed.current = false;
  }, [at]);
  const aim = (next: Element | null | undefined) => {
    target.current?.removeAttribute("data-target");
    target.current = next;
    next?.setAttribute("data-target", "");
    button.current!.closest(".board-tile")!.toggleAttribute("data-dragged", next !== undefined);
  };
  const drag = (e: PointerEvent) => {
    if (target.current === undefined) return;
    if (e.clientY < 60 || e.clientY > innerHeight - 60) scrollBy(0, e.clientY < 60 ? -20 : 20);
    aim(document.elementFromPoint(e.clientX, e.clientY)?.closest(".board-tile") ?? null);
  };
  const drop = () => {
    const to = target.current ? [...target.current.parentElement!.children].indexOf(target.current) : at;
    aim(undefined);
    if (to !== at) move(to);
  };
  const press = (e: KeyboardEvent) => {
    if (e.key === "Escape") return aim(undefined);
    const to = { ArrowLeft: at - 1, ArrowUp: at - 1, ArrowRight: at + 1, ArrowDown: at + 1, Home: 0, End: count - 1 }[e.key];
    if (to === undefined) return;
    e.preventDefault();
    if (to < 0 || to >= count || to === at) return;
    wasPressed.current = true;
    move(to);
  };
  return (
    <button
      type="button"
      ref={button}
      class="button quiet small board-handle"
      aria-label={`Move ${title}`}
      title="Drag, or press the arrow keys"
      onKeyDown={press}
      onPointerDown={(e) => {
        if (e.button === 0) {
          e.currentTarget.setPointerCapture(e.pointerId);
          aim(null);
        }
      }}
      onPointerMove={drag}
      onPointerUp={drop}
      onPointerCancel={() => aim(undefined)}
    >
      <svg width="10" height="14" viewBox="0 0 10 14" aria-hidden="true">
        <path d="M2 2v.01M8 2v.01M2 7v.01M8 7v.01M2 12v.01M8 12v.01" stroke="currentColor" stroke-width="2.4" stroke-linecap="round" />
      </svg>
    </button>
  );
}
