import { expect, it } from "vitest"
import { conditionOf } from "../../src/conditions/Conditions.ts"
import { encodeHealthItem } from "../../src/node/HealthReport.ts"

const itemOf = (partitions: string) =>
  ({ item: "warning", ...conditionOf({ _tag: "former-directory-needed", partitions }) }) as const

it("an item has the parts of its message", () => {
  expect(JSON.parse(encodeHealthItem(itemOf("t-0")))).toEqual(itemOf("t-0"))
})

it("a long item leaves out the parts of its message, so that it fits in a config's value", () => {
  const item = itemOf("t-0,".repeat(3_500))
  const { observation: _, advice: __, ...whole } = item
  const json = encodeHealthItem(item)
  expect(json.length).toBeLessThanOrEqual(32_767)
  expect(JSON.parse(json)).toEqual(whole)
})
