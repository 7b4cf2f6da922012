/**
 * The replicated metadata log: `core/raft` on top of the node's WAL, either as a sole voter or with peers.
 *
 * A proposal becomes a WAL record with log id 0. Once the record is durable, the Raft state machine can commit it.
 * Committed entries go, in order, to the applier (the `LogSink` that applies them to the metadata). Entries that a
 * snapshot covers may be dropped from the WAL. The log does not interpret its entries.
 *
 * **Indexes** are Raft indexes, consecutive from 1. An end offset is the last index plus one. Each startup begins a new
 * term, whose first entry has no command and only advances the applier's offset.
 *
 * **Startup:** for a sole voter, the layer completes when the node leads and the first entry of its term is committed,
 * which takes two group commits. Everything on disk is committed by then, so `takeRecovered` returns all of it. With
 * other voters, only the newest snapshot is known to be committed. The applier receives the rest once there is a
 * leader.
 *
 * `shared` is set if the log has, or may get, other members. The log deliberately does not forward proposals: a node
 * that is not the leader rejects them, and `core/node/Forwarding` sends them to the leader.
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
import { monotonicMicros } from "../io/EventLoopTick.ts"
import { reasonOf } from "../io/Thrown.ts"
import { isShortage } from "../storage/flush/FlusherSync.ts"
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
import { ENTRY_HEADER_BYTES } from "./RaftRecords.ts"
import { MetadataUnreadable, recoverLog } from "./RaftRecovery.ts"
import { RaftShell } from "./RaftShell.ts"
import { type QuorumState, quorumOf, type SharedLog, sharedOf } from "./SharedLog.ts"
import * as SnapshotFile from "./SnapshotFile.ts"

export type { LogNetwork, LogSink, QuorumState, RecoveredEntries, SharedLog }

/**
 * The number of WAL blocks that `layerSingle` writes at startup: one for the vote and one for the first entry of the
 * term.
 */
export const START_BLOCKS = 2

/**
 * The election timeout is long enough for a briefly busy leader to keep its role. A crashed leader is detected much
 * earlier, because its connections close.
 */
const TIMEOUTS = { electionTimeoutMs: 500, heartbeatMs: 100 }

export class MetadataLog extends Context.Service<
  MetadataLog,
  {
    /**
     * Returns the contents of the log when it was opened. Can be called only once, because the contents are not kept.
     */
    readonly takeRecovered: () => RecoveredEntries
    /** Sets the applier. Call it once, before the first proposal. */
    readonly attach: (sink: LogSink) => void
    /**
     * Appends an entry. `ticket` is a number that the caller chooses to recognize its proposal. The applier receives
     * the entry with that ticket once the entry is committed, and proposals commit in order. After `no-room`, wait for
     * `capacity` and retry. Only a shared log returns `not-leader`.
     */
    readonly propose: (payload: Uint8Array, ticket: number) => "proposed" | "no-room" | "too-large" | "not-leader"
    /** Undefined on a standalone node. */
    readonly shared?: SharedLog | undefined
    /** Returns this node's view of the log's leader and members. */
    readonly quorum: () => QuorumState
    /** Completes when a rejected proposal should be retried. The retry may be rejected again. */
    readonly capacity: Effect.Effect<void, WalFailed>
    /** Called by the WAL when more of the metadata log is durable. Register this service for `METADATA_LOG_ID`. */
    readonly durable: () => void
    /** Called by the WAL when it fails. */
    readonly failed: (error: WalFailed) => void
    /**
     * Called by the WAL each time it seals a segment, to copy the vote into the next segment (rule 31). Copying only
     * later, in `keepVote`, could deadlock: a full WAL has no space for the copy, and cannot free any space until the
     * copy exists.
     */
    readonly sealed: (sequence: number) => void
    /** Durably saves a snapshot of everything below `endOffset`. */
    readonly saveSnapshot: (endOffset: number, payload: Uint8Array) => Effect.Effect<void, DiskError>
    /** Returns the end offset of the newest saved snapshot, or 0 if there is none. */
    readonly snapshotOffset: () => number
    /** Returns the size of the entries that no snapshot covers. */
    readonly bytesSinceSnapshot: () => number
    /**
     * Returns the end offset of the entries that are stored below a WAL address. A snapshot must cover that offset
     * before the WAL can drop those bytes.
     */
    readonly endOffsetBelow: (address: number) => number
    /**
     * Completes when this node's vote is durable at or after a WAL address, so that earlier records are no longer
     * needed for it. Appends a copy of the vote to the WAL if necessary.
     */
    readonly keepVote: (address: number) => Effect.Effect<void, WalFailed>
  }
