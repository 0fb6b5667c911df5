// A modal dialog: the browser's own, which keeps the focus inside and gives it back.
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { captured } from "../base/keys.ts";
import { Icon } from "./icons.tsx";

export function Dialog({
  title,
  onClose,
  children,
  class: name = "",
}: {
  title: string;
  onClose: () => void;
  children: ComponentChildren;
  class?: string;
}) {
  const dialog = useRef<HTMLDialogElement>(null);
  // A drag from inside the dialog to its backdrop is a click on the backdrop too, and so is one the other way round.
  const isOnBackdrop = useRef(false);
  // It opens before the next frame. Until it is open, typed letters are lost, or run the screen's shortcuts.
  useLayoutEffect(() => {
    const before = document.activeElement;
    const shown = dialog.current!;
    captured.value++;
    shown.showModal();
    return () => {
      captured.value--;
      shown.close(); // while it is open nothing outside of it takes the focus
      if (before instanceof HTMLElement && before.isConnected) before.focus();
    };
  }, []);
  return (
    <dialog
      ref={dialog}
      class={`dialog ${name}`}
      aria-label={title}
      onCancel={(e) => {
        e.preventDefault();
        onClose();
      }}
      onPointerDown={(e) => (isOnBackdrop.current = e.target === dialog.current)}
      onPointerUp={(e) => (isOnBackdrop.current &&= e.target === dialog.current)}
      onClick={(e) => isOnBackdrop.current && e.target === dialog.current && onClose()}
    >
      <div class="dialog-inner">
        <header class="dialog-head">
          <h2>{title}</h2>
          <button type="button" class="button quiet square" onClick={onClose} aria-label="Close">
            <Icon name="cross" />
          </button>
        </header>
        {children}
      </div>
    </dialog>
  );
}
