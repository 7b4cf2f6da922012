/**
 * The reports that a node sends to the controller about its replicas: the events stored for the current epoch, and each
 * replica's current state. Reports are derived from state every time, so a report that was lost or went to an old
 * controller is sent again.
 *
 * `ReportQueue` chooses the replicas for each heartbeat: first a bounded batch of replicas with changes, then a few
 * unchanged replicas. Reporting thousands of idle replicas every time would cost more than everything else.
 */
import type { PartitionReport, Report } from "../controller/Messages.ts"
import type { MetadataImage } from "../metadata/MetadataImage.ts"
import type { HostedReplica } from "./HostedReplica.ts"

const sameMembers = (a: ReadonlyArray<number>, b: ReadonlyArray<number>): boolean =>
  a.length === b.length && a.every((node) => b.includes(node))

/**
 * Returns whether the replica has promised an epoch above its current epoch, and so rejects the current leader. Its
 * partition may stall until a controller learns of that (rule 12).
 */
const isPromiseAhead = <D>({ replica }: HostedReplica<D>): boolean => replica.highestPromise > replica.epoch

/** Returns whether a new controller needs this replica's reports immediately. */
export const isUrgent = <D>(hosted: HostedReplica<D>): boolean => isPromiseAhead(hosted) || hosted.failure !== undefined

/** Returns whether `reportsOf` may have anything for this replica. False for an idle follower. */
export const hasReports = <D>(hosted: HostedReplica<D>): boolean =>
  hosted.reports.size > 0 || hosted.failure !== undefined || hosted.replica.role === "leader" || isPromiseAhead(hosted)

export const reportsOf = <D>(
  hosted: Iterable<HostedReplica<D>>,
  metadata: MetadataImage
): ReadonlyArray<PartitionReport> => {
  const reports: Array<PartitionReport> = []
  for (const { replica, reports: stored, failure } of hosted) {
    // "Confirmed" implies "Serves".
    for (const one of stored.values()) if (one.report._tag !== "Serves" || !replica.confirmed) reports.push(one)
    const { topicId, partition, highestPromise: promised, epoch } = replica
    const image = metadata.topicById(topicId)?.partitions[partition]
    if (image === undefined) continue
    const add = (report: Report) =>
      reports.push({ topicId, partition, epoch: image.leaderEpoch, configVersion: image.configVersion, report })
    if (failure !== undefined) {
      add({ _tag: "Offline", reason: failure.kind, replica: replica.stopped ? "stopped" : "damaged" })
    }
    if (promised > image.leaderEpoch) add({ _tag: "PromiseAhead", promised })
    if (replica.role !== "leader" || epoch !== image.leaderEpoch) continue
    // Report the in-sync set if it differs from the image's set, as it does when a recovered node never fell behind.
    // Fenced nodes are ignored, because the controller would not accept them.
    const unfenced = replica.isr.filter((node) => metadata.brokers.get(node)?.fenced !== true)
    if (!sameMembers(unfenced, image.isr)) add({ _tag: "InSync", isr: replica.isr })
    if (replica.confirmed) add({ _tag: "Confirmed" })
    for (const learner of replica.caughtUp) add({ _tag: "CaughtUp", ...learner })
  }
  return reports
}

/**
 * The maximum number of replicas per heartbeat. Each costs the controller about 10 µs, or four times that while the
 * code is cold, as in a failover.
 */
const REPORTED_MAX = 150
const REPEATED = 20

export class ReportQueue<H> {
  readonly #urgent = new Set<H>()
  readonly #routine = new Set<H>()
  readonly #all: () => Iterable<H>
  #repeating: Iterator<H> | undefined

  constructor(all: () => Iterable<H>) {
    this.#all = all
  }

  /** Whether a report should reach the controller before the next scheduled heartbeat. */
  get isUrgent(): boolean {
    return this.#urgent.size > 0
  }

  urgent(replica: H): void {
    this.#urgent.add(replica)
  }

  /** Queues a report that is not urgent, for the next scheduled heartbeat. */
  routine(replica: H): void {
    this.#routine.add(replica)
  }

  forget(replica: H): void {
    this.#routine.delete(replica)
    this.#urgent.delete(replica)
  }

  /**
   * Queues all reports for a new controller. Most are spread over the scheduled heartbeats, because the controller has
   * a failover to handle first.
   */
  queueAll(hasAnyReports: (replica: H) => boolean, isUrgent: (replica: H) => boolean = () => false): void {
    for (const replica of this.#all()) {
      if (isUrgent(replica)) this.#urgent.add(replica)
      else if (hasAnyReports(replica)) this.#routine.add(replica)
    }
  }

  next(): ReadonlySet<H> {
    const chosen = new Set<H>()
    for (const waiting of [this.#urgent, this.#routine]) {
      for (const replica of waiting) {
        if (chosen.size === REPORTED_MAX) return chosen
        this.forget(replica)
        chosen.add(replica)
      }
    }
    for (let i = 0; i < REPEATED; i++) {
      this.#repeating ??= this.#all()[Symbol.iterator]()
      const next = this.#repeating.next()
      if (next.done === true) {
        this.#repeating = undefined
        break
      }
      chosen.add(next.value)
    }
    return chosen
  }
}
