/**
 * The port to the replicated metadata log: `core/raft` over the node's WAL, as a quorum of one or with peers.
 *
 * A proposal becomes a WAL frame on stream 0; when the frame is durable the machine commits it, and committed entries are
 * handed to the applier in order. What a snapshot covers need not stay in the WAL. The log knows nothing of what its entries
 * mean.
 *
 * **Indexes** are Raft's: dense from 1. End offsets lie one behind the last index. Each start begins a term, whose first entry
 * has no command and moves the applier's offset only.
 * **Start** of a sole voter: the layer is complete when it leads and the first entry of its term is committed, two flights of the
 * WAL. Everything that was on disk is committed by then, so `takeRecovered` gives all of it. With other voters nothing is known
 * to be committed beyond the newest snapshot: the rest comes through the sink, once somebody leads.
 *
 * `shared` is there when the log has, or may get, other participants. It deliberately forwards nothing: a proposal on a node that
 * does not lead is refused (`core/node/Forwarding` carries it).
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import {
  type Configuration,
  type Entry,
  EntryKind,
  type Member,
  type Snapshot,
  sameMember
} from "@chronik-effect/core/raft/Entry.ts"
import type { Message } from "@chronik-effect/core/raft/Message.ts"
import { type MembershipChange, Raft } from "@chronik-effect/core/raft/Raft.ts"
import { defaultRaftOptions, type RaftOptions } from "@chronik-effect/core/raft/RaftOptions.ts"
import type { ProposalFate, ReadOutcome } from "@chronik-effect/core/raft/Ready.ts"
import { Context, Deferred, Effect, Exit, Layer, Queue, Random } from "effect"
import { Alarm } from "../actor/Alarm.ts"
import { Deadlines } from "../actor/Deadlines.ts"
import { type SupervisedOptions, supervise } from "../actor/Supervisor.ts"
import { Disk, type DiskError } from "../io/Disk.ts"
import { monotonicMicros, nextRound } from "../io/Turn.ts"
import { Wal, type WalFailed } from "../storage/wal/Wal.ts"
import { ENTRY_HEADER_BYTES } from "./RaftFrames.ts"
import { MetadataUnreadable, recoverLog } from "./RaftRecovery.ts"
import { type CommittedEntry, RaftShell, type ShellPorts } from "./RaftShell.ts"
import * as SnapshotFile from "./SnapshotFile.ts"

/** Blocks of the WAL that a start of `layerSingle` takes: one for the vote, one for the first entry of its term. */
export const START_BLOCKS = 2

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

/** A leader that is busy for a while stays: one that has died is missed by its connections, long before this. */
const PATIENCE = { electionTimeoutMs: 500, heartbeatMs: 100 }

/** Offsets are exclusive ends. */
export interface QuorumState {
  readonly leader: Member | undefined
  readonly term: number
  readonly committedOffset: number
  readonly configuration: Configuration
  /** Of this node; of the others only where this one leads. */
  readonly endOffsetOf: (member: Member) => number | undefined
}

/** What a log with several participants can do besides. */
export interface SharedLog {
  readonly leads: () => boolean
  readonly leader: () => Member | undefined
  readonly term: () => number
  /** While this node leads: when it asked the question by which a majority last confirmed that. */
  readonly confirmedMs: () => number
  /** The leader before this one, when it was silent. */
  readonly missed: () => Member | undefined
  /** The connection to a node broke. */
  readonly disconnected: (node: number) => void
  readonly configuration: () => Configuration
  /** This node leads, and everything that its predecessors committed lies below `endOffset`. */
  readonly isSettledBelow: (endOffset: number) => boolean
  readonly step: (message: Message) => void
  /** Asks to lead, now. Others that hear a leader say no. */
  readonly campaign: () => void
  /** Comes back through `LogSink.reads`. */
  readonly readIndex: (ticket: number) => void
  readonly leaseHolds: () => boolean
  /** `metadata.acks=leader`, for the entry just proposed: see `RaftShell.answerEarly`. */
  readonly answerEarly: (answer: () => void) => void
  readonly changeMembership: (ticket: number, change: MembershipChange) => ReturnType<Raft["changeMembership"]>
  readonly transferLeadership: (to: Member) => ReturnType<Raft["transferLeadership"]>
  /** Commands that the log held when it was opened, committed or not. Once: they are not kept. */
  readonly takeFound: () => ReadonlyArray<Uint8Array>
  /** A participant waits for a snapshot that is newer than the newest. */
  readonly snapshotWanted: () => boolean
}

/** How a log reaches its other participants. */
export interface LogNetwork {
  readonly send: (message: Message) => void
  readonly options?: Partial<RaftOptions>
}

