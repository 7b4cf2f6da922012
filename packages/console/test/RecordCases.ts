/** Browser tests for topics and their records. `console.test.ts` runs them in a shared tab. */
import { setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { recordOfJson } from "../../cli/src/records/RecordJson.ts"
import { MARKUP, type Session } from "./Browser.ts"

const EXACT = '{"id":1234567890123456789,"price":10.10}'
const START_MS = new Date("2024-05-06T07:08:09").getTime()
/** Longer than the list shows, and than one page of a hex dump. */
const LARGE_BYTES = Buffer.from(Array.from({ length: 100_000 }, (_, i) => (i * 7) % 256))
/** Longer than one page of text, with a page boundary inside a character. */
const LARGE_TEXT = `a${"😀".repeat(130_000)}end`

const ODD = [
  { key: "=1+1", value: EXACT, headers: [{ name: "trace", value: null, valueBase64: "AP8=" }] },
  { key: "\0\0\0*", value: MARKUP },
  { key: "007", value: null },
  { value: LARGE_BYTES.toString("base64"), base64: ["value"] },
  { value: LARGE_TEXT }
].map((record, i) => ({ ...record, createTimeMs: START_MS + i * 1_000 }))

async function fill(session: Session, topic: string, records: ReadonlyArray<unknown>): Promise<void> {
  await session.call("CreateTopic", { topic, partitions: 1, configs: { "retention.ms": -1 } })
  await session.call("Produce", { topic, records })
}

async function exported(session: Session, format: string): Promise<string> {
  const dialog = session.page.getByRole("dialog")
  await dialog.getByLabel("Format").selectOption(format)
  return (await session.download(dialog.getByRole("button", { name: "Export" }))).toString()
}

async function startsAnywhere(session: Session): Promise<void> {
  await fill(session, "odd", ODD)
  const page = await session.open("topics", "odd")
  await session.expectTexts(".records .offset", ["0:4", "0:3", "0:2", "0:1", "0:0"])
  await page.getByLabel("Start position").selectOption("time")
  await page.getByText("Enter a date and a time").waitFor()
  await page.getByLabel("Start time").fill("2024-05-06T07:08:11")
  await session.expectTexts(".records .offset", ["0:2", "0:3", "0:4"])
  await page.getByLabel("Start position").selectOption("offset")
  await page.getByLabel("Start offset").fill("3")
  await session.expectTexts(".records .offset", ["0:3", "0:4"])
  await page.getByLabel("Start offset").fill("-1")
  await page.getByText("Enter an offset: a whole number").waitFor()
  await page.getByLabel("Start offset").fill("0")
}

async function decodes(session: Session): Promise<void> {
  const { page } = session
  await session.expectTexts(".records .key", ["=1+1", "hex(42) 00 00 00 2a", "007", "–", "–"])
  await session.expectTexts(".records .value", [
    EXACT,
    MARKUP,
    "null",
    expect.stringMatching(/^hex00 07 0e /),
    expect.any(String)
  ])
  await page.getByRole("button", { name: "0:0" }).click()
  await session.expectTexts(".whole pre", ['{\n  "id": 1234567890123456789,\n  "price": 10.10\n}'])
  await session.expectTexts(".whole dd", ["=1+1", "hex00 ff"])
  await page.getByLabel("Key decoder").selectOption("text")
  await page.getByLabel("Value decoder").selectOption("text")
  await session.expectTexts(".records .key", ["=1+1", "\\x00\\x00\\x00*", "007", "–", "–"])
  await session.expectTexts(".whole pre", [EXACT])
  await page.getByLabel("Value decoder").selectOption("hex")
  await session.expectTexts(".whole pre", [expect.stringMatching(/^00000000 {2}7b 22 69 64 .* \{"id":1234567890\n/)])
  await page.getByLabel("Value decoder").selectOption("schema")
  await page.getByText("The value names no schema.").waitFor()
  await page.getByLabel("Key decoder").selectOption("JSON")
  await page.getByText("The key is not valid JSON.").waitFor()
  await page.getByRole("button", { name: "0:0" }).click()
  for (const part of ["Key", "Value"]) await page.getByLabel(`${part} decoder`).selectOption("automatic")
}

async function showsWholeValues(session: Session): Promise<void> {
  const { page } = session
  const button = (name: string) => page.getByRole("button", { name })
  await button("0:3").click()
  await button("Last").click()
  await session.expectTexts(".whole pre", [expect.stringMatching(/^00010000 [^$]/)])
  expect(LARGE_BYTES.equals(await session.download(button("Download bytes")))).toBe(true)
  await button("0:3").click()
  await button("0:4").click()
  await button("Last").click()
  await expect
    .poll(async () => (await page.locator(".whole pre").textContent()) === `${"😀".repeat(5_000)}end`)
    .toBe(true)
  await page.getByRole("button", { name: "Copy", exact: true }).click()
  await page.getByText("Copied").waitFor()
  expect((await page.evaluate("navigator.clipboard.readText()")) === LARGE_TEXT).toBe(true)
  await button("0:4").click()
}

async function exportsRecords(session: Session): Promise<void> {
  const { page } = session
  await page.getByRole("button", { name: "Export" }).click()
  const csv = await exported(session, "csv")
  const time = (i: number) => new Date(START_MS + i * 1_000).toISOString()
  expect(csv.split("\r\n").slice(0, 4)).toEqual([
    '\uFEFF"partition","offset","timestamp","key","value","headers"',
    `0,0,"${time(0)}","'=1+1","${EXACT.replaceAll('"', '""')}","[[""trace"",""0x00ff""]]"`,
    `0,1,"${time(1)}","0x0000002a","${MARKUP.replaceAll('"', '""')}",`,
    `0,2,"${time(2)}","'007",,`
  ])
  const decoded = (await exported(session, "decoded")).trimEnd().split("\n")
  expect(decoded[0]).toContain(`"value":${EXACT},`)
  expect(JSON.parse(decoded[3]!).valueHex === LARGE_BYTES.toString("hex")).toBe(true)
  await page.keyboard.press("Escape")

  // In live mode, the export completes the truncated values of the list.
  await page.getByLabel("Start position").selectOption("live")
  await page.getByRole("button", { name: "Export" }).click()
  await page.getByText("Exports all records in the topic.").waitFor()
  const lines = (await exported(session, "exact")).trimEnd().split("\n")
  const values = lines.map((line) => recordOfJson(Buffer.from(line), (reason) => new Error(reason)).value ?? [])
  const expected = [EXACT, MARKUP, "", LARGE_BYTES, LARGE_TEXT]
  expect(values.map((value, i) => Buffer.from(value).equals(Buffer.from(expected[i]!)))).toEqual(ODD.map(() => true))
  await page.keyboard.press("Escape")
}

async function filtersRecords(session: Session): Promise<void> {
  const { page } = session
  const filter = page.getByLabel("Filter")
  await filter.fill("value.id == 1234567890123456789 and headers.trace != null")
  await session.expectTexts(".records .offset", ["0:0"])
  await filter.fill("value.id = 1")
  await page.getByText("Cannot read the filter at “value.id = 1”.").waitFor()
  await page.getByLabel("Start position").selectOption("beginning")
  await filter.fill("value.id == 1234567890123456788")
  await page.getByText("No record matches the filter.").waitFor()
  // The match is beyond the size at which the list truncates values.
  await filter.fill('value contains "end"')
  await session.expectTexts(".records .offset", ["0:4"])
  await page.getByRole("button", { name: "Export" }).click()
  expect(JSON.parse(await exported(session, "decoded")).offset).toBe(4)
  await page.keyboard.press("Escape")
}

async function limitsListAndExport(session: Session): Promise<void> {
  await fill(session, "long", new Array(10_001).fill({ value: "v" }))
  const page = await session.open("topics", "long")
  await page.getByRole("heading", { name: "long" }).waitFor()
  await page.getByLabel("Start position").selectOption("beginning")
  await session.expectTexts(".records li:last-child .offset", ["0:499"])
  await page.locator(".bar button", { hasText: "Export" }).click()
  const dialog = page.locator("dialog")
  const file = await session.download(dialog.locator("button[type=submit]"))
  expect(file.toString().trimEnd().split("\n").length).toBe(10_000)
  await dialog.getByText("Exported 10,000 records. The export reached its limit.").waitFor()
  await page.keyboard.press("Escape")
  await page.getByText("Newer").click()
  await session.expectTexts(".records li:first-child .offset", ["0:500"])
  await page.getByLabel("Filter").fill("offset >= 2000")
  await session.expectTexts(".records li:is(:first-child, :last-child) .offset", ["0:2000", "0:2499"])
}

async function listsTopicsAndConsumers(session: Session): Promise<void> {
  await Effect.flatMap(makeKafkaClient({ bootstrap: session.node.bootstrap }), (client) =>
    Effect.all([
      setGroupOffsets(client, MARKUP, [
        { topic: "odd", partition: 0, offset: 2 },
        { topic: "long", partition: 0, offset: 0 }
      ]),
      setGroupOffsets(client, "other", [{ topic: "long", partition: 0, offset: 0 }])
    ])
  ).pipe(Effect.scoped, Effect.runPromise)
  const page = await session.open("fibers")
  await page.getByText("partition odd-0").waitFor()
  await session.expectTexts(".fiber :text('__consumer_offsets')", [])
  await session.open("topics")
  await session.expectTexts("td:nth-child(-n+2)", ["long", "10,001", "odd", "5"])
  await page.getByLabel("Show internal topics").check()
  await page.getByRole("link", { name: "__consumer_offsets" }).waitFor()
  await page.getByRole("link", { name: "odd" }).click()
  await page.getByRole("tab", { name: "consumers" }).click()
  await session.expectTexts("td", [MARKUP, "Empty", "classic", "no member", "3"])
}

/** The tests depend on their order: the first one creates the topic and opens its page. */
export function recordCases(session: () => Session): void {
  it("starts at a time or an offset", () => startsAnywhere(session()))
  it("decodes keys and values automatically, or as chosen", () => decodes(session()))
  it("shows, downloads and copies a whole large value", () => showsWholeValues(session()))
  it("exports whole records as CSV and NDJSON", () => exportsRecords(session()))
  it("filters the list and the export by an expression", () => filtersRecords(session()))
  it("reports the limit of an export, and continues a full list", () => limitsListAndExport(session()))
  it("counts records, hides internal topics, and lists a topic's consumers", () => listsTopicsAndConsumers(session()))
}
