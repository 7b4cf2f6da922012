/** The record browser on several partitions: order, pause, paging, links, reconnection and tabs. */
import { Kafka, logLevel } from "kafkajs"
import type { Browser, Page } from "playwright-core"
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest"
import { call } from "../../../test/support/AdminPort.ts"
import { Peer } from "../../../test/support/raw/Peer.ts"
import { createTopic } from "../../../test/support/raw/Requests.ts"
import { committedValues, TransactionClient } from "../../../test/support/raw/TransactionClient.ts"
import { ANY_PORT, startNode } from "../../../test/support/Site.ts"
import { expectAccessible, openBrowser, openPage, Session, urlOf } from "./Browser.ts"
import { applyPlan } from "./ChangeCases.ts"

const START_MS = Date.UTC(2024, 4, 6)
const EDGES = ".records li:is(:first-child, :last-child) .value"

let browser: Browser
let session: Session

const produce = (topic: string, from: number, end: number): Promise<unknown> => {
  const numbers = Array.from({ length: end - from }, (_, at) => from + at)
  const records = numbers.map((i) => ({ partition: i % 12, value: `order ${i}`, createTimeMs: START_MS + i * 1_000 }))
  return session.call("Produce", { topic, records })
}

async function openTopic(topic: string, records: number): Promise<Page> {
  await session.call("CreateTopic", { topic, partitions: 12, configs: { "retention.ms": -1 } })
  await produce(topic, 0, records)
  await session.open("topics", topic)
  await session.page.getByRole("heading", { name: topic }).waitFor()
  await session.expectTexts(".activity", ["live"])
  return session.page
}

const press = (text: string): Promise<void> => session.page.locator("button", { hasText: text }).first().click()

async function pages(): Promise<void> {
  await openTopic("paged", 720)
  await session.expectTexts(EDGES, ["order 719", "order 220"])
  await press("Older")
  await session.expectTexts(EDGES, ["order 219", "order 0"])
  await produce("paged", 720, 725)
  await press("Newer")
  await session.expectTexts(EDGES, ["order 719", "order 220"])
  await press("Newer")
  await session.expectTexts(EDGES, ["order 724", "order 720"])
}

async function pausesAndReconnects(): Promise<void> {
  const page = await openTopic("busy", 2)
  await press("order 0")
  await session.expectTexts(".activity", ["paused while a record is open"])
  await produce("busy", 2, 4)
  await page.waitForResponse("**/api/Topic")
  await page.route("**/api/ScanRecords", (route) => route.abort())
  await press("Resume")
  await session.expectTexts(".activity", ["interrupted"])
  await session.expectTexts(EDGES, ["order 1", "order 0"])
  await produce("busy", 4, 6)
  await page.unrouteAll()
  await session.expectTexts(
    ".records .value",
    [5, 4, 3, 2, 1, 0].map((i) => `order ${i}`)
  )
  await session.call("DeleteTopic", { topic: "busy" })
  await session.call("CreateTopic", { topic: "busy", partitions: 12, configs: { "retention.ms": -1 } })
  await produce("busy", 12, 18)
  await session.expectTexts(EDGES, ["order 17", "order 12"])
}

async function links(): Promise<void> {
  const page = await openTopic("linked", 30)
  await page.getByLabel(/^Search/).fill("ORDER 13")
  await page.reload()
  await session.expectTexts(".searched", ["Searched 30 of 30 offsets in 12 partitions, newest first."])
  await press("order 13")
  await session.expectNoMarkup()
  await page.getByRole("link", { name: "Link to this record" }).click()
  await page.reload()
  await session.expectTexts(".whole pre", ["order 13"])
  await session.call("DeleteRecords", { topic: "linked", partition: 1, offset: 2 })
  await page.reload()
  await page.getByText("There is no committed record at 1:1.").waitFor()
  const abroad = await browser.newPage({ timezoneId: "Asia/Tokyo" })
  await abroad.goto(`${urlOf(session.node)}#/topics/linked?from=time&at=2024-05-06T00:00:28Z`)
  await expect.poll(() => abroad.locator(EDGES).allTextContents()).toEqual(["order 28", "order 29"])
  await abroad.close()
}

async function showsOddData(): Promise<void> {
  const page = await openTopic("odd", 1)
  await session.call("Produce", {
    topic: "odd",
    records: [{ key: "gAAAAAAAAAE=", base64: ["key"], value: "a\u202eb" }]
  })
  await page.getByLabel("Key decoder").selectOption("integer")
  await page.getByLabel("Filter").fill("key == -9223372036854775807")
  await session.expectTexts(".records :is(.key, .value)", ["-9223372036854775807", "a\\u202eb"])
}

async function filtersRepeatedHeaders(): Promise<void> {
  const page = await openTopic("hops", 1)
  const headers = ["a", "b"].map((value) => ({ name: "via", value }))
  await session.call("Produce", { topic: "hops", records: [{ value: "twice", headers }] })
  await page.getByLabel("Filter").fill('headers.via == "a"')
  await session.expectTexts(".records .value", ["twice"])
  await page.getByLabel("Filter").fill('headers.via != "a"')
  await session.expectTexts(".records .value", ["order 0"])
}

async function opensTabs(): Promise<void> {
  await openTopic("tabs", 1)
  const context = await browser.newContext()
  while (context.pages().length < 7) await context.newPage()
  for (const [route, loaded] of [
    ["topics/tabs", ".records li"],
    ["cluster", ".events li"]
  ] as const) {
    for (const tab of context.pages()) {
      await tab.goto(`${urlOf(session.node)}#/${route}`)
      await tab.locator(loaded).first().waitFor()
    }
  }
  await context.close()
}

