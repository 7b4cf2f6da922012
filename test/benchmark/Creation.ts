/**
 * The rows of the kind `create`: the latency of CreateTopics, one topic at a time, with a replica on every node.
 *
 * Most clusters create too few topics for this code to be optimized, so one row starts a new cluster for each round.
 * The other measures one cluster after a warm-up. A round uses every node equally often, because one of them is the
 * controller.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { Peer } from "../support/raw/Peer.ts"
import { type Candidate, deleteTopics, FOR_CLIENTS } from "./Candidates.ts"
import { brokerStarts, type Comparison, inOrderOf, type Load, runRounds, runWarm } from "./Comparison.ts"
import { median } from "./Numbers.ts"
import type { Line, Rounds } from "./Report.ts"
import type { Figures } from "./Rows.ts"

const PARTITIONS = 3
const TOPICS_PER_ROUND = 30

export const CREATION_ROW = { kind: "create", title: `create a topic with ${PARTITIONS} partitions` }
const LINES: ReadonlyArray<Line> = [
  { name: "p50", label: "p50, ms", ratio: true },
  { name: "slowest", label: `slowest of ${TOPICS_PER_ROUND}, ms` }
]

/** Adds the names of the new topics to `created`. */
export async function createInTurn(
  cluster: { readonly port: number; readonly nodes: number },
  prefix: string,
  created: Array<string>
): Promise<Figures> {
  using bootstrap = await Peer.connect(cluster.port)
  const { brokers } = await bootstrap.call(MetadataApi, 12, { topics: [] })
  const latenciesMs: Array<number> = []
  let errors = 0
  for (const { nodeId, port } of brokers) {
    using peer = await Peer.connect(port)
    for (let i = 0; i < TOPICS_PER_ROUND / brokers.length; i++) {
      const name = `${prefix}-${nodeId}-${i}`
      const topics = [{ name, numPartitions: PARTITIONS, replicationFactor: cluster.nodes }]
      const beganMs = performance.now()
      const response = await peer.call(CreateTopicsApi, 7, { topics, timeoutMs: 10_000 })
      latenciesMs.push(performance.now() - beganMs)
      if (response.topics[0]!.errorCode === ErrorCode.NONE) created.push(name)
      else errors++
    }
  }
  return { p50: median(latenciesMs), slowest: Math.max(...latenciesMs), errors }
}

/** Each run first deletes the topics of the previous one, so a longer warm-up does not leave a larger cluster. */
function makeLoad(): Load<Candidate> {
  const created = new Map<Candidate, Array<string>>()
  let runs = 0
  return {
    prepare: async (broker) => {
      await deleteTopics(broker, created.get(broker) ?? [])
      created.set(broker, [])
    },
    run: (broker) =>
      createInTurn({ port: broker.port, nodes: broker.pids.length }, `created-${runs++}`, created.get(broker)!),
    progressOf: ({ p50 }) => ({ speed: 1_000 / p50!, work: TOPICS_PER_ROUND })
  }
}

async function onWarmClusters(comparison: Comparison): Promise<Rounds> {
  const brokers: Array<Candidate> = []
  for (const start of brokerStarts(comparison)) brokers.push(await start({ settings: FOR_CLIENTS }))
  const rounds = await runWarm(brokers, comparison, makeLoad())
  for (const broker of brokers) await broker.stop()
  return rounds
}

async function onNewClusters(comparison: Comparison): Promise<Rounds> {
  const once = { ...comparison, options: { ...comparison.options, rounds: 1 } }
  const rounds: Rounds = {}
  for (let round = 0; round < comparison.options.rounds; round++) {
    for (const start of inOrderOf(round, brokerStarts(comparison))) {
      const broker = await start({ settings: {} })
      const measured = await runRounds([broker], once, makeLoad())
      rounds[broker.name] = [...(rounds[broker.name] ?? []), ...measured[broker.name]!]
      await broker.stop()
    }
  }
  return rounds
}

export async function runCreations(comparison: Comparison): Promise<void> {
  // The warm row comes first, so that this process's own code is optimized for both rows.
  comparison.report(`${CREATION_ROW.title}, on a warm cluster`, LINES, await onWarmClusters(comparison))
  comparison.report(`${CREATION_ROW.title}, on a new cluster`, LINES, await onNewClusters(comparison))
}
