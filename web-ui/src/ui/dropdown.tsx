// A button that opens a menu (a disclosure). Choosing an item, Escape, and a click or the focus elsewhere close it.
import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { Icon, type IconName } from "./icons.tsx";

// `isBare`: the button shows only its icon.
export function Dropdown({
  label,
  icon,
  class: more = "",
  isBare,
  children,
}: {
  label: string;
  icon: IconName;
  class?: string;
  isBare?: boolean;
  children: () => ComponentChildren;
}) {
  const open = useSignal(false);
  const root = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (!open.value) return;
    const away = (e: Event) => {
      if (!root.current?.contains(e.target as Node)) open.value = false;
    };
    addEventListener("pointerdown", away);
    addEventListener("focusin", away);
    return () => {
      removeEventListener("pointerdown", away);
      removeEventListener("focusin", away);
    };
  }, [open.value]);
  const close = () => {
    open.value = false;
    root.current?.querySelector("button")?.focus();
  };
  return (
    <div
      class={`menu ${more}`}
      ref={root}
      onKeyDown={(e) => {
        if (e.key !== "Escape" || !open.value) return;
        close();
        e.stopPropagation();
        e.preventDefault();
      }}
    >
      <button
        type="button"
        class={isBare ? "button quiet square" : "button small"}
        title={isBare ? label : undefined}
        aria-expanded={open.value}
        onClick={() => (open.value = !open.value)}
      >
        <Icon name={icon} /> <span class={isBare ? "offscreen" : undefined}>{label}</span>
      </button>
      {open.value && (
        <div class="menu-box" onClick={close}>
          {children()}
        </div>
      )}
    </div>
  );
}
