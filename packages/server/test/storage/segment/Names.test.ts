import {
  baseOffsetIn,
  directoryName,
  isOwnDirectory,
  isOwnFile,
  SEGMENT_SUFFIXES,
  segmentName,
  snapshotName
} from "@chronik-effect/server/storage/segment/Names.ts"
import { expect, it } from "vitest"

const ID = "0123456789abcdefghijkl"
const PARTITIONS = [0, 9, 10, 12_345, 2 ** 31 - 1]
const names = [1, 2, 220, 223, 224, 230, 231, 232, 248, 249].flatMap((length) =>
  PARTITIONS.map((partition) => ({ topic: "n".repeat(length), partition }))
)

const nameOf = (topic: string, partition: number, topicId = ID, incarnation = 0) =>
  directoryName({ topic, partition, topicId }, incarnation)

it("every topic name has a valid directory name in every incarnation", () => {
  for (const { topic, partition } of names) {
    for (const incarnation of [0, 1, 2 ** 31]) {
      const name = nameOf(topic, partition, ID, incarnation)
      expect(name.length).toBeLessThanOrEqual(255)
      expect(name).toContain(`-${partition}.${ID}`)
      expect(isOwnDirectory(name)).toBe(true)
    }
  }
})

it("a name that has always fit stays unchanged, because its directory may exist", () => {
  for (const { topic, partition } of names) {
    const whole = `${topic}-${partition}.${ID}`
    if (whole.length <= 255) expect(nameOf(topic, partition, ID)).toBe(whole)
  }
  expect(nameOf("orders", 3, ID)).toBe(`orders-3.${ID}`)
  expect(nameOf("orders", 3, ID, 2)).toBe(`orders-3.${ID}.incarnation-2`)
})

it("names that are equal once shortened, and partitions of one topic, do not collide", () => {
  const common = "c".repeat(240)
  const others = ["a", "b"].map((end, i) => nameOf(common + end, 0, `${ID.slice(1)}${i}`))
  const own = PARTITIONS.map((partition) => nameOf(common, partition, ID))
  const all = [...others, ...own, nameOf(common, 0, ID, 1), nameOf(common, 0, ID, 10)]
  expect(new Set(all).size).toBe(all.length)
})

it("the broker recognizes its own files, and no others", () => {
  for (const id of [0, 4096]) {
    for (const suffix of SEGMENT_SUFFIXES) expect(baseOffsetIn(segmentName({ baseOffset: 7, id }) + suffix)).toBe(7)
  }
  expect(isOwnFile(snapshotName(4096))).toBe(true)
  expect(["notes.txt", "00000000000000000007.log.bak", "replica-failed.json"].filter(isOwnFile)).toEqual([])
  expect(
    ["lost+found", "1.40.salvaged", `orders-3.${ID}.bak`, `orders-3.${ID}.20261226`].filter(isOwnDirectory)
  ).toEqual([])
})

it("a name that only ends like one of the broker's belongs to the operator", () => {
  const segment = "00000000000000000007.log"
  const files = ["producers.9.snapshot.tmp", "replica-failed.json.tmp", `${segment}.3.deleted`]
  expect([...files, "notes.tmp", `${segment}.tmp`].filter(isOwnFile)).toEqual(files)
  const directories = [`orders-3.${ID}.deleted`, "1.40.dropped.deleted", "1.40.damaged"]
  expect([...directories, "orders.deleted", `Copy of orders-3.${ID}`].filter(isOwnDirectory)).toEqual(directories)
})
