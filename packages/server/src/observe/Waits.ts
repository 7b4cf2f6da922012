/**
 * What a request waits for. Its handler describes the current wait only when someone asks, and names a finished wait
 * only on slow paths, so an ordinary request pays for neither.
 */
import type { MetadataChange } from "./MetadataHistory.ts"

export interface Wait {
  /** The name of the stage, such as `sync`. */
  readonly stage: string
  /** The actor or component that holds the request. */
  readonly by: string
  readonly text: string
  /** The other nodes that the holder waits for. */
  readonly nodes?: ReadonlyArray<number> | undefined
}

/** A finished wait. In the request's trace, it replaces the ordinary stages for its duration. */
export interface PastWait extends Wait {
  /** If absent, the wait started when the previous stage ended. */
  readonly fromMicros?: number | undefined
  /** If absent, the wait lasted until the response was ready. */
  readonly toMicros?: number
  /** Whether the request waited for space in the write-ahead log. */
  readonly isForWal?: boolean
  /** The metadata change that the wait included. It is kept here, so that a write has no further field to record. */
  readonly change?: MetadataChange | undefined
}

export interface PartitionName {
  readonly topic: string
  readonly partition: number
}

/** The state of a request in its handler. */
export interface Handling {
  readonly pastWaits: ReadonlyArray<PastWait> | undefined
  /** Whether the request is in a wait that the client asked for. */
  readonly isLongPoll: boolean
  /** Returns the partition that the request waits for, if any. */
  awaitedPartition(): PartitionName | undefined
  currentWait(): Wait
}

export const IN_HANDLER: Wait = { stage: "answer", by: "handler", text: "the handler has not finished" }

export const METADATA_COMMIT: Wait = { stage: "commit", by: "metadata log", text: "Metadata commit" }

export const METADATA_CATCH_UP: Wait = {
  stage: "catch-up",
  by: "metadata store",
  text: "Waiting for current metadata, because a topic is unknown"
}
