/** After every event, compares the tiers in the metadata with the store and the replicas (docs/internals/simulation.md). */
import type { MetadataImage, TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import type { Tier } from "@chronik-effect/core/metadata/Tiers.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import type { Partition } from "@chronik-effect/server/replication/Partition.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Context } from "effect"
import type { ArchiveWatch } from "../archive/ArchiveWatch.ts"
import { nameOf, type Place } from "../clients/ClientWorld.ts"
import type { RecordHistory } from "../RecordHistory.ts"
import type { ServerCluster } from "../ServerCluster.ts"
import type { ServerNode, Services } from "../ServerNode.ts"
import { TierModel } from "./TierModel.ts"

const limitOf = ({ configs }: TopicImage, name: string): number =>
  Number(configs.get(name) ?? -1) < 0 ? Number.POSITIVE_INFINITY : Number(configs.get(name))

export const replicaAt = ({ services }: ServerNode, { topic, partition }: Place): Partition | undefined =>
  services && Context.get(services, Partitions).find(topic, partition)

export class TierWatch {
  readonly cluster: ServerCluster
  readonly records: RecordHistory
  /** By `topic/partition`, the logs of the topics that set `remote.storage.enable`. */
  readonly logs = new Map<string, TierModel>()
  /** The newest metadata of any node. */
  image: MetadataImage | undefined
  readonly #archive: ArchiveWatch
  readonly #subscribed = new WeakSet<Context.Context<Services>>()
  readonly #images: Array<MetadataImage> = []
  #objects = 0
  #wallMs = 0

  constructor(cluster: ServerCluster, archive: ArchiveWatch, records: RecordHistory) {
    this.cluster = cluster
    this.records = records
    this.#archive = archive
    cluster.kernel.afterEvent = () => this.#look()
  }

