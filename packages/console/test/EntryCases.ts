/** Browser tests for the dialogs that take records, configs and schemas. `inputs.test.ts` runs them in a shared tab. */
import avro from "avsc"
import { expect, it, onTestFinished } from "vitest"
import { expectAccessible } from "./Browser.ts"
import type { SecuredTab } from "./SecuredTab.ts"

async function openProduce(tab: SecuredTab, topic: string, partitions = 1): Promise<void> {
  await tab.admin.createTopic({ topic, partitions })
  await tab.open(`topics/${topic}`)
  await tab.click("Produce")
  await tab.page.locator("dialog [type=submit]:enabled").waitFor()
}

const stored = ({ admin }: SecuredTab, topic: string) => Array.fromAsync(admin.records({ topic, bytes: true }))

async function readsHeaders(tab: SecuredTab): Promise<void> {
  await openProduce(tab, "headed")
  await tab.fill("Headers, one per line", "source: shop")
  await tab.dialog.getByText("must be NAME=VALUE, such as source=shop, but one is “source: shop”.").waitFor()
  expect(await tab.submit.isDisabled()).toBe(true)
  await tab.fill("Headers, one per line", "source=shop\n\nurl=http://a/?b=c\nempty=")
  await tab.submit.click()
  await tab.dialog.getByText("Committed at offset 0").waitFor()
  expect((await stored(tab, "headed"))[0]!.headers).toEqual([
    { name: "source", value: "shop" },
    { name: "url", value: "http://a/?b=c" },
    { name: "empty", value: "" }
  ])
}

async function readsConfigs(tab: SecuredTab): Promise<void> {
  await tab.open("topics", "Topics")
  await tab.click("New topic")
  await tab.fill("Name", "configured")
  await tab.fill("Configs, one per line", "cleanup.policy")
  await tab.dialog.getByText("Each line must be NAME=VALUE").waitFor()
  expect(await tab.submit.isDisabled()).toBe(true)
  await tab.fill("Configs, one per line", " cleanup.policy = compact ")
  await tab.submit.click()
  await tab.page.locator("h1", { hasText: "configured" }).waitFor()
  expect((await tab.admin.topic({ topic: "configured" })).cleanupPolicy).toBe("compact")
}

async function movesFocusAtEnter(tab: SecuredTab): Promise<void> {
  await openProduce(tab, "typed")
  await tab.fill("Key", "k")
  await tab.page.keyboard.press("Enter")
  await tab.page.keyboard.type("v")
  await tab.page.keyboard.press("Control+Enter")
  await tab.dialog.getByText("Committed at offset 0").waitFor()
  expect(await stored(tab, "typed")).toMatchObject([{ key: "k", value: "v" }])
}

async function reportsLostResponse(tab: SecuredTab): Promise<void> {
  const { page } = tab
  onTestFinished(() => page.unrouteAll())
  await page.route(/api\/(Produce|ResendRecord)$/, (route) => route.fetch().then(() => route.abort()))
  const uncertain = [expect.stringMatching(/may or may not have been made\. Check that before you try again\.$/)]
  await openProduce(tab, "unsure")
  await tab.submit.click()
  await tab.expectTexts("dialog .problem", uncertain)
  await tab.click("Close")
  await page.locator(".records li > button").click()
  await tab.click("Resend")
  await tab.submit.click()
  await tab.expectTexts("dialog .problem", uncertain)
  expect(await stored(tab, "unsure")).toHaveLength(2)
}

async function fitsLowWindow(tab: SecuredTab): Promise<void> {
  const { page } = tab
  const before = page.viewportSize()!
  onTestFinished(() => page.setViewportSize(before))
  await page.setViewportSize({ width: 1366, height: 650 })
  await openProduce(tab, "low", 2)
  const [send, frame] = [(await tab.submit.boundingBox())!, (await tab.dialog.boundingBox())!]
  expect(send.y + send.height).toBeLessThan(Math.min(650, frame.y + frame.height))
  await page.keyboard.press("Control+Enter")
  const status = tab.dialog.getByText("Committed at offset 0")
  await expect.poll(async () => (await status.boundingBox())!.y).toBeLessThan(send.y - send.height)
  await expectAccessible(page)
}

async function rejectsFraction(tab: SecuredTab): Promise<void> {
  await tab.admin.createTopic({ topic: "whole" })
  await tab.admin.resetGroup({ group: "counter", topics: [{ topic: "whole" }], to: "earliest" })
  await tab.open("groups/counter")
  await tab.click("Reset")
  await tab.dialog.locator("select:has([value=shift])").selectOption("offset")
  await tab.dialog.locator("input[type=number]").fill("1.5")
  await tab.dialog.getByText("must be a whole number, but is 1.5.").waitFor()
}

