// Shortcuts. An element declares its own with data-key, and data-row makes it a stop for j and k.
import { useState } from "preact/hooks";
import { useEvent } from "./hooks";
import { Dialog } from "./widgets";

const SHORTCUTS = [
  ["1 … 9, 0", "Go to a page"],
  ["/", "Search"],
  ["j k", "Next and previous row"],
  ["Enter", "Open the row"],
  ["u", "Up one folder"],
  ["n", "New key"],
  ["e", "Edit the key"],
  ["Ctrl Enter", "Save"],
  ["Esc", "Close a dialog or leave the search"],
  ["t", "Light or dark theme"],
];

function moveFocus(step: number) {
  const rows = [...document.querySelectorAll<HTMLElement>("[data-row]")];
  rows[Math.max(0, rows.indexOf(document.activeElement as HTMLElement) + step)]?.focus();
}

function onKey(event: KeyboardEvent) {
  const target = event.target as HTMLElement;
  if (event.ctrlKey || event.metaKey || event.altKey || document.querySelector("dialog[open]")) return;
  if (target.matches("[type=search]") && ["Escape", "Enter", "ArrowDown"].includes(event.key)) {
    target.blur();
    moveFocus(1);
  } else if (target.matches("input, textarea, select")) {
    return;
  } else if (["j", "k"].includes(event.key) || (target.matches("[data-row]") && ["ArrowDown", "ArrowUp"].includes(event.key))) {
    moveFocus(["j", "ArrowDown"].includes(event.key) ? 1 : -1);
  } else {
    const owner = document.querySelector<HTMLElement>(`[data-key="${CSS.escape(event.key)}"]`);
    if (!owner) return;
    if (owner.matches("input")) owner.focus();
    else owner.click();
  }
  event.preventDefault();
}

export function Shortcuts() {
  const [isOpen, setOpen] = useState(false);
  useEvent("keydown", onKey);
  return (
    <>
      <button data-key="?" onClick={() => setOpen(true)}>
        Shortcuts<kbd aria-hidden="true">?</kbd>
      </button>
      {isOpen && (
        <Dialog title="Keyboard shortcuts" onClose={() => setOpen(false)}>
          <table>
            <tbody>
              {SHORTCUTS.map(([keys, effect]) => (
                <tr>
                  <td>
                    <kbd>{keys}</kbd>
                  </td>
                  <td>{effect}</td>
                </tr>
              ))}
            </tbody>
          </table>
          <div class="row end">
            <button onClick={() => setOpen(false)}>Close</button>
          </div>
        </Dialog>
      )}
    </>
  );
}