>()("chronik/MetadataLog") {
  /**
   * Creates the log of a standalone node. `directory` is the `metadata` folder of the data directory, and `self` holds
   * the node id and directory id.
   */
  static readonly layerSingle = (options: {
    readonly directory: string
    readonly self: Member
  }): Layer.Layer<MetadataLog, MetadataUnreadable | WalFailed, Wal | Disk> =>
    Layer.effect(MetadataLog, makeSingle(options.directory, options.self))

  /**
   * Creates the log of a node with peers. `bootstrap` is the cluster's initial configuration. It must be the same at
   * every startup, on every node that created the cluster.
   */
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
  waits: { queue: "work", deferred: "space in the WAL" },
  restart: "never"
}

const makeSingle = Effect.fnUntraced(function* (directory: string, self: Member) {
  const wal = yield* Wal
  const files = SnapshotFile.make(yield* Disk, directory)
  const log = yield* recoverLog(wal, files, { bootstrap: { voters: [self], learners: [] }, isAlone: true })
  const seed = yield* Random.nextIntBetween(0, 2 ** 32 - 1)
  const raft = new Raft(defaultRaftOptions(self), log.recovered, { read: noPeer }, new Prng(seed), nowMillis())
  yield* requireSoleMember(raft, self)
  const stalls = yield* Queue.sliding<void>(1)
  const outlet = new Outlet(stalls, log.snapshot)
  const shell = new RaftShell(raft, wal, log, outlet, nowMillis)
  yield* electSoleVoter(shell, wal)
  assert(shell.raft.nextDeadline() === Number.POSITIVE_INFINITY, "a sole voter that leads must have no deadline")
  yield* supervise(LOG_FIBER, resumeStalledWrites(shell, wal, stalls))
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
  const report = (message: string) => void runFork(Effect.logError(message))
  const abstention = new Abstention(wal.problem, nowMillis)
  const send: LogNetwork["send"] = (message) => {
    if (abstention.maySend(message)) network.send(message)
  }
  const outlet = new Outlet(stalls, log.snapshot, { network: { send }, saves, report })
  const source = { read: (index: number, at: number, maxBytes: number) => outlet.readSnapshot(index, at, maxBytes) }
  const raftOptions = { ...defaultRaftOptions(self), ...TIMEOUTS, ...network.options }
  const raft = new Raft(raftOptions, log.recovered, source, new Prng(seed), nowMillis())
  const shell = new RaftShell(raft, wal, log, outlet, nowMillis)
  const alarm = new Alarm(deadlines, nowMillis, () => shell.tick())
  outlet.attachMachine(raft, alarm)
  yield* Effect.addFinalizer(() => Effect.sync(() => alarm.stop()))
  const others = raft.configuration.voters.some((voter) => !sameMember(voter, self))
  if (isAlone && !others) yield* electSoleVoter(shell, wal)
  else shell.start()
  yield* supervise(LOG_FIBER, resumeStalledWrites(shell, wal, stalls))
  const shared = sharedOf(shell, log.recovered.entries, abstention, nowMillis)
  const service = serviceOf(shell, outlet, wal, files, log.snapshot, shared)
  yield* supervise(
    {
      name: "leader snapshot writer",
      part: "metadata",
      waits: { queue: "a snapshot from the leader" },
      restart: "never",
      onDown: (cause) => outlet.broken(reasonOf(Cause.squash(cause)))
    },
    Effect.forever(
      Effect.flatMap(Queue.take(saves), ({ snapshot, saved }) =>
        Effect.tap(retryWhileDiskFull(files.save(storedOf(snapshot))), () =>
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

/** Retries the save while the disk is full, as the log does for entries. */
const retryWhileDiskFull = (save: Effect.Effect<void, DiskError>): Effect.Effect<void, DiskError> =>
  Effect.catchIf(save, isShortage, (error) =>
    Effect.andThen(
      Effect.logWarning(
        `This node cannot follow the metadata log until it can save the leader's snapshot. ${error.message}`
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
  const { addresses } = shell
  if (recovered !== undefined) outlet.keep(recovered)
  return MetadataLog.of({
    shared,
    quorum: () => quorumOf(shell),
    takeRecovered: () => outlet.takeRecovered(),
    attach: (to) => outlet.attach(to),
    propose: (payload, ticket) => {
      if (ENTRY_HEADER_BYTES + payload.length > wal.recordBytesMax) return "too-large"
      const outcome = shell.propose(payload, ticket)
      if (outcome === "not-leader" || outcome === "transferring") {
        assert(shared !== undefined, "a sole voter must stay the leader while it runs")
        return "not-leader"
      }
      return outcome === "busy" ? outlet.reject() : outcome
    },
    capacity: outlet.space,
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
        // A newer snapshot from the leader can overtake this snapshot at any time. The state machine has the leader's
        // snapshot before that snapshot is on disk.
        const isOvertaken = () => endOffset <= shell.raft.firstIndex
        // Save this snapshot even if it is overtaken. Saving the leader's snapshot first needs WAL space for its term,
        // and only saving this snapshot can free that space.
        const header = isOvertaken() ? shell.lastDeliveredHeaderAt(endOffset - 1) : shell.headerAt(endOffset - 1)
        if (header === undefined || endOffset <= outlet.snapshotOffset) return outlet.awaitSnapshot(endOffset)
        const snapshot = { endOffset, ...header, payload }
        return Effect.map(files.save(snapshot), () => {
          if (endOffset <= outlet.snapshotOffset) return
          outlet.keep(snapshot)
          if (!isOvertaken()) shell.snapshotSaved(endOffset - 1, payload.length)
        })
      }),
    snapshotOffset: () => outlet.snapshotOffset,
    bytesSinceSnapshot: () => addresses.bytes,
    endOffsetBelow: (address) => {
      const last = addresses.lastBelow(address)
      return last === undefined ? outlet.snapshotOffset : last + 1
    },
    keepVote: (address) => keepVote(shell, wal, address)
  })
}

const nowMillis = (): number => monotonicMicros() / 1000

/**
 * Fails unless this node is the log's only member. The node cannot lead alone if there are other members, and cannot
 * lead at all if it is not a member (rule 18).
 */
const requireSoleMember = (raft: Raft, self: Member): Effect.Effect<void, MetadataUnreadable> => {
  const { voters, learners } = raft.configuration
  const [voter] = voters
  if (voters.length === 1 && learners.length === 0 && sameMember(voter!, self)) return Effect.void
  const named = [...voters, ...learners].map(({ node, directoryId }) => `${node} (${directoryId})`).join(", ")
  const advice = [...voters, ...learners].some((member) => sameMember(member, self))
    ? "This node is part of a cluster, so start it with --peer for itself and the other nodes"
    : "Restore the metadata folder that belongs to this data directory"
  return Effect.fail(
    new MetadataUnreadable({
      message:
        `The metadata log has the members ${named}, but this is the standalone node ${self.node} ` +
        `(${self.directoryId}). ${advice}.`
    })
  )
}

/** Elects a sole voter, and waits for the two writes that this needs: the vote, then the first entry of the term. */
const electSoleVoter = Effect.fnUntraced(function* (shell: RaftShell, wal: Wal["Service"]) {
  shell.campaign()
  while (!shell.isReady) {
    assert(shell.pendingWrites > 0, "a sole voter must wait only for its own writes")
    yield* shell.isStalled ? wal.awaitSpace : wal.awaitDurable
    shell.resume()
    shell.durable()
  }
})

/**
 * Resumes blocked writes when the WAL has space. Callers whose proposals were rejected are woken once those writes are
 * durable. The loop ends silently if the WAL fails, because the WAL itself reports that through `failed`.
 */
const resumeStalledWrites = (shell: RaftShell, wal: Wal["Service"], stalls: Queue.Dequeue<void>): Effect.Effect<void> =>
  Effect.forever(
    Effect.gen(function* () {
      yield* Queue.take(stalls)
      yield* wal.awaitSpace
      shell.resume()
    })
  ).pipe(Effect.catchTag("WalFailed", () => Effect.void))

const keepVote = (shell: RaftShell, wal: Wal["Service"], address: number): Effect.Effect<void, WalFailed> =>
  Effect.suspend(() => {
    const kept = shell.keepVote(address)
    // Wait for any write in progress, because it may replace the entries below the address. If those entries were
    // dropped before the write is durable, a restart would find neither version.
    if (kept === "durable" && shell.pendingWrites === 0) return Effect.void
    if (kept !== "no-room") return wal.awaitDurable
    return Effect.andThen(wal.awaitSpace, keepVote(shell, wal, address))
  })
