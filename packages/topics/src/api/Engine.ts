/**
 * The contract between the library's two halves. The engine has its own copy of `effect` and runs in real time, so a
 * `TestClock` stops no heartbeat. Handlers, schemas and spans belong to the caller's copy. Only plain values cross.
 */
import type { RecordHeader } from "@chronik-effect/core/record/Records.ts"
import type { Sent, TopicErrorCode } from "./Types.ts"

export interface Content {
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers: ReadonlyArray<RecordHeader>
}

/** What the engine's promises reject with. Anything else is a defect. */
export interface Problem {
  readonly _tag: "Problem"
  readonly code: TopicErrorCode
  readonly message: string
  readonly reason: { readonly _tag: string; readonly [field: string]: unknown }
  readonly cause?: unknown
}

/** A record in its batch's bytes. A view of each key and value would cost as much as its Schema. */
export interface Stored {
  readonly offset: number
  readonly timestamp: number
  readonly bytes: Buffer
  readonly keyStart: number
  /** -1 without a key. */
  readonly keyLength: number
  readonly valueStart: number
  /** -1 without a value. */
  readonly valueLength: number
  readonly headers: Content["headers"]
}

/** Some records of one partition. */
export interface Page {
  readonly partition: number
  readonly records: ReadonlyArray<Stored>
  /** The offset after the page. Transaction markers and compaction leave offsets without records. */
  readonly end: number
}

/** A partition that a consumer has been given. */
export interface Claim {
  readonly partition: number
  /** Once it is true, the partition's fiber must begin no further record, and then call `release`. */
  readonly isStopping: boolean
  /** While it is false, the consumer may have lost the partition without knowing, so no record may begin. */
  readonly hasLease: boolean
  /** Resolves when `isStopping` becomes true. */
  readonly stopping: Promise<void>
  /** Resolves when `hasLease` or `isStopping` is true. */
  awaitLease(): Promise<void>
  /** Returns undefined if the partition is stopping. The bytes of the previous page may be overwritten from this call on. */
  take(): Promise<Page | undefined>
  /** Every record below `offset` is handled. */
  finish(offset: number): void
  release(): void
}

export interface JoinOptions {
  readonly topic: string
  readonly group: string
  readonly deadLetter: { readonly topic: string; readonly isChosen: boolean } | undefined
  readonly stopTimeoutMs: number
  /** Starts the partition's fiber, and returns a function that interrupts it. */
  readonly onClaim: (claim: Claim) => () => void
  readonly onWarning: (message: string) => void
}

export interface Consumer {
  /** Settles when the consumer has left its group, and all claims are released. */
  readonly ended: Promise<void>
  /** Stops gracefully. Handlers are interrupted after `timeoutMs`, if that is less than the stop timeout. */
  stop(timeoutMs?: number): void
}

/** An offset for some partitions, a time in milliseconds, or an end of the log. */
export type Bound = "earliest" | "latest" | number | ReadonlyMap<number, number>

export interface ScanOptions {
  readonly topic: string
  readonly partitions: ReadonlyArray<number> | undefined
  readonly from: Bound
  /** Undefined follows the topic. */
  readonly to: Bound | undefined
  readonly onWarning: (message: string) => void
}

export interface Scan {
  /** Returns undefined at the end. */
  take(): Promise<Page | undefined>
  close(): Promise<void>
}

export interface Engine {
  /** Calls `done` once, when every record has its result. Returns a function that withdraws the records. */
  send(
    topic: string,
    records: ReadonlyArray<Content>,
    done: (result: ReadonlyArray<Sent> | Problem) => void,
    isDeadLetter?: boolean
  ): () => void
  join(options: JoinOptions): Consumer
  scan(options: ScanOptions): Scan
  /** Stops the consumers, waits for the pending sends, and disconnects. */
  close(): Promise<void>
}
