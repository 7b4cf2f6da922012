import * as fc from "fast-check"
import { expect, it } from "vitest"
import { Sweeps } from "../../src/coordinator/Sweeps.ts"
import { momentAt } from "../model/Moments.ts"

const action = fc.tuple(
  fc.constantFrom("delete", "commit", "step", "step"),
  fc.constantFrom("g", "h", "i"),
  fc.constantFrom("s", "t", "u")
)

it("sweeps that share their passes look as if each had happened at once", async () => {
  const property = fc.property(fc.array(action, { minLength: 80, maxLength: 120 }), (actions) => {
    const sweeps = new Sweeps<never, never>()
    const [actual, expected] = [new Map<string, Set<string>>(), new Map<string, Set<string>>()]
    const visit = (_: unknown, group: string, isDue: (topic: string) => boolean): void => {
      for (const topic of actual.get(group) ?? []) if (isDue(topic)) actual.get(group)!.delete(topic)
    }
    for (const [kind, group, topic] of actions) {
      if (kind === "step") sweeps.step(momentAt(0))
      else if (kind === "delete") {
        sweeps.add({ name: kind, subjects: [topic], keys: actual.keys(), visit })
        for (const topics of expected.values()) topics.delete(topic)
      } else {
        sweeps.before(group, momentAt(0))
        expect(actual.get(group)).toEqual(expected.get(group))
        for (const groups of [actual, expected]) groups.set(group, new Set(groups.get(group)).add(topic))
      }
    }
    for (let step = 0; step < 2 * (actual.size + 1); step++) sweeps.step(momentAt(0))
    expect([sweeps.isEmpty, actual]).toEqual([true, expected])
  })
  await fc.assert(property)
})
