import { PassThrough } from "node:stream"
import { expect, it } from "vitest"
import { Output } from "../../src/terminal/Output.ts"
import { paintFor } from "../../src/terminal/Paint.ts"

const RAW = "a\u001b[31m\r\n\u009b\u007f\u202e\u2028\u{e0041}ä"
const ESCAPED = String.raw`a\u001b[31m\u000d\u000a\u009b\u007f\u202e\u2028\udb40\udc41ä`

async function written(isTTY: boolean, use: (output: Output) => unknown): Promise<Buffer> {
  const stream = Object.assign(new PassThrough(), { isTTY })
  // `Output` uses only the parts of a terminal stream that this one has.
  await use(new Output(() => stream as unknown as NodeJS.WriteStream))
  return stream.read()
}

it("escapes every line, and keeps only the program's own colors and line breaks", async () => {
  const lines = [paintFor({ isTTY: true }, {})("red", RAW), RAW]
  expect(String(await written(true, (out) => out.print(lines)))).toBe(`\u001b[31m${ESCAPED}\u001b[0m\n${ESCAPED}\n`)
})

it("keeps the value of a line of JSON", async () => {
  const line = String(await written(false, (out) => out.print(JSON.stringify({ [RAW]: RAW }))))
  expect(line).toMatch(/^[ -~ä]+\n$/)
  expect(JSON.parse(line)).toEqual({ [RAW]: RAW })
})

it("gives a pipe the bytes of a record, and a terminal its escaped text", async () => {
  const write = (out: Output) => out.writeRecords([Uint8Array.of(0x1b, 0xff, 0x0a), "\r"])
  expect([...(await written(false, write))]).toEqual([0x1b, 0xff, 0x0a, 0x0d])
  expect(String(await written(true, write))).toBe("\\u001b\ufffd\n\r")
})
