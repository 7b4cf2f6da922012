import {
  deletedDirectoryName,
  partitionDirectoryName,
  topicIdOfDirectory
} from "@chronik-effect/server/storage/log/DirectoryName.ts"
import { expect, it } from "vitest"

const ID = "0123456789abcdefghijkl"
const PARTITIONS = [0, 9, 10, 12_345, 2 ** 31 - 1]
const names = [1, 2, 220, 223, 224, 230, 231, 232, 248, 249].flatMap((length) =>
  PARTITIONS.map((partition) => ({ topic: "n".repeat(length), partition }))
)

it("every topic name has valid directory names, even when it is deleted", () => {
  for (const { topic, partition } of names) {
    const name = partitionDirectoryName(topic, partition, ID)
    expect(name.length).toBeLessThanOrEqual(255)
    expect(deletedDirectoryName(name).length).toBeLessThanOrEqual(255)
    expect(deletedDirectoryName(name)).toMatch(new RegExp(`-${partition}\\.${ID}\\.deleted$`))
    expect(topicIdOfDirectory(name)).toBe(ID)
  }
})

it("a name that has always fit stays unchanged, because its directory may exist", () => {
  for (const { topic, partition } of names) {
    const whole = `${topic}-${partition}.${ID}`
    if (whole.length <= 255) expect(partitionDirectoryName(topic, partition, ID)).toBe(whole)
  }
  expect(partitionDirectoryName("orders", 3, ID)).toBe(`orders-3.${ID}`)
  expect(deletedDirectoryName(`orders-3.${ID}`)).toBe(`orders-3.${ID}.deleted`)
})

it("names that are equal once shortened, and partitions of one topic, do not collide", () => {
  const common = "c".repeat(240)
  const others = ["a", "b"].map((end, i) => partitionDirectoryName(common + end, 0, `${ID.slice(1)}${i}`))
  const own = PARTITIONS.map((partition) => partitionDirectoryName(common, partition, ID))
  const all = [...others, ...own]
  expect(new Set(all).size).toBe(all.length)
  expect(new Set(all.map(deletedDirectoryName)).size).toBe(all.length)
})
