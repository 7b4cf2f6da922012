/** Browser tests for searches, filters, exports and links. `inputs.test.ts` runs them in a shared tab. */
import { expect, it, onTestFinished } from "vitest"
import type { SecuredTab } from "./SecuredTab.ts"

const RECORDS = 1_200
const START_MS = Date.UTC(2024, 4, 6)
const numbersIn = (lines: ReadonlyArray<string>): ReadonlyArray<number> => lines.map((line) => JSON.parse(line).value.n)

async function fill({ admin }: SecuredTab, topic: string, values: ReadonlyArray<string>): Promise<void> {
  await admin.createTopic({ topic, partitions: 1 })
  await admin.produce({ topic, records: values.map((value) => ({ value })) })
}

async function exportsEveryMatch(tab: SecuredTab): Promise<void> {
  const all = Array.from({ length: RECORDS }, (_, n) => n)
  await tab.admin.createTopic({ topic: "large", partitions: 3, configs: { "retention.ms": -1 } })
  // Some records have an earlier time than the one before them in their partition.
  const timeOf = (n: number): number => START_MS + (n % 50 === 0 ? n - 7 : n) * 1_000
  const records = all.map((n) => ({ partition: n % 3, value: JSON.stringify({ n }), createTimeMs: timeOf(n) }))
  await tab.admin.produce({ topic: "large", records })
  await tab.open(`topics/large?filter=${encodeURIComponent("value.n >= 100")}`)
  await tab.page.getByText("Other pages cover the rest").waitFor()
  const byPartition = (numbers: ReadonlyArray<number>) => Object.groupBy(numbers, (n) => n % 3)
  expect(byPartition(numbersIn(await tab.export()))).toEqual(byPartition(all.slice(100)))
  await tab.expectTexts("dialog .good", ["Exported 1,100 records."])
}

async function exportsDuringSearch(tab: SecuredTab): Promise<void> {
  const { page } = tab
  await fill(tab, "slow", ['{"n":1}', '{"n":2}', '{"n":3}'])
  onTestFinished(() => page.unrouteAll())
  // The list gets one match, and waits for the next step forever.
  let steps = 0
  await page.route("**/api/ScanRecords", async (route) => {
    const step = ++steps
    if (step !== 2) await route.continue({ postData: { ...route.request().postDataJSON(), limit: 1 } })
  })
  await tab.open("topics/slow?search=n")
  await expect.poll(() => steps).toBe(2)
  await tab.expectTexts(".activity, .records .value", ["searching", '{"n":3}'])
  expect(numbersIn(await tab.export())).toEqual([1, 2, 3])
}

async function namesMissingPartition(tab: SecuredTab): Promise<void> {
  const { page } = tab
  onTestFinished(() => page.unrouteAll())
  // A single node has no partition without a leader.
  await page.route("**/api/RecordRanges", async (route) => {
    const { ranges, ...logs } = await (await route.fetch()).json()
    const missing = [{ partition: 2, problem: "large-2 has no leader." }]
    await route.fulfill({ json: { ...logs, ranges: ranges.slice(0, 2), missing } })
  })
  await tab.open(`topics/large?from=beginning&filter=${encodeURIComponent("value.n < 6")}`)
  expect(numbersIn(await tab.export())).toEqual([0, 1, 3, 4])
  await tab.expectTexts("dialog .warn", [
    "Exported 4 records. It lacks 1 unavailable partition. large-2 has no leader."
  ])
}

async function filtersWholeValues(tab: SecuredTab): Promise<void> {
  const topic = "mixed"
  await fill(tab, topic, ['{"a":{"id":"order-7"}}', '["order-77"]', '{"id":"order-8"}', "order-7 as text"])
  const schema = JSON.stringify({ type: "record", name: "Order", fields: [{ name: "id", type: "string" }] })
  await tab.admin.registerSchema({ subject: "order", schema })
  const record = { value: '{"id":"order-7"}', headers: [{ name: "trace.id", value: "x" }] }
  await tab.admin.produceWithSchema({ topic, valueSchema: { subject: "order" }, records: [record] })
  const page = await tab.open(`topics/${topic}?from=beginning`)
  for (const [filter, ...offsets] of [
    ['value contains "order-7"', 0, 1, 3, 4],
    ['headers.trace.id == "x"', 4],
    ['value.a contains "order"', 0],
    ['headers contains "trace" and headers["trace.id"] == "x"', 4]
  ] as const) {
    await page.getByLabel("Filter").fill(filter)
    await tab.expectTexts(
      ".records .offset",
      offsets.map((offset) => `0:${offset}`)
    )
  }
}

