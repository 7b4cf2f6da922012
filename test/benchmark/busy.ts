/**
 * Checks that a cluster stays stable on an overloaded host.
 *
 * Three nodes with default settings and three nodes of Apache Kafka run at the same time, beside busy loops. Each cluster
 * has a librdkafka producer and five consumer groups. The exit code is 1 if one of chronik-effect's groups stalls, or if
 * its controller or the leader of any partition changes after the first minute. Kafka's counts are only reported.
 *
 *   npm run bench -- busy [--seconds 300] [--loops 40] [--before BUNDLE]
 *
 * `--before` adds a third cluster, which runs the bundle of another checkout.
 */
import { mkdtempSync, readFileSync, rmSync } from "node:fs"
import { loadavg, tmpdir } from "node:os"
import { join } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { parseArgs } from "node:util"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { DescribeQuorumApi } from "@chronik-effect/core/protocol/messages/55_DescribeQuorum.ts"
import { Effect, Schedule } from "effect"
import { missingForKafka } from "../kafka/Jars.ts"
import { exitOnSignals, killAll, spawnLogged } from "../support/Children.ts"
import { buildsOf, type Candidate, OURS, startKafka, startOurs } from "./Candidates.ts"
import { acknowledgments, longestGapMs } from "./Gaps.ts"
import { buildBundle, missingForLibrdkafka } from "./Host.ts"

const TOPIC = "busy"
const PARTITIONS = 12
const GROUPS = [0, 1, 2, 3, 4]
const RECORDS_PER_SECOND = 50
const SETTLE_MS = 60_000
/** The leaders are read this long before the first minute ends, so that a slow response hides no later change. */
const READ_AHEAD_MS = 10_000
/** A group that receives nothing for this long has stalled. */
const GAP_MS_MAX = 15_000
const WAIT_MS_MAX = 60_000

/** Every election raises an epoch, so two readings also reveal a leader that has left and returned. */
interface Epochs {
  readonly controller: number
  /** The sum over all partitions, including those of internal topics. */
  readonly partitions: number
}

const { values } = parseArgs({
  options: {
    seconds: { type: "string", default: "300" },
    loops: { type: "string", default: "40" },
    before: { type: "string" }
  }
})
const [runMs, loopCount] = [Number(values.seconds) * 1_000, Number(values.loops)]
const isValid = runMs > SETTLE_MS && Number.isInteger(loopCount) && loopCount >= 0
const problem = isValid
  ? (missingForKafka() ?? missingForLibrdkafka())
  : "--seconds must be above 60, and --loops must be a whole number."
if (problem !== undefined) {
  console.error(problem)
  process.exit(2)
}

const folder = mkdtempSync(join(tmpdir(), "chronik-busy-"))
const logOf = ({ name }: Candidate): string => join(folder, `${name}-clients.log`)

const ask = <A, E>({ port }: Candidate, call: (client: KafkaClient) => Effect.Effect<A, E>): Promise<A> =>
  makeKafkaClient({ bootstrap: `127.0.0.1:${port}`, timeoutMs: WAIT_MS_MAX }).pipe(
    Effect.flatMap(call),
    Effect.scoped,
    Effect.runPromise
  )

const readEpochs = (client: KafkaClient): Effect.Effect<Epochs, unknown> =>
  Effect.gen(function* () {
    const log = [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }]
    const quorum = yield* client.send(DescribeQuorumApi, { topics: log })
    const { topics } = yield* client.send(MetadataApi, { topics: null })
    const controller = quorum.topics[0]?.partitions[0]
    const epochs = topics.flatMap(({ partitions }) => partitions.map(({ leaderEpoch }) => leaderEpoch))
    if (controller?.errorCode !== 0 || epochs.includes(-1))
      return yield* Effect.fail("The cluster does not report its leaders.")
    return { controller: controller.leaderEpoch, partitions: epochs.reduce((sum, epoch) => sum + epoch, 0) }
  }).pipe(Effect.retry({ times: 30, schedule: Schedule.spaced("1 second") }))

/** Returns, for each group, the times at which it received a record. */
const receiptsOf = (cluster: Candidate): ReadonlyArray<ReadonlyArray<number>> => {
  const output = readFileSync(logOf(cluster), "utf8")
  return GROUPS.map((group) => acknowledgments(output, group))
}

async function startClients(cluster: Candidate): Promise<void> {
  await ask(cluster, (client) => createTopic(client, { name: TOPIC, partitions: PARTITIONS, replicationFactor: 3 }))
  const args = [`127.0.0.1:${cluster.port}`, TOPIC, GROUPS.length, RECORDS_PER_SECOND].map(String)
  spawnLogged("python3", [join(import.meta.dirname, "consumers/groups.py"), ...args], logOf(cluster))
  const dueMs = Date.now() + WAIT_MS_MAX
  while (receiptsOf(cluster).some((timesMs) => timesMs.length === 0)) {
    if (Date.now() > dueMs) {
      throw new Error(
        `A group of ${cluster.name} gets no records:\n${readFileSync(logOf(cluster), "utf8").slice(-2_000)}`
      )
    }
    await pause(250)
  }
}

/** Watches a cluster from `startMs` on, and prints its counts. Returns whether it was stable. */
async function watch(cluster: Candidate, first: Epochs, startMs: number): Promise<boolean> {
  const endMs = startMs + runMs
  const epochsAt = (timeMs: number) => pause(Math.max(0, timeMs - Date.now())).then(() => ask(cluster, readEpochs))
  const settled = await epochsAt(startMs + SETTLE_MS - READ_AHEAD_MS)
  const settledMs = Date.now() - startMs
  const last = await epochsAt(endMs)
  const receipts = receiptsOf(cluster).map((timesMs) => timesMs.filter((timeMs) => timeMs > startMs && timeMs < endMs))
  const gapsMs = receipts.map((timesMs) => longestGapMs([...timesMs, endMs], startMs))
  const changes = (of: keyof Epochs): string =>
    `${settled[of] - first[of]} in the first ${Math.round(settledMs / 1_000)} s, ${last[of] - settled[of]} afterward`
  console.log(`${cluster.name}
  partition elections:   ${changes("partitions")}
  controller elections:  ${changes("controller")}
  records per group:     ${receipts.map(({ length }) => length).join(", ")}
  longest gaps, ms:      ${gapsMs.join(", ")}`)
  const hasKeptLeaders =
    settledMs <= SETTLE_MS && last.partitions === settled.partitions && last.controller === settled.controller
  return hasKeptLeaders && Math.max(...gapsMs) < GAP_MS_MAX
}

exitOnSignals()
process.on("exit", () => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }))
buildBundle()
const clusters = [await startKafka(join(folder, "kafka"), 3, { settings: {} })]
for (const build of buildsOf(values.before))
  clusters.push(await startOurs(join(folder, build.name), 3, { settings: {} }, build))
await Promise.all(clusters.map(startClients))
const first = await Promise.all(clusters.map((cluster) => ask(cluster, readEpochs)))
// A loop ends by itself if this process is killed.
const loop = ["-c", `while kill -0 ${process.pid}; do :; done`]
const loops = Array.from({ length: loopCount }, () => spawnLogged("sh", loop, join(folder, "loops.log")))
const startMs = Date.now()
const results = await Promise.all(clusters.map((cluster, i) => watch(cluster, first[i]!, startMs)))
const isStable = results[clusters.findIndex(({ name }) => name === OURS)]
console.log(`${OURS} was ${isStable ? "stable" : "not stable"} at a load average of ${loadavg()[0]!.toFixed(0)}.`)
await killAll(loops)
process.exit(isStable ? 0 : 1)
