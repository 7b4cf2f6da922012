/**
 * Measures the cost of `--archive` on a local SeaweedFS, with two clusters that take turns.
 *
 *   npm run bench -- archive [cpu requests transactions restore tiered] [--nodes 1] [--megabytes 300] [--rounds 4]
 *     [--record-bytes 100] [--batch-records 100] [--disk-megabytes 500] [--store seaweedfs] [--memory-megabytes N]
 *
 * `tiered` mounts a tmpfs as each node's disk, and so needs root. `--memory-megabytes` tells the nodes that they have a
 * container with that limit.
 */

import assert from "node:assert/strict"
import { execFileSync } from "node:child_process"
import { randomBytes } from "node:crypto"
import { readFileSync } from "node:fs"
import { setTimeout as pause } from "node:timers/promises"
import { parseArgs } from "node:util"
import { type AdminApi, connectAdmin } from "@chronik-effect/admin/promises.ts"
import { fetchOnce, visitBatches } from "@chronik-effect/client/consume/Fetch.ts"
import { produceLane } from "@chronik-effect/client/produce/Produce.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { forEachObject } from "@chronik-effect/transfer/archive/Journal.ts"
import { openStore } from "@chronik-effect/transfer/objects/Open.ts"
import { Effect } from "effect"
import { startFailingProxy } from "../../packages/transfer/test/objects/FailingProxy.ts"
import { REAL_SERVERS, startRealServer } from "../../packages/transfer/test/objects/RealServers.ts"
import { ask } from "../durability/cluster/Cluster.ts"
import { quantile } from "../durability/cluster/Outages.ts"
import { TransactionalProcessor } from "../durability/cluster/TransactionalProcessor.ts"
import useBundle from "../support/bundleSetup.ts"
import { Nodes } from "../support/cluster/Nodes.ts"
import { atLeader } from "../support/OnePartition.ts"
import { cpuMs, mainThreadMs, untilIdle } from "./Host.ts"
import { median } from "./Numbers.ts"

const TOPIC = "orders"
const PARTITIONS = 12
/** Short turns expose both clusters to the same changes in the speed of the host. */
const TURNS = 4
const IN_FLIGHT = 5
/** Ten times as many rounds as by default, so that a short run has enough of them. */
const SHORT_LAG = ["--set", "archive.lag.max.ms=1000"]
/** With the short lag, the scrub's first pass would be counted as the requests of an idle node. */
const NO_SCRUB = ["--set", "archive.scrub.bytes.per.second=0"]
const REQUEST_SECONDS = 5
const TRANSACTION_SECONDS = 15

const option = (value: string) => ({ type: "string", default: value }) as const
const {
  values: { store: server, ...values },
  positionals
} = parseArgs({
  allowPositionals: true,
  options: {
    nodes: option("1"),
    megabytes: option("300"),
    store: option("seaweedfs"),
    "disk-megabytes": option("500"),
    "memory-megabytes": { type: "string" },
    rounds: option("4"),
    "record-bytes": option("100"),
    "batch-records": option("100")
  }
})
for (const [name, value] of Object.entries(values))
  assert(/^[1-9]\d*$/.test(value), `--${name} must be a positive integer.`)
const count = Number(values.nodes)
assert(count === 1 || count === 3, "--nodes must be 1 or 3.")
const megabytes = Number(values.megabytes)

const running: Array<Nodes> = []
const mounted: Array<string> = []
const stopAll = (): Promise<unknown> => {
  for (const path of mounted.splice(0)) execFileSync("umount", ["--lazy", path])
  return Promise.all(running.splice(0).map((nodes) => nodes.dispose()))
}
const adminOf = ({ adminAddresses }: Nodes): AdminApi =>
  connectAdmin({ address: adminAddresses[0], timeoutMs: 600_000 })
