/** The console's pure text functions: pretty-printing, hex, CSV, filters and the line diff. */
import * as fc from "fast-check"
import { describe, expect, it } from "vitest"
import { configInWords } from "../src/model/ConfigText.ts"
import { hexDump, isPrintable, withVisibleControls } from "../src/text/Bytes.ts"
import { csvLine } from "../src/text/Csv.ts"
import { type Diff, diffLines, folded } from "../src/text/Diff.ts"
import { holds, parseExactly, parseFilter } from "../src/text/Filter.ts"
import { prettyJson } from "../src/text/Json.ts"

describe("prettyJson", () => {
  it("indents like JSON.stringify", async () => {
    await fc.assert(
      fc.property(fc.jsonValue({ maxDepth: 6 }), fc.constantFrom(0, 1, "\t"), (value, indent) => {
        expect(prettyJson(JSON.stringify(value, undefined, indent))).toBe(JSON.stringify(value, undefined, 2))
      })
    )
  })

  it("keeps numbers, repeated names and their order", () => {
    expect(prettyJson('{"b":1234567890123456789,"1":10.10,"b":1e400}')).toBe(
      '{\n  "b": 1234567890123456789,\n  "1": 10.10,\n  "b": 1e400\n}'
    )
  })

  it("rejects other text, and stays proportional to deeply nested input", () => {
    expect(prettyJson('{"a":')).toBeUndefined()
    const deep = "[".repeat(20_000) + "]".repeat(20_000)
    expect(prettyJson(deep)!.length).toBeLessThan(deep.length * 51)
  })
})

it("tells text from binary data, and makes control characters visible", () => {
  expect(["a\tb\r\n😀", "\u001b[1m", "\0\0\0*", "\u007f", "\u0085"].map(isPrintable)).toEqual([
    true,
    true,
    false,
    false,
    false
  ])
  expect(withVisibleControls("\0a\n\u001b")).toBe("\\x00a\n\\x1b")
  expect(hexDump(Uint8Array.of(0, 0x41, 0xff), 32)).toBe(`00000020  ${"00 41 ff".padEnd(48)} .A.`)
})

it("keeps text as text in CSV", () => {
  for (const text of ["=1+1", "+1", "-1", "@a", " =1", "\tx", "007", "1e5", "1-2", "10.10", "1234567890123456789"]) {
    expect(csvLine([text])).toBe(`"'${text}"\r\n`)
  }
  for (const text of ["TRUE", "false", "DEC-24", "SEPT2", "May 5", "12:30 PM", "#N/A", "5 Jan", "€5", "(1)", "'a"]) {
    expect(csvLine([text])).toBe(`"'${text}"\r\n`)
  }
  for (const text of ["order-7", "market", "Zoë", "0x00ff", "[1]", "550e8400-e29b-41d4-a716-446655440000"]) {
    expect(csvLine([text])).toBe(`"${text}"\r\n`)
  }
  expect(csvLine([new Date(0), new Date(9e15)])).toBe('"1970-01-01T00:00:00.000Z",\r\n')
  expect(csvLine([-1, null, "", "42", 'a,"b"\nc'])).toBe('-1,,"","42","a,""b""\nc"\r\n')
})

it.each([
  ["retention.ms", "604800000", "7 days"],
  ["log.retention.hours", "36", "1.5 days"],
  ["offsets.retention.minutes", "10080", "7 days"],
  ["retention.bytes", "-1", "no limit"],
  ["local.retention.ms", "-2", "same as retention.ms"],
  ["max.compaction.lag.ms", "9223372036854775807", "no limit"],
  ["log.cleaner.io.max.bytes.per.second", "1.7976931348623157E308", "no limit"],
  ["segment.bytes", "1073741824", "1GiB"],
  ["leader.replication.throttled.rate", "1048576", "1MiB/s"],
  ["socket.send.buffer.bytes", "-1", undefined],
  ["min.compaction.lag.ms", "0", undefined],
  ["group.max.size", "2048", undefined],
  ["max.connection.creation.rate", "2048", undefined],
  ["retention.unfinished", "keep", undefined]
])("describes %s=%s as %s", (name, value, words) => expect(configInWords(name, value)).toBe(words))

