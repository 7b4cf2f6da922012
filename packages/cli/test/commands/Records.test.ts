import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { type EmbeddedBroker, startEmbedded } from "@chronik-effect/embedded/index.ts"
import { CliFailure } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { CommandProcess, runCommand } from "../../../../test/support/CommandProcess.ts"
import { startOf } from "../../src/commands/consume/ConsumeStart.ts"
import { type InputFormat, Lines, recordOfLine } from "../../src/records/RecordInput.ts"

// Each test starts several processes, which share the host with other tests.
vi.setConfig({ testTimeout: 120_000 })

const folder = mkdtempSync(join(tmpdir(), "chronik-records-"))
let broker: EmbeddedBroker

beforeAll(async () => {
  broker = await startEmbedded()
})
afterAll(async () => {
  await broker.close()
  rmSync(folder, { recursive: true, force: true })
})

/** Only a command that reads its standard input needs a process. */
const run = (args: ReadonlyArray<string>, input?: string | Uint8Array) =>
  input === undefined
    ? commandLine(...args, "-b", broker.bootstrap)
    : runCommand([...args, "-b", broker.bootstrap], { input })

const consumed = async (...args: ReadonlyArray<string>): Promise<string> => {
  const { code, stdout, stderr } = await run(["consume", ...args])
  expect(stderr).toBe("")
  expect(code).toBe(0)
  return stdout
}

describe("produce and consume", () => {
  it("deliver lines in order and count them", async () => {
    await run(["topic", "create", "lines"])
    const { code, stderr } = await run(["produce", "lines"], "one\ntwo\n\nfour")
    expect({ code, stderr }).toEqual({ code: 0, stderr: "4 records written to lines.\n" })
    expect(await consumed("lines")).toBe("one\ntwo\n\nfour\n")
    expect(await consumed("lines", "--from", "-2")).toBe("\nfour\n")
    expect(await consumed("lines", "--from", "1", "--count", "1")).toBe("two\n")
    expect(await consumed("lines", "--from", "end")).toBe("")
  })

  it("preserve the bytes of a file that is one record", async () => {
    const bytes = Uint8Array.from({ length: 70_000 }, (_, i) => (i * 7) % 256)
    const path = join(folder, "bytes")
    writeFileSync(path, bytes)
    expect((await run(["produce", "bytes", "--whole", "--file", path])).code).toBe(0)
    const raw = await runCommand(["consume", "bytes", "--raw", "-b", broker.bootstrap], { encoding: "latin1" })
    expect(Buffer.compare(Buffer.from(raw.stdout, "latin1"), Buffer.from(bytes))).toBe(0)
  })

  it("use the same JSON format, so that a topic can be copied", async () => {
    const records = [
      { key: "a", value: "ä\n€", headers: { trace: "1" }, timestamp: 5 },
      { key: "b", value: null },
      { valueBase64: "/wA=", keyBase64: "/g==" },
      { key: "c", value: { nested: [1] } }
    ]
    const lines = records.map((record) => JSON.stringify(record)).join("\n")
    expect((await run(["produce", "json", "--json", "--allow-expired"], lines)).code).toBe(0)
    const first = await consumed("json", "--json")
    const read = first
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line))
    expect(read).toMatchObject([
      { offset: 0, key: "a", value: "ä\n€", headers: { trace: ["1"] }, timestamp: 5 },
      { key: "b", value: null },
      { valueBase64: "/wA=", keyBase64: "/g==" },
      { key: "c", value: '{"nested":[1]}' }
    ])
    expect((await run(["produce", "copy", "--json", "--allow-expired"], first)).code).toBe(0)
    expect((await consumed("copy", "--json")).replaceAll('"copy"', '"json"')).toBe(first)
  })

  it("resume from a group's committed offsets", async () => {
    await run(["produce", "shared"], "1\n2\n3\n")
    expect(await consumed("shared", "--group", "g", "--count", "2")).toBe("1\n2\n")
    expect(await consumed("shared", "--group", "g")).toBe("3\n")
    await run(["produce", "shared"], "4\n")
    expect(await consumed("shared", "--group", "g")).toBe("4\n")
  })

  it("exit cleanly when the reader closes the pipe", async () => {
    await run(["produce", "long"], "x".repeat(99).concat("\n").repeat(20_000))
    const { child, ended } = new CommandProcess(["consume", "long", "-b", broker.bootstrap])
    child.stdout.once("data", () => child.stdout.destroy())
    expect((await ended).code).toBe(0)
  })

  it("report which line is invalid", async () => {
    const { code, stderr } = await run(["produce", "wrong", "--json"], '{"value":"a"}\n{"valu":"b"}\n')
    expect(code).toBe(2)
    expect(stderr).toContain('Line 2 of standard input is not a valid JSON record: there is no field "valu"')
  })
})

