/**
 * The row of the kind `create`: the latency of CreateTopics, one topic at a time, with a replica on every node.
 *
 * The brokers get no warm-up, because most clusters create too few topics for this code to be optimized. A round uses
 * every node equally often, because one of them is the controller.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { Peer } from "../badinput/Peer.ts"
import type { Candidate } from "./Candidates.ts"
import { brokerStarts, type Comparison, runRounds } from "./Comparison.ts"
import type { Line } from "./Report.ts"
import { type Figures, median } from "./Rows.ts"

const PARTITIONS = 3
const TOPICS_PER_ROUND = 30

export const CREATION_ROW = { kind: "create", title: `create a topic with ${PARTITIONS} partitions` }
const LINES: ReadonlyArray<Line> = [
  { name: "p50", label: "p50, ms", ratio: true },
  { name: "slowest", label: `slowest of ${TOPICS_PER_ROUND}, ms` }
]

async function createInTurn(candidate: Candidate, round: number): Promise<Figures> {
  using bootstrap = await Peer.connect(candidate.port)
  const { brokers } = await bootstrap.call(MetadataApi, 12, { topics: [] })
  const latenciesMs: Array<number> = []
  let errors = 0
  for (const { nodeId, port } of brokers) {
    using peer = await Peer.connect(port)
    for (let i = 0; i < TOPICS_PER_ROUND / brokers.length; i++) {
      const name = `created-${round}-${nodeId}-${i}`
      const topics = [{ name, numPartitions: PARTITIONS, replicationFactor: candidate.pids.length }]
      const beganMs = performance.now()
      const response = await peer.call(CreateTopicsApi, 7, { topics, timeoutMs: 10_000 })
      latenciesMs.push(performance.now() - beganMs)
      if (response.topics[0]!.errorCode !== ErrorCode.NONE) errors++
    }
  }
  return { p50: median(latenciesMs), slowest: Math.max(...latenciesMs), errors }
}

export async function runCreations(comparison: Comparison): Promise<void> {
  const brokers: Array<Candidate> = []
  for (const start of brokerStarts(comparison)) brokers.push(await start({ settings: {} }))
  const rounds = await runRounds(brokers, comparison, createInTurn, () => 1 / TOPICS_PER_ROUND)
  comparison.report(CREATION_ROW.title, LINES, rounds)
  for (const broker of brokers) await broker.stop()
}
