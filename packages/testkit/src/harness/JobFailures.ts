/** Prints each distinct failure of a queue's handler or hook once, when it happens. It sees the workers of this thread. */
import { escapedText } from "@chronik-effect/core/base/Escapes.ts"
import { type JobFailure, jobFailures } from "@chronik-effect/platform/runtime/JobFailures.ts"
import type { Harness } from "./Harness.ts"

const REMEMBERED_MAX = 1_000

export function watchJobFailures(harness: Harness): void {
  const print = (message: unknown): void => {
    const { memberId, source, job, reason, trace } = message as JobFailure
    const group = harness.workers.get(memberId)
    if (group === undefined) return
    const printed = harness.printedFailures.getOrInsertComputed(group, () => new Map<string, string>())
    // The outer frames can differ between attempts.
    const key = [source, reason, /^ +at .*/m.exec(trace)].join("\n")
    const isNew = !printed.delete(key)
    printed.set(key, `${source}: ${reason}`)
    if (printed.size > REMEMBERED_MAX) printed.delete(printed.keys().next().value!)
    if (!isNew) return
    const example = job === undefined ? "" : ` for job ${job.id} (attempt ${job.attempt})`
    const text = `chronik-effect: In group "${group}", ${source === "handler" ? "the handler" : source} failed${example}: ${reason}\n${trace}`
    // An Effect test's `Console` and loggers would swallow the text.
    console.error(escapedText(text.trimEnd()))
  }
  harness.onSeed(() => {
    jobFailures.unsubscribe(print)
    jobFailures.subscribe(print)
  })
  harness.onReset(() => harness.printedFailures.clear())
  harness.onClose(() => void jobFailures.unsubscribe(print))
}
