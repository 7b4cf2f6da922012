import { NodeHealth } from "@chronik-effect/server/observe/NodeHealth.ts"
import { type Spared, scheduleRounds } from "@chronik-effect/server/storage/cleaning/RetentionSchedule.ts"
import { Clock, Effect } from "effect"
import { TestClock } from "effect/testing"
import { expect } from "vitest"
import { it } from "../../Ambient.ts"

const DISK_FULL = { _tag: "disk-full", directory: "/data", lacksSpace: true, cause: "" } as const

/** Checks the topics a and b every 100 ms, or every 30 ms on a full disk. A change can be undone for 10 ms. */
const schedule = Effect.fnUntraced(function* (announceMs = 0) {
  const health = yield* NodeHealth
  const events: Array<string> = []
  const note = (what: string, has: Spared["has"]) =>
    Effect.map(Clock.currentTimeMillis, (nowMs) => events.push(`${nowMs} ${what}(${["a", "b"].filter(has)})`))
  const rounds = yield* scheduleRounds({
    checkIntervalMs: 100,
    fullCheckIntervalMs: 30,
    undoMs: 10,
    roundWithout: (spared) => note("delete", (topicId) => !spared.has(topicId)),
    announce: Effect.fnUntraced(function* (topicIds) {
      yield* note("announce", (topicId) => topicIds.has(topicId))
      health.expiringBytes = 1
      if (announceMs > 0) yield* Effect.sleep(announceMs)
    })
  })
  /** Returns what happens during that time. */
  const pass = (ms: number) => Effect.map(TestClock.adjust(ms), () => events.splice(0).join(", "))
  return { ...rounds, health, pass }
})

it.effect("checks all topics once per interval, and more often only while the disk is full", () =>
  Effect.gen(function* () {
    const { health, pass } = yield* schedule()
    expect(yield* pass(210)).toBe("100 delete(a,b), 200 delete(a,b)")
    health.raise(DISK_FULL)
    expect(yield* pass(60)).toBe("230 delete(a,b), 260 delete(a,b)")
  })
)

it.effect("announces a change at once, and applies it to its topic alone when the delay ends", () =>
  Effect.gen(function* () {
    const { postpone, pass } = yield* schedule()
    postpone("a")
    expect(yield* pass(5)).toBe("0 delete(), 0 announce(a)")
    postpone("b")
    expect(yield* pass(4)).toBe("5 delete(), 5 announce(a,b)")
    expect(yield* pass(1)).toBe("10 announce(a,b), 10 delete(a), 10 announce(b)")
    expect(yield* pass(90)).toBe("15 announce(b), 15 delete(b), 100 delete(a,b)")
  })
)

it.effect("spares a changed topic in a periodic round, and in one that is requested", () =>
  Effect.gen(function* () {
    const { postpone, check, pass } = yield* schedule()
    yield* pass(95)
    postpone("a")
    yield* pass(1)
    yield* check
    expect(yield* pass(5)).toBe("96 delete(b), 100 delete(b), 100 announce(a)")
  })
)

it.effect("spares a topic that is changed again while its round is being announced", () =>
  Effect.gen(function* () {
    const { postpone, pass } = yield* schedule(2)
    postpone("a")
    expect(yield* pass(11)).toContain("10 announce(a)")
    postpone("a")
    expect(yield* pass(9)).not.toContain("delete(a)")
    expect(yield* pass(4)).toContain("23 delete(a)")
  })
)

it.effect("withdraws an announcement one delay after its round, also if a periodic round comes in between", () =>
  Effect.gen(function* () {
    const { postpone, health, pass } = yield* schedule()
    yield* pass(85)
    postpone("a")
    yield* pass(19)
    expect(health.expiringBytes).toBe(1)
    expect([yield* pass(1), health.expiringBytes]).toEqual(["", undefined])
  })
)
