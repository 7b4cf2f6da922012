/**
 * Metrics for partitions, their replicas, and per-topic traffic.
 *
 * **Bounds** Each topic adds a series to several metrics, so at most `TOPICS_MAX` topics are exported. Free slots go to
 * the busiest topics. A topic keeps its slot so that its counters stay continuous, unless it has been idle for
 * `IDLE_MS` and another topic has traffic.
 * `chronik_topics_unnamed` counts the omitted topics.
 */

import { forEachInSlices } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect } from "effect"
import { monotonicMicros } from "../../io/process/EventLoopTick.ts"
import type { MeasureSet } from "../../observe/Measures.ts"
import type { MetricPage } from "../../observe/MetricPage.ts"
import type { Partition } from "../../replication/Partition.ts"
import type { Partitions } from "../../replication/Partitions.ts"

export const TOPICS_MAX = 100
export const IDLE_MS = 600_000
const MICROS = 1e-6

interface TopicSums {
  inBytes: number
  inRecords: number
  outBytes: number
  logBytes: number
  partitions: number
}

const noSums = (): TopicSums => ({ inBytes: 0, inRecords: 0, outBytes: 0, logBytes: 0, partitions: 0 })

const add = (sums: TopicSums, partition: Partition): void => {
  sums.inBytes += partition.appendedBytes
  sums.inRecords += partition.appendedRecords
  sums.outBytes += partition.readBytes
  sums.logBytes += partition.store.sizeBytes
  sums.partitions++
}

/** Drops deleted topics, fills free slots with the busiest topics, and replaces idle topics with active ones. */
export const updateExportedTopics = (
  { namedTopics: exported, topicActivity: activity }: MeasureSet,
  topics: ReadonlyMap<string, Pick<TopicSums, "inBytes" | "outBytes">>,
  nowMs: number
): void => {
  for (const known of [exported, activity])
    for (const topic of known.keys()) if (!topics.has(topic)) known.delete(topic)
  const others: Array<readonly [topic: string, newBytes: number]> = []
  for (const [topic, { inBytes, outBytes }] of topics) {
    const bytes = inBytes + outBytes
    const before = activity.get(topic)?.bytes
    if (bytes !== before) activity.set(topic, { bytes, changedMs: nowMs })
    if (!exported.has(topic)) others.push([topic, bytes - (before ?? 0)])
  }
  const idle = [...exported].filter((topic) => nowMs - activity.get(topic)!.changedMs >= IDLE_MS)
  if (exported.size === TOPICS_MAX && idle.length === 0) return
  for (const [topic, newBytes] of others.sort((a, b) => b[1] - a[1])) {
    if (exported.size === TOPICS_MAX) {
      if (newBytes <= 0 || idle.length === 0) return
      exported.delete(idle.pop()!)
    }
    exported.add(topic)
  }
}

export const topicMetrics = Effect.fnUntraced(function* (
  page: MetricPage,
  partitions: Partitions["Service"],
  measures: MeasureSet
) {
  const topics = new Map<string, TopicSums>()
  const all = noSums()
  const counts = { here: 0, led: 0, underMinIsr: 0, offline: 0 }
  yield* forEachInSlices(partitions.all(), (partition) => {
    add(topics.getOrInsertComputed(partition.topic, noSums), partition)
    all.inBytes += partition.appendedBytes
    all.inRecords += partition.appendedRecords
    counts.here++
    if (partition.closedWith !== 0) counts.offline++
    else if (partition.leads) {
      counts.led++
      if (partition.lacksReplicas) counts.underMinIsr++
    }
  })
  updateExportedTopics(measures, topics, monotonicMicros() / 1_000)
  partitionMetrics(page, counts, measures)
  page.counter(
    "chronik_in_bytes_total",
    "Bytes appended by producers and coordinators.",
    measures.pastBytes + all.inBytes
  )
  page.counter(
    "chronik_in_records_total",
    "Records appended by producers and coordinators.",
    measures.pastRecords + all.inRecords
  )
  const of = (value: (sums: TopicSums) => number) =>
    Array.from(measures.namedTopics, (topic) => [{ topic }, value(topics.get(topic)!)] as const)
  const limit = `Limited to ${TOPICS_MAX} topics.`
  page.labelled(
    "chronik_topic_in_bytes_total",
    "counter",
    `Bytes appended on this node, by topic. ${limit}`,
    of((sums) => sums.inBytes)
  )
  page.labelled(
    "chronik_topic_in_records_total",
    "counter",
    `Records appended on this node, by topic. ${limit}`,
    of((sums) => sums.inRecords)
  )
  page.labelled(
    "chronik_topic_out_bytes_total",
    "counter",
    `Bytes sent to consumers, by topic. ${limit}`,
    of((sums) => sums.outBytes)
  )
  page.labelled(
    "chronik_topic_log_bytes",
    "gauge",
    `Size of the logs on this node, by topic. ${limit}`,
    of((sums) => sums.logBytes)
  )
  page.gauge(
    "chronik_topics_unnamed",
    "Topics with partitions on this node that are omitted from the per-topic metrics.",
    topics.size - measures.namedTopics.size
  )
})

const partitionMetrics = (
  page: MetricPage,
  counts: Readonly<Record<"here" | "led" | "underMinIsr" | "offline", number>>,
  measures: MeasureSet
): void => {
  page.gauge("chronik_partitions", "Partitions with a replica on this node.", counts.here)
  page.gauge("chronik_partitions_led", "Partitions led by this node.", counts.led)
  page.gauge(
    "chronik_partitions_offline",
    "Partitions on this node that have failed and reject all requests.",
    counts.offline
  )
  page.gauge(
    "chronik_partitions_under_min_isr",
    "Partitions led by this node that reject acks=all because too few replicas are in sync.",
    counts.underMinIsr
  )
  page.counter("chronik_out_bytes_total", "Bytes of records sent to consumers.", measures.fetchedBytes)
  page.histograms(
    "chronik_takeover_seconds",
    "Time from being elected leader of a partition until serving it. The count is the number of leaderships gained.",
    MICROS,
    [[{}, measures.takeovers]]
  )
}