describe("filters", () => {
  const data = parseExactly(
    '{"id":1234567890123456789,"n":10.10,"long":"42","a b":[{"c":"x and \\" 1234567890123456789"}],"tags":[1,"t"],"ok":true}'
  )

  it.each([
    ["value.id == 1234567890123456789 and value.id > 1234567890123456788", true],
    ["value.n==10.1 and value.n>=10.1 and value.n<=10.1 and value.n<11 and value.n!=1e1", true],
    ['value.long > 5 and value.long < "5"', true],
    ['value["a b"][0].c == "x and \\" 1234567890123456789"', true],
    ['value.tags contains "t" and value.tags contains 1 and value.long contains 4', true],
    ["value.ok == true and value.missing.deeper == null and value.constructor == null", true],
    ["value.id == 1234567890123456788", false],
    ["value.n < 10.1", false],
    ["value.n == 11", false],
    ["value.ok == true and value.n != 10.1", false],
    ["value.missing <= 0", false],
    ["value.tags >= 0", false],
    ["value.tags contains 2", false],
    ['value contains "x and" and value["a b"] contains "x and" and value contains "tags" and value contains 42', true],
    ['value contains "absent" or value["a b"] contains "tags"', false],
    ["value.n == 1 or value.n == 2 or value.n == 10.1", true],
    ["value.n == 1 or value.n == 2", false],
    ["value.ok == true or value.n == 1 and value.n == 2", true],
    ["value.n == 1 and value.n == 2 or value.ok == true", true],
    ["value.ok == true and value.n == 1 or value.n == 2 and value.ok == true", false],
    ['value.long == "1 or value.ok == true"', false],
    ["value.or == null and value.long == 42", true]
  ])("%s is %s", (text, expected) => {
    const filter = parseFilter(text)
    expect(typeof filter === "string" ? filter : filter.some((all) => all.every((one) => holds(one, data)))).toBe(
      expected
    )
  })

  it.each(["total > 1", "key == eu", 'key == "\\x"', "key == 1 or", "or key == 1", "key == 1 and", "key"])(
    "rejects %s",
    (text) => expect(parseFilter(text)).toContain(`Cannot read the filter at “${text}”.`)
  )
})

describe("diffLines", () => {
  const side = ({ lines }: Diff, without: string) =>
    lines
      .filter(({ change }) => change !== without)
      .map(({ text }) => text)
      .join("\n")
  const changed = ({ lines }: Diff) => lines.filter(({ change }) => change !== "same").length

  /** The length of the longest common subsequence, by dynamic programming. */
  const common = (a: ReadonlyArray<string>, b: ReadonlyArray<string>): number => {
    let row = new Array<number>(b.length + 1).fill(0)
    for (const line of a) {
      const next = [0]
      for (let i = 0; i < b.length; i++) next.push(line === b[i] ? row[i]! + 1 : Math.max(row[i + 1]!, next[i]!))
      row = next
    }
    return row.at(-1)!
  }

  it("contains both texts, with the fewest changes", async () => {
    const lines = fc.array(fc.constantFrom("a", "b", "c", ""), { minLength: 1, maxLength: 30, size: "max" })
    await fc.assert(
      fc.property(lines, lines, (a, b) => {
        const diff = diffLines(a.join("\n"), b.join("\n"))
        expect([side(diff, "added"), side(diff, "removed")]).toEqual([a.join("\n"), b.join("\n")])
        expect([diff.isMinimal, changed(diff)]).toEqual([true, a.length + b.length - 2 * common(a, b)])
      }),
      { numRuns: 500 }
    )
  })

  it("finds scattered changes in 1 MB, and stops searching if everything differs", () => {
    const text = (lineOf: (i: number) => string) => Array.from({ length: 100_000 }, (_, i) => lineOf(i)).join("\n")
    const before = text((i) => `line ${i}`)
    const edited = text((i) => `line ${i % 1_000 === 0 ? "x" : i}`)
    expect(changed(diffLines(before, edited))).toBe(200)
    const reversed = text((i) => `line ${100_000 - i}`)
    const coarse = diffLines(before, reversed)
    expect([coarse.isMinimal, side(coarse, "added") === before, side(coarse, "removed") === reversed]).toEqual([
      false,
      true,
      true
    ])
  })

  it("numbers the lines, and folds those far from a change", () => {
    expect(folded(diffLines("a\nb\nc\nd\ne\nf", "a\nb\nc\nD\ne\nf").lines, 1)).toEqual([
      2,
      { change: "same", text: "c", before: 3, after: 3 },
      { change: "removed", text: "d", before: 4, after: undefined },
      { change: "added", text: "D", before: undefined, after: 4 },
      { change: "same", text: "e", before: 5, after: 5 },
      1
    ])
  })
})
