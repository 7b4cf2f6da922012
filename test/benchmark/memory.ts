/**
 * Measures a broker's memory after many records: `npm run bench -- memory [millions of records, default 10]
 * [launcher]`.
 *
 * A durable broker in its own process accepts records of 100 bytes in batches of 1,000. Its resident memory is printed
 * before the load, after it, at its peak, and once two readings one second apart agree. The run fails if the idle
 * broker exceeds the limit, because written records must not stay in memory.
 */
import { readFileSync } from "node:fs"
import { setTimeout as pause } from "node:timers/promises"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { Effect } from "effect"
import { BrokerProcess } from "../support/BrokerProcess.ts"
import { makeProducer } from "../support/Producer.ts"

const RECORDS_A_BATCH = 1_000
const RECORD_BYTES = 100
const PARTITIONS = 8
const SENDERS = 16
const IDLE_MB_MAX = 250
const IDLE_READINGS_MAX = 20
const SETTLED_MB = 1

const batches = (Number(process.argv[2] ?? 10) * 1_000_000) / RECORDS_A_BATCH
const broker = await BrokerProcess.make({ args: ["--log-level", "warn"], entry: process.argv[3] })

/** Returns the current (`VmRSS`) or the peak (`VmHWM`) resident memory in MB. */
function resident(field: "VmRSS" | "VmHWM"): number {
  const match = readFileSync(`/proc/${broker.pid}/status`, "utf8").match(new RegExp(`${field}:\\s+(\\d+)`))
  return Number(match?.[1]) / 1024
}

async function idle(): Promise<number> {
  let last = Number.POSITIVE_INFINITY
  for (let reading = 0; reading < IDLE_READINGS_MAX; reading++) {
    await pause(1_000)
    const now = resident("VmRSS")
    if (Math.abs(now - last) < SETTLED_MB) return now
    last = now
  }
  return last
}

const load = Effect.gen(function* () {
  const client = yield* makeKafkaClient({ bootstrap: broker.bootstrap })
  yield* createTopic(client, { name: "memory", partitions: PARTITIONS })
  const producer = yield* makeProducer(client)
  const records = Array.from({ length: RECORDS_A_BATCH }, () => ({ value: new Uint8Array(RECORD_BYTES) }))
  let next = 0
  const sender = Effect.gen(function* () {
    while (next < batches) yield* producer.send("memory", next++ % PARTITIONS, records)
  })
  const senders = Array.from({ length: SENDERS }, () => sender)
  yield* Effect.all(senders, { concurrency: SENDERS, discard: true })
})

try {
  await broker.start()
  const before = await idle()
  const startedMs = performance.now()
  await Effect.runPromise(Effect.scoped(load))
  const seconds = (performance.now() - startedMs) / 1_000
  const after = resident("VmRSS")
  const settled = await idle()
  const mb = (value: number) => `${Math.round(value)} MB`
  console.log(
    `${batches * RECORDS_A_BATCH} records in ${seconds.toFixed(1)} s: resident ${mb(before)} before, ` +
      `${mb(after)} after, ${mb(settled)} idle, ${mb(resident("VmHWM"))} peak`
  )
  if (settled > IDLE_MB_MAX) throw new Error(`The idle broker uses ${mb(settled)}, but the limit is ${IDLE_MB_MAX} MB.`)
} finally {
  await broker.dispose()
}
