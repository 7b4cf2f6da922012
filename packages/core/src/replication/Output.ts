/**
 * The outputs of a replica's state machine. All state machines of a node push into one `Outbox`. The shell (the code
 * that does the I/O) drains it after each batch of inputs, in a fixed order: write, send, respond.
 *
 * A replica's writes are numbered consecutively from 1, and enter the write-ahead log in that order. The shell reports
 * progress with the cumulative `durable(sequence)`. A leader's append is also a write: `Replica.append` numbers it, and
 * the shell copies the batch before handling any other input. Messages may be sent immediately, because the state
 * machine holds back any message that depends on a write until that write is durable.
 */

import type { Batch, EpochStartRecord } from "./AppendRequest.ts"
import type { OffsetAndEpoch } from "./OffsetAndEpoch.ts"

export type ReplicaWrite<D> =
  /** A promise: from now on, the replica accepts, appends and sends nothing in an epoch below `epoch`. */
  | { readonly _tag: "Promise"; readonly epoch: number }
  | { readonly _tag: "Marker"; readonly marker: EpochStartRecord }
  /**
   * Extends the log to `endOffset`. Offsets that no batch covers were compacted. Storage that does not allow gaps
   * covers them with empty filler batches (`core/log/CleanBatch`).
   */
  | { readonly _tag: "Batches"; readonly batches: ReadonlyArray<Batch<D>>; readonly endOffset: number }
  /**
   * Removes everything after this position, including later epochs that start at its offset, and rolls back the
   * producer state. The position is at the end of a batch or within a compacted range. In the latter case, the filler
   * batch is shortened to end there.
   */
  | { readonly _tag: "Truncate"; readonly to: OffsetAndEpoch }
  /**
   * Drops the whole log and restarts it at this position (rule 7). `state` is the leader's `AppendRequest.startState`.
   * It is undefined if the log resets to its own start, for which the shell already has the state.
   */
  | {
      readonly _tag: "Reset"
      readonly to: OffsetAndEpoch
      /** Whether an unclean election happened at or before `to`. The first epoch start record keeps this flag. */
      readonly unclean: boolean
      readonly state: Uint8Array | undefined
    }
  | { readonly _tag: "HighWatermark"; readonly offset: number }
  /** Deletes the records below `offset`, after retention or DeleteRecords on this replica or on the leader. */
  | { readonly _tag: "LogStart"; readonly offset: number }
  /**
   * Extends the log with data from flushed segment files, with gaps as in `Batches`. It is durable once the files are,
   * and takes one WAL record.
   */
  | {
      readonly _tag: "Bulk"
      readonly markers: ReadonlyArray<EpochStartRecord>
      readonly batches: ReadonlyArray<Batch<D>>
      readonly end: OffsetAndEpoch
    }

export type ReplicaEvent =
  /**
   * The high watermark is now `offset`: appends below it succeed and waiting fetches wake up. Leaders and followers
   * emit this for a change in either direction. An unclean election can lower it (rule 21), so the shell must use the
   * value as given and not take a maximum.
   */
  | { readonly _tag: "HighWatermark"; readonly offset: number }
  /**
   * On the leader: a majority has durably stored this log start offset. DeleteRecords up to it is complete, and no
   * failover can undo it.
   */
  | { readonly _tag: "LogStart"; readonly offset: number }
  /**
   * This replica no longer leads or follows in `epoch`. All requests waiting in that epoch must fail with
   * NOT_LEADER_OR_FOLLOWER before anything of the next epoch is handled (rule 5).
   */
  | { readonly _tag: "LeftEpoch"; readonly epoch: number }
  /** This replica now accepts appends as the leader of `epoch`. */
  | { readonly _tag: "Leads"; readonly epoch: number }
  /**
   * The leader's epoch start record is committed, so coordinators may load and ListOffsets(latest) may be served (rule
   * 23).
   */
  | { readonly _tag: "EpochCommitted"; readonly epoch: number }
  /** For the controller: the in-sync set changed. */
  | {
      readonly _tag: "InSync"
      readonly epoch: number
      readonly configVersion: number
      readonly isr: ReadonlyArray<number>
    }
  /**
   * For the controller: this version of the replica set is in effect, and a majority of that set has every committed
   * record (rule 17).
   */
  | { readonly _tag: "Confirmed"; readonly epoch: number; readonly configVersion: number }
  /** For the controller: this learner (a new replica) has caught up enough to count toward the quorum. */
  | {
      readonly _tag: "CaughtUp"
      readonly epoch: number
      readonly configVersion: number
      readonly replica: { readonly node: number; readonly directoryId: string }
    }
  /**
   * For the controller: the promised epoch is above the epoch in the metadata, so an election is open or was abandoned
   * (rules 12 and 13).
   */
  | { readonly _tag: "PromiseAhead"; readonly promised: number }
  /**
   * For the controller: this leader has lacked a quorum for longer than `replica.lag.time.max.ms`, or has regained it
   * (rule 15).
   */
  | { readonly _tag: "Quorum"; readonly epoch: number; readonly lacking: boolean }
  /**
   * Leadership transfer (rule 14): either the target has every record and appends are paused, or the transfer was
   * aborted and appends resume.
   */
  | { readonly _tag: "HandOver"; readonly epoch: number; readonly target: number; readonly ready: boolean }
  /** The promise of `epoch` is now durable. `position` is the log position to report to the controller. */
  | { readonly _tag: "Promised"; readonly epoch: number; readonly position: OffsetAndEpoch }
  /** This follower's log lacks a position that it acknowledged to the leader, so its directory has lost data. */
  | { readonly _tag: "Forgot"; readonly acknowledged: OffsetAndEpoch }
  /** There is data for a peer, which `planSend` will return. It is repeated only if the data becomes more urgent. */
  | { readonly _tag: "Sendable"; readonly peer: number }

/** The records that a follower must truncate to accept an append request: from `fromOffset` to the end of its log. */
export interface Discard {
  /** Equal to `end.offset` if the records were already deleted. */
  readonly fromOffset: number
  readonly end: OffsetAndEpoch
  /**
   * Why the records are discarded:
   *
   * - `unknown`: they are at or above the local high watermark, which may be lower than the real one
   * - `unclean`: an unclean election dropped them (rule 21)
   * - `committed`: some are below the high watermark, so a replica that had lost them helped elect the leader
   */
  readonly reason: "unknown" | "unclean" | "committed"
}

/**
 * The state of saving discarded records to a file. While it is `saving`, the append request is not accepted. The shell
 * passes the request in again once the records are saved.
 */
export type SaveState = "saving" | "saved" | "not-saved"
