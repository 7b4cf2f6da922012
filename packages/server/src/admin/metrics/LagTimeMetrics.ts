/**
 * Metrics for the lag, as time, of the groups that this node coordinates.
 *
 * **Bounds** The number of reads follows the time since the last scrape, so frequent scrapes cost little more than
 * rare ones. A partition that this node leads needs no request unless the group's offset has moved. Concurrent
 * scrapes share one measurement.
 */

import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { type LagPlace, LagTimes } from "@chronik-effect/client/consume/LagTimes.ts"
import { visiting, type Work } from "@chronik-effect/core/base/Work.ts"
import { topicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import type { MetadataImage, TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { tierOf } from "@chronik-effect/core/metadata/Tiers.ts"
import { forEachInSlices, inSlices } from "@chronik-effect/platform/runtime/Slices.ts"
import { Clock, Effect, type Scope, Semaphore } from "effect"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { METRICS_CLIENT_ID } from "../../observe/Measures.ts"
import type { MetricPage } from "../../observe/MetricPage.ts"
import { PAIRS_MAX, type Pair, Ranking } from "../../progress/GroupPairs.ts"
import type { GroupReport, TimedPair } from "../../progress/GroupReport.ts"
import { Partitions } from "../../replication/Partitions.ts"
import { inProcessClients } from "../../security/InProcessClient.ts"

const LAG_NAME = "chronik_group_lag_seconds"
const UNMEASURED_NAME = "chronik_group_lag_unmeasured_partitions"
export const LAG_TIME_NAMES = [LAG_NAME, UNMEASURED_NAME]

const TIMEOUT_MS = 2_000
const READS_PER_SECOND = 50
const READS_MAX = 1_000
/** Records in a tier have their own limits. A download that takes longer continues, for the next scrape. */
const TIER_TIMEOUT_MS = 250
const TIER_READ_COST = 50

interface Measurement {
  readonly samples: ReadonlyArray<readonly [{ readonly group: string; readonly topic: string }, seconds: number]>
  readonly unmeasured: number
}

interface Meter {
  readonly times: LagTimes
  readonly makeClient: Effect.Effect<KafkaClient, never, Scope.Scope>
  readonly turn: Semaphore.Semaphore
  measuredAtMs: number
  last?: Measurement
}

/** One per node, which its admin port and its exporters share. */
const meters = new WeakMap<Partitions["Service"], Meter>()

const nodeMeter = Effect.gen(function* () {
  const partitions = yield* Partitions
  const meter: Meter = meters.get(partitions) ?? {
    times: new LagTimes(),
    makeClient: (yield* inProcessClients({ clientId: METRICS_CLIENT_ID, timeoutMs: TIMEOUT_MS })).make,
    turn: Semaphore.makeUnsafe(1),
    measuredAtMs: Number.NEGATIVE_INFINITY
  }
  meters.set(partitions, meter)
  return meter
})

interface Log extends Pick<LagPlace, "topicId" | "leader" | "leaderEpoch" | "mayCompact" | "bounds"> {
  /** The records below this offset are in a tier. */
  readonly tierEnd: number
}

/** A log is undefined without a leader. */
function* logsOf(
  image: MetadataImage,
  { name, topicId, partitions: all }: TopicImage,
  partitions: Partitions["Service"],
  mayCompact: boolean
): Work<ReadonlyArray<Log | undefined>> {
  const logs: Array<Log | undefined> = []
  yield* visiting(all, ({ partition, leader: nodeId, leaderEpoch }) => {
    const endpoint = image.brokers.get(nodeId)?.endpoints[0]
    if (endpoint === undefined) return logs.push(undefined)
    const leader = { nodeId, host: endpoint.host, port: endpoint.port }
    const log = partitions.find(name, partition)
    const bounds =
      log?.leads && log.isEpochCommitted ? { start: log.logStartOffset, end: log.highWatermark } : undefined
    const tierEnd = tierOf(image, topicId, partition)?.endOffset ?? 0
    return logs.push({ topicId, leader, leaderEpoch, mayCompact, bounds, tierEnd })
  })
  return logs
}

/**
 * Returns the places of each group and topic, and the same places by where their records are. A place is undefined
 * without a leader, a commit or a start offset.
 */
const placesOf = Effect.fnUntraced(function* (pairs: ReadonlyArray<TimedPair>) {
  const [metadata, partitions] = [yield* MetadataStore, yield* Partitions]
  const image = metadata.image()
  // Many groups can read one topic.
  const logsByTopic = new Map<string, ReadonlyArray<Log | undefined>>()
  const placesByPair = new Map<Pair, ReadonlyArray<LagPlace | undefined>>()
  const [local, tiered]: [Array<LagPlace>, Array<LagPlace>] = [[], []]
  for (const topic of new Set(pairs.map(({ topic }) => topic))) {
    const found = image.topic(topic)
    if (found === undefined) continue
    const { compacts } = topicSettings(found, metadata.brokerConfig())
    logsByTopic.set(topic, yield* inSlices(logsOf(image, found, partitions, compacts)))
  }
  yield* forEachInSlices(pairs, (pair) => {
    const { group, topic } = pair
    const logs = logsByTopic.get(topic)
    if (logs === undefined) return
    const places = pair.offsets.map(({ partition, offset }): LagPlace | undefined => {
      const log = logs[partition]
      // Without a commit, the lag is known only in an empty log.
      const isEmpty = log?.bounds !== undefined && log.bounds.start === log.bounds.end
      if (log === undefined || (offset < 0 && !isEmpty)) return undefined
      const { topicId, leader, leaderEpoch, mayCompact, bounds, tierEnd } = log
      const place = { group, topic, topicId, partition, offset, leader, leaderEpoch, mayCompact, bounds }
      if (offset < tierEnd) tiered.push(place)
      else local.push(place)
      return place
    })
    placesByPair.set(pair, places)
  })
  return { placesByPair, local, tiered }
})

const measure = Effect.fnUntraced(function* (meter: Meter, { members, others }: GroupReport["timed"]) {
  const nowMs = yield* Clock.currentTimeMillis
  const readsPerLeader = Math.min(READS_MAX, READS_PER_SECOND * Math.max(1, (nowMs - meter.measuredAtMs) / 1_000))
  meter.measuredAtMs = nowMs
  let unmeasured = members.omitted + others.omitted
  const { placesByPair, local, tiered } = yield* placesOf(members.items.concat(others.items))
  const client = yield* meter.makeClient
  const lags = yield* meter.times.measure(client, local, { readsPerLeader, timeoutMs: TIMEOUT_MS })
  const tierLimits = { readsPerLeader: readsPerLeader / TIER_READ_COST, timeoutMs: TIER_TIMEOUT_MS }
  const tierLags = yield* meter.times.measure(client, tiered, tierLimits)
  const measured = new Ranking<Pair & { readonly seconds: number }>((a, b) => b.seconds - a.seconds)
  yield* forEachInSlices(placesByPair, ([pair, places]) => {
    const known = places
      .map((place) => place && (lags.get(place) ?? tierLags.get(place)))
      .filter((ms) => ms !== undefined)
    const largestMs = known.reduce((a, b) => Math.max(a, b), 0)
    unmeasured += places.length - known.length
    if (largestMs > 0 || known.length === places.length) measured.add({ ...pair, seconds: largestMs / 1_000 })
  })
  const samples = measured.named.map(({ group, topic, seconds }) => [{ group, topic }, seconds] as const)
  meter.last = { samples, unmeasured }
  return meter.last
}, Effect.scoped)

export const lagTimeMetrics = Effect.fnUntraced(function* (page: MetricPage, pairs: GroupReport["timed"]) {
  const meter = yield* nodeMeter
  const before = meter.last
  const { samples, unmeasured } = yield* meter.turn.withPermit(
    Effect.suspend(() => (meter.last && meter.last !== before ? Effect.succeed(meter.last) : measure(meter, pairs)))
  )
  page.labelled(
    LAG_NAME,
    "gauge",
    `Age of the oldest unread record in the measured partitions, by group and topic. Limited to ${PAIRS_MAX} pairs: groups in use first, then the largest values.`,
    samples
  )
  page.gauge(
    UNMEASURED_NAME,
    "Partitions of groups that chronik_group_lag_seconds leaves out: the offsets are unknown, there is no commit, the timestamp is " +
      "missing or in the future, or the scrape reached its limit of reads or of partitions.",
    unmeasured
  )
})
