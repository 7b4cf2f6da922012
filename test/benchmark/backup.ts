/**
 * Backs up and restores a large topic with the real commands, and compares every record.
 *
 *   npm run bench -- backup [--megabytes 2000] [--interrupt]
 *
 * The records have binary keys, values and headers. They are written in transactions, and every tenth transaction is
 * aborted. With `--interrupt`, each command is stopped by SIGKILL and by SIGINT, and then resumed. The run needs free
 * disk space of four times the topic's size.
 */

import assert from "node:assert/strict"
import { spawn } from "node:child_process"
import { createHash, type Hash, randomBytes } from "node:crypto"
import { once } from "node:events"
import { rmSync, statSync } from "node:fs"
import { join } from "node:path"
import { setTimeout } from "node:timers/promises"
import { parseArgs } from "node:util"
import { groupOffsets, setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import * as Admin from "@chronik-effect/client/admin/TopicAdmin.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { readPage } from "@chronik-effect/client/jobs/Pages.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { buildBatch, type RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect } from "effect"
import { BrokerProcess, temporaryDirectory } from "../support/BrokerProcess.ts"
import { lastStableOffset } from "../support/Offsets.ts"
import { Peer } from "../support/raw/Peer.ts"
import { createTopic, produceRequest } from "../support/raw/Requests.ts"
import { TransactionClient } from "../support/raw/TransactionClient.ts"

const LAUNCHER = join(import.meta.dirname, "../../packages/cli/bin/chronik-effect.js")
const REPORT_USAGE = `data:text/javascript,process.on("exit",()=>console.log(JSON.stringify(process.resourceUsage())))`
const PARTITIONS = [0, 1, 2, 3]
const RECORD_BYTES = 1_000
const RECORDS_PER_BATCH = 500
/** Far below the size of the data, and well above what the garbage collector needs. */
const RSS_MIB_MAX = 512
const TOPIC = "orders"

const { values } = parseArgs({
  options: { megabytes: { type: "string", default: "2000" }, interrupt: { type: "boolean", default: false } }
})
const batchesPerPartition = Math.ceil(
  (Number(values.megabytes) * 1e6) / (RECORD_BYTES * RECORDS_PER_BATCH * PARTITIONS.length)
)
const recordsPerPartition = batchesPerPartition * RECORDS_PER_BATCH

const on = <A, E>({ bootstrap }: BrokerProcess, call: (client: KafkaClient) => Effect.Effect<A, E>): Promise<A> =>
  Effect.runPromise(Effect.scoped(Effect.flatMap(makeKafkaClient({ bootstrap }), call)))

function addTo(hash: Hash, { timestamp, key, value, headers = [] }: RecordInput): void {
  const fields = [key!, value!, ...headers.map((header) => header.value!)]
  hash.update(`${timestamp} ${headers.map((header) => header.key)} ${fields.map(({ length }) => length)}`)
  for (const field of fields) hash.update(field)
}

function randomRecords(): ReadonlyArray<RecordInput> {
  const bytes = randomBytes(RECORD_BYTES * RECORDS_PER_BATCH)
  return Array.from({ length: RECORDS_PER_BATCH }, (_, i) => {
    const part = (start: number, end: number) => bytes.subarray(i * RECORD_BYTES + start, i * RECORD_BYTES + end)
    const headers = ["id", "1", "id"].map((key, at) => ({ key, value: part(16 * at, 16 * at + 16) }))
    return { timestamp: Date.now() - i, headers, key: part(48, 64), value: part(64, RECORD_BYTES) }
  })
}

/** Returns the SHA-256 of the committed records of each partition. */
async function fill(broker: BrokerProcess): Promise<ReadonlyArray<string>> {
  const peer = await Peer.connect(broker.port)
  const topic = await createTopic(peer, TOPIC, {}, PARTITIONS.length)
  const producer = new TransactionClient(peer, "filler", 2)
  assert.equal(await producer.initialize(), 0)
  const hashes = PARTITIONS.map(() => createHash("sha256"))
  for (let transaction = 0, committed = 0; committed < batchesPerPartition; transaction++) {
    const commits = transaction % 10 !== 0
    for (const partition of PARTITIONS) {
      const records = randomRecords()
      const { transactionalId, producerId, producerEpoch } = producer
      const batch = buildBatch(records, { producerId, producerEpoch, baseSequence: 0, transactional: true })
      const request = { ...produceRequest(topic, batch, { partition }), transactionalId }
      const send = async () => (await peer.call(ProduceApi, 12, request)).responses[0]!.partitionResponses[0]!.errorCode
      let errorCode = await send()
      while (errorCode === ErrorCode.CONCURRENT_TRANSACTIONS) errorCode = await send()
      assert.equal(errorCode, 0)
      if (commits) for (const record of records) addTo(hashes[partition]!, record)
    }
    assert.equal(await producer.end(commits), 0)
    if (commits) committed++
  }
  peer.end()
  // The group's offset is just after the first transaction, which is aborted, and the second.
  await on(broker, (client) =>
    setGroupOffsets(client, "billing", [{ topic: TOPIC, partition: 0, offset: 2 * (RECORDS_PER_BATCH + 1) }])
  )
  return hashes.map((hash) => hash.digest("hex"))
}

const hashesOf = (client: KafkaClient, topic: string) =>
  Effect.forEach(PARTITIONS, (partition) =>
    Effect.gen(function* () {
      const end = yield* lastStableOffset(client, topic, partition)
      const hash = createHash("sha256")
      for (let from = 0; from < end;) {
        const page = yield* readPage(client, { topic, partition, from, end })
        for (const record of page.records) addTo(hash, record)
        from = page.end
      }
      return hash.digest("hex")
    })
  )

/** Runs a command to completion, or sends it a signal once `isTime` returns true. */
async function run(args: ReadonlyArray<string>, stop?: { signal: NodeJS.Signals; isTime: () => Promise<boolean> }) {
  const startMs = performance.now()
  const child = spawn(process.execPath, ["--import", REPORT_USAGE, LAUNCHER, ...args], {
    stdio: ["ignore", "pipe", "inherit"]
  })
  let output = ""
  child.stdout.on("data", (chunk) => (output += chunk))
  const closed = once(child, "close")
  if (stop !== undefined) {
    while (child.exitCode === null && !(await stop.isTime())) await setTimeout(20)
    child.kill(stop.signal)
  }
  const [code] = await closed
  assert.equal(code, stop === undefined ? 0 : stop.signal === "SIGINT" ? 130 : null)
  if (stop !== undefined) return console.log(`${args[0]}: stopped by ${stop.signal}`)
  const [summary, usage] = output.split("\n")
  const { maxRSS, userCPUTime, systemCPUTime } = JSON.parse(usage!) as NodeJS.ResourceUsage
  const [seconds, cpuSeconds] = [(performance.now() - startMs) / 1e3, (userCPUTime + systemCPUTime) / 1e6]
  console.log(
    `${summary} ${seconds.toFixed(1)} s, CPU time ${cpuSeconds.toFixed(1)} s, peak RSS ${Math.round(maxRSS / 1_024)} MiB`
  )
  assert.ok(maxRSS / 1_024 < RSS_MIB_MAX, "the command's memory must not grow with the data")
}

/**
 * Runs a command to completion, with interruptions if `--interrupt` is set. `share` returns the finished fraction of
 * partition 0.
 */
async function complete(args: ReadonlyArray<string>, share: () => Promise<number>): Promise<void> {
  if (values.interrupt) {
    await run(args, { signal: "SIGKILL", isTime: async () => (await share()) > 0.2 })
    await run(args, { signal: "SIGINT", isTime: async () => (await share()) > 0.5 })
  }
  await run(args)
}

const folder = temporaryDirectory()
const quiet = ["--log-level", "warn"]
const source = await BrokerProcess.make({ args: quiet })
const target = await BrokerProcess.make({ args: quiet })
try {
  await Promise.all([source.start(), target.start()])
  const expected = await fill(source)
  const copiedShare = async () =>
    (statSync(join(folder, "0-0.batches"), { throwIfNoEntry: false })?.size ?? 0) / RECORD_BYTES / recordsPerPartition
  await complete(["backup", folder, "-b", source.bootstrap], copiedShare)
  const restoredShare = (client: KafkaClient) =>
    Effect.gen(function* () {
      const exists = (yield* Admin.listTopics(client)).some(({ name }) => name === TOPIC)
      return exists ? (yield* lastStableOffset(client, TOPIC, 0)) / recordsPerPartition : 0
    })
  await complete(["restore", folder, "-b", target.bootstrap], () => on(target, restoredShare))
  assert.deepEqual(await on(target, (client) => hashesOf(client, TOPIC)), expected)
  assert.equal((await on(target, (client) => groupOffsets(client, "billing")))[0]?.offset, RECORDS_PER_BATCH)
  console.log("The restored topic is byte-equal to the committed records, and the group's offset is translated.")
} finally {
  await Promise.all([source.dispose(), target.dispose()])
  rmSync(folder, { recursive: true, force: true })
}
