/**
 * Metrics for the lag, as time, of the groups that this node coordinates.
 *
 * **Bounds** The number of reads follows the time since the last scrape, so frequent scrapes cost little more than
 * rare ones. A partition that this node leads needs no request unless the group's offset has moved. Concurrent
 * scrapes share one measurement.
 */
import type { KafkaClient } from "@chronik-effect/client/KafkaClient.ts"
import { type LagPlace, LagTimes } from "@chronik-effect/client/LagTimes.ts"
import { topicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import type { GroupSummary } from "@chronik-effect/core/group/GroupViews.ts"
import { tierOf } from "@chronik-effect/core/metadata/Tiers.ts"
import { Clock, Effect, type Scope, Semaphore } from "effect"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { METRICS_CLIENT_ID } from "../../observe/Measures.ts"
import type { MetricPage } from "../../observe/MetricPage.ts"
import { Partitions } from "../../replication/Partitions.ts"
import { inProcessClients } from "../../security/InProcessClient.ts"

const PAIRS_MAX = 200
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

/** Returns the places of each group and topic. A place is undefined while its partition has no leader. */
const pairsOf = Effect.fnUntraced(function* (groups: ReadonlyArray<GroupSummary>) {
  const [metadata, partitions] = [yield* MetadataStore, yield* Partitions]
  const image = metadata.image()
  // Many groups can read one topic.
  const logsByTopic = new Map<string, ReadonlyArray<Pick<LagPlace, "leader" | "leaderEpoch" | "bounds"> | undefined>>()
  return groups.flatMap(({ groupId: group, offsets }) =>
    [
      ...Map.groupBy(
        offsets.filter(({ offset }) => offset >= 0),
        ({ topic }) => topic
      )
    ].flatMap(([topic, own]) => {
      const found = image.topic(topic)
      if (found === undefined) return []
      const mayCompact = topicSettings(found, metadata.brokerConfig()).compacts
      const logs =
        logsByTopic.get(topic) ??
        found.partitions.map(({ partition, leader: nodeId, leaderEpoch }) => {
          const endpoint = image.brokers.get(nodeId)?.endpoints[0]
          if (endpoint === undefined) return undefined
          const leader = { nodeId, host: endpoint.host, port: endpoint.port }
          const log = partitions.find(topic, partition)
          const bounds =
            log?.leads && log.isEpochCommitted ? { start: log.logStartOffset, end: log.highWatermark } : undefined
          return { leader, leaderEpoch, bounds }
        })
      logsByTopic.set(topic, logs)
      const places = own.map(({ partition, offset }): LagPlace | undefined => {
        const log = logs[partition]
        if (log === undefined) return undefined
        const { leader, leaderEpoch, bounds } = log
        return { group, topic, topicId: found.topicId, partition, offset, leader, leaderEpoch, mayCompact, bounds }
      })
      return [{ group, topic, places }]
    })
  )
})

const measure = Effect.fnUntraced(function* (meter: Meter, groups: ReadonlyArray<GroupSummary>) {
  const nowMs = yield* Clock.currentTimeMillis
  const readsPerLeader = Math.min(READS_MAX, READS_PER_SECOND * Math.max(1, (nowMs - meter.measuredAtMs) / 1_000))
  meter.measuredAtMs = nowMs
  const pairs = yield* pairsOf(groups)
  const led = pairs.flatMap(({ places }) => places.filter((place) => place !== undefined))
  const image = (yield* MetadataStore).image()
  const { local = [], tiered = [] } = Object.groupBy(led, ({ topicId, partition, offset }) =>
    offset < (tierOf(image, topicId, partition)?.endOffset ?? 0) ? "tiered" : "local"
  )
  const client = yield* meter.makeClient
  const lags = yield* meter.times.measure(client, local, { readsPerLeader, timeoutMs: TIMEOUT_MS })
  const tierLimits = { readsPerLeader: readsPerLeader / TIER_READ_COST, timeoutMs: TIER_TIMEOUT_MS }
  const tierLags = yield* meter.times.measure(client, tiered, tierLimits)
  let unmeasured = 0
  const samples = pairs.flatMap(({ group, topic, places }) => {
    const known = places
      .map((place) => place && (lags.get(place) ?? tierLags.get(place)))
      .filter((ms) => ms !== undefined)
    const largestMs = known.reduce((a, b) => Math.max(a, b), 0)
    unmeasured += places.length - known.length
    return largestMs === 0 && known.length < places.length ? [] : [[{ group, topic }, largestMs / 1_000] as const]
  })
  meter.last = { samples: samples.sort((a, b) => b[1] - a[1]).slice(0, PAIRS_MAX), unmeasured }
  return meter.last
}, Effect.scoped)

/** Measures only if `search` matches one of the metrics, because the console polls others. */
export const lagTimeMetrics = Effect.fnUntraced(function* (
  page: MetricPage,
  groups: ReadonlyArray<GroupSummary>,
  search: string
) {
  const lagName = "chronik_group_lag_seconds"
  const unknownName = "chronik_group_lag_unmeasured_partitions"
  if (!lagName.includes(search) && !unknownName.includes(search)) return
  const meter = yield* nodeMeter
  const before = meter.last
  const { samples, unmeasured } = yield* meter.turn.withPermit(
    Effect.suspend(() => (meter.last && meter.last !== before ? Effect.succeed(meter.last) : measure(meter, groups)))
  )
  page.labelled(
    lagName,
    "gauge",
    `Age of the oldest unread record in the measured partitions, by group and topic. Limited to the ${PAIRS_MAX} largest values.`,
    samples
  )
  page.gauge(
    unknownName,
    "Partitions of groups that chronik_group_lag_seconds leaves out: the leader did not respond, the timestamp is " +
      "missing or in the future, or the scrape reached its limit of reads.",
    unmeasured
  )
})
