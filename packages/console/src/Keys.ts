/**
 * Keyboard shortcuts: digits select pages, `/` focuses the search, and `j` and `k` move through rows, which are links.
 *
 * Shortcuts never interfere with typing: they are disabled in a field, in a dialog, and while a modifier key is held.
 */
import { useEffect } from "preact/hooks"

const isTyping = (target: EventTarget | null): boolean =>
  target instanceof HTMLElement && (target.isContentEditable || /^(INPUT|TEXTAREA|SELECT)$/.test(target.tagName))

export function useKeys(keys: Readonly<Record<string, () => void>>): void {
  useEffect(() => {
    const pressed = (event: KeyboardEvent) => {
      if (event.ctrlKey || event.metaKey || event.altKey || document.querySelector("dialog[open]") !== null) return
      if (isTyping(event.target)) {
        if (event.key === "Escape") (event.target as HTMLElement).blur()
        return
      }
      const act = Object.hasOwn(keys, event.key) ? keys[event.key] : undefined
      if (act === undefined) return
      event.preventDefault()
      act()
    }
    addEventListener("keydown", pressed)
    return () => removeEventListener("keydown", pressed)
  }, [keys])
}

export const focusSearch = (): void => document.querySelector<HTMLInputElement>("input[type=search]")?.focus()

/** Moves the focus to the next or previous row. */
export function moveRow(step: 1 | -1): void {
  const rows = [...document.querySelectorAll<HTMLElement>("[data-row]")]
  const now = rows.indexOf(document.activeElement as HTMLElement)
  const next = now === -1 ? (step === 1 ? 0 : rows.length - 1) : now + step
  rows[next]?.focus()
}
