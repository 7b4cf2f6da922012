import { expect, it } from "vitest"
import { identified, jobIdOf, newJobId, shownIdOf, withJobId } from "../../src/jobs/JobId.ts"

const content = { key: null, value: Uint8Array.of(1), headers: [] }
const place = { topic: "jobs", partition: 1, offset: 2, timestamp: 3 }
const id = newJobId("0b0e7c52-6f0a-4c59-9d3e-5a1f2b3c4d5e", "jobs", 3, content)
const job = withJobId(content, id)

it("computes the ids that other releases compute", () => {
  expect([id, jobIdOf(place, content)]).toMatchInlineSnapshot(`
    [
      "0b0e7c52-6f0a-4c59-9d3e-4e8348a73839",
      "00000002-c65e-834e-8501-4e8348a73839",
    ]
  `)
})

it("keeps an id after a delay, and after a restore under another name", () => {
  expect(jobIdOf({ ...place, offset: 9, timestamp: 9 }, job)).toBe(id)
  expect(jobIdOf({ ...place, offset: 9, topic: "restored" }, job)).toBe(id)
})

it("ignores an id that was forwarded to another payload or topic", () => {
  expect(jobIdOf(place, { ...job, value: Uint8Array.of(2) })).not.toBe(id)
  expect(jobIdOf({ ...place, topic: "next", timestamp: 9 }, job)).not.toBe(id)
})

it("gives equal jobs without the header different ids", () => {
  const changes = [{}, { topic: "other" }, { partition: 257 }, { offset: 2 + 2 ** 32 }, { timestamp: -1 }]
  expect(new Set(changes.map((change) => jobIdOf({ ...place, ...change }, content))).size).toBe(changes.length)
})

it("gives each copy of an old waiting job the same id", () => {
  const waitsAt = { ...place, topic: "wait", timestamp: 1 }
  const idAt = (offset: number) => jobIdOf({ ...place, offset }, identified("jobs", waitsAt, content))
  expect(idAt(5)).toBe(idAt(6))
  expect(identified("jobs", waitsAt, job)).toBe(job)
})

it("shows a chosen id only beside its own UUID, which is all that an earlier release reads", () => {
  const chosen = withJobId(content, id, "order 42")
  expect([jobIdOf(place, chosen), shownIdOf(id, chosen)]).toEqual([id, "order 42"])
  const next = newJobId("11111111-6f0a-4c59-9d3e-5a1f2b3c4d5e", "jobs", 3, content)
  expect(shownIdOf(next, withJobId(chosen, next))).toBe(next)
})
