/** Runs a node with 256 MiB on a synthetic tier, checks what it serves, and measures it. Needs Linux. */

import assert from "node:assert/strict"
import { readFileSync } from "node:fs"
import { type AdminApi, connectAdmin } from "@chronik-effect/admin/promises.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { BrokerProcess, freePort, temporaryDirectory } from "../../support/BrokerProcess.ts"
import { Peer } from "../../support/raw/Peer.ts"
import { batchesIn, batchOf, fetchOne, produce } from "../../support/raw/Requests.ts"
import { eventually } from "../../support/Until.ts"
import type { SyntheticSite } from "./SyntheticSite.ts"
import { BATCH_RECORDS } from "./SyntheticTier.ts"

/** V8 chooses this semi-space on a host with 256 MiB, but does not see the replaced function. */
export const SMALL_HOST =
  "--max-old-space-size=192 --max-semi-space-size=2 --import=data:text/javascript,process.constrainedMemory=()=>2**28"
/** The short lag starts the sweep and the scrub early, and the rate lets the scrub pass its first pages. */
const BUSY = [
  "--unsafe-no-fsync",
  "--set",
  "archive.lag.max.ms=2000",
  "--set",
  "archive.scrub.bytes.per.second=30000000"
]
const READERS = 4
const WAIT_MS = 60_000
/** Its multiples spread evenly over any range. */
const GOLDEN_RATIO = (Math.sqrt(5) - 1) / 2

export interface Load {
  /** Each round writes to every partition, waits for a point, and reads this many offsets. */
  readonly rounds: number
  readonly reads: number
}

const mibOf = ({ pid }: BrokerProcess, field: string): number =>
  Math.ceil(Number(new RegExp(`${field}:\\s+(\\d+)`).exec(readFileSync(`/proc/${pid}/status`, "utf8"))![1]) / 1_024)

export const peakMibOf = (node: BrokerProcess): number => mibOf(node, "VmHWM")

/** Only the scrub reads several extents of an old pack at once. */
const hasScrubbed = ({ server }: SyntheticSite): boolean =>
  server.requests.some(({ url, headers }) => url?.includes("/packs/000000001/") && headers.range === "bytes=0-2097151")

/** Reads the `index`th offset of a sequence that covers the tier, and then finds it by its time. */
const readOne = async (peer: Peer, { tier, topic }: SyntheticSite, index: number): Promise<void> => {
  const [partition, offset] = [index % tier.partitions, Math.floor(((index * GOLDEN_RATIO) % 1) * tier.endOffset)]
  const [base, timestamp] = [offset - (offset % BATCH_RECORDS), tier.timestampAt(offset)]
  const [batch] = batchesIn(await fetchOne(peer, topic, { partition, offset, maxWaitMs: WAIT_MS }))
  assert.deepEqual(batch && [RecordBatch.baseOffset(batch, 0), RecordBatch.maxTimestamp(batch, 0)], [base, timestamp])
  const topics = [{ name: topic.name, partitions: [{ partitionIndex: partition, timestamp }] }]
  const found = await peer.call(ListOffsetsApi, 7, { replicaId: -1, topics })
  assert.equal(found.topics[0]!.partitions[0]!.offset, base)
}

const readMany = (port: number, site: SyntheticSite, first: number, count: number): Promise<unknown> =>
  Promise.all(
    Array.from({ length: READERS }, async (_, reader) => {
      using peer = await Peer.connect(port)
      for (let index = reader; index < count; index += READERS) await readOne(peer, site, first + index)
    })
  )

const writeAll = async (port: number, { tier, topic }: SyntheticSite, round: number): Promise<void> => {
  using peer = await Peer.connect(port)
  const batch = batchOf(["x".repeat(5_000)])
  for (let partition = 0; partition < tier.partitions; partition++)
    assert.equal((await produce(peer, topic, batch, { partition })).baseOffset, tier.endOffset + round)
}

const withSmallNode = async <A>(
  dataDir: string,
  flags: ReadonlyArray<string>,
  use: (node: BrokerProcess, admin: AdminApi) => Promise<A>
): Promise<A> => {
  const [port, adminPort] = [await freePort(), await freePort()]
  const args = [...flags, "--admin-port", String(adminPort)]
  const node = new BrokerProcess({ port, dataDir, args, entry: process.env.TEST_LAUNCHER })
  const admin = connectAdmin({ address: `127.0.0.1:${adminPort}`, timeoutMs: 10 * WAIT_MS })
  const options = process.env.NODE_OPTIONS ?? ""
  process.env.NODE_OPTIONS = `${SMALL_HOST} ${options}`
  try {
    return await use(node, admin)
  } catch (cause) {
    throw new Error(`The node's log ends with:\n${node.output.slice(-2_000)}`, { cause })
  } finally {
    process.env.NODE_OPTIONS = options
    await node.dispose()
  }
}

/** The tier must have an orphan. The last round follows the sweep, and runs beside the scrub. */
export const measureSmallNode = (site: SyntheticSite, { rounds, reads }: Load) =>
  withSmallNode(site.dataDir, ["--archive", site.location, ...BUSY], async (node, admin) => {
    const [{ server }, { port }] = [site, node]
    const startedMs = performance.now()
    await node.start()
    await readMany(port, site, 1, 1)
    const firstReadMs = performance.now() - startedMs
    for (let round = 0; round < rounds; round++) {
      if (round === rounds - 1)
        await eventually("a sweep and a scrub", () => site.bucket.deleted.size > 0 && hasScrubbed(site), 200)
      await writeAll(port, site, round)
      await Promise.all([admin.syncArchive(), readMany(port, site, round * reads, reads)])
    }
    const status = await admin.syncArchive()
    const checkpoint = [...server.objects].findLast(([key]) => key.includes("/checkpoints/"))![1]
    const { readyMs } = node
    return {
      readyMs,
      firstReadMs,
      peakMib: peakMibOf(node),
      fileMib: mibOf(node, "RssFile"),
      checkpointBytes: checkpoint.length,
      status
    }
  })

/** Restores a new node into the site's archive. The site's own node must not have run. */
export const measureRestore = (site: SyntheticSite, { reads }: Load) => {
  const { server, location } = site
  return withSmallNode(
    temporaryDirectory(),
    ["--restore-from", location, "--archive", location],
    async (node, admin) => {
      const [startedMs, before] = [performance.now(), server.requests.length]
      await node.start()
      await eventually("the restore", () => node.output.includes("Restored the point") || !node.running)
      using peer = await Peer.connect(node.port)
      const { topics } = await peer.call(MetadataApi, 12, { topics: [{ name: site.topic.name }] })
      const topic = { ...site.topic, topicId: topics[0]!.topicId }
      assert.equal((await produce(peer, topic, batchOf(["new"]))).baseOffset, site.tier.endOffset)
      const [firstWriteMs, requests] = [performance.now() - startedMs, server.requests.length - before]
      await readMany(node.port, { ...site, topic }, 0, reads)
      await admin.syncArchive()
      return { firstWriteMs, requests, peakMib: peakMibOf(node) }
    }
  )
}
