/**
 * Measures what `log.verify.recent.reads` costs: `npm run bench -- verifying [rounds, default 5]`.
 *
 * Two brokers, one with each value, hold the same recently written records. Eight consumers read them repeatedly, in
 * rounds of one second that alternate between the brokers. The result is the broker's CPU time per fetch.
 */
import { execFileSync } from "node:child_process"
import { rmSync } from "node:fs"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { Effect } from "effect"
import { BrokerProcess, freePort, temporaryDirectory } from "../support/BrokerProcess.ts"
import { makeProducer } from "../support/Producer.ts"
import { compileGenerators, preciseCpuMs } from "./Host.ts"

const MIB = 1024 * 1024
/** Large batches go straight to segment files. The smaller ones stay in the commit ring. */
const LOADS = [
  { topic: "file-1MB-batches", batchBytes: 1_000_000, batches: 64, fetchBytes: MIB },
  { topic: "ring-16kB-batches", batchBytes: 16_000, batches: 1_000, fetchBytes: MIB },
  { topic: "ring-1kB-batches", batchBytes: 1_000, batches: 8_000, fetchBytes: MIB },
  { topic: "ring-one-1kB-batch", batchBytes: 1_000, batches: 2_000, fetchBytes: 1 }
] as const
type Load = (typeof LOADS)[number]

const rounds = Number(process.argv[2] ?? 5)
const folder = temporaryDirectory()
const generators = compileGenerators(folder)

const fill = Effect.fnUntraced(function* ({ bootstrap }: BrokerProcess, { topic, batchBytes, batches }: Load) {
  const client = yield* makeKafkaClient({ bootstrap })
  yield* createTopic(client, { name: topic, partitions: 1 })
  const producer = yield* makeProducer(client)
  const send = producer.send(topic, 0, [{ value: new Uint8Array(batchBytes) }])
  yield* Effect.replicateEffect(send, batches, { concurrency: 32, discard: true })
}, Effect.scoped)

const microsPerFetch = ({ port, pid }: BrokerProcess, { topic, fetchBytes }: Load): number => {
  const before = preciseCpuMs(generators, [pid])
  const output = execFileSync(generators.fetch, ["read", port, 8, 1, fetchBytes, 1, topic].map(String))
  const responses = Number(/responses=(\d+)/.exec(String(output))![1])
  return ((preciseCpuMs(generators, [pid]) - before) * 1_000) / responses
}

const median = (values: ReadonlyArray<number>): number => values.toSorted((a, b) => a - b)[values.length >> 1]!

const brokerWith = async (verifies: boolean): Promise<BrokerProcess> => {
  const flags = ["--admin-port", String(await freePort()), "--set", `log.verify.recent.reads=${verifies}`]
  return BrokerProcess.make({ args: [...flags, "--unsafe-no-fsync"] })
}

const brokers = [await brokerWith(false), await brokerWith(true)]
try {
  for (const broker of brokers) await broker.start()
  for (const load of LOADS) {
    for (const broker of brokers) await Effect.runPromise(fill(broker, load))
    const measure = () => brokers.map((broker) => microsPerFetch(broker, load)) as [number, number]
    const pairs = Array.from({ length: rounds + 1 }, measure).slice(1)
    const [off, on] = [0, 1].map((side) => median(pairs.map((pair) => pair[side]!)).toFixed(0))
    const ratios = pairs.map(([trusting, verifying]) => verifying / trusting)
    const [least, ratio, most] = [Math.min(...ratios), median(ratios), Math.max(...ratios)].map((x) => x.toFixed(2))
    console.log(`${load.topic}: ${off} µs per fetch without, ${on} µs with, ratio ${ratio} (${least} to ${most})`)
  }
} finally {
  for (const broker of brokers) await broker.dispose()
  rmSync(folder, { recursive: true })
}
