import { expect, it } from "vitest"
import { hasEnded, type Owner, ownerText, parseOwner } from "../../src/jobs/Ownership.ts"

const EVENTS = ["send", "copy", "expire", "recreate", "restore topic", "restore all", "replace holder"] as const
type Event = (typeof EVENTS)[number]

/** Checks every copy after the events, and returns how many have ended. A life lasts until a topic is created again. */
function simulate(events: ReadonlyArray<Event>): number {
  const now = { jobs: "original", holder: "original", oldestMs: Number.POSITIVE_INFINITY }
  let life = 0
  let copies: Array<{ owner: Owner; life: number; hadRecords: boolean; isRestored: boolean }> = []
  for (const [atMs, event] of events.entries()) {
    const id = `${atMs}`.padStart(8, "-")
    if (event === "send") now.oldestMs = Math.min(now.oldestMs, atMs)
    if (event === "expire" && now.oldestMs < atMs) now.oldestMs = Number.NEGATIVE_INFINITY
    if (event === "copy")
      copies.push({
        owner: parseOwner(ownerText({ ...now, atMs }))!,
        life,
        hadRecords: now.oldestMs < atMs,
        isRestored: false
      })
    if (event === "recreate") [life, now.oldestMs] = [life + 1, Number.POSITIVE_INFINITY]
    if (event === "recreate" || event.startsWith("restore")) now.jobs = id
    if (event === "restore all" || event === "replace holder") now.holder = id
    if (event === "restore topic") copies = copies.map((copy) => ({ ...copy, isRestored: true }))
  }
  const ended = copies.filter(({ owner }) => hasEnded(owner, now))
  // A deleted topic that is restored without any earlier record cannot be told from a new one.
  if (ended.some((copy) => copy.life === life && (copy.hadRecords || !copy.isRestored))) expect.fail(events.join())
  return ended.length
}

it("ends no job of a living topic in any history of five events", () => {
  let histories: Array<Array<Event>> = [[]]
  for (let length = 0; length < 5; length++)
    histories = histories.flatMap((one) => EVENTS.map((event) => [...one, event]))
  expect(histories.filter(simulate).length).toBeGreaterThan(0)
})

it("ends the jobs from before a topic was created again", () => {
  expect(simulate(["copy", "send", "copy", "recreate", "copy", "send"])).toBe(2)
})

it.each([undefined, "", "a.b.c", "12345678.12345678."])("knows no owner %j", (text) => {
  expect(parseOwner(text)).toBeUndefined()
})
