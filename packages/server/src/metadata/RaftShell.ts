/**
 * Does the I/O of the Raft state machine (`core/raft`) on the WAL. The Raft actor (`RaftNode`) owns this class, called
 * the shell. The actor gives the state machine its inputs and then calls `ready`, which writes the resulting records to
 * the WAL, sends the messages, and passes committed entries to the applier (the code that applies them to the
 * metadata).
 *
 * **Order:** records enter the WAL in the order of the state machine's writes, and `advance` is called for a write only
 * when its last record is durable. If the WAL is full, the write is queued along with all later writes. Proposals are
 * rejected meanwhile, so the queue holds only that write and the writes that the state machine generates itself.
 *
 * **Votes** (rule 31): `keepVote` appends a copy of the last Vote record to the WAL. It is called when a segment is
 * sealed, while the next segment still has space. Its result says whether a segment may be recycled.
 *
 * **A snapshot from the leader** replaces the whole log. First its term becomes durable, then the file is saved. Only
 * then do later entries enter the WAL, after a record that truncates the old log.
 *
 * The shell deliberately has no fiber, timer or socket, and does not interpret entries.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import {
  type Configuration,
  type Entry,
  EntryKind,
  type HardState,
  type Snapshot
} from "@chronik-effect/core/raft/Entry.ts"
import type { Message } from "@chronik-effect/core/raft/Message.ts"
import type { Raft } from "@chronik-effect/core/raft/Raft.ts"
import type { Apply, ProposalOutcome, ReadOutcome, Write } from "@chronik-effect/core/raft/Ready.ts"
import { WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import type { Wal } from "../storage/wal/Wal.ts"
import type { EntryAddresses } from "./EntryAddresses.ts"
import {
  encodeHardState,
  entryRecordBytes,
  METADATA_LOG_ID,
  TRUNCATION_RECORD_BYTES,
  writeEntryRecord,
  writeTruncationRecord
} from "./RaftRecords.ts"
import type { RecoveredLog } from "./RaftRecovery.ts"

export interface CommittedEntry {
  readonly index: number
  /**
   * Undefined for an internal Raft entry, such as the first entry of a term. Such an entry only advances the offset.
   */
  readonly payload: Uint8Array | undefined
  /**
   * The number that the caller of `propose` chose to recognize its proposal. Undefined for entries from another node or
   * an earlier process run.
   */
  readonly ticket: number | undefined
}

/** The shell's outputs. They are called synchronously, in order, and never with an empty list. */
export interface ShellPorts {
  readonly committed: (entries: ReadonlyArray<CommittedEntry>) => void
  /** Replaces the applied state with a snapshot from the leader, which covers the log up to its index. */
  readonly restored: (snapshot: Snapshot) => void
  /** Returns whether the data directory may hold a write. If it may not, call `ready` once it may. */
  readonly mayStore: (write: Write) => boolean
  /** Starts saving a snapshot from the leader. Call `leaderSnapshotSaved` when it is durable. */
  readonly save: (snapshot: Snapshot) => void
  /** Sends the messages to the peers immediately, in order. */
  readonly send: (messages: ReadonlyArray<Message>) => void
  /** Reports that an entry's record is in the WAL, where it ends at `endAddress`. */
  readonly appended: (entry: Entry, endAddress: number) => void
  readonly fates: (fates: ReadonlyArray<ProposalOutcome>) => void
  readonly reads: (reads: ReadonlyArray<ReadOutcome>) => void
  /** Reports a proposal of `respondEarly` that is durable on this node but not committed yet. */
  readonly persisted: (ticket: number) => void
  /** Called when the WAL has no space for a record. Call `ready` when it has space again. */
  readonly stalled: () => void
  /**
   * Asks for a pause in applying entries. Call `resumeApplying` after other work has run. Returns false if there is no
   * other work yet, in which case the shell continues immediately.
   */
  readonly pause: () => boolean
}

/** See `RaftShell.keepVote`. */
export type KeptVote = "durable" | "written" | "no-room"

/** A write whose records are in the WAL but not yet known to be durable. */
interface Written {
  readonly sequence: number
  /** The WAL address at which its last record ends. */
  readonly endAddress: number
}

/** The Raft state that a snapshot stores with its payload. */
interface Header {
  readonly term: number
  readonly configuration: Configuration
}

