/** Programs that were written against the last release keep working. */
import { expect, it } from "vitest"
import { publicNames } from "./PublicNames.ts"
import released from "./released.json" with { type: "json" }

it("keeps every released command, flag, export, call, field, metric, variable and config", () => {
  const current = publicNames()
  const lost = Object.entries(released).flatMap(([group, names]) => {
    const kept = current[group]?.split(" ")
    if (kept === undefined) return [group]
    return names.split(" ").flatMap((name) => (name === "" || kept.includes(name) ? [] : [`${group}: ${name}`]))
  })
  expect(lost).toEqual([])
})
