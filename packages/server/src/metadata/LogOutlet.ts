/**
 * Routes the output of the metadata log's Raft state machine: committed entries to the applier (the code that applies
 * them to the metadata), messages to the peers, and snapshots from the leader to the fiber that saves them.
 *
 * The outlet buffers the entries that are committed before an applier is attached, and keeps the newest snapshot for
 * peers that need it. It has no fiber of its own.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { Member, Snapshot } from "@chronik-effect/core/raft/Entry.ts"
import type { Message } from "@chronik-effect/core/raft/Message.ts"
import type { Raft } from "@chronik-effect/core/raft/Raft.ts"
import type { RaftOptions } from "@chronik-effect/core/raft/RaftOptions.ts"
import type { ProposalOutcome, ReadOutcome } from "@chronik-effect/core/raft/Ready.ts"
import { Deferred, Effect, Exit, Queue } from "effect"
import type { Alarm } from "../actor/Alarm.ts"
import { afterNextPoll } from "../io/EventLoopTick.ts"
import type { WalFailed } from "../storage/wal/Wal.ts"
import type { CommittedEntry, ShellPorts } from "./RaftShell.ts"
import type * as SnapshotFile from "./SnapshotFile.ts"

/** The newest snapshot and the committed entries after it. */
export interface RecoveredEntries {
  readonly snapshot: SnapshotFile.StoredSnapshot | undefined
  readonly entries: ReadonlyArray<CommittedEntry>
}

/** The applier of the log. Its callbacks are called synchronously and in order. */
export interface LogSink {
  readonly committed: (entries: ReadonlyArray<CommittedEntry>) => void
  /** Called when nothing more will be committed. */
  readonly failed: (reason: string) => void
  /** Called with a snapshot from the leader, which replaces all state that was applied before. */
  readonly restored?: (snapshot: Snapshot) => void
  /** Reports this node's proposals that will not be delivered through `committed`. */
  readonly fates?: (fates: ReadonlyArray<ProposalOutcome>) => void
  readonly reads?: (reads: ReadonlyArray<ReadOutcome>) => void
  /** Called when the log gets a new leader or loses its leader. */
  readonly leaderChanged?: () => void
}

/** The log's connection to its other members. */
export interface LogNetwork {
  readonly send: (message: Message) => void
  readonly options?: Partial<RaftOptions>
}

/** A snapshot from the leader that is waiting to be saved. */
export interface Save {
  readonly snapshot: Snapshot
  readonly saved: () => void
}

export const storedOf = ({ index, ...rest }: Snapshot): SnapshotFile.StoredSnapshot => ({
  ...rest,
  endOffset: index + 1
})

interface OutletPeers {
  readonly network: LogNetwork
  readonly saves: Queue.Enqueue<Save>
  /** Logs an error. */
  readonly report: (message: string) => void
}

const mebibytes = (bytes: number): string => `${Math.ceil(bytes / 1024 ** 2)} MiB`

/** Receives the state machine's output and wakes the callers that wait for it. */
export class Outlet implements ShellPorts {
  readonly #stalls: Queue.Enqueue<void>
  /** The contents of the log when it was opened, which are buffered here until an applier is attached. */
  #recovered: { snapshot: SnapshotFile.StoredSnapshot | undefined; entries: Array<CommittedEntry> } | undefined
  #sink: LogSink | undefined
  #failure: WalFailed | undefined
  #rejected = false
  #capacity: Deferred.Deferred<void, WalFailed> | undefined
  readonly #peers: OutletPeers | undefined
  #raft: Raft | undefined
  #alarm: Alarm | undefined
  #leader: Member | undefined
  /**
   * The last term in which an oversized snapshot was reported. The leader keeps offering the snapshot, so the error is
   * logged only once per term.
   */
  #reportedInTerm = 0
  /** The newest snapshot. It is kept only if there are peers that may request it. */
  #snapshot: SnapshotFile.StoredSnapshot | undefined
  snapshotOffset = 0
  /** Completes when the next snapshot is stored. */
  #snapshotStored = Deferred.makeUnsafe<void>()

  constructor(
    stalls: Queue.Enqueue<void>,
    snapshot: SnapshotFile.StoredSnapshot | undefined,
    peers?: OutletPeers | undefined
  ) {
    this.#stalls = stalls
    this.#peers = peers
    this.#recovered = { snapshot, entries: [] }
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
  }