/**
 * How long to apply entries before yielding. This keeps the many commands of a failover from delaying elections and
 * heartbeats.
 */
const SLICE_MS = 5

type ShellWal = Pick<Wal["Service"], "reserve" | "chunkAt" | "positionAt" | "durableAddress" | "segmentBytes">

export class RaftShell {
  readonly raft: Raft
  readonly addresses: EntryAddresses
  readonly #wal: ShellWal
  readonly #ports: ShellPorts
  readonly #now: () => number
  /** The index of the snapshot that the applier starts from, or 0 if there is none. */
  readonly #recoveredIndex: number
  /** The writes that are not completely in the WAL yet. The next two fields track the progress of the first write. */
  readonly #unwritten: Array<Write> = []
  #entriesWritten = 0
  #voteWritten = false
  readonly #written: Array<Written> = []
  /** The proposals that may be acknowledged before they are committed, in order. */
  readonly #early: Array<{ readonly index: number; readonly term: number; readonly ticket: number }> = []
  /** The last hard state in the WAL, and its address. The address is -1 if there is none. */
  #hardState: HardState
  #voteAddress: number
  /** The highest index that recovery knew to be committed. */
  readonly #recoveredCommit: number
  /**
   * Whether the snapshot in the first queued write is saved: undefined before the save starts, false during the save,
   * and true afterward.
   */
  #snapshotSaved: boolean | undefined
  /**
   * The index and header of the last entry that went to the applier. They are kept here because the state machine
   * discards that entry when it receives a snapshot from the leader.
   */
  #lastDelivered: { readonly index: number; readonly header: Header } | undefined
  /**
   * The time spent applying entries since the last yield. It is summed over all inputs, because one socket read can
   * deliver many inputs.
   */
  #appliedMs = 0
  #applies = true

  /** `now` returns monotonic time in milliseconds. */
  constructor(raft: Raft, wal: ShellWal, log: RecoveredLog, ports: ShellPorts, now: () => number) {
    this.raft = raft
    this.addresses = log.addresses
    this.#wal = wal
    this.#ports = ports
    this.#now = now
    const { hardState, snapshot } = log.recovered
    this.#recoveredIndex = snapshot?.index ?? 0
    this.#hardState = hardState
    this.#voteAddress = log.voteAddress
    this.#recoveredCommit = Math.max(log.committedIndex, this.#recoveredIndex)
  }

  /** Whether a write is waiting for space in the WAL. */
  get isStalled(): boolean {
    return this.#unwritten.length > 0
  }

  /** Whether a snapshot from the leader is being saved. Later writes wait for it. */
  get isSavingSnapshot(): boolean {
    return this.#snapshotSaved === false
  }

  /** The number of writes that are not durable yet, whether they are queued or already in the WAL. */
  get pendingWrites(): number {
    return this.#unwritten.length + this.#written.length
  }

  /**
   * Whether this node leads and has applied an entry of its own term. It has then also applied everything from earlier
   * terms (Raft section 5.4.2, dissertation 3.6.2).
   */
  get isReady(): boolean {
    return this.raft.leaderReady && this.raft.appliedIndex === this.raft.commitIndex
  }

  propose(payload: Uint8Array, ticket: number): ReturnType<Raft["propose"]> {
    return this.isStalled ? "busy" : this.raft.propose(this.#now(), ticket, payload)
  }

  /**
   * Reports the entry that was just proposed when it is durable on this node, unless it is committed by then or this
   * node has lost its leadership.
   */
  respondEarly(ticket: number): void {
    this.#early.push({ index: this.raft.lastIndex, term: this.raft.term, ticket })
  }

  #respondDurable(): void {
    const { raft } = this
    for (let next = this.#early[0]; next !== undefined; next = this.#early[0]) {
      const isOpen = raft.role === "leader" && raft.term === next.term && raft.commitIndex < next.index
      if (isOpen && raft.persistedIndex < next.index) return
      this.#early.shift()
      if (!isOpen) continue
      raft.announced(next.index)
      this.#ports.persisted(next.ticket)
    }
  }

