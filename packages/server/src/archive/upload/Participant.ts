/** A node's part in the archiver's rounds: it reports its logs, and learns how far they are archived. */

import type { CutStep, LogCut, RoundReport } from "@chronik-effect/core/archive/Calls.ts"
import { logKey } from "@chronik-effect/core/archive/Catalog.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import {
  OFFSETS_TOPIC,
  REDRIVE_PREFIX,
  SCHEMAS_TOPIC,
  TRANSACTIONS_TOPIC
} from "@chronik-effect/core/model/TopicRoles.ts"
import { Alarm } from "../../actor/Alarm.ts"
import type { Deadlines } from "../../actor/Deadlines.ts"
import type { CommittingTransaction, MarkerHold } from "../../coordinator/MarkerHold.ts"
import type { Partition } from "../../replication/Partition.ts"
import type { Partitions } from "../../replication/Partitions.ts"
import { offloadOffsetOf } from "../../storage/cleaning/Retention.ts"
import type { PartitionStore } from "../../storage/log/PartitionStore.ts"
import { isCompacted, isServing, sourceOf } from "./LedLog.ts"

/** Transactions continue after this time, even if the archiver has not released them. */
const HOLD_MS = 1_000

const STEP_OF_TOPIC: ReadonlyMap<string, CutStep> = new Map([
  [TRANSACTIONS_TOPIC, "hold"],
  [OFFSETS_TOPIC, "groups"],
  [SCHEMAS_TOPIC, "release"]
])

/** Like a group's offset, the job queue's mark on a dead letter must not be ahead of the job that replaces the letter. */
const stepOf = (topic: string): CutStep =>
  STEP_OF_TOPIC.get(topic) ?? (topic.startsWith(REDRIVE_PREFIX) ? "groups" : "records")

/** A full follower may be unable to accept its leader's requests, and so to learn a new start. */
const isStuck = ({ leads, store }: Partition): boolean => !leads && store.context.wal.problem() === "full"

interface OpenCut {
  readonly round: string
  readonly passes: number
  readonly committing: ReadonlyArray<CommittingTransaction>
  readonly logs: Map<Partition, LogCut>
}

export interface ParticipantParts {
  readonly nodeId: number
  readonly partitions: Partitions["Service"]
  readonly compactionWaitMs: number
  readonly markers: MarkerHold
  readonly deadlines: Deadlines["Service"]
  /** The monotonic clock. */
  readonly nowMs: () => number
}

export class Participant {
  lastReport: RoundReport | undefined
  /** The archive has everything from before this time on the monotonic clock. */
  completeMs: number | undefined
  readonly #parts: ParticipantParts
  readonly #holdEnd: Alarm
  #poll: { readonly round: string; readonly atMs: number; readonly ends: Map<number, number> } | undefined
  #cut: OpenCut | undefined
  /** By log id, how far each compacted log is archived at least. */
  #archivedEnds = new Map<number, number>()
  /** As of the last poll, the offset below which each tiered log need not be on disk. */
  readonly #offloadOffsets = new Map<Partition, number>()
  #progressMs: number

  constructor(parts: ParticipantParts) {
    this.#parts = parts
    this.#holdEnd = new Alarm(parts.deadlines, parts.nowMs, () => this.release())
    this.#progressMs = parts.nowMs()
  }

