/** Browser tests for daily tasks on three nodes. `guards.test.ts` runs them in its cluster and its tab. */
import { randomBytes } from "node:crypto"
import { readFile } from "node:fs/promises"
import type { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { rangesOf, scan } from "@chronik-effect/client/jobs/Pages.ts"
import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import { partitionOfKey } from "@chronik-effect/core/record/Partitioner.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { connectQueue, RejectJob } from "@chronik-effect/queue/index.ts"
import { Effect } from "effect"
import type { Page } from "playwright-core"
import { expect, it } from "vitest"
import { makeProducer } from "../../../test/support/Producer.ts"
import { expectAccessible } from "./Browser.ts"
import { applyPlan } from "./ChangeCases.ts"

export interface Site {
  readonly admin: ReturnType<typeof connectAdmin>
  readonly bootstrap: string
  readonly open: (route: string) => Promise<Page>
}

const click = (page: Page, name: string): Promise<void> => page.getByRole("button", { name, exact: true }).click()
const submit = (page: Page): Promise<void> => page.locator("dialog [type=submit]").click()
const toggle = (page: Page, place: string): Promise<void> => page.locator(`.offset:text-is("${place}")`).click()
const expectTexts = (page: Page, selector: string, texts: ReadonlyArray<unknown>): Promise<void> =>
  expect.poll(() => page.locator(selector).allTextContents()).toEqual(texts)

const hexOf = (bytes: Uint8Array | null | undefined): string | null =>
  bytes ? Buffer.from(bytes).toString("hex") : null
const contentOf = ({ key, value, headers = [] }: RecordInput): string =>
  JSON.stringify(
    [key, value, ...headers.flatMap((one) => [one.keyBytes ?? Buffer.from(one.key), one.value])].map(hexOf)
  )

/** Writes each record in a compressed batch of its own. */
const write = ({ bootstrap }: Site, topic: string, partition: number, records: ReadonlyArray<RecordInput>) =>
  Effect.gen(function* () {
    const { send } = yield* makeProducer(yield* makeKafkaClient({ bootstrap }), { codec: Codec.GZIP })
    for (const record of records) yield* send(topic, partition, [{ timestamp: Date.now(), ...record }])
  }).pipe(Effect.scoped, Effect.runPromise)

/** Returns the contents of each partition's records. */
const stored = ({ bootstrap }: Site, topic: string): Promise<ReadonlyArray<ReadonlyArray<string>>> =>
  Effect.gen(function* () {
    const client = yield* makeKafkaClient({ bootstrap })
    const ranges = yield* rangesOf(client, topic)
    const contents = ranges.map((): Array<string> => [])
    yield* scan(client, ranges, (record, { partition }) => contents[partition]!.push(contentOf(record)))
    return contents
  }).pipe(Effect.scoped, Effect.runPromise)

async function resends(site: Site): Promise<void> {
  const topic = "resent"
  await site.admin.createTopic({ topic, partitions: 3, replicationFactor: 3 })
  const headers = [
    { key: "via", value: Buffer.from("a") },
    { key: "via", value: Buffer.from([0xff, 0]) },
    { key: "via", value: null },
    { key: "", keyBytes: Buffer.from([0xfe]), value: Buffer.alloc(0) }
  ]
  const records = [
    { key: Buffer.from([0x80, 0, 1]), value: Buffer.from([0, 0, 0, 0, 7, 2, 97]), headers },
    { key: Buffer.alloc(0), value: null },
    // As base64, this value would exceed the size of an admin request.
    { key: null, value: randomBytes(900_000) },
    // This value fits into the topic only if it is compressed.
    { key: Buffer.from("\ufefforder-1"), value: Buffer.alloc(2_000_000, "paid ") }
  ]
  await write(site, topic, 2, records)
  const page = await site.open(`topics/${topic}?from=beginning`)
  await expectTexts(page, ".record-headings span", ["Time", "Partition:offset", "Key", "Value"])
  const leftEdges = (selector: string) =>
    page.locator(selector).evaluateAll((all) => all.map((one) => one.getBoundingClientRect().x))
  expect(await leftEdges(".record-headings span")).toEqual(await leftEdges(".records li:first-child > button > *"))
  for (const offset of records.keys()) {
    await toggle(page, `2:${offset}`)
    await click(page, "Resend")
    await submit(page)
    await page.getByText(`The copy was committed at offset ${4 + offset} of partition 2.`).waitFor()
    expect(await page.locator("dialog [type=submit]").isDisabled()).toBe(true)
    if (offset === 0) await expectAccessible(page)
    await click(page, "Close")
    expect(await page.getByRole("button", { name: "Delete key" }).count()).toBe(offset === 2 ? 0 : 1)
    await toggle(page, `2:${offset}`)
  }
  const expected = [[], [], [...records, ...records].map(contentOf)]
  expect(JSON.stringify(await stored(site, topic)) === JSON.stringify(expected)).toBe(true)

  await toggle(page, "2:0")
  await site.admin.deleteRecords({ topic, partition: 2, offset: 1 })
  await click(page, "Resend")
  await submit(page)
  await page.getByText("There is no committed record at offset 0 of resent-2.").waitFor()
  const rest = { topic, partition: 2 }
  await expect(site.admin.resendRecord({ ...rest, offset: 8 })).rejects.toThrow("no committed record")
  await expect(site.admin.resendRecord({ ...rest, offset: 2, tombstone: true })).rejects.toThrow("has no key")
  await expect(site.admin.resendRecord({ ...rest, offset: 1, topicId: "earlier" })).rejects.toThrow("created again")
}

async function deletesKey(site: Site, policy: string, effect: string): Promise<void> {
  const topic = `keys-${policy}`
  await site.admin.createTopic({ topic, partitions: 3, configs: { "cleanup.policy": policy } })
  const key = Buffer.from("alice")
  const schema = { key: "__key_schema_id", value: Buffer.from([0, 0, 0, 0, 99]) }
  const record = { key, value: Buffer.from("Berlin"), headers: [{ key: "trace", value: key }, schema] }
  expect(partitionOfKey(key, 3)).not.toBe(1)
  await write(site, topic, 1, [record])
  const page = await site.open(`topics/${topic}?record=1:0`)
  await click(page, "Delete key")
  await page.getByRole("dialog").getByText(effect).waitFor()
  await expectAccessible(page)
  await submit(page)
  await page.getByRole("link", { name: "offset 1 of partition 1" }).click()
  await page.getByText("The value is null.").waitFor()
  const tombstone = contentOf({ key, value: null, headers: [schema] })
  const elsewhere = policy === "compact" ? [tombstone] : []
  expect(await stored(site, topic)).toEqual([elsewhere, [contentOf(record), tombstone], elsewhere])
}

async function filtersDates({ admin, open }: Site): Promise<void> {
  const topic = "deliveries"
  await admin.createTopic({ topic, partitions: 1 })
  const fields = [
    { name: "day", type: { type: "int", logicalType: "date" } },
    { name: "at", type: ["null", { type: "long", logicalType: "timestamp-micros" }] },
    { name: "note", type: "string" }
  ]
  const subject = `${topic}-value`
  await admin.registerSchema({ subject, schema: JSON.stringify({ type: "record", name: "Delivery", fields }) })
  const values = [
    '{"day":19849,"at":1714979289123456,"note":"door or gate"}',
    '{"day":19850,"at":null,"note":"gate"}',
    '{"day":20089,"at":null,"note":"door"}'
  ]
  await admin.produceWithSchema({ topic, valueSchema: { subject }, records: values.map((value) => ({ value })) })
  const page = await open(`topics/${topic}?from=beginning`)
  await page.getByText('{"day":"2024-05-06","at":"2024-05-06T07:08:09.123456Z",').waitFor()
  await toggle(page, "0:0")
  await expectTexts(page, ".whole pre", [expect.stringContaining('"day": "2024-05-06"')])
  await expectAccessible(page)
  await page.getByLabel("Dates as numbers").check()
  await expectTexts(page, ".whole pre", [expect.stringContaining('"at": 1714979289123456')])
  for (const [filter, ...offsets] of [
    ['value.day == 19849 or value.day == "20089"', 0, 2],
    ['value.day contains "2024"', 0, 1],
    ['value.note contains " or "', 0],
    ['value.day contains "2024" and value.note == "gate"', 1],
    ['value.day >= "2025-01" or value.at == null and value.note == "gate"', 1, 2]
  ] as const) {
    await page.getByLabel("Filter").fill(filter)
    await expectTexts(
      page,
      ".records .offset",
      offsets.map((offset) => `0:${offset}`)
    )
  }
  await expectAccessible(page)
  await page.getByLabel(/^Search/).fill("2025-01-01")
  await page.reload()
  await expectTexts(page, ".records .offset", ["0:2"])
  await click(page, "Export")
  const [file] = await Promise.all([page.waitForEvent("download"), submit(page)])
  expect(JSON.parse(await readFile(await file.path(), "utf8")).value).toEqual(JSON.parse(values[2]!))
  await open(`topics/${topic}?search=door+or+gate`)
  await expectTexts(page, ".records .offset", ["0:0"])
}

async function readsConfigs({ admin, open }: Site): Promise<void> {
  await admin.createTopic({ topic: "tuned", configs: { "segment.bytes": "64MiB", "retention.ms": "3d" } })
  const page = await open("topics/tuned/configs")
  await expectTexts(page, "tbody tr:nth-child(-n+2) td:not(.actions)", [
    ...["retention.ms", "3 days 259200000", "topic"],
    ...["segment.bytes", "64MiB 67108864", "topic"]
  ])
  await page.getByRole("row", { name: /^retention.bytes no limit -1 default/ }).waitFor()
  await expectAccessible(page)
}

async function hidesLibraryTopics({ admin, open }: Site): Promise<void> {
  await admin.createTopic({ topic: "parcels", configs: { "cleanup.policy": "compact,delete" } })
  for (const topic of ["dlq.parcels", "queue.parcels", "queue.wait.parcels"]) await admin.createTopic({ topic })
  const internal = { topic: "queue.wait.parcels", partition: 0 }
  await admin.produce({ topic: internal.topic, records: [{ key: "k", value: "v", partition: 0 }] })
  const page = await open("topics")
  await page.getByLabel("Search topics").fill("parcels")
  await expectTexts(page, "td:is(:first-child, :nth-child(6))", [
    ...["dlq.parcels", "delete", "parcels", "compact, delete", "queue.parcels", "delete"]
  ])
  await page.getByText("3 topics, 1 internal hidden").waitFor()
  await expectAccessible(page)
  await page.getByLabel("Show internal topics").check()
  await page.getByRole("link", { name: internal.topic }).waitFor()
  await page.getByLabel("Show internal topics").uncheck()
  expect((await admin.topics({ search: "parcels", hideInternal: true })).topics).toHaveLength(4)
  await open(`topics/${internal.topic}?record=0:0`)
  await page.getByText("Records of an internal topic cannot be resent.").waitFor()
  await expect(admin.resendRecord({ ...internal, offset: 0, tombstone: true })).rejects.toThrow("is internal")
}

const DEAD_KEYS = '[aria-label="Dead jobs"] .key'

/** Lets every job die once. The result lists the keys of the jobs that have run again. */
async function bury(queue: Awaited<ReturnType<typeof connectQueue>>, topic: string, values: ReadonlyArray<unknown>) {
  const seen = new Set<unknown>()
  const again: Array<unknown> = []
  let ended = 0
  await queue.work(
    topic,
    ({ key }) => {
      if (seen.has(key)) return void again.push(key)
      seen.add(key)
      throw new RejectJob(Number(key) % 2 === 0 ? "The mail server timed out" : "No such mailbox")
    },
    { onError: () => {}, onAcknowledged: () => ended++ }
  )
  for (const [at, value] of values.entries()) {
    await queue.send(topic, value, { key: `${at}` })
    await expect.poll(() => ended, { interval: 5 }).toBe(at + 1)
  }
  return again
}

async function selectsDeadJobs({ admin, bootstrap, open }: Site): Promise<void> {
  await using queue = await connectQueue({ brokers: [bootstrap] })
  const values = [0, 1, 2, 3, 4, 5].map((at) => ({
    to: `user${at}@example.com`,
    text: "Hello! ".repeat(200),
    tail: `end${at}`
  }))
  const again = await bury(queue, "mails", values)
  const page = await open("groups/mails")
  const search = page.getByLabel("Search dead jobs")
  await search.fill("END3")
  await page.getByText("1 of 6 dead jobs matches.").waitFor()
  await page.getByLabel("Select the 1 shown").check()
  await search.fill("timed out")
  await page.getByText("3 of 6 dead jobs match.").waitFor()
  await page.getByLabel("Select the 3 shown").check()
  await page.getByRole("row", { name: "user2@" }).getByRole("checkbox").uncheck()
  await page.locator("button.opens").last().click()
  await expectAccessible(page)
  expect(await page.getByRole("button", { name: "Retry all" }).isDisabled()).toBe(true)
  await click(page, "Retry 2 selected")
  await submit(page)
  await page.getByText("2 jobs will run again.").waitFor()
  await search.fill("")
  await expectTexts(page, DEAD_KEYS, ["1", "2", "3", "5"])
  for (const user of ["user1@", "user5@"]) await page.getByRole("row", { name: user }).getByRole("checkbox").check()
  await click(page, "Discard 2 selected")
  await page.getByText("2 dead jobs of group mails will be discarded").waitFor()
  await expectAccessible(page)
  await applyPlan({ page })
  await expectTexts(page, DEAD_KEYS, ["2", "3"])
  const [first] = (await admin.jobs({ group: "mails" })).dead.jobs
  await expect(admin.redrive({ group: "mails", id: `${first!.id},0:99` })).rejects.toThrow('no dead job "0:99"')
  expect((await admin.jobs({ group: "mails" })).dead.count).toBe(2)
  await expect.poll(() => again.toSorted()).toEqual(["0", "4"])
  await page.locator("button.opens").last().click()
  await page.getByRole("link", { name: "Open the whole dead letter" }).click()
  await expectTexts(page, ".records pre", [expect.stringContaining('"tail": "end3"')])
}

async function dropsStaleSelection({ admin, bootstrap, open }: Site): Promise<void> {
  const buryOne = async (value: string): Promise<string> => {
    await using queue = await connectQueue({ brokers: [bootstrap] })
    await bury(queue, "forms", [value])
    return (await admin.jobs({ group: "forms" })).dead.jobs[0]!.id
  }
  const id = await buryOne("earlier")
  const page = await open("groups/forms")
  await page.getByLabel(`Select job ${id}`).check()
  // A page that saw the topic missing would lose its selection anyway.
  await page.route("**/api/Jobs", (route) => route.abort())
  await admin.deleteTopic({ topic: "dlq.forms" })
  expect(await buryOne("later")).toBe(id)
  await page.unroute("**/api/Jobs")
  expect(await page.getByRole("row", { name: "later" }).getByRole("checkbox").isChecked()).toBe(false)
  expect(await page.getByRole("button", { name: "selected" }).count()).toBe(0)
}

async function qualifiesJobSearch({ bootstrap, open }: Site): Promise<void> {
  await using queue = await connectQueue({ brokers: [bootstrap] })
  await bury(queue, "scans", [...new Array(8).fill("x".repeat(950_000)), "needle"])
  const page = await open("groups/scans")
  await page.getByLabel("Search dead jobs").fill("needle")
  await page.getByText(/^0 of \d dead jobs match. The search has not covered all dead jobs/).waitFor()
  await expectAccessible(page)
  await click(page, "Read further")
  await expectTexts(page, ".searched", ["1 of 9 dead jobs matches."])
}

async function removesOffsets({ admin, open }: Site): Promise<void> {
  const topics = [{ topic: "current" }, { topic: "retired" }]
  for (const { topic } of topics) {
    await admin.createTopic({ topic, partitions: 2 })
    await admin.produce({ topic, records: [{ value: "a", partition: 1 }] })
  }
  await admin.resetGroup({ group: "reports", to: "earliest", topics })
  const page = await open("groups/reports")
  await click(page, "Remove offsets")
  await page.getByLabel("Topic", { exact: true }).selectOption("retired")
  await page.getByText("In retired-1, group reports will lose its offset 0.").waitFor()
  await expectAccessible(page)
  await applyPlan({ page })
  await expectTexts(page, "tbody a", ["current-0", "current-1"])
}

export function taskCases(site: () => Site): void {
  it("names the columns of records, and resends exact bytes to their own partition", () => resends(site()))
  it.for([
    ["compact", "Compaction later removes all earlier records of the key"],
    ["delete", "This topic is not compacted, so the tombstone deletes nothing."]
  ] as const)(
    "says what a tombstone does with the policy %s, and sends it to the key's partition",
    ([policy, effect]) => deletesKey(site(), policy, effect)
  )
  it('shows, searches and filters Avro dates, also with "or", and exports their numbers', () => filtersDates(site()))
  it("shows overrides first, in words and as they are set", () => readsConfigs(site()))
  it("lists cleanup policies, and hides and protects the library's topics", () => hidesLibraryTopics(site()))
  it("searches whole dead jobs, and retries or discards exactly the selected ones", () => selectsDeadJobs(site()))
  it("does not select another job at the offset of a selected one", () => dropsStaleSelection(site()))
  it("says that a search has not covered all dead jobs", () => qualifiesJobSearch(site()))
  it("removes a group's offsets for one topic", () => removesOffsets(site()))
}
