/**
 * A majority of the replicas that are counted *now* holds everything that is committed (rule 36). It is checked whenever the set
 * changes or more is committed, so a violation shows without waiting for the disk loss that would expose it.
 *
 * A replica whose disk is lost or given up counts as a holder. The loss is then what the other copies are for.
 */
import type { MetadataImage, PartitionImage } from "../../../packages/core/src/metadata/MetadataImage.ts"
import { countedReplicas } from "../../../packages/core/src/metadata/Replicas.ts"
import { type Checker, Violation } from "./Checker.ts"
import type { CommittedLogs } from "./CommittedLog.ts"
import type { DiskModel } from "./DiskModel.ts"
import { isGivenUp } from "./GivenUp.ts"

export class Majorities implements Checker {
  readonly name = "majorities"
  readonly #disks: DiskModel
  readonly #logs: CommittedLogs
  /** By partition: the config version and the committed end that were checked last. */
  readonly #checked = new Map<string, readonly [configVersion: number, endOffset: number]>()
  #newest: MetadataImage | undefined

  constructor(disks: DiskModel, logs: CommittedLogs) {
    this.#disks = disks
    this.#logs = logs
  }

  observe(): void {}

  afterEvent(): void {
    const { view } = this.#disks
    for (const node of view.nodes) {
      const { image } = view.node(node)
      if (this.#newest === undefined || image.offset > this.#newest.offset) this.#newest = image
    }
    for (const { topicId, partitions } of this.#newest!.topics()) {
      for (const partition of partitions) this.#check(this.#newest!, topicId, partition)
    }
  }

  #check(image: MetadataImage, topicId: string, placed: PartitionImage): void {
    const { partition, configVersion } = placed
    const log = this.#logs.of(topicId, partition)
    const last = log.batches.at(-1)
    const checked = this.#checked.get(log.key)
    if (last === undefined || log.uncleanEpoch >= 0 || placed.unclean) return
    if (checked?.[0] === configVersion && checked[1] === log.endOffset) return
    this.#checked.set(log.key, [configVersion, log.endOffset])
    const counted = countedReplicas(placed)
    const holding = counted.filter((replica) => {
      const { node, directoryId } = replica
      if (this.#disks.view.node(node).directoryId !== directoryId || isGivenUp(image, replica)) return true
      return this.#disks.durablePartition(node, directoryId, topicId, partition).contains(last.epoch, last.endOffset)
    })
    if (holding.length * 2 > counted.length) return
    const nodes = (replicas: typeof counted) => replicas.map(({ node }) => node).join(" ")
    const text = `is committed up to ${log.endOffset}, which only [${nodes(holding)}] of [${nodes(counted)}] hold`
    throw new Violation("committed-on-a-minority", `${log.key} ${text}`)
  }
}
