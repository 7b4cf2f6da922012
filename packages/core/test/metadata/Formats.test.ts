/** If one of these tests fails, see "Changing the data format" in CONTRIBUTING.md. Do not change an expected value. */
import { crc32 } from "node:zlib"
import { expect, it } from "vitest"
import type { Command } from "../../src/metadata/Command.ts"
import { encodeCommand, raisedFormat } from "../../src/metadata/CommandCodec.ts"
import { commandProblem, conversionBefore, FORMATS } from "../../src/metadata/Formats.ts"
import { emptyImage, FORMAT_BASE } from "../../src/metadata/MetadataImage.ts"
import { unpack } from "../../src/metadata/Row.ts"
import { decodeSnapshot, encodeSnapshot, formatOfSnapshot } from "../../src/metadata/Snapshot.ts"

const imageOf = (format: number) => emptyImage("c").with({ format, variables: new Map([["a", "b"]]) })

it("never changes what a format allows, so anything new needs a row of its own", () => {
  const rows = FORMATS.map(({ format, commands }) => {
    const [snapshot] = unpack(encodeSnapshot(imageOf(format))) as ReadonlyArray<unknown>
    return `${format}: snapshot ${snapshot}, commands ${crc32(JSON.stringify(commands))}`
  })
  expect(rows).toEqual(["20: snapshot 7, commands 4181971313", "21: snapshot 7, commands 2745614147"])
  expect(FORMATS.map(({ format }) => format)).toEqual(FORMATS.map((_, i) => FORMAT_BASE + i))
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
  const formats = [20, 21].map((format, i) => ({ format, commands: { AlterConfigs: 1 + i } }))
  const first: Command = { _tag: "AlterConfigs", resourceType: 2, resource: "r", changes: [] }
  const second: Command = { ...first, resourceType: 32 }
  expect(commandProblem(formats, imageOf(20), first)).toBeUndefined()
  expect(commandProblem(formats, imageOf(20), second)).toContain("needs data format 21, but the cluster uses format 20")
  expect(commandProblem(formats, imageOf(21), second)).toBeUndefined()
  expect(() => commandProblem(formats.slice(0, 1), imageOf(20), second)).toThrow("needs a new row in FORMATS")
})

it("converts a log before a registration, and only if its format is older than all that this release writes", () => {
  const node: Command = { _tag: "RegisterNode", nodeId: 1, incarnation: 1, directoryId: "d", endpoints: [], rack: null }
  const raised = [14, 19, 20, 21].map((format) => conversionBefore(imageOf(format), node)?.format)
  expect(raised).toEqual([20, 20, undefined, undefined])
  expect(conversionBefore(imageOf(14), { _tag: "UnregisterNode", nodeId: 1 })).toBeUndefined()
})