const pidsOf = ({ processes }: Nodes): ReadonlyArray<number> => processes.map(({ pid }) => pid)
const usedMs = (nodes: Nodes): number => pidsOf(nodes).reduce((sum, pid) => sum + cpuMs(pid)!, 0)
const loopMs = (nodes: Nodes): number => pidsOf(nodes).reduce((sum, pid) => sum + mainThreadMs(pid), 0)
const peakMb = (nodes: Nodes): number => {
  const peaks = pidsOf(nodes).map((pid) =>
    Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))![1])
  )
  return Math.round((Math.max(...peaks) * 1_024) / 1e6)
}

const start = async (args: ReadonlyArray<string>, partitions: number = PARTITIONS, diskMb?: number): Promise<Nodes> => {
  const nodes = await Nodes.make({
    count,
    args,
    links: false,
    admin: true,
    logLevel: "info",
    entry: process.env.TEST_LAUNCHER
  })
  running.push(nodes)
  for (const { dataDir } of diskMb === undefined ? [] : nodes.processes) {
    execFileSync("mount", ["-t", "tmpfs", "-o", `size=${diskMb! * 1e6}`, "tmpfs", dataDir])
    mounted.push(dataDir)
  }
  await nodes.start()
  await nodes.ready()
  if (partitions > 0) await adminOf(nodes).createTopic({ topic: TOPIC, partitions })
  return nodes
}

const batchOf = (records: number): Uint8Array =>
  buildBatch(
    Array.from({ length: records }, () => ({
      timestamp: Date.now(),
      value: randomBytes(Number(values["record-bytes"]))
    }))
  )

/** Sends the batch `times` times to every partition. */
const write = ({ bootstrap }: Nodes, batch: Uint8Array, times: number): Promise<unknown> =>
  ask(
    bootstrap,
    (client) =>
      Effect.flatMap(client.topic(TOPIC), ({ topicId, partitions }) =>
        Effect.forEach(
          partitions,
          (_, partition) =>
            atLeader(client, TOPIC, partition, (connection) =>
              Effect.flatMap(produceLane(connection, { topic: TOPIC, topicId, partition }, -1, 30_000), (lane) =>
                Effect.forEach(Array.from({ length: times }), () => lane.produce(batch), {
                  concurrency: IN_FLIGHT,
                  discard: true
                })
              )
            ),
          { concurrency: "unbounded" }
        )
      ),
    600_000
  )

const fill = (nodes: Nodes, sizeMb: number): Promise<unknown> => {
  const batch = batchOf(Number(values["batch-records"]))
  return write(nodes, batch, Math.round((sizeMb * 1e6) / batch.length / PARTITIONS))
}

/** A round lasts until the archive has caught up and the nodes are idle. Round 0 is a warm-up. */
async function cpu(): Promise<void> {
  const [plain, archived] = await Promise.all([start([]), start(["--archive", store.location("cpu")])])
  const clocks = Object.entries({ "event-loop time": loopMs, "process time": usedMs }).map(([name, read]) => ({
    name,
    read,
    rounds: [] as Array<{ readonly without: number; readonly added: number }>
  }))
  for (let round = 0; round <= Number(values.rounds); round++) {
    const both = round % 2 === 0 ? [plain, archived] : [archived, plain]
    const before = clocks.map(({ read }) => ({ plainMs: read(plain), archivedMs: read(archived) }))
    for (let turn = 0; turn < TURNS; turn++) for (const nodes of both) await fill(nodes, megabytes / TURNS)
    await adminOf(archived).syncArchive()
    await untilIdle(both.flatMap(pidsOf))
    if (round === 0) continue
    for (const [i, { name, read, rounds }] of clocks.entries()) {
      const without = read(plain) - before[i]!.plainMs
      const added = read(archived) - before[i]!.archivedMs - without
      rounds.push({ without, added })
      console.log(
        `${name} for ${megabytes} MB: ${Math.round(without)} ms, and the archive adds ${Math.round(added)} ms`
      )
    }
  }
  for (const { name, rounds } of clocks) {
    const percent = Math.round(100 * median(rounds.map(({ without, added }) => added / without)))
    const secondsPerGb = median(rounds.map(({ added }) => added / megabytes))
    console.log(`median extra ${name}: ${percent}% (${secondsPerGb.toFixed(2)} s per GB)`)
  }
  console.log(`peak memory of a node: ${peakMb(plain)} MB without, ${peakMb(archived)} MB with the archive`)
}

