/**
 * A button that changes data without a dialog. It takes only a click that was aimed at it: it is disabled for a moment
 * after its own click, and after it has come to a resting pointer, for example because the row above it has gone.
 */
import { useEffect, useRef, useState } from "preact/hooks"

/** Longer than a slow double click. */
const REST_MS = 1_000
/** A hand moves this far between the clicks of a double click. */
const JITTER_PX = 8

let lastMove: PointerEvent | undefined
let lastClick: MouseEvent | undefined
addEventListener("pointermove", (event) => (lastMove = event), { capture: true })
addEventListener("click", (event) => (lastClick = event), { capture: true })

const distance = (from: MouseEvent | undefined, to: MouseEvent): number =>
  from === undefined ? Number.POSITIVE_INFINITY : Math.hypot(to.clientX - from.clientX, to.clientY - from.clientY)

/** Whether the button has come to the pointer, and not the pointer to the button. */
const isUnaimed = (entry: PointerEvent): boolean =>
  (entry.pointerType === "mouse" && distance(lastMove, entry) === 0) ||
  (distance(lastClick, entry) <= JITTER_PX && entry.timeStamp - lastClick!.timeStamp < REST_MS)

interface Props {
  readonly text: string
  /** Names the button's row for screen readers. */
  readonly label: string
  readonly busy: boolean
  readonly onClick: () => void
}

export function ActionButton({ text, label, busy, onClick }: Props) {
  // A click can follow before the next render, so the timer decides, and the state only shows it.
  const timer = useRef<number | undefined>(undefined)
  const [isResting, setResting] = useState(false)
  useEffect(() => () => window.clearTimeout(timer.current), [])
  const rest = () => {
    window.clearTimeout(timer.current)
    setResting(true)
    timer.current = window.setTimeout(() => {
      timer.current = undefined
      setResting(false)
    }, REST_MS)
  }
  const click = (event: MouseEvent) => {
    if (busy || timer.current !== undefined || event.detail > 1) return
    rest()
    onClick()
  }
  return (
    <button
      type="button"
      data-row
      aria-label={label}
      aria-disabled={busy || isResting}
      onPointerEnter={(event) => isUnaimed(event) && rest()}
      onClick={click}
    >
      {text}
    </button>
  )
}
