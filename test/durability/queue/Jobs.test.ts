import { expect, it } from "vitest"
import { checkJobs, DELIVERIES_MAX, type JobEvent } from "./Jobs.ts"

const JOB = { record: "0@0", job: 1, attempt: 1, pid: 1 }

const check = (types: ReadonlyArray<JobEvent["type"]>, deadAfter: ReadonlyArray<number> = []) =>
  checkJobs(
    new Map([[JOB.record, JOB.job]]),
    types.map((type) => ({ ...JOB, type })),
    deadAfter.map((attempt) => ({ ...JOB, attempt }))
  )

it("allows a redelivery until an acceptance is confirmed", () => {
  expect(check(["started", "returned", "started", "returned", "accept"])).toMatchObject({ accepted: 1, deliveries: 2 })
  expect(() => check(["started", "returned", "accept", "started"])).toThrow("delivered after")
})

it("requires a job that never succeeded to be a dead letter, after its last attempt", () => {
  expect(check(["started"], [DELIVERIES_MAX])).toMatchObject({ deadOthers: 1 })
  expect(() => check(["started"], [1])).toThrow("before the delivery limit")
  expect(() => check(["started", "reject"])).toThrow("neither accepted nor")
})
