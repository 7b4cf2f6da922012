/** If one of these tests fails, see "Changing the data format" in CONTRIBUTING.md. Do not change an expected value. */
import { crc32 } from "node:zlib"
import { expect, it } from "vitest"
import { ARCHIVE_FORMAT } from "../../src/archive/Format.ts"
import type { Command } from "../../src/metadata/Command.ts"
import { encodeCommand, raisedFormat } from "../../src/metadata/CommandCodec.ts"
import { commandProblem, FORMATS, newestOf } from "../../src/metadata/Formats.ts"
import { emptyImage, FORMAT_BASE } from "../../src/metadata/MetadataImage.ts"
import { unpack } from "../../src/metadata/Row.ts"
import { decodeSnapshot, encodeSnapshot, formatOfSnapshot } from "../../src/metadata/Snapshot.ts"

const imageOf = (format: number) => emptyImage("c").with({ format, variables: new Map([["a", "b"]]) })

it("never changes what a format allows, so anything new needs a row of its own", () => {
  const rows = FORMATS.map(({ format, archive, commands }) => {
    const [snapshot] = unpack(encodeSnapshot(imageOf(format))) as ReadonlyArray<unknown>
    return `${format}: archive ${archive}, snapshot ${snapshot}, commands ${crc32(JSON.stringify(commands))}`
  })
  expect(rows).toEqual([
    "14: archive 2, snapshot 5, commands 2898690",
    "15: archive 2, snapshot 6, commands 2745614147",
    "16: archive 3, snapshot 6, commands 2745614147",
    "17: archive 3, snapshot 6, commands 2745614147",
    "18: archive 3, snapshot 7, commands 1625569493",
    "19: archive 4, snapshot 7, commands 2745614147",
    "20: archive 4, snapshot 7, commands 2745614147"
  ])
  expect(FORMATS.map(({ format }) => format)).toEqual(FORMATS.map((_, i) => FORMAT_BASE + i))
})

it("has no number that rises outside the table", () => {
  expect(ARCHIVE_FORMAT).toBe(newestOf(FORMATS).archive)
})

it.each(FORMATS)("finds format $format in a snapshot, with and without decoding it", ({ format }) => {
  const bytes = encodeSnapshot(imageOf(format))
  expect([formatOfSnapshot(bytes), decodeSnapshot(bytes).format]).toEqual([format, format])
})

it("keeps the encoding of the command that stops older releases", () => {
  const bytes = encodeCommand({ _tag: "RaiseFormat", format: 99, surveyedAt: 7 })
  expect([...bytes]).toEqual([0x95, 20, 1, 0xc0, 99, 7])
  expect(raisedFormat(bytes)).toBe(99)
  expect(raisedFormat(Uint8Array.of(0x93, 99, 1, 0xc0))).toBeUndefined()
})

it("allows a new version of a command only from the format that lists it", () => {
  const formats = [14, 15].map((format, i) => ({ format, archive: 2, commands: { AlterConfigs: 1 + i } }))
  const first: Command = { _tag: "AlterConfigs", resourceType: 2, resource: "r", changes: [] }
  const second: Command = { ...first, resourceType: 32 }
  expect(commandProblem(formats, imageOf(14), first)).toBeUndefined()
  expect(commandProblem(formats, imageOf(14), second)).toContain("needs data format 15, but the cluster uses format 14")
  expect(commandProblem(formats, imageOf(15), second)).toBeUndefined()
  expect(() => commandProblem(formats.slice(0, 1), imageOf(14), second)).toThrow("needs a new row in FORMATS")
})
