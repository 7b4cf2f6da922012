/**
 * Checks that the counted replicas change one step at a time (rule 17).
 *
 * - A leader's confirmation is true: a majority of the replicas counted in that version durably holds everything ever
 *   committed, and the start record of the leader's epoch.
 * - The counted replicas change only from a version that the leader has confirmed in the current epoch. The exception
 *   is the removal of a lost replica when the others are not a majority.
 */
import type { MetadataImage, PartitionImage } from "../../../packages/core/src/metadata/MetadataImage.ts"
import { countedReplicas } from "../../../packages/core/src/metadata/Replicas.ts"
import type { ReplicaId } from "../../../packages/core/src/replication/AppendRequest.ts"
import type { Observation } from "../Observation.ts"
import { type Checker, type ClusterView, partitionKey, Violation } from "./Checker.ts"
import type { CommittedLogs, Of } from "./CommittedLog.ts"
import type { DiskModel } from "./DiskModel.ts"
import { fewLeft } from "./GivenUp.ts"

interface Version {
  readonly epoch: number
  readonly configVersion: number
  /** The counted nodes, sorted. */
  readonly counted: string
  readonly replicas: ReadonlyArray<ReplicaId>
}

export class Confirmations implements Checker {
  readonly name = "confirmations"
  readonly #disks: DiskModel
  readonly #logs: CommittedLogs
  readonly #cover: (state: string) => void
  /** `<partition> <epoch> <config version>` */
  readonly #confirmed = new Set<string>()
  /** By partition: the version in the newest image. */
  readonly #versions = new Map<string, Version>()
  readonly #images = new Map<number, MetadataImage>()
  #offset = 0

  constructor(disks: DiskModel, logs: CommittedLogs, cover: (state: string) => void) {
    this.#disks = disks
    this.#logs = logs
    this.#cover = cover
  }

  get #view(): ClusterView {
    return this.#disks.view
  }

  observe(o: Observation): void {
    if (o._tag === "Confirmed") this.#confirms(o)
  }

  afterEvent(): void {
    for (const node of this.#view.nodes) {
      const { image } = this.#view.node(node)
      if (this.#images.get(node) === image) continue
      this.#images.set(node, image)
      if (image.offset <= this.#offset) continue
      this.#offset = image.offset
      for (const topic of image.topics())
        for (const partition of topic.partitions) this.#changes(topic.topicId, partition, image)
    }
  }

  #confirms(o: Of<"Confirmed">): void {
    const log = this.#logs.of(o.topicId, o.partition)
    this.#confirmed.add(`${log.key} ${o.epoch} ${o.configVersion}`)
    const partition = this.#view.node(o.node).image.topicById(o.topicId)?.partitions[o.partition]
    // Skip if this event applied more than this version, or if other nodes are already in a later epoch, where it no
    // longer matters.
    if (partition?.configVersion !== o.configVersion || o.epoch < (this.#versions.get(log.key)?.epoch ?? 0)) return
    const counted = countedReplicas(partition)
    const holding = counted.filter(({ node, directoryId }) =>
      this.#disks.durablePartition(node, directoryId, o.topicId, o.partition).contains(o.epoch, log.endOffset)
    )
    if (holding.length * 2 > counted.length) return this.#cover("check.confirmed")
    const nodes = (replicas: typeof counted) => replicas.map(({ node }) => node).join(" ")
    const text = `(${o.epoch}, ${log.endOffset}) is durable on [${nodes(holding)}] of [${nodes(counted)}]`
    throw new Violation(
      "confirmed-without-quorum",
      `${log.key}: node ${o.node} confirms version ${o.configVersion}: ${text}`
    )
  }

  #changes(topicId: string, image: PartitionImage, metadata: MetadataImage): void {
    const { partition, leaderEpoch: epoch, configVersion } = image
    const key = partitionKey(topicId, partition)
    const before = this.#versions.get(key)
    const replicas = countedReplicas(image)
    const counted = replicas
      .map(({ node }) => node)
      .sort((a, b) => a - b)
      .join(" ")
    this.#versions.set(key, { epoch, configVersion, counted, replicas })
    // Adding a learner raises the version but needs no confirmation.
    if (before === undefined || before.counted === counted) return
    // Several commands were applied in one event, so the intermediate versions were not observed.
    if (configVersion !== before.configVersion + 1 || before.epoch !== epoch) return
    if (this.#confirmed.has(`${key} ${epoch} ${before.configVersion}`)) return this.#cover("check.set change confirmed")
    const left = replicas.length < before.replicas.length ? fewLeft(metadata, before.replicas) : undefined
    if (left?.every(({ node }) => image.replicas.includes(node))) return this.#cover("check.replica abandoned")
    const text = `the counted replicas change from version ${before.configVersion} of epoch ${epoch}, which was never confirmed`
    throw new Violation("set-changed-unconfirmed", `${key}: ${text}`)
  }
}
