/**
 * Partitions, their replicas, and what goes through each topic.
 *
 * **Bounds** a topic is a label of several families, so only `TOPICS_MAX` are named: those with the most traffic when there was
 * room, for as long as they exist, so that their counters go on. `chronik_topics_unnamed` says how many are missing.
 */
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { Effect } from "effect"
import type { MeasureSet } from "../../observe/Measures.ts"
import type { MetricPage } from "../../observe/MetricPage.ts"
import type { Partition } from "../../replication/Partition.ts"
import type { Partitions } from "../../replication/Partitions.ts"

export const TOPICS_MAX = 100
const MICROS = 1e-6
/** Each looks at its batches in the log. */
const PARTITIONS_A_TURN = 256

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

/** Keeps those that were named, drops the deleted, and fills up with the busiest. */
const nameTopics = (named: Set<string>, topics: ReadonlyMap<string, TopicSums>): void => {
  for (const topic of named) if (!topics.has(topic)) named.delete(topic)
  if (named.size === TOPICS_MAX || named.size === topics.size) return
  const traffic = ({ inBytes, outBytes }: TopicSums) => inBytes + outBytes
  const others = [...topics].filter(([topic]) => !named.has(topic)).sort((a, b) => traffic(b[1]) - traffic(a[1]))
  for (const [topic] of others.slice(0, TOPICS_MAX - named.size)) named.add(topic)
}

export const topicMetrics = Effect.fnUntraced(function* (
  page: MetricPage,
  partitions: Partitions["Service"],
  image: MetadataImage,
  measures: MeasureSet
) {
  const topics = new Map<string, TopicSums>()
  const all = noSums()
  const counts = { here: 0, led: 0, underMinIsr: 0, offline: 0 }
  for (const partition of partitions.all()) {
    const sums = topics.get(partition.topic) ?? noSums()
    topics.set(partition.topic, sums)
    add(sums, partition)
    all.inBytes += partition.appendedBytes
    all.inRecords += partition.appendedRecords
    counts.here++
    if (partition.closedWith !== 0) counts.offline++
    else if (partition.leads) {
      counts.led++
      if (partition.lacksReplicas) counts.underMinIsr++
    }
    if (counts.here % PARTITIONS_A_TURN === 0) yield* Effect.yieldNow
  }
  nameTopics(measures.namedTopics, topics)
  partitionMetrics(page, counts, image, measures)
  page.counter("chronik_in_bytes_total", "Appended by producers and coordinators.", measures.pastBytes + all.inBytes)
  page.counter("chronik_in_records_total", "The same in records.", measures.pastRecords + all.inRecords)
  const of = (value: (sums: TopicSums) => number) =>
    Array.from(measures.namedTopics, (topic) => [{ topic }, value(topics.get(topic)!)] as const)
  const limit = `Of the ${TOPICS_MAX} busiest topics.`
  page.labelled(
    "chronik_topic_in_bytes_total",
    "counter",
    `Appended here. ${limit}`,
    of((sums) => sums.inBytes)
  )
  page.labelled(
    "chronik_topic_in_records_total",
    "counter",
    `Appended here. ${limit}`,
    of((sums) => sums.inRecords)
  )
  page.labelled(
    "chronik_topic_out_bytes_total",
    "counter",
    `Sent to consumers. ${limit}`,
    of((sums) => sums.outBytes)
  )
  page.labelled(
    "chronik_topic_log_bytes",
    "gauge",
    `Space of the logs here. ${limit}`,
    of((sums) => sums.logBytes)
  )
  page.gauge(
    "chronik_topics_unnamed",
    "Topics with partitions here that the families with topics leave out.",
    topics.size - measures.namedTopics.size
  )
})

const partitionMetrics = (
  page: MetricPage,
  counts: Readonly<Record<"here" | "led" | "underMinIsr" | "offline", number>>,
  image: MetadataImage,
  measures: MeasureSet
): void => {
  let leaderless = 0
  for (const topic of image.topics()) for (const { leader } of topic.partitions) if (leader < 0) leaderless++
  page.gauge("chronik_partitions", "Partitions with a replica here.", counts.here)
  page.gauge("chronik_partitions_led", "Partitions that this node leads.", counts.led)
  page.gauge("chronik_partitions_offline", "Partitions here that failed and take nothing.", counts.offline)
  page.gauge("chronik_partitions_leaderless", "Partitions of the cluster without a leader, as known here.", leaderless)
  page.gauge("chronik_partitions_under_min_isr", "Led here, and refusing acks=all.", counts.underMinIsr)
  page.counter("chronik_out_bytes_total", "Records sent to consumers, in bytes.", measures.fetchedBytes)
  page.histograms(
    "chronik_takeover_seconds",
    "From being named a partition's leader until it serves; the count is that of leaderships.",
    MICROS,
    [[{}, measures.takeovers]]
  )
}
