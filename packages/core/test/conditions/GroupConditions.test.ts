import { expect, it } from "vitest"
import { conditionOf } from "../../src/conditions/Conditions.ts"
import {
  type Cause,
  isCondition,
  type StateReason,
  stateCause,
  withLimit
} from "../../src/conditions/GroupConditions.ts"

it.each([
  ["no member that the coordinator knows of", {}, "group-without-member"],
  ["a member that has left", { leftForMs: 0 }, "group-gone"]
] as const)("the condition with %s", (_, facts, code) => {
  expect(stateCause("billing", "orders", { _tag: "no-member", forMs: 60_000, ...facts })).toEqual({
    code,
    forMs: 60_000
  })
})

const reasonOf = (_tag: StateReason["_tag"], state: StateReason["state"] = { _tag: "no-member" }): StateReason => ({
  ...{ _tag, group: "night job", topic: "orders", partition: 2, partitions: 1, state }
})

it.each<[StateReason["_tag"], number, number]>([
  ["group-stuck", 15, 60],
  ["group-rebalancing", 15, 60],
  ["group-not-committing", 15, 60],
  ["group-gone", 15, 60],
  ["group-without-member", 15, 60],
  ["group-falls-behind", 15, 15],
  ["group-blocked", 5, 5]
])("%s is a condition after %i minutes, and after %i if the group allows an hour", (code, usual, own) => {
  const at = (forMs: number): Cause => ({ reason: reasonOf(code), forMs })
  for (const [minutes, limitMs] of [
    [usual, undefined],
    [own, 3_600_000]
  ] as const)
    expect([-1, 0].map((ms) => isCondition(withLimit(at(60_000 * minutes + ms), limitMs)))).toEqual([false, true])
})

it("a finding has the commands that state a rhythm, and that show the record of a crash loop", () => {
  const rhythm = `"chronik-effect config alter group 'night job' --set max.record.wait.ms=25h"`
  expect(conditionOf(reasonOf("group-gone")).message).toContain(rhythm)
  const { message } = conditionOf(reasonOf("group-gone", { _tag: "no-member", joins: 12, offset: 3 }))
  expect(message).not.toContain(rhythm)
  expect(message).toContain("joined 12 times without passing offset 3.")
  expect(message).toContain('"chronik-effect consume orders --partition 2 --from 3 --count 1"')
  expect(message).not.toContain("group delete")
})
