/**
 * What a node tells its controller of its replicas: what was noted for this epoch, and what their state says now. Derived from
 * state each time, so that a report that was lost, or that went to an old controller, is made again.
 *
 * `Telling` says whose turn it is: those with news first, a slice at a time, and a few of the others with each heartbeat. Thousands
 * that do nothing would cost more than all else.
 */
import type { PartitionReport, Report } from "../controller/Messages.ts"
import type { MetadataImage } from "../metadata/MetadataImage.ts"
import type { HostedReplica } from "./HostedReplica.ts"

const sameMembers = (a: ReadonlyArray<number>, b: ReadonlyArray<number>): boolean =>
  a.length === b.length && a.every((node) => b.includes(node))

/** It has promised beyond its epoch: its partition may stand still until a controller knows of that (rule 12). */
const isAhead = <D>({ replica }: HostedReplica<D>): boolean => replica.ahead > replica.epoch

/** A new controller must hear of it at once. */
export const isUrgent = <D>(hosted: HostedReplica<D>): boolean => isAhead(hosted) || hosted.failure !== undefined

/** False for a follower at rest: `reportsOf` has nothing of it. */
export const hasReports = <D>(hosted: HostedReplica<D>): boolean =>
  hosted.reports.size > 0 || hosted.failure !== undefined || hosted.replica.role === "leader" || isAhead(hosted)

export const reportsOf = <D>(
  hosted: Iterable<HostedReplica<D>>,
  metadata: MetadataImage
): ReadonlyArray<PartitionReport> => {
  const reports: Array<PartitionReport> = []
  for (const { replica, reports: held, failure } of hosted) {
    // "Confirmed" says that it serves, too.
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
    // Also of a node that is back and never fell behind. While it is fenced the controller would take no word for it.
    const there = replica.isr.filter((node) => metadata.brokers.get(node)?.fenced !== true)
    if (!sameMembers(there, image.isr)) tell({ _tag: "InSync", isr: replica.isr })
    if (replica.confirmed) tell({ _tag: "Confirmed" })
    for (const learner of replica.caughtUp) tell({ _tag: "CaughtUp", ...learner })
  }
  return reports
}

/** In one heartbeat: some 10 µs each for whoever reads it, and four times that while the code is cold, as in a fail-over. */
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

  /** The controller should hear of somebody before the next heartbeat is due. */
  get isUrgent(): boolean {
    return this.#untold.size > 0
  }

  news(replica: H): void {
    this.#untold.add(replica)
  }

  /** News for which nobody waits: it goes with a heartbeat that leaves anyway. */
  routine(replica: H): void {
    this.#routine.add(replica)
  }

  forget(replica: H): void {
    this.#routine.delete(replica)
    this.#untold.delete(replica)
  }

  /** Somebody else asks, who knows nothing. He is told a heartbeat at a time: he has a fail-over to see to first. */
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
