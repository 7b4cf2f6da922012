import { expect, it } from "vitest"
import { Top } from "../../src/base/Top.ts"

const topOf = (max: number, words: string, weightOf?: (word: string) => number) => {
  const top = new Top<string>(max, (a, b) => a.charCodeAt(0) - b.charCodeAt(0), weightOf)
  for (const word of words.split(" ")) top.add(word)
  return [top.items.join(" "), top.omitted]
}

it("keeps the first items, and equal ones in the order of their arrival", () => {
  expect(topOf(3, "d b2 c a b1 b3")).toEqual(["a b2 b1", 3])
  expect(topOf(0, "a")).toEqual(["", 1])
})

it("keeps the item that reaches the weight, and counts the weight of the others", () => {
  expect(topOf(4, "ccc dd bbb aa", (word) => word.length)).toEqual(["aa bbb", 5])
})
