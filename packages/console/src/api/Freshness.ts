/** Knows which of the data on the page is old, because the call that would renew it fails. */
import { useLayoutEffect, useState } from "preact/hooks"
import { CallError } from "./Calls.ts"

/** The error of a call whose earlier result is still on the page. `OldDataBanner` shows these errors for all pages. */
export class OldData extends CallError {
  /** When the earlier result arrived. */
  readonly atMs: number
  constructor({ tag, message, code }: CallError, atMs: number) {
    super(tag, message, code)
    this.atMs = atMs
  }
}

const failing = new Set<OldData>()
const changes = new EventTarget()

/** Marks the page's data as old for as long as the component has such an error. */
export function useMarkedOld(error: CallError | undefined): void {
  useLayoutEffect(() => {
    if (!(error instanceof OldData)) return
    failing.add(error)
    changes.dispatchEvent(new Event("change"))
    return () => {
      failing.delete(error)
      changes.dispatchEvent(new Event("change"))
    }
  }, [error])
}

/** Returns the errors of the calls with old data, oldest first. */
export function useOldData(): ReadonlyArray<OldData> {
  const [, setRound] = useState(0)
  useLayoutEffect(() => {
    const render = () => setRound((before) => before + 1)
    changes.addEventListener("change", render)
    return () => changes.removeEventListener("change", render)
  }, [])
  return [...failing].sort((a, b) => a.atMs - b.atMs)
}
