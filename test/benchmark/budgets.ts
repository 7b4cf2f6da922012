/**
 * Checks promises about real time, which tests do not assert: `npm run bench -- budgets`. Run it on an idle Linux host.
 *
 * Prints each measurement beside its budget, and exits with 1 if one is over.
 */
import { execFileSync } from "node:child_process"
import { setTimeout as pause } from "node:timers/promises"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { BrokerProcess } from "../support/BrokerProcess.ts"
import setUpBundle from "../support/bundleSetup.ts"
import { Peer } from "../support/raw/Peer.ts"
import { batchOf, createTopic, fetchRequest, produce, type Topic } from "../support/raw/Requests.ts"
import { cpuMs } from "./Host.ts"

const report = (what: string, measured: number, budget: number): void => {
  const isOver = !(measured <= budget)
  if (isOver) process.exitCode = 1
  console.log(`${isOver ? "OVER" : "ok  "} ${what}: ${measured.toFixed(1)} (budget ${budget.toFixed(0)})`)
}

const timeMs = async (work: () => unknown): Promise<number> => {
  const since = performance.now()
  await work()
  return performance.now() - since
}

const median = async (times: number, measure: () => Promise<number>): Promise<number> => {
  const values: Array<number> = []
  for (let i = 0; i < times; i++) values.push(await measure())
  return values.sort((a, b) => a - b)[times >> 1]!
}

const withBroker = async <A>(use: (broker: BrokerProcess) => Promise<A>): Promise<A> => {
  const args = ["--log-level", "warn"]
  const broker = await BrokerProcess.make({ args, entry: process.env.TEST_LAUNCHER })
  try {
    await broker.start()
    return await use(broker)
  } finally {
    await broker.dispose()
  }
}

const write = async (peer: Peer, topic: Topic, value = "record", partition = 0): Promise<void> => {
  const { errorCode } = await produce(peer, topic, batchOf([value]), { partition })
  if (errorCode !== 0) throw new Error(`Cannot produce to ${topic.name}-${partition}: error code ${errorCode}.`)
}

const starts = async (): Promise<void> => {
  const emptyProgramMs = await median(11, () => timeMs(() => execFileSync(process.execPath, ["-e", "0"])))
  const startMs = await median(11, () => withBroker(async ({ readyMs }) => readyMs))
  report("start to first response, in starts of an empty Node program", startMs / emptyProgramMs, 9)
  const embeddedMs = await median(11, async () => {
    await using broker = await startBroker()
    return broker.readyMs
  })
  report("startBroker() in a warm process, ms", embeddedMs, 50)
}

const manyPartitions = async (broker: BrokerProcess): Promise<void> => {
  using peer = await Peer.connect(broker.port)
  const topics: Array<Topic> = []
  for (let i = 0; i < 100; i++) topics.push(await createTopic(peer, `many-${i}`, {}, 100))
  for (const topic of topics) await Promise.all(Array.from({ length: 100 }, (_, i) => write(peer, topic, "record", i)))
  for (const [signal, budgetMs] of [
    ["SIGKILL", 2_000],
    ["SIGTERM", 1_000]
  ] as const) {
    await broker.end(signal)
    const restartMs = await timeMs(async () => {
      await broker.start()
      using again = await Peer.connect(broker.port)
      await write(again, topics[7]!)
    })
    report(`10,000 partitions, first produce after ${signal}, ms`, restartMs, budgetMs)
  }
  // Preallocating the next WAL segment and the first garbage collections belong to the start.
  await pause(5_000)
  const idleMs = await median(5, async () => {
    const before = cpuMs(broker.pid) ?? Number.NaN
    await pause(1_000)
    return (cpuMs(broker.pid) ?? Number.NaN) - before
  })
  report("10,000 idle partitions, CPU ms per second", idleMs, 30)
}

const stuckReaders = async (broker: BrokerProcess): Promise<void> => {
  using peer = await Peer.connect(broker.port)
  const [large, small] = [await createTopic(peer, "large"), await createTopic(peer, "small")]
  for (let i = 0; i < 200; i++) await write(peer, large, "x".repeat(900_000))
  const produceMs = () => median(401, () => timeMs(() => write(peer, small)))
  const aloneMs = await produceMs()
  const readers = await Promise.all(Array.from({ length: 500 }, () => Peer.connect(broker.port)))
  for (const [i, reader] of readers.entries()) {
    reader.stopReading()
    // Half of them request data, and the others wait at the end of the log.
    reader.sendRequest(FetchApi, 12, fetchRequest([large], { offset: i % 2 === 0 ? i % 200 : 200, maxWaitMs: 600_000 }))
    await reader.flushed()
  }
  report("produce p50 beside 500 consumers that do not read, ms", await produceMs(), 20 * aloneMs + 200)
  report("graceful stop with these consumers connected, ms", await timeMs(() => broker.end("SIGTERM")), 1_000)
  for (const reader of readers) reader.reset()
}

const removeBundle = setUpBundle()
try {
  await starts()
  await withBroker(manyPartitions)
  await withBroker(stuckReaders)
} finally {
  removeBundle()
}
