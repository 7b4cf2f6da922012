import { totalLag } from "@chronik-effect/core/model/Lag.ts"
import { expect, it } from "vitest"

it("counts the deleted records of each topic separately", () => {
  const progress = { committed: 0, end: 10, lag: 1 }
  const positions = [
    { ...progress, topic: "a", partition: 0, deleted: 1 },
    { ...progress, topic: "a", partition: 1, deleted: 2 },
    { ...progress, topic: "b", partition: 0, deleted: 4 }
  ]
  expect(totalLag({ isShare: false, positions, unassigned: [], hasHiddenTopics: false })).toMatchObject({
    deleted: 7,
    findings: [
      { reason: { _tag: "unread-records-deleted", topic: "a", partitions: [0, 1], records: 3 } },
      { reason: { _tag: "unread-records-deleted", topic: "b", partitions: [0], records: 4 } }
    ]
  })
})