export class MetadataLog extends Context.Service<
  MetadataLog,
  {
    /** What the log held when it was opened. Once: it is not kept. */
    readonly takeRecovered: () => RecoveredEntries
    /** Who is told of commits. Once, before the first proposal. */
    readonly attach: (sink: LogSink) => void
    /**
     * Appends an entry. The sink gets it back with its ticket when it is committed; proposals commit in their order.
     * `no-room`: wait on `room` and try again. `not-leader`: only where the log is shared.
     */
    readonly propose: (payload: Uint8Array, ticket: number) => "proposed" | "no-room" | "too-large" | "not-leader"
    /** Undefined for a node on its own. */
    readonly shared?: SharedLog | undefined
    /** Who takes part, as this node knows it. */
    readonly quorum: () => QuorumState
    /** Completes when a refused proposal is worth another try. A wake-up, not a promise. */
    readonly room: Effect.Effect<void, WalFailed>
    /** From the WAL: something of stream 0 is durable. Register the service for `METADATA_STREAM`. */
    readonly durable: () => void
    /** From the WAL. */
    readonly failed: (error: WalFailed) => void
    /**
     * From the WAL, for each segment that is sealed: repeats the vote at the head (rule 31). Were it left to `keepVote`, a log
     * that is full to its end would have no room for the copy, and would get none before the copy is made.
     */
    readonly sealed: (sequence: number) => void
    /** Keeps an image of everything below `endOffset`; durable when it completes. */
    readonly saveSnapshot: (endOffset: number, payload: Uint8Array) => Effect.Effect<void, DiskError>
    /** End offset of the newest saved snapshot; 0 when there is none. */
    readonly snapshotOffset: () => number
    /** Bytes of the entries that no snapshot covers. */
    readonly bytesSinceSnapshot: () => number
    /** End offset of the entries whose frames lie below a WAL address: what a snapshot must cover to let those bytes go. */
    readonly endOffsetBelow: (address: number) => number
    /** Completes when nothing below a WAL address is needed for the votes of this node: they are repeated at its head. */
    readonly keepVote: (address: number) => Effect.Effect<void, WalFailed>
  }
>()("chronik/MetadataLog") {
  /** `directory`: the `metadata` folder of the data directory. `self`: the node and the id of its data directory. */
  static readonly layerSingle = (options: {
    readonly directory: string
    readonly self: Member
  }): Layer.Layer<MetadataLog, MetadataUnreadable | WalFailed, Wal | Disk> =>
    Layer.effect(MetadataLog, makeSingle(options.directory, options.self))

  /** With peers. `bootstrap`: what the cluster began with, the same on each of its first voters and at each of their starts. */
  static readonly layerShared = (options: {
    readonly directory: string
    readonly self: Member
    readonly bootstrap: Configuration
    readonly network: LogNetwork
  }): Layer.Layer<MetadataLog, MetadataUnreadable | WalFailed, Wal | Disk | Deadlines> =>
    Layer.effect(MetadataLog, makeShared(options))
}

const LOG_FIBER: SupervisedOptions = {
  name: "metadata log",
  part: "metadata",
  waits: { queue: "a write that found no room", deferred: "room in the log" },
  restart: "never"
}

const makeSingle = Effect.fnUntraced(function* (directory: string, self: Member) {
  const wal = yield* Wal
  const files = SnapshotFile.make(yield* Disk, directory)
  const log = yield* recoverLog(wal, files, { bootstrap: { voters: [self], learners: [] }, isAlone: true })
  const seed = yield* Random.nextIntBetween(0, 2 ** 32 - 1)
  const raft = new Raft(defaultRaftOptions(self), log.recovered, { read: noPeer }, new Prng(seed), nowMillis())
  yield* refuseOthers(raft, self)
  const stalls = yield* Queue.sliding<void>(1)
  const outlet = new Outlet(stalls, log.snapshot)
  const shell = new RaftShell(raft, wal, log, outlet, nowMillis)
  yield* lead(shell, wal)
  assert(shell.raft.nextDeadline() === Number.POSITIVE_INFINITY, "a sole voter that leads needs no clock")
  yield* supervise(LOG_FIBER, writeWhenThereIsRoom(shell, wal, stalls))
  return serviceOf(shell, outlet, wal, files, log.snapshot)
})

