/**
 * Gives every log that was found a place in the new metadata. A topic that the metadata has lost is created again,
 * under the name of its folders or else a generated one. A second copy of a partition becomes a topic of its own,
 * because the two may hold different records at the same offsets.
 */

import { defaultBrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { MAX_MESSAGE_BYTES_LIMIT } from "@chronik-effect/core/config/TopicConfig.ts"
import { type Command, ConfigResource } from "@chronik-effect/core/metadata/Command.ts"
import { isInternalTopic, topicNameProblem } from "@chronik-effect/core/metadata/Decide.ts"
import type { MetadataImage, TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { replay } from "@chronik-effect/core/metadata/Replay.ts"
import { OFFSETS_TOPIC, SCHEMAS_TOPIC, TRANSACTIONS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import type { PlacedLog } from "./LogCopy.ts"
import { batchesOf, type LogPlan, planLog } from "./LogPlan.ts"
import { recognize } from "./Recognition.ts"
import type { Findings } from "./Report.ts"
import type { Source } from "./Source.ts"
import type { FoundLog, Generation } from "./Survey.ts"

/** The default retention could delete salvaged records as soon as the node starts. */
const KEEP_ALL = new Map([
  ["cleanup.policy", "delete"],
  ["retention.ms", "-1"],
  ["retention.bytes", "-1"]
])
const COMPACTED = new Map([
  ["cleanup.policy", "compact"],
  ["max.message.bytes", String(MAX_MESSAGE_BYTES_LIMIT)]
])
/** A key's partition depends on the partition count, and empty partitions leave no trace. */
const PARTITION_COUNTS: ReadonlyMap<string, number> = new Map([
  [OFFSETS_TOPIC, defaultBrokerConfig().integer("offsets.topic.num.partitions")],
  [TRANSACTIONS_TOPIC, defaultBrokerConfig().integer("transaction.state.log.num.partitions")],
  [SCHEMAS_TOPIC, 1]
])
/** Leaves room for a suffix within Kafka's limit of 249 characters. */
const NAME_LENGTH_MAX = 230
/** Any leader epoch up to this one is believed if the metadata has lost the partition. */
const EPOCH_MAX = 2 ** 24

const OF_DELETED_TOPIC =
  "was not copied, because its topic is deleted. If you need its records, add .stray to its name and salvage again."

export class Catalog {
  readonly #source: Source
  readonly #findings: Findings
  readonly #newId: () => string
  readonly #placed = new Map<string, PlacedLog>()
  /** The ids of the topics that hold second copies, by the id of the original. */
  readonly #copies = new Map<string, string>()
  readonly #created = new Set<string>()
  #image: MetadataImage

  constructor(source: Source, findings: Findings, newId: () => string, generations: ReadonlyArray<Generation>) {
    this.#source = source
    this.#findings = findings
    this.#newId = newId
    const newest = generations.find(({ metadata }) => metadata.image.topicCount > 0) ?? generations[0]!
    this.#image = newest.metadata.image
    const deleted = new Set(generations.flatMap(({ deletedTopicIds }) => [...deletedTopicIds]))
    for (const topicId of deleted) this.#apply({ _tag: "DeleteTopic", topicId })
    const all = generations.flatMap(({ logs, metadata }) => logs.map((found) => ({ found, metadata })))
    // Logs with a name come first, so that no generated name takes theirs.
    for (const { found, metadata } of all.sort((a, b) => Number(!a.found.of) - Number(!b.found.of))) {
      // An operator may have restored the files of a deleted topic.
      if (deleted.has(found.of?.topicId ?? "") && found.folder?.isSetAside !== true) {
        if (found.folder !== undefined) findings.notes.push(`${found.folder.path} ${OF_DELETED_TOPIC}`)
        continue
      }
      const plan = planLog(source, found)
      if (plan.endOffset === 0 && !plan.hasUnknownEnd) continue
      if (found.of === undefined && plan.startOffset === plan.endOffset) continue
      this.#place(found, plan, metadata.image.topicById(found.of?.topicId ?? ""))
    }
    for (const command of newest.metadata.postponed) {
      if (command._tag === "AlterConfigs" && command.resourceType === ConfigResource.TOPIC) this.#apply(command)
      if (command._tag === "CreatePartitions") this.#extend(command.topicId, command.from + command.partitions.length)
    }
    this.#reportUncertain(new Set(generations.flatMap(({ metadata }) => [...metadata.uncertainTopicIds])))
  }

  get image(): MetadataImage {
    return this.#image
  }

  logOf(topicId: string, partition: number): PlacedLog | undefined {
    return this.#placed.get(`${partition}.${topicId}`)
  }

  #apply(command: Command): void {
    this.#image = replay(this.#image, { ...command, commandId: null }, this.#image.offset).image
  }

  #place(found: FoundLog, plan: LogPlan, original: TopicImage | undefined): void {
    let { topicId, partition } = found.of ?? this.#identify(found, plan)
    if (this.#image.topicById(topicId) === undefined) this.#recreate(found.of!.topic, topicId, original?.configs)
    const first = this.#image.topicById(topicId)!
    if (this.logOf(topicId, partition) !== undefined) {
      if (plan.pieces.length === 0) return
      const shared = this.#copies.get(topicId)
      topicId = shared !== undefined && this.logOf(shared, partition) === undefined ? shared : this.#newId()
      if (topicId !== shared) this.#create(`${first.name.slice(0, NAME_LENGTH_MAX)}.salvaged`, topicId, KEEP_ALL)
      this.#copies.set(first.topicId, topicId)
      const place = found.folder?.path ?? found.label
      const copy = `${this.#image.topicById(topicId)!.name}-${partition}`
      this.#findings.notes.push(`${place} holds another copy of ${first.name}-${partition}. That copy is now ${copy}.`)
    }
    this.#extend(topicId, partition + 1)
    const { name, partitions } = this.#image.topicById(topicId)!
    const isKnown = found.isExact && !this.#created.has(topicId)
    const epochMax = Math.max(found.evidence.latestEpoch, isKnown ? partitions[partition]!.leaderEpoch : EPOCH_MAX)
    this.#placed.set(`${partition}.${topicId}`, { topic: name, topicId, partition, found, plan, epochMax })
  }

  /** Finds a place for a log whose partition is unknown. */
  #identify(found: FoundLog, plan: LogPlan): { readonly topicId: string; readonly partition: number } {
    const offsetsPartitions =
      this.#image.topic(OFFSETS_TOPIC)?.partitions.length ?? PARTITION_COUNTS.get(OFFSETS_TOPIC)!
    const known = recognize(batchesOf(this.#source, plan), offsetsPartitions)
    if (known !== undefined) {
      const existing = this.#image.topic(known.topic)
      if (existing === undefined) this.#recreate(known.topic, this.#newId(), undefined)
      // A topic that the metadata knows has all its logs, so this log only looks like one of them.
      const { topicId } = this.#image.topic(known.topic)!
      if (this.#created.has(topicId)) return { topicId, partition: known.partition }
    }
    const topicId = this.#newId()
    const topic = this.#create(`salvaged-${found.label.replace(/[^\w.-]/g, "-")}`, topicId, KEEP_ALL)
    const place = found.folder?.path ?? `${found.label.replace("-", " ")} of the write-ahead log`
    const message = `${topic}: the name, partition number and configs of the topic whose records were in ${place}.`
    this.#findings.losses.push({ kind: "name", topic, message })
    return { topicId, partition: 0 }
  }

  #recreate(name: string, topicId: string, configs: ReadonlyMap<string, string> | undefined): void {
    const isCompacted = PARTITION_COUNTS.has(name) && this.#image.topic(name) === undefined
    const topic = this.#create(name, topicId, configs ?? (isCompacted ? COMPACTED : KEEP_ALL))
    this.#extend(topicId, PARTITION_COUNTS.get(topic) ?? 1)
    if (topic !== name)
      this.#findings.notes.push(`Two topics have the name ${name}. The one with the ID ${topicId} is now ${topic}.`)
    if (configs !== undefined) return
    const now = isCompacted
      ? "It now has the default partition count, and is compacted"
      : "It now keeps its records forever"
    const message = `${topic}: its configs and its partition count. ${now}.`
    this.#findings.losses.push({ kind: "configs", topic, message })
  }

  /** Creates a topic with one partition. Returns its name, which has a suffix if the wanted name is taken. */
  #create(wanted: string, topicId: string, configs: ReadonlyMap<string, string>): string {
    const isFree = (name: string): boolean =>
      !topicNameProblem(name) && !this.#image.topic(name) && !this.#image.collidingTopic(name)
    let name = wanted
    for (let n = 2; !isFree(name); n++) name = `${wanted.slice(0, NAME_LENGTH_MAX)}.${n}`
    const internal = isInternalTopic(name)
    this.#apply({ _tag: "CreateTopic", name, topicId, internal, partitions: unassigned(1), configs: [...configs] })
    this.#created.add(topicId)
    return name
  }

  #extend(topicId: string, count: number): void {
    const from = this.#image.topicById(topicId)?.partitions.length ?? count
    if (from < count) this.#apply({ _tag: "CreatePartitions", topicId, from, partitions: unassigned(count - from) })
  }

  #reportUncertain(topicIds: ReadonlySet<string>): void {
    const placed = [...this.#placed.values()].filter(({ topicId }) => topicIds.has(topicId))
    for (const topic of new Set(placed.map((log) => log.topic))) {
      const message =
        `${topic}: the proof that these are its records, because it was created after the lost metadata. Check that ` +
        "each partition has the expected records."
      this.#findings.losses.push({ kind: "name", topic, message })
    }
  }
}

/** `soleSurvivorImage` assigns all partitions later. */
const unassigned = (length: number) => Array.from({ length }, () => ({ replicas: [], isr: [], leader: -1 }))
