import { expect, it } from "vitest"
import { EventLog } from "../../src/observe/EventLog.ts"

it("keeps the rare events beside a noisy group and a flood of new groups, and counts what it drops", () => {
  const log = new EventLog()
  log.add("node-lost", "rare kind")
  log.add("rebalanced", "quiet group", { group: "quiet" })
  for (let i = 0; i < 5_000; i++) log.add("rebalanced", "noise", { group: "noisy" })
  for (let i = 0; i < 5_000; i++) if (i % 2 === 0) log.add("slow-request", "noise")
  expect(log.last(5, ({ text }) => text !== "noise").map(({ text }) => text)).toEqual(["rare kind", "quiet group"])
  for (let i = 0; i < 5_000; i++) log.add("rebalanced", "noise", { group: `once-${i}` })
  const { events, missed } = log.from(0)
  expect(events[0]!.text).toBe("rare kind")
  expect(events.length).toBeLessThan(1_600)
  expect(log.dropped().reduce((sum, { count }) => sum + count, 0)).toBe(missed)
  expect(log.from(log.next - 1_000)).toMatchObject({ missed: 0, events: { length: 1_000 } })
})