async function requests(): Promise<void> {
  for (const partitions of [10, 1_000]) {
    const proxy = await startFailingProxy(store, { seed: 1, rate: 0 })
    const location = proxy.location(`requests-${partitions}`)
    const nodes = await start(["--archive", location, ...SHORT_LAG, ...NO_SCRUB], partitions)
    const counted = async (step?: () => Promise<unknown>): Promise<number> => {
      await adminOf(nodes).syncArchive()
      const [before, endMs] = [proxy.counts.none!, performance.now() + REQUEST_SECONDS * 1_000]
      while (performance.now() < endMs) await Promise.all([step?.(), pause(200)])
      return proxy.counts.none! - before
    }
    const busy = await counted(() => write(nodes, batchOf(1), 1))
    console.log(
      `requests in ${REQUEST_SECONDS} s with ${partitions} partitions: ${busy} with writes to all, ${await counted()} when idle`
    )
    await stopAll()
    await proxy.close()
  }
}

/** Both clusters run at once, so that the store's CPU time delays them alike. */
async function transactions(): Promise<void> {
  const both = await Promise.all([start([]), start(["--archive", store.location("transactions"), ...SHORT_LAG])])
  const entries = [0, 1, 2].map((partition) => ({ partition, value: "booking" }))
  const account = { group: "bank", input: { topic: TOPIC, partition: 0 }, output: TOPIC }
  const measure = Effect.fnUntraced(function* ({ bootstrap }: Nodes, i: number) {
    const teller = yield* TransactionalProcessor.begin(bootstrap, "teller", account)
    const times: Array<number> = []
    for (const endMs = performance.now() + TRANSACTION_SECONDS * 1_000; performance.now() < endMs;) {
      const beganMs = performance.now()
      yield* teller.book(entries, 0, true)
      times.push(performance.now() - beganMs)
    }
    const warm = times.slice(times.length >> 2)
    const [p50, p99, max] = [0.5, 0.99, 1].map((part) => quantile(warm, part).toFixed(1))
    console.log(
      `${warm.length} transactions ${i === 0 ? "without" : "with"} the archive: p50 ${p50} ms, p99 ${p99} ms, max ${max} ms`
    )
  })
  await Effect.runPromise(Effect.scoped(Effect.forEach(both, measure, { concurrency: 2 })))
}

/** Reads every object, one at a time, and returns their total size. */
const download = Effect.fnUntraced(function* (location: string) {
  const objects = yield* openStore(location, store.environment)
  const keys: Array<string> = []
  yield* forEachObject(objects, "", undefined, (key) => void keys.push(key))
  let bytes = 0
  for (const key of keys) bytes += (yield* objects.get(key)).length
  return bytes
}, Effect.scoped)

async function restore(): Promise<void> {
  const location = store.location("restore")
  const source = await start(["--archive", location])
  await fill(source, megabytes)
  await adminOf(source).syncArchive()
  await stopAll()
  await untilIdle([store.pid!])
  const rateOf = async (work: () => Promise<unknown>): Promise<number> => {
    const beganMs = performance.now()
    await work()
    return Math.round((megabytes * 1_000) / (performance.now() - beganMs))
  }
  for (let round = 0; round < Number(values.rounds); round++) {
    const plain = await rateOf(() => Effect.runPromise(download(location)))
    const restored = await rateOf(() => start(["--restore-from", location, "--archive", "off"], 0))
    console.log(`download ${plain} MB/s; start with a restore ${restored} MB/s, peak memory ${peakMb(running[0]!)} MB`)
    await stopAll()
  }
}

