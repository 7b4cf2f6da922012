import { totalLag } from "@chronik-effect/core/model/Lag.ts"
import { expect, it } from "vitest"
import { progressIn } from "../../src/admin/GroupPositions.ts"

it("does not treat an unreadable partition as empty if the group has no offset there", () => {
  const spans = new Map([["t", [{ start: 0, end: 5 }, undefined, { start: 5, end: 5 }]]])
  const progress = progressIn({ spans, hidden: new Set() }, [{ topic: "t", partition: 0, offset: 5 }], false)
  expect(totalLag(progress)).toMatchObject({
    lag: 0,
    isLagPartial: true,
    findings: [{ reason: { _tag: "lag-omits-partitions", topic: "t", partitions: [1] } }]
  })
})