  /** Returns a number that grows with every change to the logs that this node leads. */
  poll(round: string): number {
    const ends = new Map<number, number>()
    let sum = 0
    this.#offloadOffsets.clear()
    for (const partition of this.#parts.partitions.all()) {
      if (partition.settings.compacts) ends.set(partition.logId, partition.highWatermark)
      if (partition.leads) sum += partition.logStartOffset + partition.highWatermark
      if (partition.settings.isTiered && isServing(partition, partition.leaderEpoch))
        this.#offloadOffsets.set(partition, offloadOffsetOf(partition.store))
      // The leader will adopt this start, so it gets a round to learn of the tier.
      else if (partition.tier !== undefined && isStuck(partition))
        this.#offloadOffsets.set(partition, Math.min(offloadOffsetOf(partition.store), partition.tier.endOffset))
    }
    // Extents are sealed in the round after they have left the disk.
    for (const [{ localStartOffset }, offset] of this.#offloadOffsets) sum += localStartOffset + offset
    this.#poll = { round, atMs: this.#parts.nowMs(), ends }
    return sum
  }

  /** Only the last step returns logs. */
  cut(round: string, step: CutStep): ReadonlyArray<LogCut> {
    if (step === "hold" && round === this.#poll?.round) this.#hold(round)
    const cut = this.#cut
    if (cut?.round !== round) return []
    for (const [partition, { leaderEpoch, startOffset, isImporting }] of cut.logs) {
      if (stepOf(partition.topic) !== step) continue
      if (isServing(partition, leaderEpoch))
        cut.logs.set(partition, { ...this.#cutOf(partition), startOffset, isImporting })
      else cut.logs.delete(partition)
    }
    if (step !== "release") return []
    const hasHeld = this.#parts.markers.passes === cut.passes
    this.#cut = undefined
    this.release()
    return [...cut.logs].flatMap(([{ topic }, log]) => {
      if (topic !== TRANSACTIONS_TOPIC) return [log]
      // A deposed coordinator may still be writing the markers of a transaction that has long ended.
      const own = cut.committing.filter((one) => one.partition === log.partition && one.leaderEpoch === log.leaderEpoch)
      return hasHeld ? [{ ...log, committing: own.map(({ producerId }) => producerId) }] : []
    })
  }

  release(): void {
    this.#holdEnd.stop()
    this.#parts.markers.release()
  }

  report(report: RoundReport): void {
    const { round, outcome } = report
    if (round !== this.#poll?.round) return
    this.lastReport = report
    if (report.isLost) this.completeMs = undefined
    if (outcome !== "failed") this.#progressMs = this.#parts.nowMs()
    if (outcome === "complete") this.completeMs = this.#poll.atMs - report.pollMs
    if (outcome === "complete" || outcome === "point") this.#archivedEnds = this.#poll.ends
    if (outcome !== "failed") this.trim()
  }

  /** Deletes the local records that the metadata has deleted, and those in a tier that are due and were read back. */
  trim(): void {
    for (const log of this.#parts.partitions.all()) {
      const { tier } = log
      if (tier === undefined || !(isStuck(log) || isServing(log, log.leaderEpoch))) continue
      const due = Math.min(this.#offloadOffsets.get(log) ?? 0, this.#releasedOffset(log))
      const isDamaged = log.isOnlyReplica && log.store.failure !== undefined
      const offloaded = isDamaged ? tier.endOffset : Math.min(due, tier.endOffset)
      const offset = Math.min(Math.max(tier.startOffset, offloaded), log.highWatermark)
      assert(offset <= tier.endOffset, "only deleted records and those in the tier may leave the disk")
      if (offset > log.localStartOffset) log.store.listener.startAt(offset)
    }
  }

  /** Returns the offset that compaction should not pass. Passing it costs a new copy of the log, but loses nothing. */
  readonly compactionLimit = ({ logId, identity }: PartitionStore): number => {
    if (this.#parts.nowMs() - this.#progressMs > this.#parts.compactionWaitMs) return Number.POSITIVE_INFINITY
    const leads = this.#parts.partitions.findById(identity.topicId, identity.partition)?.leads
    return leads && this.lastReport?.copying.includes(logKey(identity)) ? 0 : (this.#archivedEnds.get(logId) ?? 0)
  }

  /** Without a leader, no proof can come, and a full follower must make room before it can help to elect one. */
  #releasedOffset(log: Partition): number {
    return this.lastReport?.released?.[logKey(log)] ?? (log.leads ? 0 : Number.POSITIVE_INFINITY)
  }

  #hold(round: string): void {
    const { partitions, markers, nowMs } = this.#parts
    this.release()
    markers.hold()
    this.#holdEnd.set(nowMs() + HOLD_MS)
    const knowsCommits = ({ topic, partition, leaderEpoch, logEndOffset, logStartOffset }: Partition) =>
      topic !== TRANSACTIONS_TOPIC ||
      logEndOffset === logStartOffset ||
      markers.applied.get(partition)?.leaderEpoch === leaderEpoch
    const led = [...partitions.all()].filter((one) => isServing(one, one.leaderEpoch) && knowsCommits(one))
    const logs = new Map(led.map((one) => [one, this.#cutOf(one)]))
    this.#cut = { round, passes: markers.passes, committing: markers.committing(), logs }
  }

  #cutOf(log: Partition): LogCut {
    const { topicId, partition, leaderEpoch, logStartOffset: startOffset, store } = log
    const applied = log.topic === TRANSACTIONS_TOPIC ? this.#parts.markers.applied.get(partition) : undefined
    const endOffset = applied?.endOffset ?? log.highWatermark
    const offloadOffset = this.#offloadOffsets.get(log)
    const { retentionMs } = log.settings
    return {
      topicId,
      partition,
      leader: this.#parts.nodeId,
      leaderEpoch,
      startOffset,
      endOffset,
      isImporting: log.settings.importSource !== "",
      epoch: store.epochs.epochAt(endOffset - 1),
      ...(offloadOffset !== undefined && {
        tiered: { localOffset: log.localStartOffset, offloadOffset, stableOffset: log.lastStableOffset, retentionMs }
      }),
      ...(isCompacted(log) && { compacted: { source: sourceOf(log), bytes: store.sizeBytes } })
    }
  }
}
