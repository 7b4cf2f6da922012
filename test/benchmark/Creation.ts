/**
 * The rows of the kind `create`: the latency of CreateTopics, one topic at a time, with a replica on every node.
 *
 * Most clusters create too few topics for this code to be optimized, so each round of the first row starts a new cluster.
 * The second row measures one cluster after a warm-up. A round uses every node equally often, because one of them is the
 * controller.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { Peer } from "../badinput/Peer.ts"
import type { Candidate } from "./Candidates.ts"
import { brokerStarts, type Comparison, inOrderOf, runRounds } from "./Comparison.ts"
import type { Line, Rounds } from "./Report.ts"
import { type Figures, median } from "./Rows.ts"

const PARTITIONS = 3
const TOPICS_PER_ROUND = 30
const WARM_UP_TOPICS = 600

export const CREATION_ROW = { kind: "create", title: `create a topic with ${PARTITIONS} partitions` }
const LINES: ReadonlyArray<Line> = [
  { name: "p50", label: "p50, ms", ratio: true },
  { name: "slowest", label: `slowest of ${TOPICS_PER_ROUND}, ms` }
]

async function createInTurn(candidate: Candidate, prefix: string, count: number): Promise<Figures> {
  using bootstrap = await Peer.connect(candidate.port)
  const { brokers } = await bootstrap.call(MetadataApi, 12, { topics: [] })
  const latenciesMs: Array<number> = []
  let errors = 0
  for (const { nodeId, port } of brokers) {
    using peer = await Peer.connect(port)
    for (let i = 0; i < count / brokers.length; i++) {
      const name = `${prefix}-${nodeId}-${i}`
      const topics = [{ name, numPartitions: PARTITIONS, replicationFactor: candidate.pids.length }]
      const beganMs = performance.now()
      const response = await peer.call(CreateTopicsApi, 7, { topics, timeoutMs: 10_000 })
      latenciesMs.push(performance.now() - beganMs)
      if (response.topics[0]!.errorCode !== ErrorCode.NONE) errors++
    }
  }
  return { p50: median(latenciesMs), slowest: Math.max(...latenciesMs), errors }
}

const measure = (brokers: ReadonlyArray<Candidate>, comparison: Comparison): Promise<Rounds> =>
  runRounds(
    brokers,
    comparison,
    (broker, round) => createInTurn(broker, `created-${round}`, TOPICS_PER_ROUND),
    () => 1 / TOPICS_PER_ROUND
  )

async function onWarmClusters(comparison: Comparison): Promise<Rounds> {
  const brokers: Array<Candidate> = []
  for (const start of brokerStarts(comparison)) brokers.push(await start({ settings: {} }))
  for (const broker of brokers) await createInTurn(broker, "warm-up", WARM_UP_TOPICS)
  const rounds = await measure(brokers, comparison)
  for (const broker of brokers) await broker.stop()
  return rounds
}

async function onNewClusters(comparison: Comparison): Promise<Rounds> {
  const once = { ...comparison, options: { ...comparison.options, rounds: 1 } }
  const rounds: Rounds = {}
  for (let round = 0; round < comparison.options.rounds; round++) {
    for (const start of inOrderOf(round, brokerStarts(comparison))) {
      const broker = await start({ settings: {} })
      const measured = await measure([broker], once)
      rounds[broker.name] = [...(rounds[broker.name] ?? []), ...measured[broker.name]!]
      await broker.stop()
    }
  }
  return rounds
}

export async function runCreations(comparison: Comparison): Promise<void> {
  // The warm row comes first, so that this process's own code is optimized for both rows.
  comparison.report(`${CREATION_ROW.title}, after ${WARM_UP_TOPICS} others`, LINES, await onWarmClusters(comparison))
  comparison.report(`${CREATION_ROW.title}, on a new cluster`, LINES, await onNewClusters(comparison))
}
