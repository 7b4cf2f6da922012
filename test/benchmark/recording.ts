/**
 * `npm run bench -- recording`: the overhead of tracing and metrics per request.
 *
 * One broker runs under a steady load of small durable produces. Every 250 ms, its flight recorder and its metrics are
 * turned off or on. The benchmark compares the broker's CPU time per request, which a busy host disturbs less than the
 * throughput.
 */
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { type ProduceLane, produceLane } from "@chronik-effect/client/produce/Produce.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect } from "effect"
import { BrokerProcess } from "../support/BrokerProcess.ts"

const CONNECTIONS = 16
const IN_FLIGHT = 4
const WINDOWS = 120
const WINDOW_MS = 250
const WARM_UP_MS = 5_000

const median = (values: ReadonlyArray<number>): number => [...values].sort((a, b) => a - b)[values.length >> 1]!

/** Returns the CPU time of the main thread in microseconds. */
const processorMicros = (pid: number): number =>
  Number(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, "utf8").split(" ")[0]) / 1_000

const broker = await BrokerProcess.make({
  args: ["--admin-port", "off"],
  entry: join(import.meta.dirname, "RecordingNode.js")
})
await broker.start()
let responded = 0
let stopped = false

const drive = (lane: ProduceLane, batch: Uint8Array): void => {
  const next = (): void => {
    if (stopped) return
    lane.send(
      batch,
      () => {
        responded++
        next()
      },
      (error) => {
        if (!stopped) throw error
      }
    )
  }
  for (let i = 0; i < IN_FLIGHT; i++) next()
}

const measure = Effect.gen(function* () {
  const client = yield* makeKafkaClient({ bootstrap: broker.bootstrap })
  yield* createTopic(client, { name: "load", partitions: CONNECTIONS })
  const { topicId } = yield* client.topic("load")
  const batch = buildBatch([{ value: new Uint8Array(100), timestamp: 1 }], {})
  for (let partition = 0; partition < CONNECTIONS; partition++) {
    const connection = yield* client.dedicated({ host: "127.0.0.1", port: broker.port })
    drive(yield* produceLane(connection, { topic: "load", topicId, partition }, -1, 30_000), batch)
  }
  return yield* Effect.promise(compare)
})

async function compare(): Promise<void> {
  const found: { readonly on: Array<number>; readonly off: Array<number> } = { on: [], off: [] }
  await pause(WARM_UP_MS)
  for (let window = 0; window < WINDOWS; window++) {
    const [requests, micros] = [responded, processorMicros(broker.pid)]
    await pause(WINDOW_MS)
    const each = (processorMicros(broker.pid) - micros) / (responded - requests)
    found[window % 2 === 0 ? "on" : "off"].push(each)
    process.kill(broker.pid, "SIGUSR2")
  }
  stopped = true
  const pairs = found.on.map((on, i) => on / found.off[i]!)
  const [on, off, ratio] = [median(found.on), median(found.off), median(pairs)]
  console.log(`${responded} requests; broker CPU time per request: ${on.toFixed(2)} µs on, ${off.toFixed(2)} µs off`)
  console.log(`tracing and metrics cost ${((ratio - 1) * 100).toFixed(1)} % (median of ${pairs.length} pairs)`)
}

try {
  await Effect.runPromise(Effect.scoped(measure))
} finally {
  await broker.dispose()
}
