import { HashMap } from "effect"
import * as fc from "fast-check"
import { expect, it } from "vitest"
import { changeBy, footprintOf } from "../../src/metadata/Footprint.ts"
import { emptyImage } from "../../src/metadata/MetadataImage.ts"
import { replay } from "../../src/metadata/Replay.ts"
import { commands } from "./Arbitrary.ts"

it("the changes of the commands add up to the footprint of the image", async () => {
  await fc.assert(
    fc.property(commands, (list) => {
      let image = emptyImage("cluster")
      const sum = footprintOf(image)
      for (const command of list) {
        const next = replay(image, command, image.offset).image
        sum.add(changeBy(command, image, next))
        image = next
        expect(sum).toEqual(footprintOf(image))
      }
    }),
    { numRuns: 1_000 }
  )
})

it("every large collection of an image has a place in the footprint, and so a row in test/capacity", () => {
  const { fields } = emptyImage("cluster")
  const collections = Object.entries(fields).flatMap(([name, value]) => (HashMap.isHashMap(value) ? [name] : []))
  const counted =
    "topicsByName topicsById normalizedNames groupConfigs clientMetrics clientQuotas acls scramUsers delegationTokens"
  // These two have a fixed window, for which a cluster node's limit leaves room.
  expect(collections).toEqual([...counted.split(" "), "commands", "commandIds"])
})