async function ignoresOuterSpaces(tab: SecuredTab): Promise<void> {
  await fill(tab, "pasted", ["order-1", "order-2"])
  const page = await tab.open("topics", "Topics")
  await page.getByLabel("Search topics").fill(" pasted ")
  await tab.expectTexts("tbody a", ["pasted"])
  await tab.open("topics/pasted")
  await page.getByLabel("Search keys").fill(" order-2 ")
  await tab.expectTexts(".records .value", ["order-2"])
  await tab.open("fibers", "Fibers")
  await page.getByLabel("Search fibers").fill(" partition pasted-0 ")
  await tab.expectTexts(".fiber .code", ["partition pasted-0"])
}

async function keepsSearchBetweenTabs(tab: SecuredTab): Promise<void> {
  await fill(tab, "tabbed", ["a", "needle"])
  const page = await tab.open("topics/tabbed")
  await page.getByLabel("Search keys").fill("needle")
  await page.getByRole("tab", { name: "partitions" }).click()
  await page.locator(".track").waitFor()
  await page.getByRole("tab", { name: "records" }).click()
  await tab.expectTexts(".records .value", ["needle"])
  expect(await page.getByLabel("Search keys").inputValue()).toBe("needle")
}

async function guardsCsv(tab: SecuredTab): Promise<void> {
  const risky = ["TRUE", "DEC-24", "SEPT2", "12:30 PM", "#N/A"]
  await fill(tab, "cells", [...risky, "order-7"])
  await tab.open("topics/cells")
  const cells = (await tab.export("csv")).slice(1).map((line) => line.split(",")[4])
  expect(cells).toEqual([...risky.map((text) => `"'${text}"`), '"order-7"'])
}

async function noticesNewTopic(tab: SecuredTab): Promise<void> {
  await fill(tab, "reborn", ["old"])
  const page = await tab.open("topics/reborn")
  await page.locator(".records li > button").click()
  await page.getByRole("link", { name: "Link to this record" }).click()
  await page.reload()
  await tab.expectTexts(".whole pre", ["old"])
  await tab.admin.deleteTopic({ topic: "reborn" })
  await fill(tab, "reborn", ["new"])
  await page.reload()
  await page.getByText("of an earlier topic with this name, which has been deleted").waitFor()
  expect(await page.locator(".records li").count()).toBe(0)
  await page.getByRole("link", { name: "Show the records of the new topic" }).click()
  await tab.expectTexts(".records .value", ["new"])
}

async function fitsLargeText(tab: SecuredTab): Promise<void> {
  await fill(tab, "enlarged", ["a ".repeat(500)])
  const page = await tab.open("topics/enlarged")
  await page.locator(".records li > button").click()
  const elements = 'document.querySelectorAll("html, .record-headings span, .records :is(time, .offset)")'
  await page.evaluate(`${elements}.forEach((one) => one.tagName === "HTML" || (one.style.fontSize = "24px"))`)
  const cut = `[...${elements}].filter((one) => one.scrollWidth > one.clientWidth).map((one) => one.innerText)`
  expect(await page.evaluate(cut)).toEqual([])
  const leftOf = async (selector: string) => (await page.locator(selector).boundingBox())!.x
  expect(await leftOf(".records .value")).toBe(await leftOf(".record-headings span:last-child"))
}

/** The third test reads the topic of the first. */
export function findingCases(tab: () => SecuredTab): void {
  it("exports every match of a filter from the live view, in each partition's order", () => exportsEveryMatch(tab()))
  it("exports every match while the list is still searching", () => exportsDuringSearch(tab()))
  it("says that an export lacks an unavailable partition", () => namesMissingPartition(tab()))
  it("filters by a text anywhere in JSON or Avro, and by a header with a dot in its name", () =>
    filtersWholeValues(tab()))
  it("ignores the spaces around a search for topics, records or fibers", () => ignoresOuterSpaces(tab()))
  it("keeps a search while another tab of the topic is open", () => keepsSearchBetweenTabs(tab()))
  it("exports text that looks like a date, a truth value or an error as text", () => guardsCsv(tab()))
  it("says that a link names a record of a deleted topic with the same name", () => noticesNewTopic(tab()))
  it("shows whole times and headings with large text", () => fitsLargeText(tab()))
}
