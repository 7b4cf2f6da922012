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
import { type Configuration, type Member, sameMember } from "@chronik-effect/core/raft/Entry.ts"
import { Raft } from "@chronik-effect/core/raft/Raft.ts"
import { defaultRaftOptions } from "@chronik-effect/core/raft/RaftOptions.ts"
import { Cause, Context, Effect, Layer, Queue, Random, Schedule } from "effect"
import { Alarm } from "../actor/Alarm.ts"
import { Deadlines } from "../actor/Deadlines.ts"
import { type SupervisedOptions, supervise } from "../actor/Supervisor.ts"
import { Disk, type DiskError } from "../io/Disk.ts"
import { reasonOf } from "../io/Thrown.ts"
import { monotonicMicros } from "../io/Turn.ts"
import { isShortage } from "../storage/settling/SettlerSync.ts"
import { Wal, type WalFailed } from "../storage/wal/Wal.ts"
import { Abstention } from "./Abstention.ts"
import {
  type LogNetwork,
  type LogSink,
  noPeer,
  Outlet,
  type RecoveredEntries,
  type Save,
  storedOf
} from "./LogOutlet.ts"
import { ENTRY_HEADER_BYTES } from "./RaftFrames.ts"
import { MetadataUnreadable, recoverLog } from "./RaftRecovery.ts"
import { RaftShell } from "./RaftShell.ts"
import { type QuorumState, quorumOf, type SharedLog, sharedOf } from "./SharedLog.ts"
import * as SnapshotFile from "./SnapshotFile.ts"

export type { LogNetwork, LogSink, QuorumState, RecoveredEntries, SharedLog }

/** Blocks of the WAL that a start of `layerSingle` takes: one for the vote, one for the first entry of its term. */
export const START_BLOCKS = 2

/** A leader that is busy for a while stays: one that has died is missed by its connections, long before this. */
const PATIENCE = { electionTimeoutMs: 500, heartbeatMs: 100 }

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
  const runFork = Effect.runForkWith(yield* Effect.context<never>())
  const report = (sentence: string) => void runFork(Effect.logError(sentence))
  const abstention = new Abstention(wal.problem, nowMillis)
  const send: LogNetwork["send"] = (message) => {
    if (abstention.maySend(message)) network.send(message)
  }
  const outlet = new Outlet(stalls, log.snapshot, { network: { send }, saves, report })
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
  const shared = sharedOf(shell, log.recovered.entries, abstention, nowMillis)
  const service = serviceOf(shell, outlet, wal, files, log.snapshot, shared)
  yield* supervise(
    {
      name: "metadata snapshots of the leader",
      part: "metadata",
      waits: { queue: "a snapshot of the leader" },
      restart: "never",
      onDown: (cause) => outlet.broken(reasonOf(Cause.squash(cause)))
    },
    Effect.forever(
      Effect.flatMap(Queue.take(saves), ({ snapshot, saved }) =>
        Effect.tap(whenThereIsRoom(files.save(storedOf(snapshot))), () =>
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

/** A full disk is waited out, as it is for entries. */
const whenThereIsRoom = (save: Effect.Effect<void, DiskError>): Effect.Effect<void, DiskError> =>
  Effect.catchIf(save, isShortage, (error) =>
    Effect.andThen(
      Effect.logWarning(
        `This node follows the metadata again when it can save the leader's snapshot. ${error.message}`
      ),
      Effect.retry(save, { while: isShortage, schedule: Schedule.spaced("1 second") })
    )
  )

const serviceOf = (
  shell: RaftShell,
  outlet: Outlet,
  wal: Wal["Service"],
  files: SnapshotFile.SnapshotFiles,
  recovered: SnapshotFile.StoredSnapshot | undefined,
  shared?: SharedLog
): MetadataLog["Service"] => {
  const { places } = shell
  if (recovered !== undefined) outlet.keep(recovered)
  return MetadataLog.of({
    shared,
    quorum: () => quorumOf(shell),
    takeRecovered: () => outlet.takeRecovered(),
    attach: (to) => outlet.attach(to),
    propose: (payload, ticket) => {
      if (ENTRY_HEADER_BYTES + payload.length > wal.frameBytesMax) return "too-large"
      const outcome = shell.propose(payload, ticket)
      if (outcome === "not-leader" || outcome === "transferring") {
        assert(shared !== undefined, "a quorum of one leads for as long as it runs")
        return "not-leader"
      }
      return outcome === "busy" ? outlet.refuse() : outcome
    },
    room: outlet.room,
    durable: () => {
      shell.durable()
      outlet.progressed()
    },
    failed: (error) => {
      shell.end()
      outlet.failed(error)
    },
    sealed: (sequence) => {
      shell.keepVote((sequence + 1) * wal.segmentBytes)
    },
    saveSnapshot: (endOffset, payload) =>
      Effect.suspend(() => {
        // A leader's snapshot may overtake it at any time. The machine knows of that one before the disk has it.
        const isOvertaken = () => endOffset <= shell.raft.firstIndex
        // That one may wait for room for its term, which only this one can make.
        const header = isOvertaken() ? shell.formerHeaderAt(endOffset - 1) : shell.headerAt(endOffset - 1)
        if (header === undefined || endOffset <= outlet.snapshotOffset) return outlet.covers(endOffset)
        const snapshot = { endOffset, ...header, payload }
        return Effect.map(files.save(snapshot), () => {
          if (endOffset <= outlet.snapshotOffset) return
          outlet.keep(snapshot)
          if (!isOvertaken()) shell.snapshotSaved(endOffset - 1, payload.length)
        })
      }),
    snapshotOffset: () => outlet.snapshotOffset,
    bytesSinceSnapshot: () => places.bytes,
    endOffsetBelow: (address) => {
      const last = places.lastBelow(address)
      return last === undefined ? outlet.snapshotOffset : last + 1
    },
    keepVote: (address) => keepVote(shell, wal, address)
  })
}

const nowMillis = (): number => monotonicMicros() / 1000

/** A log that names others as well cannot be led by this node alone, and one that does not name it not at all (rule 18). */
const refuseOthers = (raft: Raft, self: Member): Effect.Effect<void, MetadataUnreadable> => {
  const { voters, learners } = raft.configuration
  const [voter] = voters
  if (voters.length === 1 && learners.length === 0 && sameMember(voter!, self)) return Effect.void
  const named = [...voters, ...learners].map(({ node, directoryId }) => `${node} (${directoryId})`).join(", ")
  const advice = [...voters, ...learners].some((member) => sameMember(member, self))
    ? "it is a node of a cluster, so start it with --peer for itself and the others"
    : "put back the metadata folder that belongs here"
  return Effect.fail(
    new MetadataUnreadable({
      message: `The metadata log belongs to ${named}, and this is ${self.node} (${self.directoryId}) on its own: ${advice}.`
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
    // A write under way may be what has replaced the entries below: without it a start would miss them.
    if (kept === "durable" && shell.writesUnderWay === 0) return Effect.void
    if (kept !== "no-room") return wal.flushed
    return Effect.andThen(wal.room, keepVote(shell, wal, address))
  })
