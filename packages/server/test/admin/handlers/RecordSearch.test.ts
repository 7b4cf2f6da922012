import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { expect, it } from "vitest"
import { RecordSearch } from "../../../src/admin/handlers/RecordSearch.ts"

function found(value: string, text: string): unknown {
  const batch = buildBatch([{ timestamp: 0, value: Buffer.from(value) }])
  const work = new RecordSearch(text, false).candidates(batch, 0, 1)
  let step = work.next()
  while (!step.done) step = work.next()
  return step.value
}

it.each([
  ["Python", '"M\\u00dcLLER \\u4e2d \\ud83d\\ude00"', "müller 中 😀"],
  ["Python, in Turkish", '"AL\\u0130"', "ALİ"],
  ["Go", '"AT\\u0026T"', "at&t"],
  [".NET", '"\\u002B4930"', "+4930"],
  ["PHP", '"https:\\/\\/shop\\/1"', "https://shop/1"],
  ["a nested document", '"{\\"id\\":7}"', '"id":7'],
  ["a literal escape", '"M\\u00fcller"', "m\\u00fc"],
  ["a line of an open record", '{"id":7}', '"id": 7'],
  ["a step's end", `${"x".repeat(65_400)}${"\\u0026".repeat(64)}`, "&".repeat(64)]
])("finds a text in another spelling of JSON: %s", (_, value, text) => {
  expect(found(value, text)).toHaveLength(1)
})

it("does not read an escaped backslash as the start of an escape", () => {
  expect(found('"\\\\u00fc"', "ü")).toEqual([])
})
