import { expect, it } from "vitest"
import { checkDelayed, checkJobs, DELIVERIES_MAX, type JobEvent, RETRY } from "./Jobs.ts"

const JOB = { record: "0@0", job: 1, attempt: 1, pid: 1, call: 1, atMs: 0 }

const check = (types: ReadonlyArray<JobEvent["type"]>, deadAfter: ReadonlyArray<number> = []) =>
  checkJobs(
    new Map([[JOB.record, JOB.job]]),
    types.map((type) => ({ ...JOB, type })),
    deadAfter.map((attempt) => ({ ...JOB, attempt })),
    []
  )

it("allows a redelivery until an acceptance is confirmed", () => {
  expect(check(["started", "returned", "started", "returned", "accept"])).toMatchObject({ accepted: 1, deliveries: 2 })
  expect(() => check(["started", "returned", "accept", "started"])).toThrow("delivered after")
})

it("allows one late delivery if its fetch was sent before the confirmation, and a node was paused during it", () => {
  const late = (count: number, fromMs: number, fetchSentAtMs?: number) => () => {
    const ended = (["started", "returned", "accept"] as const).map((type) => ({ ...JOB, type }))
    const runs = Array(count).fill({ ...JOB, type: "started", atMs: 5, fetchSentAtMs })
    return checkJobs(new Map([[JOB.record, JOB.job]]), [...ended, ...runs], [], [], [{ fromMs, toMs: fromMs + 1 }])
  }
  expect(late(1, 0, -1)()).toMatchObject({ accepted: 1, deliveries: 2, lateDeliveries: 1 })
  for (const sentAtMs of [1, undefined]) expect(late(1, 0, sentAtMs)).toThrow("delivered after")
  expect(late(2, 0, -1)).toThrow("delivered after")
  for (const fromMs of [-2, 1]) expect(late(1, fromMs, -1)).toThrow("delivered after")
})

it("requires a job that never succeeded to be a dead letter, after its last attempt", () => {
  expect(check(["started"], [DELIVERIES_MAX])).toMatchObject({ deadOthers: 1 })
  expect(() => check(["started"], [1])).toThrow("before the delivery limit")
  expect(() => check(["started", "reject"])).toThrow("neither accepted nor")
})

it("requires a retry to wait, and to end once per copy", () => {
  const retry =
    (atMs: number, copies: number, ...more: Array<JobEvent["type"]>) =>
    () => {
      const before = (["started", "failed", "release"] as const).map((type) => ({ ...JOB, type, attempt: 2 }))
      const after = (["started", "returned", "accept", ...more] as const).map((type) => ({
        ...JOB,
        type,
        attempt: 3,
        call: 2,
        atMs
      }))
      return checkJobs(new Map([[JOB.record, JOB.job]]), [...before, ...after], [], Array(copies).fill(JOB.record))
    }
  const [, waitMs] = RETRY.delaysMs
  expect(retry(waitMs, 1)()).toMatchObject({ timedRetries: 1 })
  expect(retry(waitMs - 1, 1)).toThrow("retried early")
  expect(retry(waitMs, 1, "started")).toThrow("delivered after")
  expect(retry(waitMs, 2, "started")()).toMatchObject({ accepted: 1 })
})

it("lets a copy run after two workers have had the original confirmed, but only once", () => {
  const of = (call: number, attempt: number, ...types: Array<JobEvent["type"]>) =>
    types.map((type) => ({ ...JOB, type, attempt, call }))
  const events = [
    ...of(1, 2, "started", "failed"),
    // The first call loses its lock while it stores the copy.
    ...of(2, 3, "started", "returned", "accept"),
    ...of(1, 2, "release"),
    ...of(3, 3, "started", "returned", "accept")
  ]
  const checkWithCopy = (all: Array<JobEvent>) => checkJobs(new Map([[JOB.record, JOB.job]]), all, [], [JOB.record])
  expect(checkWithCopy(events)).toMatchObject({ accepted: 1, deliveries: 3 })
  expect(() => checkWithCopy([...events, ...of(4, 3, "started")])).toThrow("delivered after")
})

it("finds delayed jobs that are early, lost or repeated without a fault in their worker", () => {
  const start = { type: "started", id: 1, jobId: "a", offset: 0, dueMs: 5, atMs: 5 } as const
  const sent = new Map([[1, "a"]])
  expect(checkDelayed(sent, [start, start], [])).toMatchObject({ delayed: 1, delayedRepeats: 1 })
  expect(() => checkDelayed(sent, [{ ...start, atMs: 4 }], [])).toThrow("1 ms early")
  expect(() => checkDelayed(sent, [], [])).toThrow("lost, such as 1")
  expect(() => checkDelayed(sent, [start, { ...start, offset: 1 }], [])).toThrow("moved twice")
  expect(() => checkDelayed(sent, [{ ...start, jobId: "b" }], [])).toThrow("changed its id")
  expect(() => checkDelayed(sent, [start, { ...start, type: "accept" }, start], [])).toThrow("ran again after")
  const late = (fetchSentAtMs: number) => () =>
    checkDelayed(sent, [start, { ...start, type: "accept" }, { ...start, fetchSentAtMs }], [], [{ fromMs: 0, toMs: 9 }])
  expect(late(4)()).toMatchObject({ lateDelayedDeliveries: 1 })
  expect(late(6)).toThrow("ran again after")
})