  /** Checks a log start offset that is in the metadata, in the archive or in a response. */
  starts(log: TierModel, offset: number, where: string): void {
    if (!log.mayStartAt(offset, this.#wallMs)) throw log.broken("tier-start", `starts at ${offset} ${where}`)
  }

  /** Returns a replica that has records on its disk, although its topic is tiered. */
  readonly whyNotOffloaded = (): string | undefined => {
    for (const [name, { written }] of this.logs)
      for (const node of this.cluster.nodes) {
        const replica = replicaAt(node, written)
        if (replica === undefined || !replica.settings.isTiered) continue
        const { localStartOffset, logEndOffset, store } = replica
        if (localStartOffset < logEndOffset || store.segments.files.some(({ size }) => size > 0))
          return `node ${node.node} keeps [${localStartOffset}, ${logEndOffset}) of ${name}, or its files`
      }
    return undefined
  }

  noteCommits(): void {
    this.#archive.written.look(this.cluster.kernel.nowMs())
  }

  #look(): void {
    for (const { services, process } of this.cluster.nodes) {
      this.#wallMs = Math.max(this.#wallMs, process?.wallMs() ?? 0)
      if (services === undefined || this.#subscribed.has(services)) continue
      this.#subscribed.add(services)
      const metadata = Context.get(services, MetadataStore)
      this.#images.push(metadata.image())
      metadata.subscribe((_, image) => void this.#images.push(image))
    }
    const before = this.image
    for (const image of this.#images.splice(0)) {
      if (image.offset <= (this.image?.offset ?? -1)) continue
      this.image = image
      this.noteCommits()
      for (const topic of image.topics()) if (topic.configs.has("remote.storage.enable")) this.#follow(image, topic)
    }
    const { size } = this.#archive.store.objects
    for (const log of this.logs.values()) {
      if (this.image !== before || size < this.#objects) this.#checkStored(log)
      const { deletedTo } = log.deletions
      if (deletedTo > log.deleted.offset) log.deleted = { offset: deletedTo, leaderEpoch: log.leaderEpoch }
      for (const node of this.cluster.nodes) this.#checkReplica(log, node)
    }
    this.#objects = size
  }

  #follow({ variables }: MetadataImage, topic: TopicImage): void {
    const isOff = topic.configs.get("remote.storage.enable") === "false"
    for (const { partition, leaderEpoch, unclean } of topic.partitions) {
      const written = this.#archive.written.logOf({ topic: topic.name, topicId: topic.topicId, partition })
      const name = nameOf(written)
      const log = this.logs.get(name) ?? new TierModel(written, this.records.deletions(name))
      this.logs.set(name, log)
      if (unclean && !log.isUnclean && log.pinned) this.cluster.kernel.cover("tier.unclean")
      log.leaderEpoch = leaderEpoch
      log.isUnclean ||= unclean
      log.wasOff ||= isOff
      log.retentionMs = Math.min(log.retentionMs, limitOf(topic, "retention.ms"))
      log.retentionBytes = Math.min(log.retentionBytes, limitOf(topic, "retention.bytes"))
      if (isOff && log.tier !== undefined) {
        this.cluster.kernel.cover("tier.dropped")
        log.startOffset = Math.max(log.startOffset, log.tier.endOffset)
        log.tier = undefined
      }
      const text = variables.get(`tier/${topic.topicId}/${partition}`)
      if (text !== JSON.stringify(log.tier)) this.#advance(log, text === undefined ? undefined : JSON.parse(text))
      if (written.last !== undefined && !log.agreesWith(written.last))
        throw log.broken("tier-changed", `has committed other records up to ${written.last.endOffset}`)
    }
  }

  #advance(log: TierModel, tier: Tier | undefined): void {
    const { kernel } = this.cluster
    const { written } = log
    const { startOffset = 0, endOffset = 0 } = log.tier ?? {}
    if (tier === undefined || tier.startOffset < startOffset || tier.endOffset < endOffset)
      throw log.broken("tier-changed", `goes back to the tier ${JSON.stringify(tier)}`)
    kernel.trace(-1, () => `the tier of ${nameOf(written)} is [${tier.startOffset}, ${tier.endOffset})`)
    if (tier.startOffset > log.startOffset)
      kernel.cover(tier.startOffset > log.deletions.deletingTo ? "tier.expired" : "tier.deleted")
    this.starts(log, tier.startOffset, "in the metadata")
    written.startOffset = Math.max(written.startOffset, tier.startOffset)
    log.tier = tier
    if (tier.endOffset === endOffset || tier.endOffset === tier.startOffset) return
    kernel.cover(log.wasOff ? "tier.offloaded after enabling" : "tier.offloaded")
    const last = written.batches.get(`${tier.epoch}/${tier.endOffset}`)
    if (last?.committedMs === undefined || !log.agreesWith(last))
      throw log.broken("tier-changed", "has other records in its tier")
    log.pinned = last
  }

  /** `PointChecks` compares the records of the extents with the log that ends with their last batch. */
  #checkStored(log: TierModel): void {
    const { tier, written } = log
    if (tier === undefined || tier.endOffset === tier.startOffset) return
    const { head } = JSON.parse(this.image!.variables.get(`archive/${tier.timeline}`)!) as { head: string }
    const entry = this.#archive.entries.get(`${tier.timeline}/checkpoints/${head}`)!
    const archived = entry.logs.get(`${written.topicId}/${written.partition}`)
    let offset = tier.startOffset
    for (const { baseOffset, endOffset, epoch } of archived?.extents ?? []) {
      if (baseOffset > offset || endOffset <= offset || offset >= tier.endOffset) continue
      offset = endOffset
      if (offset >= tier.endOffset && !log.agreesWith(written.batches.get(`${epoch}/${offset}`)!))
        throw log.broken("tier-changed", `has other records in ${head}`)
    }
    const missing = offset < tier.endOffset ? `offset ${offset}` : this.#archive.reader.missingFor(entry)
    if (missing !== undefined) throw log.broken("tier-unarchived", `lacks ${missing} in the committed entry ${head}`)
    this.starts(log, archived!.startOffset, `in ${head}`)
  }

  #checkReplica(log: TierModel, node: ServerNode): void {
    const replica = replicaAt(node, log.written)
    if (replica === undefined) return
    const { localStartOffset, logStartOffset, leaderEpoch } = replica
    if (localStartOffset > (log.tier?.endOffset ?? 0) && !log.mayStartAt(localStartOffset, this.#wallMs))
      throw log.broken("tier-unarchived", `has the local start ${localStartOffset} on node ${node.node}`)
    if (!replica.leads || !replica.isEpochCommitted) return
    if (logStartOffset > log.startOffset) this.starts(log, logStartOffset, `on its leader ${node.node}`)
    // Without a tier, only the replicas know of a deletion.
    const mayForget = log.isUnclean && log.wasOff
    if (logStartOffset < log.deleted.offset && leaderEpoch >= log.deleted.leaderEpoch && !mayForget)
      throw log.broken(
        "tier-undeleted",
        `starts at ${logStartOffset} on node ${node.node}, below ${log.deleted.offset}`
      )
  }
}