const makeShared = Effect.fnUntraced(function* (options: {
  readonly directory: string
  readonly self: Member
  readonly bootstrap: Configuration
  readonly network: LogNetwork
}) {
  const { self, bootstrap, network } = options
  const wal = yield* Wal
  const deadlines = yield* Deadlines
  const files = SnapshotFile.make(yield* Disk, options.directory)
  const { voters } = bootstrap
  const isAlone = voters.length === 1 && sameMember(voters[0]!, self)
  const log = yield* recoverLog(wal, files, { bootstrap, isAlone: false })
  const seed = yield* Random.nextIntBetween(0, 2 ** 32 - 1)
  const stalls = yield* Queue.sliding<void>(1)
  const saves = yield* Queue.unbounded<Save>()
  const outlet = new Outlet(stalls, log.snapshot, { network, saves })
  const source = { read: (index: number, at: number, maxBytes: number) => outlet.readSnapshot(index, at, maxBytes) }
  const raftOptions = { ...defaultRaftOptions(self), ...PATIENCE, ...network.options }
  const raft = new Raft(raftOptions, log.recovered, source, new Prng(seed), nowMillis())
  const shell = new RaftShell(raft, wal, log, outlet, nowMillis)
  const alarm = new Alarm(deadlines, nowMillis, () => shell.tick())
  outlet.attachMachine(raft, alarm)
  yield* Effect.addFinalizer(() => Effect.sync(() => alarm.stop()))
  const others = raft.configuration.voters.some((voter) => !sameMember(voter, self))
  if (isAlone && !others) yield* lead(shell, wal)
  else shell.start()
  yield* supervise(LOG_FIBER, writeWhenThereIsRoom(shell, wal, stalls))
  const service = serviceOf(shell, outlet, wal, files, log.snapshot, sharedOf(shell, log.recovered.entries))
  yield* supervise(
    {
      name: "metadata snapshots of the leader",
      part: "metadata",
      waits: { queue: "a snapshot of the leader" },
      restart: "never",
      onDown: (cause) => outlet.broken(String(cause))
    },
    Effect.forever(
      Effect.flatMap(Queue.take(saves), ({ snapshot, saved }) =>
        Effect.tap(files.save(storedOf(snapshot)), () =>
          Effect.sync(() => {
            outlet.keep(storedOf(snapshot))
            saved()
          })
        )
      )
    )
  )
  return service
})

/** A leader's snapshot on its way to the disk. */
interface Save {
  readonly snapshot: Snapshot
  readonly saved: () => void
}

const storedOf = ({ index, ...rest }: Snapshot): SnapshotFile.StoredSnapshot => ({ ...rest, endOffset: index + 1 })

const sharedOf = (shell: RaftShell, recovered: ReadonlyArray<Entry>): SharedLog => {
  const { raft } = shell
  let found = recovered
  return {
    leads: () => raft.role === "leader",
    leader: () => raft.leader,
    term: () => raft.term,
    confirmedMs: () => raft.confirmedAtMs,
    missed: () => raft.missed,
    disconnected: (node) => void shell.ask((machine, nowMs) => machine.disconnected(nowMs, node)),
    configuration: () => raft.configuration,
    isSettledBelow: (endOffset) => raft.leaderReady && raft.commitIndex < endOffset,
    step: (message) => shell.step(message),
    campaign: () => void shell.ask((machine, nowMs) => machine.campaign(nowMs)),
    readIndex: (ticket) => void shell.ask((machine, nowMs) => machine.readIndex(nowMs, ticket)),
    answerEarly: (answer) => shell.answerEarly(answer),
    leaseHolds: () => raft.leaseHolds(nowMillis()),
    changeMembership: (ticket, change) =>
      shell.ask((machine, nowMs) => machine.changeMembership(nowMs, ticket, change)) ?? "not-leader",
    transferLeadership: (to) => shell.ask((machine, nowMs) => machine.transferLeadership(nowMs, to)) ?? "not-leader",
    takeFound: () => {
      const commands = found.filter(({ kind }) => kind === EntryKind.Command).map(({ payload }) => payload)
      found = []
      return commands
    },
    snapshotWanted: () => raft.snapshotWanted
  }
}

const quorumOf = ({ raft }: RaftShell): QuorumState => ({
  leader: raft.leader,
  term: raft.term,
  committedOffset: raft.commitIndex + 1,
  configuration: raft.configuration,
  endOffsetOf: (member) => {
    if (sameMember(member, raft.self)) return raft.lastIndex + 1
    const follower = raft.followers.find((one) => sameMember(one.member, member))
    return follower === undefined ? undefined : follower.match + 1
  }
})

