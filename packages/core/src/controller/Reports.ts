/**
 * Handling of the partition reports that nodes send with their heartbeats. A report for an epoch, config version or
 * leader that is no longer current is dropped (rule 30). The node reports again once it has applied the change.
 *
 * A node's metadata image can be ahead of the controller's, because the controller applies only entries that are
 * durable on its own disk, and other nodes may be faster. Reports from such a node are held until the controller
 * catches up. At most one report of each kind is held per node and partition.
 */
import { countedReplicas } from "../metadata/Replicas.ts"
import type { ControllerContext } from "./ControllerContext.ts"
import type { Elections } from "./Elections.ts"
import { recordFailure } from "./Failures.ts"
import type { LeaderBalancer } from "./LeaderBalancer.ts"
import type { NodeHeartbeat, PartitionReport } from "./Messages.ts"
import type { TrackedPartition } from "./PartitionTable.ts"

interface HeldReports {
  readonly incarnation: number
  appliedOffset: number
  readonly reports: Map<string, PartitionReport>
}

export class Reports {
  readonly #work: ControllerContext
  readonly #elections: Elections
  readonly #balance: LeaderBalancer
  readonly #ahead = new Map<number, HeldReports>()

  constructor(work: ControllerContext, elections: Elections, balance: LeaderBalancer) {
    this.#work = work
    this.#elections = elections
    this.#balance = balance
  }

  clear(): void {
    this.#ahead.clear()
  }

  /** Handles the reports of an accepted heartbeat. */
  onHeartbeat(heartbeat: NodeHeartbeat): void {
    const isAhead = heartbeat.appliedOffset > this.#work.image.offset
    for (const report of heartbeat.partitions) {
      if (isAhead && this.#isAheadOfImage(report)) this.#holdReport(heartbeat, report)
      else this.#handle(heartbeat.nodeId, report)
    }
  }

  /** Handles the held reports that the image has now caught up with. */
  onImageAdvanced(): void {
    for (const [nodeId, ahead] of this.#ahead) {
      if (ahead.appliedOffset > this.#work.image.offset) continue
      this.#ahead.delete(nodeId)
      if (this.#work.image.brokers.get(nodeId)?.incarnation !== ahead.incarnation) continue
      for (const report of ahead.reports.values()) this.#handle(nodeId, report)
    }
  }

  #isAheadOfImage(report: PartitionReport): boolean {
    const tracked = this.#work.partitions.get(report.topicId, report.partition)
    // Always hold an in-sync set, because it may name a node that is still fenced in the controller's image.
    if (tracked === undefined || report.report._tag === "InSync") return true
    const { leaderEpoch, configVersion } = tracked.image
    return report.epoch > leaderEpoch || (report.epoch === leaderEpoch && report.configVersion > configVersion)
  }

  #holdReport(heartbeat: NodeHeartbeat, report: PartitionReport): void {
    const { nodeId, incarnation, appliedOffset } = heartbeat
    let ahead = this.#ahead.get(nodeId)
    if (ahead?.incarnation !== incarnation) ahead = { incarnation, appliedOffset, reports: new Map() }
    this.#ahead.set(nodeId, ahead)
    ahead.appliedOffset = appliedOffset
    ahead.reports.set(`${report.topicId}/${report.partition}/${report.report._tag}`, report)
  }

  #handle(nodeId: number, report: PartitionReport): void {
    const tracked = this.#work.partitions.get(report.topicId, report.partition)
    if (tracked === undefined) return
    if (report.report._tag === "Offline") {
      if (recordFailure(this.#work, tracked, nodeId, report, report.report.replica)) this.#work.urgent.add(tracked)
      return
    }
    const { promised } = report.report._tag === "PromiseAhead" ? report.report : { promised: undefined }
    const changed =
      promised === undefined
        ? isFromCurrentLeader(tracked, nodeId, report) && this.#applyLeaderReport(tracked, report)
        : this.#onPromiseAhead(tracked, nodeId, promised)
    if (changed) this.#work.dirty.add(tracked)
  }

  /** Applies a report from the leader. Returns whether it changed anything, so that repeated reports cause no work. */
  #applyLeaderReport(tracked: TrackedPartition, { report }: PartitionReport): boolean {
    switch (report._tag) {
      case "InSync": {
        const before = tracked.inSync
        tracked.inSync = report.isr
        return before === undefined || before.join() !== report.isr.join()
      }
      case "Confirmed":
        tracked.serves = true
        tracked.confirmedVersion = tracked.image.configVersion
        return this.#set(tracked, "confirmed", true)
      case "CaughtUp": {
        const { node, directoryId } = report
        if (tracked.caughtUp?.node === node && tracked.caughtUp.directoryId === directoryId) return false
        tracked.caughtUp = { node, directoryId }
        return true
      }
      case "Quorum":
        if (!tracked.lacking) tracked.lackingSinceMs = this.#work.nowMs
        return this.#set(tracked, "lacking", report.lacking)
      case "HandOver":
        return this.#balance.onTransferResponse(tracked, report.target, report.ready)
      case "Serves":
        return this.#set(tracked, "serves", true)
      case "Offline":
      case "PromiseAhead":
        return false
    }
  }

  #set(tracked: TrackedPartition, flag: "confirmed" | "lacking" | "serves", value: boolean): boolean {
    const before = tracked[flag]
    tracked[flag] = value
    return before !== value
  }

  /**
   * Handles a replica that has promised an epoch above the image's epoch, and so rejects the current leader (rule 12).
   * The report is ignored unless the replica counts toward the quorum and has the disk that the image records.
   */
  #onPromiseAhead(tracked: TrackedPartition, nodeId: number, promised: number): boolean {
    const replica = countedReplicas(tracked.image).find((one) => one.node === nodeId)
    if (replica === undefined || this.#work.image.brokers.get(nodeId)?.directoryId !== replica.directoryId) return false
    return this.#elections.onPromiseAhead(tracked, promised)
  }
}

const isFromCurrentLeader = (tracked: TrackedPartition, nodeId: number, report: PartitionReport): boolean => {
  const { leader, leaderEpoch, configVersion } = tracked.image
  if (leader !== nodeId || report.epoch !== leaderEpoch) return false
  switch (report.report._tag) {
    // Reports about the replica set are valid for one config version only.
    case "InSync":
    case "Confirmed":
    case "CaughtUp":
      return report.configVersion === configVersion
    default:
      return true
  }
}