/** Reads a partition to its end, checks its offsets and checksums, and returns its size. */
const readWhole = ({ bootstrap }: Nodes, partition: number): Promise<number> =>
  ask(
    bootstrap,
    Effect.fnUntraced(function* (client) {
      const { topicId } = yield* client.topic(TOPIC)
      const from = { topic: TOPIC, topicId, partition, maxBytes: 1 << 20, minBytes: 1, maxWaitMs: 500 }
      let [offset, bytes] = [0, 0]
      while (true) {
        const fetched = yield* atLeader(client, TOPIC, partition, (leader) => fetchOnce(leader, { ...from, offset }))
        const next = visitBatches(fetched, offset, (batches, pos) => {
          assert.equal(RecordBatch.baseOffset(batches, pos), offset)
          offset = RecordBatch.endOffset(batches, pos)
          return undefined
        })
        assert.equal(next, offset)
        bytes += fetched.records.length
        if (offset === fetched.highWatermark) return bytes
      }
    }),
    600_000
  )

async function tiered(): Promise<void> {
  const [location, diskMb] = [store.location("tiered"), Number(values["disk-megabytes"])]
  const nodes = await start(["--archive", location], 0, diskMb)
  const configs = {
    "remote.storage.enable": "true",
    "local.retention.bytes": "0",
    "segment.bytes": String(8 << 20)
  }
  await adminOf(nodes).createTopic({ topic: TOPIC, partitions: PARTITIONS, configs })
  const measure = async (what: string, work: () => Promise<number>): Promise<number> => {
    const [beganMs, beforeMs] = [performance.now(), usedMs(nodes)]
    const sizeMb = Math.round((await work()) / 1e6)
    const rate = Math.round((sizeMb * 1_000) / (performance.now() - beganMs))
    console.log(
      `${what}: ${sizeMb} MB at ${rate} MB/s, node CPU time ${usedMs(nodes) - beforeMs} ms, peak memory ${peakMb(nodes)} MB`
    )
    return rate
  }
  await measure(`write through a disk of ${diskMb} MB`, async () => {
    for (let step = 0; step < 100; step++) {
      await fill(nodes, diskMb / 10)
      // The archive never slows a producer down, so this one must not outrun it.
      await adminOf(nodes).syncArchive()
    }
    return diskMb * 1e7
  })
  await untilIdle([store.pid!])
  const partitions = Array.from({ length: PARTITIONS }, (_, partition) =>
    Effect.promise(() => readWhole(nodes, partition))
  )
  for (let round = 0; round < Number(values.rounds); round++) {
    const plain = await measure("plain download", () => Effect.runPromise(download(location)))
    for (const concurrency of [1, PARTITIONS]) {
      const read = async () =>
        (await Effect.runPromise(Effect.all(partitions, { concurrency }))).reduce((a, b) => a + b)
      console.log(`  ratio ${((await measure(`cold read, ${concurrency} at a time`, read)) / plain).toFixed(2)}`)
    }
  }
}

const PARTS: Readonly<Record<string, () => Promise<void>>> = { cpu, requests, transactions, restore, tiered }
const parts = (positionals.length > 0 ? positionals : Object.keys(PARTS)).map(
  (name) => PARTS[name] ?? assert.fail(`Unknown part "${name}". Choose from ${Object.keys(PARTS).join(", ")}.`)
)
process.on("exit", useBundle())
const store = await startRealServer(
  REAL_SERVERS.find((one) => one === server) ?? assert.fail(`--store must be one of ${REAL_SERVERS.join(", ")}.`)
)
Object.assign(process.env, store.environment)
if (values["memory-megabytes"] !== undefined)
  process.env.NODE_OPTIONS = `--import=data:text/javascript,process.constrainedMemory=()=>${values["memory-megabytes"]}e6`
try {
  for (const part of parts) await part().finally(stopAll)
} finally {
  await store.close()
}
