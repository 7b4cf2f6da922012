/**
 * The environment that the drivers of one process share: its identity, clock and disk, and its access to the
 * simulation. There is one object per process run.
 */
import type { Prng } from "../../../packages/core/src/base/Prng.ts"
import type { Observation } from "../Observation.ts"
import type { Disk, DiskRecord, Lane } from "../World.ts"

/** Thresholds and periods of a simulated node; drawn from the seed. */
export interface NodeSettings {
  readonly heartbeatMs: number
  readonly sessionMs: number
  readonly disconnectedMs: number
  readonly promiseWaitMs: number
  readonly snapshotAfterBytes: number
  readonly produceTimeoutMs: number
  /** How long a metadata write or read may take. */
  readonly metadataTimeoutMs: number
  /** The number of batches at the end of a log that a leader sends as a tail. Older batches are sent in bulk. */
  readonly tailBatches: number
  readonly aged: boolean
}

export interface Host {
  readonly node: number
  readonly directoryId: string
  readonly incarnation: number
  /**
   * The first request id of this process, so that a response to an earlier process is not mistaken for a response to
   * this one.
   */
  readonly firstId: number
  readonly settings: NodeSettings
  readonly random: Prng
  /** The node's own monotonic clock. */
  readonly nowMs: () => number
  readonly send: (to: number, lane: Lane, message: unknown, bytes: number) => void
  readonly observe: (observation: Observation) => void
  readonly trace: (text: () => string) => void
  readonly cover: (state: string) => void
  /** Appends to the write-ahead log, and calls `durable` once that record and all earlier ones are durable. */
  readonly write: (record: DiskRecord, durable: (() => void) | undefined) => void
  readonly disk: Disk
}