  /** Called when more of the WAL is durable. */
  durable(): void {
    const durableAddress = this.#wal.durableAddress()
    let count = 0
    while (count < this.#written.length && this.#written[count]!.endAddress <= durableAddress) count++
    if (count === 0) return
    const { sequence } = this.#written[count - 1]!
    this.#written.splice(0, count)
    this.raft.advance(this.#now(), sequence)
  }

  /** Reports that the snapshot that was passed to `save` is durable. */
  leaderSnapshotSaved(): void {
    this.#snapshotSaved = true
    this.addresses.truncate(0)
  }

  /** Returns the header for a snapshot up to `index`, which must have been applied. */
  headerAt(index: number): Header {
    const term = this.raft.termAt(index)
    const configuration = this.raft.configurationAt(index)
    assert(index <= this.raft.appliedIndex, "a snapshot must cover only applied entries")
    assert(term !== undefined && configuration !== undefined, "a snapshot must be newer than the previous snapshot")
    return { term, configuration }
  }

  /**
   * Like `headerAt`, for use when the state machine has a snapshot from the leader that the applier has not received
   * yet.
   */
  lastDeliveredHeaderAt(index: number): Header | undefined {
    return this.#lastDelivered?.index === index ? this.#lastDelivered.header : undefined
  }

  /** Reports that a snapshot up to `index` is durable, so the log may drop the entries that it covers. */
  snapshotSaved(index: number, totalBytes: number): void {
    const { term, configuration } = this.headerAt(index)
    this.addresses.dropThrough(index)
    this.raft.snapshotSaved({ index, term, configuration, totalBytes })
  }

  /**
   * Ensures that the last vote is stored at or after `address`, and writes a copy if necessary (rule 31). Returns
   * `durable` if the vote no longer depends on anything below the address, `written` if that will be true after the
   * next WAL sync, or `no-room` if the caller must retry.
   */
  keepVote(address: number): KeptVote {
    const none = this.#voteAddress < 0
    if (none || (this.#voteAddress >= address && this.#voteAddress < this.#wal.durableAddress())) return "durable"
    if (this.#voteAddress >= address) return "written"
    return this.#putVote(this.#hardState, 0) < 0 ? "no-room" : "written"
  }

  /** Ends the pause that the shell asked for. */
  resumeApplying(): void {
    this.#appliedMs = 0
    this.#applies = true
  }

  /** Retries the queued writes, and carries out all output of the state machine. */
  ready(): void {
    this.#write()
    for (let ready = this.raft.ready(this.#applies); ready !== undefined; ready = this.raft.ready(this.#applies)) {
      const { write, messages, apply, fates, reads } = ready
      if (write !== undefined) this.#unwritten.push(write)
      this.#write()
      if (messages.length > 0) this.#ports.send(messages)
      if (apply.length > 0) this.#applySlice(apply)
      if (fates.length > 0) this.#ports.fates(fates)
      if (reads.length > 0) this.#ports.reads(reads)
    }
    this.#respondDurable()
  }

  /** Writes the queued writes to the WAL, in order, until the WAL is full. */
  #write(): void {
    for (let write = this.#unwritten[0]; write !== undefined; write = this.#unwritten[0]) {
      if (!this.#ports.mayStore(write)) return
      if (write.snapshot !== undefined && !this.#isSaved(write, write.snapshot)) return
      const endAddress = this.#put(write)
      if (endAddress < 0) return this.#ports.stalled()
      this.#unwritten.shift()
      this.#snapshotSaved = undefined
      this.#entriesWritten = 0
      this.#voteWritten = false
      this.#written.push({ sequence: write.sequence, endAddress })
    }
  }

  /** Whether the snapshot of the first queued write is durable. Starts saving it once its term is durable. */
  #isSaved({ hardState, sequence }: Write, snapshot: Snapshot): boolean {
    if (this.#snapshotSaved !== undefined) return this.#snapshotSaved
    // Write the vote first. At startup, a snapshot with a later term than the last vote is treated as a sign of lost
    // votes.
    if (hardState !== undefined && !this.#voteWritten) {
      const endAddress = this.#putVote(hardState, sequence)
      if (endAddress < 0) {
        this.#ports.stalled()
        return false
      }
      this.#voteWritten = true
      // Record the previous sequence number. Once this vote is durable, all earlier writes are durable, but this write
      // still lacks its snapshot.
      this.#written.push({ sequence: sequence - 1, endAddress })
    }
    if (this.#written.length > 0) return false
    this.#snapshotSaved = false
    this.#ports.save(snapshot)
    return false
  }

  /**
   * Writes the remaining records of a write. Returns the end address of the last record, or -1 if the WAL is full. The
   * next call continues where this call stopped.
   */
  #put(write: Write): number {
    const { hardState, snapshot, entries, sequence } = write
    assert(hardState !== undefined || snapshot !== undefined || entries.length > 0, "a write must not be empty")
    assert(sequence > 0, "a write's sequence must be positive, because 0 requests no notification from the WAL")
    let end = -1
    if (hardState !== undefined && !this.#voteWritten) {
      end = this.#putVote(hardState, entries.length === 0 && snapshot === undefined ? sequence : 0)
      if (end < 0) return -1
      this.#voteWritten = true
    }
    if (snapshot !== undefined && this.#entriesWritten === 0) {
      end = this.#putTruncation(snapshot.index + 1, entries.length === 0 ? sequence : 0)
      if (end < 0) return -1
    }
    while (this.#entriesWritten < entries.length) {
      const isLast = this.#entriesWritten === entries.length - 1
      end = this.#putEntry(entries[this.#entriesWritten]!, isLast ? sequence : 0)
      if (end < 0) return -1
      this.#entriesWritten++
    }
    return end
  }

  #putEntry(entry: Entry, writeSequence: number): number {
    const length = entryRecordBytes(entry)
    const address = this.#wal.reserve(WalRecordKind.Metadata, METADATA_LOG_ID, length, writeSequence)
    if (address < 0) return -1
    writeEntryRecord(this.#wal.chunkAt(address), this.#wal.positionAt(address), entry)
    this.addresses.add(entry.index, address, length)
    this.#ports.appended(entry, address + length)
    return address + length
  }

  /**
   * Writes a record that removes the entries from `index` on, so that entries replaced by a snapshot do not reappear at
   * the next startup.
   */
  #putTruncation(index: number, writeSequence: number): number {
    const address = this.#wal.reserve(WalRecordKind.Metadata, METADATA_LOG_ID, TRUNCATION_RECORD_BYTES, writeSequence)
    if (address < 0) return -1
    writeTruncationRecord(this.#wal.chunkAt(address), this.#wal.positionAt(address), index)
    return address + TRUNCATION_RECORD_BYTES
  }

  #putVote(state: HardState, writeSequence: number): number {
    assert(state.term >= this.#hardState.term, "the term must never decrease")
    // An applied entry is committed, and durable on this node.
    const bytes = encodeHardState(state, Math.max(this.#recoveredCommit, this.raft.appliedIndex))
    const address = this.#wal.reserve(WalRecordKind.Vote, METADATA_LOG_ID, bytes.length, writeSequence)
    if (address < 0) return -1
    this.#wal.chunkAt(address).set(bytes, this.#wal.positionAt(address))
    this.#hardState = state
    this.#voteAddress = address
    return address + bytes.length
  }

  #applySlice(apply: ReadonlyArray<Apply>): void {
    const sinceMs = this.#now()
    this.#apply(apply)
    this.#appliedMs += this.#now() - sinceMs
    if (this.#appliedMs > SLICE_MS && this.#ports.pause()) this.#applies = false
  }

  #apply(apply: ReadonlyArray<Apply>): void {
    const entries: Array<CommittedEntry> = []
    let last = 0
    for (const one of apply) {
      if (one._tag === "Snapshot") {
        last = one.snapshot.index
        // The applier already has this snapshot from recovery.
        if (last === this.#recoveredIndex) continue
        assert(entries.length === 0, "a snapshot must be applied before the entries that follow it")
        this.raft.applied(last)
        this.#lastDelivered = undefined
        this.#ports.restored(one.snapshot)
      } else {
        const { index, kind, payload } = one.entry
        last = index
        entries.push({ index, payload: kind === EntryKind.Command ? payload : undefined, ticket: one.ticket })
      }
    }
    // Mark the entries as applied before delivering them, because a woken fiber may save a snapshot of them
    // immediately.
    this.raft.applied(last)
    if (entries.length === 0) return
    this.#lastDelivered = { index: last, header: this.headerAt(last) }
    this.#ports.committed(entries)
  }
}