describe("produce --json --file", () => {
  const produce = (topic: string, text: string) => {
    writeFileSync(join(folder, topic), text)
    return commandLine("produce", topic, "--json", "--file", join(folder, topic), "-b", broker.bootstrap)
  }
  const many = `{"value":"${"x".repeat(1_000)}"}\n`.repeat(100)

  it.each([
    ["invalid", '{"valueBase64":"not base64!!"}', "Line 101 of"],
    ["narrow", '{"partition":2}', "topic alter narrow --partitions 3"]
  ])("writes nothing if a late line cannot be written (%s)", async (topic, line, message) => {
    await produce(topic, "\n")
    const { code, stderr } = await produce(topic, many + line)
    expect(code).not.toBe(0)
    expect(stderr).toContain(message)
    expect(await commandLine("consume", topic, "-b", broker.bootstrap)).toMatchObject({ code: 0, stdout: "" })
  })

  it("reports how far it got when the broker rejects a record", async () => {
    const { code, stderr } = await produce("half", `${many}{"value":"${"x".repeat(2_000_000)}"}\n`)
    expect(code).toBe(1)
    expect(stderr).toMatch(/MESSAGE_TOO_LARGE.*\n100 records written to half, up to and including line 100 of \S+\n$/)
  })
})

describe("a line as a record", () => {
  const form: InputFormat = { json: false, keySeparator: Buffer.from(":"), key: null, headers: [], tombstones: true }
  const read = (line: string) => {
    const { key, value } = recordOfLine(Buffer.from(line), form, () => "Line 1")
    return [key, value].map((bytes) => (bytes === null || bytes === undefined ? null : Buffer.from(bytes).toString()))
  }
  it("has a key up to the first separator, and is a tombstone without a value", () => {
    expect(read("a:b:c")).toEqual(["a", "b:c"])
    expect(read("a:")).toEqual(["a", null])
    expect(() => read("abc")).toThrow(CliFailure)
  })
  it("is the same however the stream is split into chunks", () => {
    const text = Buffer.from("one\n\nthree\r\nfour")
    for (let size = 1; size <= text.length; size++) {
      const lines = new Lines(100)
      const found: Array<string> = []
      const drain = (): void => {
        for (let line = lines.next(); line !== undefined; line = lines.next()) found.push(Buffer.from(line).toString())
      }
      for (let at = 0; at < text.length; at += size) {
        lines.push(text.subarray(at, at + size))
        drain()
      }
      lines.end()
      drain()
      expect(found).toEqual(["one", "", "three\r", "four"])
    }
  })
})

describe("--from", () => {
  it.each([
    ["beginning", { _tag: "Time", timestampMs: -2 }],
    ["end", { _tag: "Time", timestampMs: -1 }],
    ["42", { _tag: "Offset", offset: 42 }],
    ["-10", { _tag: "Last", count: 10 }],
    ["2026-12-18T10:00:00Z", { _tag: "Time", timestampMs: Date.UTC(2026, 11, 18, 10) }]
  ])("%s", (text, start) => expect(startOf(text)).toEqual(start))
  it("rejects anything else", () => expect(() => startOf("yesterday")).toThrow("--from must be earliest, latest"))
})
