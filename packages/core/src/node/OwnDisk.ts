/**
 * A node's handling of its own full or stalled disk. Normally the node only reports the problem in its heartbeats, and
 * the controller moves the node's leaderships. Two cases need more:
 *
 * - **The node cannot apply metadata**, so it would never learn that it was replaced. Once it lags behind the
 *   controller, it resigns from the partitions that other replicas can lead.
 * - **The controller runs an older release** and ignores the disk state in heartbeats. The node asks to be fenced, as
 *   for a shutdown. If fencing would take a partition offline, the node instead reports a failure for each partition
 *   that another replica can lead. Such a controller also never clears a recorded disk problem, so a node that has
 *   recovered registers again to clear it.
 */
import type { PartitionReport } from "../controller/Messages.ts"
import { isLeaving } from "../metadata/DesiredMembership.ts"
import type { MetadataImage } from "../metadata/MetadataImage.ts"
import { isUnhealthy, isWritableWithout } from "../metadata/UnhealthyNodes.ts"
import type { DiskProblem } from "../model/Registration.ts"

export type Leadership = Omit<PartitionReport, "report">

interface Leaderships {
  readonly image: MetadataImage
  readonly movable: ReadonlyArray<Leadership>
  readonly areAllMovable: boolean
}

/** The maximum number of reports per heartbeat. */
const REPORTS_MAX = 200

export class OwnDisk {
  problem: DiskProblem | undefined
  readonly #node: number
  readonly #lagMsMax: number
  readonly #image: () => MetadataImage
  #isControllerOld = false
  /**
   * A metadata offset that the controller had applied, and when this node learned of it. The value is replaced only
   * once this node has applied that offset too.
   */
  #catchUpTarget = { offset: 0, atMs: 0 }
  #leaderships: Leaderships | undefined
  #nextReport = 0

  constructor(node: number, lagMsMax: number, image: () => MetadataImage) {
    this.#node = node
    this.#lagMsMax = lagMsMax
    this.#image = image
  }

  /** Records that the controller has accepted a heartbeat. */
  onHeartbeatAccepted(nowMs: number, metadataOffset: number, knowsDisks: boolean): void {
    this.#isControllerOld = !knowsDisks
    if (this.#image().offset >= this.#catchUpTarget.offset)
      this.#catchUpTarget = { offset: metadataOffset, atMs: nowMs }
  }

  /** Returns whether this node has lagged behind the controller's metadata for too long. */
  isBehind(nowMs: number): boolean {
    return this.#image().offset < this.#catchUpTarget.offset && nowMs - this.#catchUpTarget.atMs > this.#lagMsMax
  }

  /** The partitions that this node leads and that could accept writes under another leader. */
  get movable(): ReadonlyArray<Leadership> {
    return this.#currentLeaderships().movable
  }

  get asksForFence(): boolean {
    return this.problem !== undefined && this.#isControllerOld && this.#currentLeaderships().areAllMovable
  }

  /**
   * Whether the node should register again to clear an old disk problem. Never true for a leaving node, whose
   * registration could undo its removal.
   */
  get hasStaleDiskProblem(): boolean {
    if (this.problem !== undefined || !this.#isControllerOld) return false
    const image = this.#image()
    return isUnhealthy(image.brokers, this.#node) && !isLeaving(image, this.#node)
  }

  /** Returns the reports for the next heartbeat. */
  reports(): ReadonlyArray<PartitionReport> {
    if (this.problem === undefined || !this.#isControllerOld || this.asksForFence) return []
    const from = this.#nextReport < this.movable.length ? this.#nextReport : 0
    this.#nextReport = from + REPORTS_MAX
    const report = { _tag: "Offline", reason: `The disk is ${this.problem}.` } as const
    return this.movable.slice(from, this.#nextReport).map((leadership) => ({ ...leadership, report }))
  }

  #currentLeaderships(): Leaderships {
    const image = this.#image()
    if (this.#leaderships?.image === image) return this.#leaderships
    const movable: Array<Leadership> = []
    let areAllMovable = true
    for (const { topicId, partitions } of image.topics()) {
      for (const one of partitions) {
        if (one.leader !== this.#node) continue
        const { partition, leaderEpoch: epoch, configVersion } = one
        if (isWritableWithout(image.brokers, one, (node) => node === this.#node))
          movable.push({ topicId, partition, epoch, configVersion })
        else areAllMovable = false
      }
    }
    this.#leaderships = { image, movable, areAllMovable }
    return this.#leaderships
  }
}