async function namesOpenTransaction(): Promise<void> {
  const { node, page } = session
  const peer = await Peer.connect(Number(node.bootstrap.split(":").at(-1)))
  onTestFinished(() => void peer.end())
  const topic = await createTopic(peer, "ledger")
  const producer = new TransactionClient(peer, "teller", 2)
  await producer.initialize(900_000)
  await producer.send(topic, "open")
  await session.call("Produce", { topic: "ledger", records: [{ value: "paid" }] })
  await page.goto(`${urlOf(node)}#/topics/ledger?search=paid`)
  const notice = page.getByText("An open transaction hides 2 offsets of ledger-0")
  await notice.waitFor()
  await page.getByText("The part that can be read has no matches").waitFor()
  await expectAccessible(page)
  await producer.end(false)
  await session.expectTexts(".records .value", ["paid"])
  await notice.waitFor({ state: "detached" })
}

async function resendsOnlyCommitted(): Promise<void> {
  const { node } = session
  const peer = await Peer.connect(Number(node.bootstrap.split(":").at(-1)))
  onTestFinished(() => void peer.end())
  const topic = await createTopic(peer, "drafts")
  const producer = new TransactionClient(peer, "author", 2)
  await producer.initialize(900_000)
  await producer.send(topic, "draft")
  const resend = async () => (await call(node, "ResendRecord", { topic: "drafts", partition: 0, offset: 0 })).text
  expect(await resend()).toContain("There is no committed record at offset 0")
  await producer.end(false)
  await session.call("Produce", { topic: "drafts", records: [{ value: "final" }] })
  await expect.poll(() => committedValues(peer, topic)).toEqual(["final"])
  expect(await resend()).toContain("There is no committed record at offset 0")
  expect(await committedValues(peer, topic)).toEqual(["final"])
}

async function qualifiesExport(): Promise<void> {
  const { node, page } = session
  const peer = await Peer.connect(Number(node.bootstrap.split(":").at(-1)))
  onTestFinished(() => void peer.end())
  const topic = await createTopic(peer, "books")
  await session.call("Produce", { topic: "books", records: new Array(501).fill({ value: "v" }) })
  await session.open("topics", "books")
  await page.getByLabel("Start position").selectOption("beginning")
  await session.expectTexts(".records li:last-child .offset", ["0:499"])
  await page.locator(".bar button", { hasText: "Export" }).click()
  const producer = new TransactionClient(peer, "clerk", 2)
  await producer.initialize(900_000)
  await producer.send(topic, "open")
  const dialog = page.locator("dialog")
  await session.download(dialog.locator("button[type=submit]"))
  await dialog.getByText("Exported 501 records.").waitFor()
  await dialog.getByText("An open transaction hides 1 offset of books-0").waitFor()
  await page.keyboard.press("Escape")
}

async function qualifiesLag(): Promise<void> {
  const { node, page } = session
  for (const topic of ["fresh", "legacy"]) {
    await session.call("CreateTopic", { topic })
    await session.call("Produce", { topic, records: [..."abcd"].map((value) => ({ value })) })
  }
  await session.call("ResetGroup", { group: "shipping", topics: [{ topic: "legacy" }], to: "earliest" })
  await session.call("DeleteRecords", { topic: "legacy", partition: 0, offset: 3 })
  const kafka = new Kafka({ brokers: [node.bootstrap], logLevel: logLevel.NOTHING })
  const consumer = kafka.consumer({ groupId: "shipping", maxWaitTimeInMs: 50 })
  onTestFinished(() => consumer.disconnect())
  await consumer.subscribe({ topic: "fresh", fromBeginning: true })
  await consumer.run({ autoCommit: false, eachMessage: async () => {} })
  await session.open("groups")
  await page.getByRole("row", { name: "shipping Stable classic no member 3 deleted ≥ 1" }).waitFor()
  await session.open("groups", "shipping")
  await page.getByRole("heading", { name: "Lag: at least 1 offset" }).waitFor()
  await page.getByText(/^fresh-0: .* unknown, and at most 4 records/).waitFor()
  await page.getByText("removed up to 3 records").waitFor()
  await press("Remove offsets")
  await applyPlan(session)
  await page.getByRole("heading", { name: "Lag: unknown" }).waitFor()
}

describe("the record browser", { tags: ["chromium"], timeout: 120_000 }, () => {
  beforeAll(async () => {
    const node = await startNode({ admin: ANY_PORT })
    browser = await openBrowser()
    session = new Session(node, await openPage(browser, urlOf(node)))
  }, 120_000)
  afterAll(async () => {
    await browser?.close()
    await session?.node.close()
  })
  it("merges partitions by time, and pages in both directions", pages)
  it("pauses for an open record, reconnects without a gap, and notices a new topic", pausesAndReconnects)
  it("links to a search, a record and a time", links)
  it("shows integer keys and characters that reverse text", showsOddData)
  it("filters by every value of a repeated header", filtersRepeatedHeaders)
  it("says that an open transaction hides records, until it ends", namesOpenTransaction)
  it("resends no record of an open or aborted transaction", resendsOnlyCommitted)
  it("has an export that names a transaction which began after the list was read", qualifiesExport)
  it("has a group page that qualifies the lag, and removes a topic", qualifiesLag)
  it("works in more visible tabs than the browser has connections", opensTabs)
})