async function explainsCompaction(tab: SecuredTab): Promise<void> {
  await tab.admin.createTopic({ topic: "compacted", configs: { "cleanup.policy": "compact" } })
  await tab.admin.produce({ topic: "compacted", records: [{ key: "k", value: "v" }] })
  await tab.open("topics/compacted/partitions")
  await tab.click("Delete records")
  await tab.fill("Before offset", "1")
  await tab.dialog.getByText(/cleanup.policy of compacted lacks "delete"\. Add "delete"/).waitFor()
  expect([await tab.submit.isDisabled(), await tab.dialog.getByText(/Continue|Checking/).count()]).toEqual([true, 0])
  await expect(tab.admin.deleteRecords({ topic: "compacted", partition: 0 })).rejects.toThrow('lacks "delete"')
}

async function rejectsNonSchemas(tab: SecuredTab): Promise<void> {
  await tab.open("schemas", "Schemas")
  await tab.click("New subject")
  await tab.fill("Name", "doubtful")
  for (const [type, text, error] of [
    ["", '{"name":"Order","fields":[{"name":"id","type":"long"}]}', "has no keyword"],
    ["JSON", '{"schema":"{}"}', "looks like a request"],
    ["", '{"id":7,"customer":"alice"}', "has no keyword"],
    ["", '{"type":"click","id":7}', "click"]
  ] as const) {
    await tab.dialog.getByLabel("Type").selectOption(type)
    await tab.fill("Schema", text)
    await tab.submit.click()
    await tab.dialog.getByRole("alert").getByText(error).waitFor()
  }
  expect((await tab.admin.subjects({ search: "doubtful" })).subjects).toEqual([])
}

const orderWith = (...names: ReadonlyArray<string>): string =>
  JSON.stringify({ type: "record", name: "Order", fields: names.map((name) => ({ name, type: "int", default: 0 })) })

async function comparesWithNewVersion(tab: SecuredTab): Promise<void> {
  await tab.admin.registerSchema({ subject: "grown", schema: orderWith("a") })
  await tab.open("schemas/subjects/grown", "grown")
  await tab.click("New version")
  await tab.fill("Schema (AVRO)", orderWith("a", "b"))
  await tab.click("Check compatibility")
  await tab.click("Register")
  await tab.dialog.getByText("Registered version 2").waitFor()
  await tab.fill("Schema (AVRO)", orderWith("a", "b", "c"))
  await tab.click("Check compatibility")
  await tab.dialog.getByText("From version 2: 5 lines added, 0 removed").waitFor()
}

async function writesStandardAvro(tab: SecuredTab): Promise<void> {
  const fields = [
    { name: "id", type: "long" },
    { name: "note", type: ["null", "string"] },
    { name: "size", type: { type: "enum", name: "Size", symbols: ["S", "L"] } },
    { name: "prices", type: { type: "map", values: { type: "array", items: "double" } } }
  ]
  const schema = JSON.stringify({ type: "record", name: "Order", fields })
  const value = await tab.admin.registerSchema({ subject: "encoded-value", schema })
  const key = await tab.admin.registerSchema({ subject: "encoded-key", schema: '"string"' })
  const order = { id: -(2 ** 40), note: "Zoë 😀", size: "L", prices: { eur: [1.5, 2] } }
  await openProduce(tab, "encoded")
  await tab.fill("Key", '"k"')
  await tab.fill("Value", JSON.stringify(order))
  await tab.submit.click()
  await tab.dialog.getByText("Committed at offset 0").waitFor()
  const { bytes } = (await stored(tab, "encoded"))[0]!
  const read = (text: string, data: Uint8Array | null) => {
    const framed = Buffer.from(data!)
    return [framed[0], framed.readInt32BE(1), avro.Type.forSchema(JSON.parse(text)).fromBuffer(framed.subarray(5))]
  }
  expect(read('"string"', bytes!.key)).toEqual([0, key.id, "k"])
  expect(read(schema, bytes!.value)).toEqual([0, value.id, order])
}

export function entryCases(tab: () => SecuredTab): void {
  it("reads a header as NAME=VALUE, as the command does", () => readsHeaders(tab()))
  it("reads a new topic's configs as NAME=VALUE, as the command does", () => readsConfigs(tab()))
  it("moves on from the key at Enter, and writes no record", () => movesFocusAtEnter(tab()))
  it("says that a record may have been produced or resent if the response is lost", () => reportsLostResponse(tab()))
  it("keeps Send and its result in view in a low window", () => fitsLowWindow(tab()))
  it("says that an offset must be a whole number", () => rejectsFraction(tab()))
  it("explains that a compacted topic's records cannot be deleted, and offers no way on", () =>
    explainsCompaction(tab()))
  it("creates no subject from a sample record, or from an Avro record without its type", () => rejectsNonSchemas(tab()))
  it("compares a further edit with the version that it has just registered", () => comparesWithNewVersion(tab()))
  it("writes Avro records that avsc reads", () => writesStandardAvro(tab()))
}