  committed(entries: ReadonlyArray<CommittedEntry>): void {
    if (this.#sink !== undefined) return this.#sink.committed(entries)
    assert(this.#recovered !== undefined, "the metadata log must have an applier before its first proposal")
    for (const entry of entries) this.#recovered.entries.push(entry)
  }

  attachMachine(raft: Raft, alarm: Alarm): void {
    this.#raft = raft
    this.#alarm = alarm
  }

  keep(snapshot: SnapshotFile.StoredSnapshot): void {
    this.snapshotOffset = snapshot.endOffset
    if (this.#peers !== undefined) this.#snapshot = snapshot
    const kept = this.#snapshotStored
    this.#snapshotStored = Deferred.makeUnsafe<void>()
    Deferred.doneUnsafe(kept, Exit.void)
  }

  /** Completes when a durable snapshot covers everything below `endOffset`. */
  awaitSnapshot(endOffset: number): Effect.Effect<void> {
    return Effect.suspend(() =>
      endOffset <= this.snapshotOffset
        ? Effect.void
        : Effect.andThen(Deferred.await(this.#snapshotStored), this.awaitSnapshot(endOffset))
    )
  }

  readSnapshot(index: number, at: number, maxBytes: number): Uint8Array | undefined {
    if (this.#snapshot?.endOffset !== index + 1) return undefined
    return this.#snapshot.payload.subarray(at, at + maxBytes)
  }

  send(messages: ReadonlyArray<Message>): void {
    const { network } = this.#peers ?? noPeer()
    for (const message of messages) network.send(message)
  }

  restored(snapshot: Snapshot): void {
    if (this.#sink !== undefined) return this.#sink.restored?.(snapshot)
    assert(this.#recovered !== undefined, "the metadata log must have an applier before its first proposal")
    this.#recovered = { snapshot: storedOf(snapshot), entries: [] }
  }

  save(snapshot: Snapshot, saved: () => void): void {
    const { saves } = this.#peers ?? noPeer()
    Queue.offerUnsafe(saves, { snapshot, saved })
  }

  fates(fates: ReadonlyArray<ProposalOutcome>): void {
    assert(this.#peers !== undefined, "a sole voter must never lose a proposal while it runs")
    this.#sink?.fates?.(fates)
  }

  reads(reads: ReadonlyArray<ReadOutcome>): void {
    this.#sink?.reads?.(reads)
  }

  pause(resume: () => void): boolean {
    if (this.#sink === undefined) return false
    afterNextPoll(resume)
    return true
  }

  idle(nextDeadlineMs: number): void {
    this.#alarm?.set(nextDeadlineMs)
    if (this.#raft !== undefined) this.#reportRejection(this.#raft)
    const leader = this.#raft?.leader
    if (leader === this.#leader) return
    this.#leader = leader
    this.#sink?.leaderChanged?.()
  }

  #reportRejection({ rejectedSnapshot, term, leader }: Raft): void {
    if (rejectedSnapshot === undefined || leader === undefined || term === this.#reportedInTerm) return
    this.#reportedInTerm = term
    this.#peers?.report(
      `This node cannot follow the metadata log: it needs the snapshot of node ${leader.node}, which is ` +
        `${mebibytes(rejectedSnapshot.bytes)}, but the limit is ${mebibytes(rejectedSnapshot.bytesMax)}. Delete ` +
        "unneeded topics, ACLs or configs. The node resumes automatically once a snapshot is small enough."
    )
  }

  stalled(): void {
    Queue.offerUnsafe(this.#stalls, undefined)
  }

  broken(reason: string): void {
    this.#sink?.failed(`the metadata log is broken: ${reason}`)
  }

  failed(error: WalFailed): void {
    this.#failure = error
    if (this.#capacity !== undefined) Deferred.doneUnsafe(this.#capacity, Exit.fail(error))
    this.#sink?.failed(error.message)
  }

  reject(): "no-room" {
    this.#rejected = true
    return "no-room"
  }

  progressed(): void {
    const space = this.#capacity
    this.#rejected = false
    this.#capacity = undefined
    if (space !== undefined) Deferred.doneUnsafe(space, Exit.void)
  }

  readonly space: Effect.Effect<void, WalFailed> = Effect.suspend(() => {
    if (this.#failure !== undefined) return Effect.fail(this.#failure)
    if (!this.#rejected) return Effect.void
    this.#capacity ??= Deferred.makeUnsafe<void, WalFailed>()
    return Deferred.await(this.#capacity)
  })
}

export function noPeer(): never {
  assert(false, "a sole voter has no peers")
}
