/** Runs `bench --shared-producer` against real brokers, and compares its report with their requests and logs. */
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { afterAll, afterEach, beforeEach, expect, it, vi } from "vitest"
import { commandLine } from "../../../../../test/support/CommandLine.ts"
import { freePort } from "../../../../../test/support/Ports.ts"
import { Site } from "../../../../../test/support/Site.ts"
import { Meter } from "../../../src/commands/bench/Meter.ts"

const broker = await startBroker({ port: await freePort() })
afterAll(() => broker.close())
beforeEach(() => broker.reset())
afterEach(() => vi.restoreAllMocks())

const RECORDS = 192
const { done } = Meter.prototype

/** The measurement ends after `RECORDS` records, however slow the host is. */
async function bench(flags: string, bootstrap = broker.bootstrap) {
  let count = 0
  vi.spyOn(Meter.prototype, "done").mockImplementation(function (this: Meter, ...args) {
    done.apply(this, args)
    if (++count === RECORDS) Object.assign(this, { endMs: args[1] })
  })
  const line = `bench -b ${bootstrap} -d 600 --warm-up 0 -q --json - ${flags}`
  const { code, stdout, stderr } = await commandLine(...line.split(" "))
  expect(stdout, stderr).not.toBe("")
  const { plan, runs } = JSON.parse(stdout)
  return { code, stderr, plan, ...runs[0] }
}

const produced = () => broker.requests({ api: "Produce" })
const senderOf = ({ valueBytes }: { valueBytes: Uint8Array | null }): number => Buffer.from(valueBytes!).readInt32BE(4)

it("shares batches and requests among senders, and stores every acknowledged record", async () => {
  await commandLine("topic", "create", "load", "-p", "16", "-b", broker.bootstrap)
  const result = await bench("--shared-producer --topic load")
  expect(produced()[0]!.batches.map(({ records }) => records.map(senderOf))).toEqual(
    Array.from({ length: 16 }, (_, p) => [p, p + 16, p + 32, p + 48])
  )
  // A batch has a header of 61 bytes, and a record adds 9 bytes to its value.
  expect(result).toMatchObject({ code: 0, records: RECORDS, requests: 3, bytes: 3 * 16 * 61 + RECORDS * 1_033 })
  const sent = produced().flatMap(({ batches }) => batches.flatMap(({ records }) => records))
  const stored = await broker.topic("load").records()
  expect(stored.map(({ value }) => value).sort()).toEqual(sent.map(({ value }) => value).sort())
  expect(result.check).toMatchObject({ ok: true, confirmed: stored.length, read: stored.length })
})

it("sends each record to its leader in a cluster", async () => {
  await using site = new Site()
  await site.startCluster()
  // Each node leads one partition, so each request has the records of four senders.
  const result = await bench("--shared-producer --idempotent -n 12 -p 3 -r 3", site.node().bootstrap)
  expect(result).toMatchObject({ code: 0, records: RECORDS, requests: RECORDS / 4, check: { ok: true } })
})

it.each<[string, object]>([
  ["--acks 1", { request: { acks: 1 } }],
  ["--compression gzip", { batches: [{ compression: "gzip" }] }],
  ["--idempotent -n 100", { batches: [{ producerEpoch: 0, records: { length: 15 } }] }],
  ["--key fixed:a -n 2", { batches: [{ records: [{ key: "a" }, { key: "a" }] }] }],
  ["--record-size 20000", { batches: [{ records: { length: 1 } }] }],
  ["--mode round-trip --rate 2000", { request: { acks: -1 } }]
])("obeys %s", async (flags, request) => {
  expect(await bench(`--shared-producer -p 1 ${flags}`)).toMatchObject({ code: 0, check: { ok: true } })
  expect(produced()[0]).toMatchObject(request)
})

it("counts an error for each record of a rejected batch, and for no other record of its request", async () => {
  broker.faults.on("Produce", { partition: 3 }).times(1).error("NOT_ENOUGH_REPLICAS")
  const result = await bench("--shared-producer")
  expect(result).toMatchObject({
    code: 1,
    errors: 4,
    check: { ok: true, unconfirmed: 4, read: result.check.confirmed }
  })
  expect(result.stderr).toMatch(/4 × Producing to \S+-3\b/)
})

it("fails the sent and the waiting records of a closed connection", async () => {
  broker.faults.on("Produce").disconnect()
  const result = await bench("--shared-producer -p 1 -n 200")
  expect(result).toMatchObject({ code: 1, errors: 200, records: 0, check: { confirmed: 0, unconfirmed: 200 } })
  expect(result.stderr).toContain("is closed")
})

it("reports and verifies a round trip whose consumer loses its connection", async () => {
  broker.faults.on("Fetch").times(1).disconnect()
  const result = await bench("--shared-producer -p 1 --mode round-trip")
  expect(result).toMatchObject({ code: 1, check: { ok: true }, stderr: expect.stringContaining("is closed") })
})

it("counts the records of a fixed rate that a closed connection cannot send", async () => {
  broker.faults.on("Produce", { partition: 0 }).disconnect()
  const { stderr, plan } = await bench("-p 2 -n 2 --rate 200")
  expect(stderr).toContain("were not sent because their connection had closed")
  expect(plan).not.toHaveProperty("sharedProducer")
})

it.each([
  ["--acks", "0", "requires --acks all or 1"],
  ["--batch-size", "2", "forms its own batches"],
  ["--mode", "produce,consume", "does not apply to --mode consume"],
  ["--mode", "metadata", "does not apply to --mode metadata"]
])("rejects %s %s", async (flag, value, reason) => {
  const result = await commandLine("bench", "-b", broker.bootstrap, "--shared-producer", flag, value)
  expect(result).toMatchObject({ code: 2, stderr: expect.stringContaining(reason) })
})
