/** Every reader that stops at an open transaction says so. */

import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { startEmbedded } from "@chronik-effect/embedded/index.ts"
import { afterAll, expect, it, onTestFinished, vi } from "vitest"
import { commandLine } from "../../../../../test/support/CommandLine.ts"
import { Peer } from "../../../../../test/support/raw/Peer.ts"
import { createTopic } from "../../../../../test/support/raw/Requests.ts"
import { TransactionClient } from "../../../../../test/support/raw/TransactionClient.ts"

const broker = await startEmbedded({ adminPort: 0 })
const admin = connectAdmin({ address: broker.admin })
const peer = await Peer.connect(broker.port)
afterAll(async () => {
  peer.end()
  await broker.close()
})

/** Partition 1 gets a record, an open transaction and another record. */
async function openTransaction(
  topic: Awaited<ReturnType<typeof createTopic>>,
  name: string
): Promise<TransactionClient> {
  const producer = new TransactionClient(peer, name, 2)
  await producer.initialize(900_000)
  await admin.produce({ topic: name, records: [{ value: "first", partition: 1 }] })
  await producer.send(topic, "open", 1)
  await admin.produce({ topic: name, records: [{ value: "paid", partition: 1 }] })
  return producer
}

const withOpenTransaction = async (name: string): Promise<TransactionClient> =>
  openTransaction(await createTopic(peer, name, {}, 2), name)

await withOpenTransaction("ledger")
const HIDDEN = "hides 2 offsets of ledger-1, from offset 1 on"
const consume = (flags: string) => commandLine(...`consume ledger ${flags}`.trim().split(" "), "-b", broker.bootstrap)

it.each(["", "--partition 1", "--from -5", "--count 2", "--group readers"])(
  "consume %s exits with 3",
  async (flags) => {
    const { code, stdout, stderr } = await consume(`--timeout 2s ${flags}`)
    expect({ code, stdout }).toEqual({ code: 3, stdout: "first\n" })
    expect(stderr).toContain(HIDDEN)
    expect(stderr).toContain("--isolation-level read_uncommitted")
  }
)

it("consume --json prints the reason on stderr, and only records on stdout", async () => {
  const { stdout, stderr } = await consume("--json --timeout 2s")
  expect(JSON.parse(stdout).value).toBe("first")
  expect(JSON.parse(stderr.trim().split("\n").at(-1)!).findings).toMatchObject([
    { level: "unknown", reason: { _tag: "open-transaction", topic: "ledger", partition: 1, hiddenOffsets: 2 } }
  ])
})

it.each([
  ["--isolation-level read_uncommitted", "first\nopen\npaid\n"],
  ["--partition 0", ""],
  ["--count 1", "first\n"]
])("consume %s is complete, and does not warn", async (flags, stdout) => {
  expect(await consume(flags)).toEqual({ code: 0, stdout, stderr: "" })
})

it.each([
  ["read_committed", "first\n", true],
  ["read_uncommitted", "first\nopen\npaid\n", false]
])("consume --share warns only if the group stops there (%s)", async (level, printed, warns) => {
  await admin.alterConfigs({ kind: "group", name: level, set: { "share.isolation.level": level } })
  await admin.resetGroup({ group: level, topics: [{ topic: "ledger" }], to: "earliest", share: true })
  const { stdout, stderr } = await consume(`--share --group ${level}`)
  expect([stdout, stderr.includes(HIDDEN)]).toEqual([printed, warns])
})

it("group jobs does not count a part of the dead jobs as all", async () => {
  await admin.resetGroup({ group: "mailer", topics: [{ topic: "ledger" }], to: "latest", share: true })
  const findings = [{ reason: { _tag: "open-transaction", topic: "ledger" } }]
  const jobs = await admin.jobs({ group: "mailer", deadLetter: "ledger" })
  expect(jobs).toMatchObject({ dead: { isComplete: false }, findings })
  const { stderr } = await commandLine("group", "jobs", "mailer", "--dead-letter", "ledger", "-b", broker.bootstrap)
  expect(stderr).toContain(HIDDEN)
})

it("group jobs says that an open transaction hides waiting jobs", async () => {
  await admin.createTopic({ topic: "mails" })
  await admin.resetGroup({ group: "sender", topics: [{ topic: "mails" }], to: "latest", share: true })
  const topic = waitTopicOf("mails")
  const producer = await withOpenTransaction(topic)
  expect((await admin.jobs({ group: "sender" })).findings).toMatchObject([
    { reason: { _tag: "open-transaction", topic, hiddenOffsets: 2 } }
  ])
  await producer.end(false)
  await expect.poll(() => admin.jobs({ group: "sender" })).not.toHaveProperty("findings")
})

it("consume reads past a transaction that ends, and does not wait for a later one", async () => {
  const topic = await createTopic(peer, "busy", {}, 2)
  const producer = await openTransaction(topic, "busy")
  const reading = commandLine("consume", "busy", "-b", broker.bootstrap)
  const written = vi.spyOn(process.stdout, "write")
  await expect
    .poll(() => written.mock.calls.map(([data]) => Buffer.from(data)).join(), { timeout: 30_000 })
    .toContain("first")
  const later = new TransactionClient(peer, "later", 2)
  await later.initialize(900_000)
  await later.send(topic, "later", 1)
  await producer.end(true)
  expect(await reading).toEqual({ code: 0, stdout: "first\nopen\npaid\n", stderr: "" })
})

it("consume --follow says what it waits for", async () => {
  const producer = await withOpenTransaction("followed")
  const following = commandLine(..."consume followed -f -n 3 --timeout 2s -b".split(" "), broker.bootstrap)
  const written = vi.spyOn(process.stderr, "write")
  await expect.poll(() => written.mock.calls.join(), { timeout: 30_000 }).toContain("hides 2 offsets of followed-1")
  await producer.end(true)
  expect(await following).toMatchObject({ code: 0, stdout: "first\nopen\npaid\n" })
})

it("the admin client has a finding, and warns at the end of a search, until the transaction ends", async () => {
  const producer = await withOpenTransaction("books")
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {})
  onTestFinished(() => warn.mockRestore())
  const search = async () => {
    const found: Array<unknown> = []
    for await (const record of admin.records({ topic: "books", search: "paid" })) found.push(record)
    return found
  }
  expect((await admin.recordRanges({ topic: "books" })).findings).toMatchObject([
    {
      level: "unknown",
      reason: { _tag: "open-transaction", topic: "books", partition: 1, offset: 1, hiddenOffsets: 2 }
    }
  ])
  expect(await search()).toEqual([])
  expect(warn).toHaveBeenCalledExactlyOnceWith(expect.stringContaining("hides 2 offsets of books-1"))
  await producer.end(false)
  await expect.poll(() => admin.recordRanges({ topic: "books" })).not.toHaveProperty("findings")
  expect(await search()).toMatchObject([{ value: "paid" }])
  expect(warn).toHaveBeenCalledOnce()
})

it("a transaction that hides only its own record has a finding", async () => {
  const topic = await createTopic(peer, "single")
  const producer = new TransactionClient(peer, "single", 2)
  await producer.initialize(900_000)
  await producer.send(topic, "open")
  expect((await admin.recordRanges({ topic: "single" })).findings).toMatchObject([
    { reason: { _tag: "open-transaction", offset: 0, hiddenOffsets: 1 } }
  ])
})
