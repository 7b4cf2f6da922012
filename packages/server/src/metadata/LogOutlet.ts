/**
 * Passes the output of the metadata log to the applier (the code that applies entries to the metadata).
 *
 * The outlet buffers the entries that are committed before an applier is attached, and keeps the newest snapshot for
 * peers that need it. The Raft actor owns it.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { Snapshot } from "@chronik-effect/core/raft/Entry.ts"
import type { ChangeOutcome } from "@chronik-effect/core/raft/Raft.ts"
import type { ProposalOutcome, ReadOutcome } from "@chronik-effect/core/raft/Ready.ts"
import { Deferred, Effect } from "effect"
import type { Recipient } from "../actor/Actor.ts"
import { WalFailed } from "../storage/wal/Wal.ts"
import type { CommittedEntry } from "./RaftShell.ts"
import type { StoredSnapshot } from "./SnapshotFile.ts"

/** The newest snapshot and the committed entries after it. */
export interface RecoveredEntries {
  readonly snapshot: StoredSnapshot | undefined
  readonly entries: ReadonlyArray<CommittedEntry>
}

export type RejectionReason = Exclude<ChangeOutcome, "proposed" | "transferring">

/** What the log tells its applier, in order. */
export type LogOutput =
  | { readonly _tag: "Committed"; readonly entries: ReadonlyArray<CommittedEntry> }
  /** A snapshot from the leader, which replaces all state that was applied before. */
  | { readonly _tag: "Restored"; readonly snapshot: Snapshot }
  /** A proposal is not in the log, and never will be. */
  | { readonly _tag: "Rejected"; readonly ticket: number; readonly reason: RejectionReason }
  /** A proposal with `acks: "leader"` is durable on this node, but not committed yet. */
  | { readonly _tag: "Persisted"; readonly ticket: number }
  /** This node's proposals that were in the log, but will not be delivered as committed. */
  | { readonly _tag: "Lost"; readonly fates: ReadonlyArray<ProposalOutcome> }
  | { readonly _tag: "ReadsConfirmed"; readonly reads: ReadonlyArray<ReadOutcome> }
  /** The log has a new leader, or has lost its leader. */
  | { readonly _tag: "LeaderChanged" }
  /** Nothing more will be committed. */
  | { readonly _tag: "Failed"; readonly reason: string }

/** The applier of the log. */
export type LogSink = Recipient<LogOutput>

export const storedOf = ({ index, ...rest }: Snapshot): StoredSnapshot => ({ ...rest, endOffset: index + 1 })

export class Outlet implements LogSink {
  snapshotOffset = 0
  /** The contents of the log when it was opened, which are buffered here until an applier is attached. */
  #recovered: { snapshot: StoredSnapshot | undefined; entries: Array<CommittedEntry> } | undefined
  #sink: LogSink | undefined
  #failure: string | undefined
  readonly #hasPeers: boolean
  /** The newest snapshot. It is kept only if there are peers that may request it. */
  #snapshot: StoredSnapshot | undefined
  /** Completes when the next snapshot is stored, or the log fails. */
  #snapshotStored = Deferred.makeUnsafe<void>()

  constructor(snapshot: StoredSnapshot | undefined, hasPeers: boolean) {
    this.#hasPeers = hasPeers
    this.#recovered = { snapshot, entries: [] }
    if (snapshot !== undefined) this.keep(snapshot)
  }

  get isAttached(): boolean {
    return this.#sink !== undefined
  }

  /** The error for callers that still need the log after it has stopped. */
  get failure(): WalFailed {
    return new WalFailed({ reason: this.#failure ?? "the metadata log has stopped" })
  }

  takeRecovered(): RecoveredEntries {
    const recovered = this.#recovered
    assert(recovered !== undefined, "the recovered contents of the metadata log can be taken only once")
    this.#recovered = undefined
    return recovered
  }

  attach(sink: LogSink): void {
    assert(this.#sink === undefined, "the metadata log must have only one applier")
    this.#sink = sink
    if (this.#failure !== undefined) sink.tell({ _tag: "Failed", reason: this.#failure })
  }

  tell(output: LogOutput): void {
    if (this.#sink !== undefined) return this.#sink.tell(output)
    if (output._tag !== "Committed" && output._tag !== "Restored") return
    assert(this.#recovered !== undefined, "the metadata log must have an applier before its first proposal")
    if (output._tag === "Restored") this.#recovered = { snapshot: storedOf(output.snapshot), entries: [] }
    else for (const entry of output.entries) this.#recovered.entries.push(entry)
  }

  /** Reports that nothing more will be committed. Only the first reason counts. */
  fail(reason: string): void {
    if (this.#failure !== undefined) return
    this.#failure = reason
    this.tell({ _tag: "Failed", reason })
    Deferred.doneUnsafe(this.#snapshotStored, Effect.void)
  }

  keep(snapshot: StoredSnapshot): void {
    this.snapshotOffset = snapshot.endOffset
    if (this.#hasPeers) this.#snapshot = snapshot
    const kept = this.#snapshotStored
    this.#snapshotStored = Deferred.makeUnsafe<void>()
    Deferred.doneUnsafe(kept, Effect.void)
  }

  /** Completes when a durable snapshot covers everything below `endOffset`. */
  awaitSnapshot(endOffset: number): Effect.Effect<void, WalFailed> {
    return Effect.suspend(() => {
      if (endOffset <= this.snapshotOffset) return Effect.void
      if (this.#failure !== undefined) return Effect.fail(this.failure)
      return Effect.andThen(Deferred.await(this.#snapshotStored), this.awaitSnapshot(endOffset))
    })
  }

  /** Reads the newest snapshot, as Raft's `SnapshotSource`. */
  read(index: number): Uint8Array | undefined {
    if (this.#snapshot?.endOffset !== index + 1) return undefined
    return this.#snapshot.payload
  }
}
