/** The spans of a running node: its background work, and requests that only the flight recorder sees. */
import { expect, it, onTestFinished } from "vitest"
import { Peer } from "../../../../test/support/raw/Peer.ts"
import { batchOf, createTopic, fetchOne, produce } from "../../../../test/support/raw/Requests.ts"
import { startNode } from "../../../../test/support/Site.ts"
import { AlterClientQuotasApi } from "../../../core/src/protocol/messages/49_AlterClientQuotas.ts"
import { buildBatch } from "../../../core/src/record/BatchBuilder.ts"
import { SpanLog } from "./SpanLog.ts"

/** Starts a node whose WAL segments hold 256 KiB. */
const start = async (config: Record<string, string> = {}) => {
  const log = new SpanLog()
  const wal = { chunkBytes: 64 * 1024, segmentChunks: 4, blockBytesMax: 64 * 1024, pendingBytesMax: 128 * 1024 }
  const node = await startNode({ config, observer: log.observer, platform: { wal } })
  const peer = await Peer.connect(node.port)
  onTestFinished(() => {
    peer.end()
    return node.close()
  })
  return { log, peer, port: node.port }
}

it("has spans for flushes, checkpoints, compaction and retention, outside the trace of any request", async () => {
  const { log, peer } = await start({ "log.cleaner.backoff.ms": "20", "log.retention.check.interval.ms": "20" })
  const topic = await createTopic(peer, "prices", { "cleanup.policy": "compact", "segment.bytes": "1048576" })
  for (let i = 0; i < 80; i++) await produce(peer, topic, batchOf(["x".repeat(30_000)]))
  const WORK = ["wal flush", "checkpoint", "log compaction", "log retention"]
  await expect.poll(() => WORK.filter((name) => log.named(name).length === 0)).toEqual([])
  const [compaction] = log.named("log compaction")
  expect(compaction!.attributes.get("messaging.destination.name")).toBe("prices")
  expect(compaction!.attributes.get("chronik.bytes_read")).toBeGreaterThan(0)
  const requests = new Set(log.spans.filter(({ kind }) => kind === "server").map(({ traceId }) => traceId))
  expect(WORK.flatMap((name) => log.named(name)).filter(({ traceId }) => requests.has(traceId))).toEqual([])
})

it("exports a request that began before the previous export", async () => {
  const { log, peer, port } = await start()
  const [quiet, other] = [await createTopic(peer, "quiet"), await createTopic(peer, "other")]
  const consumer = await Peer.connect(port)
  const fetched = fetchOne(consumer, quiet, { maxWaitMs: 100_000, minBytes: 1 })
  await produce(peer, other, batchOf(["x"]))
  await expect.poll(() => log.named("Produce other")).toHaveLength(1)
  await produce(peer, quiet, batchOf(["x"]))
  await fetched
  consumer.end()
  await expect.poll(() => log.spans.filter(({ name }) => name.startsWith("Fetch"))).toHaveLength(1)
})

it("exports a throttled request once, and its throttle time as a separate span", async () => {
  const { log, peer } = await start()
  const topic = await createTopic(peer, "orders")
  const ops = [{ key: "producer_byte_rate", value: 2_500, remove: false }]
  await peer.call(AlterClientQuotasApi, 1, { entries: [{ entity: [{ entityType: "user", entityName: null }], ops }] })
  await produce(peer, topic, batchOf(["x".repeat(28_000)]))
  await expect.poll(() => log.named("wait after response")).toHaveLength(1)
  expect(log.named("Produce orders")).toHaveLength(1)
  expect(log.named("wait after response")[0]!.attributes.get("chronik.cause")).toContain("producer_byte_rate")
})

it("puts the throttle time into the trace of each record", async () => {
  const { log, peer } = await start()
  const topic = await createTopic(peer, "orders")
  const ops = [{ key: "producer_byte_rate", value: 2_500, remove: false }]
  await peer.call(AlterClientQuotasApi, 1, { entries: [{ entity: [{ entityType: "user", entityName: null }], ops }] })
  const traceIds = ["a".repeat(32), "b".repeat(32)]
  const records = traceIds.map((id) => ({
    timestamp: Date.now(),
    value: new Uint8Array(14_000),
    headers: [{ key: "traceparent", value: Buffer.from(`00-${id}-${"c".repeat(16)}-01`) }]
  }))
  await produce(peer, topic, buildBatch(records))
  await expect.poll(() => log.named("throttle").map(({ traceId }) => traceId)).toEqual(traceIds)
})