const serviceOf = (
  shell: RaftShell,
  alone: Outlet,
  wal: Wal["Service"],
  files: SnapshotFile.SnapshotFiles,
  recovered: SnapshotFile.StoredSnapshot | undefined,
  shared?: SharedLog
): MetadataLog["Service"] => {
  const { places } = shell
  if (recovered !== undefined) alone.keep(recovered)
  return MetadataLog.of({
    shared,
    quorum: () => quorumOf(shell),
    takeRecovered: () => alone.takeRecovered(),
    attach: (to) => alone.attach(to),
    propose: (payload, ticket) => {
      if (ENTRY_HEADER_BYTES + payload.length > wal.frameBytesMax) return "too-large"
      const outcome = shell.propose(payload, ticket)
      if (outcome === "not-leader" || outcome === "transferring") {
        assert(shared !== undefined, "a quorum of one leads for as long as it runs")
        return "not-leader"
      }
      return outcome === "busy" ? alone.refuse() : outcome
    },
    room: alone.room,
    durable: () => {
      shell.durable()
      alone.progressed()
    },
    failed: (error) => {
      shell.end()
      alone.failed(error)
    },
    sealed: (sequence) => {
      shell.keepVote((sequence + 1) * wal.segmentBytes)
    },
    saveSnapshot: (endOffset, payload) =>
      Effect.suspend(() => {
        // A leader's snapshot may have overtaken it.
        if (endOffset <= alone.snapshotOffset) return Effect.void
        const snapshot = { endOffset, ...shell.headerAt(endOffset - 1), payload }
        return Effect.map(files.save(snapshot), () => {
          if (endOffset <= alone.snapshotOffset) return
          alone.keep(snapshot)
          shell.snapshotSaved(endOffset - 1, payload.length)
        })
      }),
    snapshotOffset: () => alone.snapshotOffset,
    bytesSinceSnapshot: () => places.bytes,
    endOffsetBelow: (address) => {
      const last = places.lastBelow(address)
      return last === undefined ? alone.snapshotOffset : last + 1
    },
    keepVote: (address) => keepVote(shell, wal, address)
  })
}

const nowMillis = (): number => monotonicMicros() / 1000

interface OutletPeers {
  readonly network: LogNetwork
  readonly saves: Queue.Enqueue<Save>
}

/** What comes out of the machine, and who waits for it. */
class Outlet implements ShellPorts {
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
  /** The newest one; with its bytes only where a peer may ask for them. */
  #snapshot: SnapshotFile.StoredSnapshot | undefined
  snapshotOffset = 0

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
    const leader = this.#raft?.leader
    if (leader === this.#leader) return
    this.#leader = leader
    this.#sink?.leaderChanged?.()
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

function noPeer(): never {
  assert(false, "a quorum of one has nobody to talk to")
}

/** A log that names others as well cannot be led by this node alone, and one that does not name it not at all (rule 18). */
const refuseOthers = (raft: Raft, self: Member): Effect.Effect<void, MetadataUnreadable> => {
  const { voters, learners } = raft.configuration
  const [voter] = voters
  if (voters.length === 1 && learners.length === 0 && sameMember(voter!, self)) return Effect.void
  const named = [...voters, ...learners].map(({ node, directoryId }) => `${node} (${directoryId})`).join(", ")
  return Effect.fail(
    new MetadataUnreadable({
      message: `The metadata log belongs to ${named}, and this is ${self.node} (${self.directoryId}) on its own: put back the metadata folder that belongs here.`
    })
  )
}

/** Campaigns and waits for the writes that this needs: the vote, then the first entry of the term. Nobody else is asked. */
const lead = Effect.fnUntraced(function* (shell: RaftShell, wal: Wal["Service"]) {
  shell.campaign()
  while (!shell.isReady) {
    assert(shell.writesUnderWay > 0, "a sole voter waits for nothing but its own writes")
    yield* shell.isStalled ? wal.room : wal.flushed
    shell.resume()
    shell.durable()
  }
})

/** Ends with the WAL, which tells `failed`. Who was refused is woken when what was held up is durable. */
const writeWhenThereIsRoom = (
  shell: RaftShell,
  wal: Wal["Service"],
  stalls: Queue.Dequeue<void>
): Effect.Effect<void> =>
  Effect.forever(
    Effect.gen(function* () {
      yield* Queue.take(stalls)
      yield* wal.room
      shell.resume()
    })
  ).pipe(Effect.catchTag("WalFailed", () => Effect.void))

const keepVote = (shell: RaftShell, wal: Wal["Service"], address: number): Effect.Effect<void, WalFailed> =>
  Effect.suspend(() => {
    const kept = shell.keepVote(address)
    if (kept === "durable") return Effect.void
    if (kept === "written") return wal.flushed
    return Effect.andThen(wal.room, keepVote(shell, wal, address))
  })
