import { type Content, withHistory, withRepeats, withWait } from "@chronik-effect/client/jobs/JobHeaders.ts"
import { identified } from "@chronik-effect/client/jobs/JobId.ts"
import { retryTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { utf8Bytes } from "@chronik-effect/core/base/Bytes.ts"
import { assert, describe, expect, it } from "vitest"
import { FoundCopies } from "../../src/mover/Copies.ts"
import type { WaitPage } from "../../src/mover/Lane.ts"
import { MoveMachine } from "../../src/mover/MoveMachine.ts"

const JOB: Content = { key: null, value: utf8Bytes("a"), headers: [] }
const PLACE = { topic: "jobs", partition: 0, offset: 0, timestamp: 1 }
const PLAIN = { localMs: 0, canTransact: false, isEnding: false }
const ATOMIC = { ...PLAIN, canTransact: true }

/** Returns a machine whose next step is a round with these jobs. */
function withDue(jobs: ReadonlyArray<Content>, metadata = "", isComplete = true): MoveMachine {
  const machine = new MoveMachine("jobs", [{ partition: 1, offset: 0, metadata }], 0)
  const records = jobs.map((job, offset) => ({ ...job, offset, timestamp: 1 }))
  if (machine.next(PLAIN)._tag === "Search") {
    for (const record of records) machine.found(1, record)
    machine.confirmSearch(isComplete)
    machine.next(PLAIN)
  }
  machine.confirmFetch([{ partition: 1, records, nextOffset: jobs.length, logStartOffset: 0, isLast: true }], 0)
  machine.next(PLAIN)
  machine.confirmClock(1_000, 0)
  return machine
}

it("does not let two records of an unfinished round stand for each other", () => {
  const job = identified("jobs", PLACE, JOB)
  expect(withDue([job, job], "moving 2 1").next(ATOMIC)).toMatchObject({ copies: { length: 2 } })
})

it("does not take another attempt, or one before a redrive, for a retry's copy", () => {
  const after = (attempts: number) => withHistory(JOB, { ...PLACE, attempts, error: "down" })
  const found = new FoundCopies(retryTopicOf("group", "jobs"))
  found.addArrived({ ...after(1), offset: 0, timestamp: 10 })
  expect([found.has(after(1), 9), found.has(after(1), 10), found.has(after(2), 9)]).toEqual([true, false, false])
  found.addArrived({ ...after(0), offset: 1, timestamp: 10 })
  expect(found.has(after(1), 9)).toBe(false)
})

it("keeps later jobs out of a repeated round, and leaves out a count that makes a job too large", () => {
  const job = identified("jobs", PLACE, JOB)
  const machine = withDue([job, JOB], "moving 1 1 2", false)
  expect(machine.next(PLAIN)).toMatchObject({ offsets: [{ metadata: "moving 1 1 3" }] })
  machine.confirm()
  const step = machine.next(PLAIN)
  assert(step._tag === "Copy")
  expect(step.copies).toMatchObject([{ record: withRepeats(job, 2) }])
  machine.confirmCopy([{ copy: step.copies[0]!, result: "too large" }], 0)
  expect(machine.next(PLAIN)).toMatchObject({ copies: [{ partition: undefined, record: job }] })
})

it("limits a round, but always takes one job", () => {
  const large = { ...JOB, value: new Uint8Array(2_000_000) }
  expect(withDue([large, large]).next(ATOMIC)).toMatchObject({ copies: { length: 1 }, offsets: [{ offset: 1 }] })
})

it("leaves out the id that makes an old job too large, and then lets the job wait again", () => {
  const machine = withDue([JOB])
  expect(machine.next(PLAIN)).toMatchObject({ offsets: [{ offset: 0, metadata: "moving 1 1000 1" }] })
  machine.confirm()
  for (const headers of [["__queue.id"], [], ["__queue.wait"]]) {
    const step = machine.next(PLAIN)
    assert(step._tag === "Copy")
    expect(step.copies[0]!.record.headers.map(({ key }) => key)).toEqual(headers)
    machine.confirmCopy([{ copy: step.copies[0]!, result: "too large" }], 0)
  }
  expect(machine.next({ ...PLAIN, isEnding: true })).toEqual({ _tag: "Stop" })
})

it("commits no round whose outcomes leave out a job", () => {
  const machine = withDue([JOB, JOB])
  const step = machine.next(ATOMIC)
  assert(step._tag === "Transact")
  const outcomes = [{ copy: step.copies[0]!, result: "stored" }] as const
  expect(() => machine.confirmTransaction(outcomes)).toThrow("a round accounts for every job")
})

it("deletes nothing because of an offset beyond the end of the log", () => {
  const machine = new MoveMachine("jobs", [{ partition: 1, offset: 9, metadata: "" }], 0)
  machine.next(PLAIN)
  machine.confirmFetch([{ partition: 1, records: [], nextOffset: 0, logStartOffset: 0, isLast: false }], 0)
  expect(machine.next({ ...PLAIN, isEnding: true })).toEqual({ _tag: "Stop" })
})

it.each([
  ["has stepped ahead", 3_600_000, true],
  ["has stepped back", -3_600_000, true],
  ["has not stepped", 0, false]
])("reads the broker's clock again only if a new job shows a step: the clock %s", (_, stepMs, readsClock) => {
  const brokerMs = 1e12
  const machine = new MoveMachine("jobs", [], 0)
  const pageOf = (partition: number, timestamps: ReadonlyArray<number>): WaitPage => {
    const records = timestamps.map((timestamp, offset) => ({ ...JOB, offset, timestamp }))
    return { partition, records, nextOffset: records.length, logStartOffset: 0, isLast: true }
  }
  machine.next(ATOMIC)
  machine.confirmFetch([pageOf(1, []), pageOf(2, [brokerMs])], 0)
  machine.next(ATOMIC)
  machine.confirmClock(brokerMs, 0)
  expect(machine.next(ATOMIC)._tag).toBe("Wait")
  machine.confirm()
  machine.next(ATOMIC)
  machine.confirmFetch([pageOf(1, [brokerMs + stepMs])], 0)
  expect(machine.next(ATOMIC)._tag === "ReadClock").toBe(readsClock)
})

describe("after the broker's clock has stepped back by a year", () => {
  const NOW_MS = 1e12
  const BEFORE_MS = NOW_MS + 365 * 86_400_000
  const waiting = (delayMs: number, sinceMs = 0): Content => withWait(JOB, { delayMs, sinceMs })

  /** Returns the first round after a job from before the step was read, with a later one behind it, and the round's time. */
  function firstRound(partition: number, early: Content, later: Content) {
    const machine = new MoveMachine("jobs", [], 0)
    const records = [
      { ...early, offset: 0, timestamp: BEFORE_MS },
      { ...later, offset: 1, timestamp: NOW_MS }
    ]
    machine.next(ATOMIC)
    machine.confirmFetch([{ partition, records, nextOffset: 2, logStartOffset: 0, isLast: true }], 0)
    machine.next(ATOMIC)
    machine.confirmClock(NOW_MS, 0)
    for (let localMs = 0; localMs < 10_000; localMs++) {
      const step = machine.next({ ...ATOMIC, localMs })
      if (step._tag === "Transact") return { localMs, copies: step.copies }
      machine.confirm()
      machine.next({ ...ATOMIC, localMs })
      machine.confirmFetch([], localMs)
    }
    return undefined
  }

  it("counts a waiting job's delay from its reading, so that it holds up no later job", () => {
    const due = { partition: undefined }
    expect(firstRound(3, waiting(1_000), waiting(1_000))).toMatchObject({ localMs: 1_001, copies: [due, due] })
  })

  it.each([0, BEFORE_MS])(
    "stores the rest of a longer delay without a time from before the step: since %d",
    (sinceMs) => {
      expect(firstRound(3, waiting(3_000, sinceMs), waiting(3_000))).toMatchObject({
        localMs: 1_000,
        copies: [{ record: waiting(2_001) }, { record: waiting(3_000, NOW_MS) }]
      })
    }
  )
})
