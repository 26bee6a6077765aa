import { useEffect, useRef } from "preact/hooks";
import type { Catalog } from "../api/schema";
import { navigate } from "../lib/route";
import { toggleTheme } from "../lib/theme";
import { Button } from "../ui/controls";
import { Card, Facts } from "../ui/layout";
import { nameOf, sections } from "./sections";

/** Handles the keyboard shortcuts, and shows a button that lists them. */
export function Shortcuts({ catalog }: { catalog: Catalog }) {
  const dialog = useRef<HTMLDialogElement>(null);

  useEffect(() => {
    function onKey(event: KeyboardEvent) {
      if (event.ctrlKey || event.metaKey || event.altKey || dialog.current?.open) return;
      if (event.target instanceof HTMLElement && event.target.matches("input, select, textarea")) {
        if (event.key === "Escape") event.target.blur();
        return;
      }
      const section = sections[Number(event.key) - 1];
      const field = document.querySelector<HTMLElement>("main input, main textarea");
      if (section) navigate([section.id]);
      else if (event.key === "/" && field) field.focus();
      else if (event.key === "t") toggleTheme();
      else if (event.key === "?") dialog.current?.showModal();
      else return;
      event.preventDefault();
    }
    addEventListener("keydown", onKey);
    return () => removeEventListener("keydown", onKey);
  }, []);

  return (
    <div class="wide-only">
      <Button kind="quiet" icon="keyboard" title="Keyboard shortcuts" onClick={() => dialog.current?.showModal()} />
      <dialog ref={dialog} aria-label="Keyboard shortcuts">
        <Card title="Keyboard shortcuts" actions={<Button onClick={() => dialog.current?.close()}>Close</Button>}>
          <Facts
            items={{
              ...Object.fromEntries(sections.map((s, i) => [nameOf(s, catalog), <kbd key={s.id}>{i + 1}</kbd>])),
              Search: <kbd>/</kbd>,
              "Leave a field": <kbd>Esc</kbd>,
              "Light or dark": <kbd>t</kbd>,
              "This list": <kbd>?</kbd>,
            }}
          />
        </Card>
      </dialog>
    </div>
  );
}
