/**
 * The reports that a node sends to the controller about its replicas: the events stored for the current epoch, and each
 * replica's current state. Reports are derived from state every time, so a report that was lost or went to an old
 * controller is sent again.
 *
 * `Telling` chooses the replicas for each heartbeat: first those with changes, in bounded batches, then a few of the
 * others. Reporting thousands of idle replicas every time would cost more than everything else.
 */
import type { PartitionReport, Report } from "../controller/Messages.ts"
import type { MetadataImage } from "../metadata/MetadataImage.ts"
import type { HostedReplica } from "./HostedReplica.ts"

const sameMembers = (a: ReadonlyArray<number>, b: ReadonlyArray<number>): boolean =>
  a.length === b.length && a.every((node) => b.includes(node))

/**
 * Returns whether the replica has promised an epoch above its own. Its partition may stall until a controller learns of
 * that (rule 12).
 */
const isAhead = <D>({ replica }: HostedReplica<D>): boolean => replica.ahead > replica.epoch

/** Returns whether a new controller needs this replica's reports immediately. */
export const isUrgent = <D>(hosted: HostedReplica<D>): boolean => isAhead(hosted) || hosted.failure !== undefined

/** Returns whether `reportsOf` may have anything for this replica. False for an idle follower. */
export const hasReports = <D>(hosted: HostedReplica<D>): boolean =>
  hosted.reports.size > 0 || hosted.failure !== undefined || hosted.replica.role === "leader" || isAhead(hosted)

export const reportsOf = <D>(
  hosted: Iterable<HostedReplica<D>>,
  metadata: MetadataImage
): ReadonlyArray<PartitionReport> => {
  const reports: Array<PartitionReport> = []
  for (const { replica, reports: held, failure } of hosted) {
    // "Confirmed" implies "Serves".
    for (const one of held.values()) if (one.report._tag !== "Serves" || !replica.confirmed) reports.push(one)
    const { topicId, partition, ahead: promised, epoch } = replica
    const image = metadata.topicById(topicId)?.partitions[partition]
    if (image === undefined) continue
    const tell = (report: Report) =>
      reports.push({ topicId, partition, epoch: image.leaderEpoch, configVersion: image.configVersion, report })
    if (failure !== undefined) {
      tell({ _tag: "Offline", reason: failure.kind, replica: replica.stopped ? "stopped" : "damaged" })
    }
    if (promised > image.leaderEpoch) tell({ _tag: "PromiseAhead", promised })
    if (replica.role !== "leader" || epoch !== image.leaderEpoch) continue
    // This also reports a recovered node that never fell behind. Fenced nodes are ignored, because the controller would
    // not accept them.
    const there = replica.isr.filter((node) => metadata.brokers.get(node)?.fenced !== true)
    if (!sameMembers(there, image.isr)) tell({ _tag: "InSync", isr: replica.isr })
    if (replica.confirmed) tell({ _tag: "Confirmed" })
    for (const learner of replica.caughtUp) tell({ _tag: "CaughtUp", ...learner })
  }
  return reports
}

/**
 * The maximum number of replicas per heartbeat. Each costs the controller about 10 µs, or four times that while the
 * code is cold, as in a failover.
 */
const TOLD_MAX = 150
const REPEATED = 20

export class Telling<H> {
  readonly #untold = new Set<H>()
  readonly #routine = new Set<H>()
  readonly #all: () => Iterable<H>
  #repeating: Iterator<H> | undefined

  constructor(all: () => Iterable<H>) {
    this.#all = all
  }

  /** Whether a report should reach the controller before the next scheduled heartbeat. */
  get isUrgent(): boolean {
    return this.#untold.size > 0
  }

  news(replica: H): void {
    this.#untold.add(replica)
  }

  /** Queues a report that is not urgent, for the next scheduled heartbeat. */
  routine(replica: H): void {
    this.#routine.add(replica)
  }

  forget(replica: H): void {
    this.#routine.delete(replica)
    this.#untold.delete(replica)
  }

  /**
   * Queues all reports for a new controller. Most are spread over the scheduled heartbeats, because the controller has
   * a failover to handle first.
   */
  everything(speaks: (replica: H) => boolean, isUrgent: (replica: H) => boolean = () => false): void {
    for (const replica of this.#all()) {
      if (isUrgent(replica)) this.#untold.add(replica)
      else if (speaks(replica)) this.#routine.add(replica)
    }
  }

  next(): ReadonlySet<H> {
    const told = new Set<H>()
    for (const waiting of [this.#untold, this.#routine]) {
      for (const replica of waiting) {
        if (told.size === TOLD_MAX) return told
        this.forget(replica)
        told.add(replica)
      }
    }
    for (let i = 0; i < REPEATED; i++) {
      this.#repeating ??= this.#all()[Symbol.iterator]()
      const next = this.#repeating.next()
      if (next.done === true) {
        this.#repeating = undefined
        break
      }
      told.add(next.value)
    }
    return told
  }
}
