/**
 * Decides when retention runs: for all topics once per check interval, and for a changed topic when its undo delay ends.
 */
import { monotonicMsOf } from "@chronik-effect/platform/runtime/MonotonicTime.ts"
import { Clock, Effect, Latch } from "effect"
import { supervise, withBackoff } from "../../actor/Supervisor.ts"
import { asIdle } from "../../observe/Fibers.ts"
import { NodeHealth } from "../../observe/NodeHealth.ts"

/** Topics by their ids. */
export type Spared = Pick<ReadonlySet<string>, "has">

interface Rounds {
  readonly checkIntervalMs: number
  readonly fullCheckIntervalMs?: number | undefined
  readonly undoMs: number
  readonly roundWithout: (skipped: Spared) => Effect.Effect<number>
  /** Shows what retention will delete from these topics. */
  readonly announce: (topicIds: Spared) => Effect.Effect<void>
}

export const scheduleRounds = Effect.fnUntraced(function* ({
  checkIntervalMs,
  fullCheckIntervalMs = checkIntervalMs,
  undoMs,
  roundWithout,
  announce
}: Rounds) {
  const clock = yield* Clock.Clock
  const health = yield* NodeHealth
  /** When each topic's undo delay ends, earliest first. */
  const postponed = new Map<string, number>()
  const changed = yield* Latch.make()
  const unlisten = health.listen(({ kind }) => kind === "disk-full" && changed.openUnsafe())
  yield* Effect.addFinalizer(() => Effect.sync(unlisten))
  let checkedMs = monotonicMsOf(clock)
  let isAnnounced = true
  /** The files of deleted segments take a while to go, so an announcement outlasts its round by another delay. */
  let announcedUntilMs = Number.POSITIVE_INFINITY
  const checkDueMs = (): number => checkedMs + (health.has("disk-full") ? fullCheckIntervalMs : checkIntervalMs)

  const step = Effect.gen(function* () {
    const wakeMs = Math.min(checkDueMs(), postponed.values().next().value ?? announcedUntilMs)
    yield* asIdle(Effect.timeoutOption(changed.await, Math.max(0, Math.ceil(wakeMs - monotonicMsOf(clock)))))
    changed.closeUnsafe()
    const nowMs = monotonicMsOf(clock)
    const due = new Set([...postponed].flatMap(([topicId, endMs]) => (endMs <= nowMs ? topicId : [])))
    // A change may have been undone since it was announced.
    if (due.size > 0) yield* announce(postponed)
    for (const topicId of due) if (postponed.get(topicId)! <= nowMs) postponed.delete(topicId)
    const isPeriodic = nowMs >= checkDueMs()
    const isNews = !isAnnounced
    isAnnounced = true
    // A round that deletes nothing still updates the conditions about kept records.
    if (isPeriodic || due.size > 0 || isNews)
      yield* roundWithout({ has: (topicId) => postponed.has(topicId) || !(isPeriodic || due.has(topicId)) })
    if (isPeriodic) checkedMs = monotonicMsOf(clock)
    if (postponed.size > 0) yield* announce(postponed)
    else if (due.size > 0) announcedUntilMs = nowMs + undoMs
    else if (nowMs >= announcedUntilMs) {
      announcedUntilMs = Number.POSITIVE_INFINITY
      health.expiringBytes = undefined
    }
  })
  yield* supervise(
    { name: "retention", part: "log", waits: { time: "its next round" }, restart: withBackoff },
    Effect.forever(step)
  )
  return {
    check: roundWithout(postponed),
    postpone: (topicId: string): void => {
      postponed.delete(topicId)
      postponed.set(topicId, monotonicMsOf(clock) + undoMs)
      isAnnounced = false
      changed.openUnsafe()
    }
  }
})
