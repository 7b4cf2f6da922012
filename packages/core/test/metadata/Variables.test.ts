import { expect, it } from "vitest"
import { acksOf } from "../../src/metadata/Acknowledgement.ts"
import type { CompareAndSet } from "../../src/metadata/Command.ts"
import { emptyImage } from "../../src/metadata/MetadataImage.ts"
import { replay } from "../../src/metadata/Replay.ts"
import { decodeSnapshot, encodeSnapshot } from "../../src/metadata/Snapshot.ts"

const change = (expected: string | null, value: string | null): CompareAndSet => ({
  _tag: "CompareAndSet",
  name: "v",
  expected,
  value
})
const { image } = replay(emptyImage("c"), change(null, "one"), 0)

it("changes a variable only from the expected value", () => {
  for (const expected of [null, "", "two"]) {
    const stale = replay(image, change(expected, "three"), 1)
    expect(stale.result).toMatchObject({ _tag: "Rejected", message: "Another request has changed the variable 'v'." })
    expect(stale.image.variables.get("v")).toBe("one")
  }
  expect(replay(image, change("one", "two"), 1).image.variables.get("v")).toBe("two")
})

it("keeps variables in a snapshot, and writes the old version without them", () => {
  expect([...decodeSnapshot(encodeSnapshot(image)).variables]).toEqual([["v", "one"]])
  const [, version] = encodeSnapshot(replay(image, change("one", null), 1).image)
  expect(version).toBe(3)
})

it("waits for a quorum with metadata.acks=leader", () => {
  expect(acksOf(change(null, "one"), "leader")).toBe("quorum")
})
