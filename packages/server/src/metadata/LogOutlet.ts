/**
 * Where the output of the metadata log's machine goes: entries to the applier, messages to the peers, a leader's snapshot to whoever
 * saves it. It keeps what is committed before there is an applier, and the newest snapshot for peers that ask. It has no fiber.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { Member, Snapshot } from "@chronik-effect/core/raft/Entry.ts"
import type { Message } from "@chronik-effect/core/raft/Message.ts"
import type { Raft } from "@chronik-effect/core/raft/Raft.ts"
import type { RaftOptions } from "@chronik-effect/core/raft/RaftOptions.ts"
import type { ProposalFate, ReadOutcome } from "@chronik-effect/core/raft/Ready.ts"
import { Deferred, Effect, Exit, Queue } from "effect"
import type { Alarm } from "../actor/Alarm.ts"
import { nextRound } from "../io/Turn.ts"
import type { WalFailed } from "../storage/wal/Wal.ts"
import type { CommittedEntry, ShellPorts } from "./RaftShell.ts"
import type * as SnapshotFile from "./SnapshotFile.ts"

/** The newest snapshot and the committed entries after it. */
export interface RecoveredEntries {
  readonly snapshot: SnapshotFile.StoredSnapshot | undefined
  readonly entries: ReadonlyArray<CommittedEntry>
}

/** The one who applies: called in order, synchronously. */
export interface LogSink {
  readonly committed: (entries: ReadonlyArray<CommittedEntry>) => void
  /** Nothing more will be committed. */
  readonly failed: (reason: string) => void
  /** A leader's snapshot: the state is this one from now on, whatever was applied before. */
  readonly restored?: (snapshot: Snapshot) => void
  /** Proposals of this node that will not come back by `committed`. */
  readonly fates?: (fates: ReadonlyArray<ProposalFate>) => void
  readonly reads?: (reads: ReadonlyArray<ReadOutcome>) => void
  /** Another leader, or none. */
  readonly leaderChanged?: () => void
}

/** How a log reaches its other participants. */
export interface LogNetwork {
  readonly send: (message: Message) => void
  readonly options?: Partial<RaftOptions>
}

/** A leader's snapshot on its way to the disk. */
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
  /** Goes into the node's log as an error. */
  readonly report: (sentence: string) => void
}

const mebibytes = (bytes: number): string => `${Math.ceil(bytes / 1024 ** 2)} MiB`

/** What comes out of the machine, and who waits for it. */
export class Outlet implements ShellPorts {
  readonly #stalls: Queue.Enqueue<void>
  /** What is handed out before there is an applier is what the log held when it was opened. */
  #recovered: { snapshot: SnapshotFile.StoredSnapshot | undefined; entries: Array<CommittedEntry> } | undefined
  #sink: LogSink | undefined
  #failure: WalFailed | undefined
  #refused = false
  #room: Deferred.Deferred<void, WalFailed> | undefined
  readonly #peers: OutletPeers | undefined
  #raft: Raft | undefined
  #alarm: Alarm | undefined
  #leader: Member | undefined
  /** The last term in which a snapshot was said to be too large: its leader offers it again and again. */
  #refusedInTerm = 0
  /** The newest one; with its bytes only where a peer may ask for them. */
  #snapshot: SnapshotFile.StoredSnapshot | undefined
  snapshotOffset = 0
  /** Completes with the next one. */
  #kept = Deferred.makeUnsafe<void>()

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
    assert(recovered !== undefined, "what the metadata log held is taken once")
    this.#recovered = undefined
    return recovered
  }

  attach(sink: LogSink): void {
    assert(this.#sink === undefined, "the metadata log has one applier")
    this.#sink = sink
  }

  committed(entries: ReadonlyArray<CommittedEntry>): void {
    if (this.#sink !== undefined) return this.#sink.committed(entries)
    assert(this.#recovered !== undefined, "the metadata log has an applier before its first proposal")
    for (const entry of entries) this.#recovered.entries.push(entry)
  }

  attachMachine(raft: Raft, alarm: Alarm): void {
    this.#raft = raft
    this.#alarm = alarm
  }

  keep(snapshot: SnapshotFile.StoredSnapshot): void {
    this.snapshotOffset = snapshot.endOffset
    if (this.#peers !== undefined) this.#snapshot = snapshot
    const kept = this.#kept
    this.#kept = Deferred.makeUnsafe<void>()
    Deferred.doneUnsafe(kept, Exit.void)
  }

  /** Completes when a durable snapshot covers everything below `endOffset`. */
  covers(endOffset: number): Effect.Effect<void> {
    return Effect.suspend(() =>
      endOffset <= this.snapshotOffset
        ? Effect.void
        : Effect.andThen(Deferred.await(this.#kept), this.covers(endOffset))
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
    assert(this.#recovered !== undefined, "the metadata log has an applier before its first proposal")
    this.#recovered = { snapshot: storedOf(snapshot), entries: [] }
  }

  save(snapshot: Snapshot, saved: () => void): void {
    const { saves } = this.#peers ?? noPeer()
    Queue.offerUnsafe(saves, { snapshot, saved })
  }

  fates(fates: ReadonlyArray<ProposalFate>): void {
    assert(this.#peers !== undefined, "proposals of a quorum of one are committed or end with the node")
    this.#sink?.fates?.(fates)
  }

  reads(reads: ReadonlyArray<ReadOutcome>): void {
    this.#sink?.reads?.(reads)
  }

  pause(goOn: () => void): boolean {
    if (this.#sink === undefined) return false
    nextRound(goOn)
    return true
  }

  rests(nextDeadlineMs: number): void {
    this.#alarm?.set(nextDeadlineMs)
    if (this.#raft !== undefined) this.#reportRefusal(this.#raft)
    const leader = this.#raft?.leader
    if (leader === this.#leader) return
    this.#leader = leader
    this.#sink?.leaderChanged?.()
  }

  #reportRefusal({ refusedSnapshot, term, leader }: Raft): void {
    if (refusedSnapshot === undefined || leader === undefined || term === this.#refusedInTerm) return
    this.#refusedInTerm = term
    this.#peers?.report(
      `This node cannot follow the metadata: it needs the snapshot of node ${leader.node}, which has ${mebibytes(refusedSnapshot.bytes)}, and takes none above ${mebibytes(refusedSnapshot.bytesMax)}. Delete topics, ACLs or configs that are not needed; it goes on by itself with the first snapshot that is small enough.`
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
    if (this.#room !== undefined) Deferred.doneUnsafe(this.#room, Exit.fail(error))
    this.#sink?.failed(error.message)
  }

  refuse(): "no-room" {
    this.#refused = true
    return "no-room"
  }

  progressed(): void {
    const room = this.#room
    this.#refused = false
    this.#room = undefined
    if (room !== undefined) Deferred.doneUnsafe(room, Exit.void)
  }

  readonly room: Effect.Effect<void, WalFailed> = Effect.suspend(() => {
    if (this.#failure !== undefined) return Effect.fail(this.#failure)
    if (!this.#refused) return Effect.void
    this.#room ??= Deferred.makeUnsafe<void, WalFailed>()
    return Deferred.await(this.#room)
  })
}

export function noPeer(): never {
  assert(false, "a quorum of one has nobody to talk to")
}
