/**
 * The replicated metadata log: `core/raft` on top of the node's WAL, either as a sole voter or with peers. This service
 * sends its inputs to the Raft actor (`RaftNode`), and reads that actor's state.
 *
 * A proposal becomes a WAL record with log id 0. Once the record is durable, the Raft state machine can commit it.
 * Committed entries go, in order, to the applier (the `LogSink` that applies them to the metadata). Entries that a
 * snapshot covers may be dropped from the WAL. The log interprets its entries only to find their format.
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
import type { MetadataAcks } from "@chronik-effect/core/metadata/Acknowledgement.ts"
import { type Configuration, type Member, sameMember } from "@chronik-effect/core/raft/Entry.ts"
import type { Raft } from "@chronik-effect/core/raft/Raft.ts"
import { defaultRaftOptions } from "@chronik-effect/core/raft/RaftOptions.ts"
import { MEMORY } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import { Context, Effect, Layer } from "effect"
import { ClusterTiming } from "../actor/ClusterTiming.ts"
import { Deadlines } from "../actor/Deadlines.ts"
import { Disk, type DiskError } from "../io/disk/Disk.ts"
import type { MetadataChange } from "../observe/MetadataHistory.ts"
import type { Observability } from "../observe/Observability.ts"
import type { DirectoryFormat } from "../storage/directory/DirectoryFormat.ts"
import { SALVAGE_ADVICE } from "../storage/directory/SalvageAdvice.ts"
import { Wal, type WalFailed } from "../storage/wal/Wal.ts"
import type { LogSink, RecoveredEntries } from "./LogOutlet.ts"
import { type LogNetwork, makeRaftNode, type RaftNode } from "./RaftNode.ts"
import { MetadataUnreadable, recoverLog } from "./RaftRecovery.ts"
import type { KeptVote } from "./RaftShell.ts"
import { type QuorumState, quorumOf, type SharedLog, sharedOf } from "./SharedLog.ts"
import * as SnapshotFile from "./SnapshotFile.ts"

export type { LogNetwork, LogSink, QuorumState, RecoveredEntries, SharedLog }

/**
 * The number of WAL blocks that `layerSingle` writes at startup: one for the vote and one for the first entry of the
 * term.
 */
export const START_BLOCKS = 2

interface LogOptions {
  readonly directory: string
  readonly self: Member
  readonly directoryFormat: DirectoryFormat
}

interface SharedLogOptions extends LogOptions {
  readonly bootstrap: Configuration
  readonly network: LogNetwork
}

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
     * the entry with that ticket once the entry is committed, or the reason why it will not be. Proposals commit in
     * order, and wait while the WAL is full. `change` gets the entry's times.
     */
    readonly propose: (payload: Uint8Array, ticket: number, acks: MetadataAcks, change: MetadataChange) => void
    /** Drops a proposal if it is still waiting for space. */
    readonly withdraw: (ticket: number) => void
    /** Describes what the log's unfinished work is waiting for. */
    readonly waitsFor: () => string | undefined
    /** Undefined on a standalone node. */
    readonly shared?: SharedLog | undefined
    /** Returns this node's view of the log's leader and members. */
    readonly quorum: () => QuorumState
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
    readonly saveSnapshot: (
      endOffset: number,
      encode: Effect.Effect<Uint8Array>
    ) => Effect.Effect<void, DiskError | WalFailed>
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
  static readonly layerSingle = (
    options: LogOptions
  ): Layer.Layer<MetadataLog, MetadataUnreadable | WalFailed, Wal | Disk | Observability> =>
    Layer.effect(MetadataLog, makeSingle(options))

  /**
   * Creates the log of a node with peers. `bootstrap` is the cluster's initial configuration. It must be the same at
   * every startup, on every node that created the cluster.
   */
  static readonly layerShared = (
    options: SharedLogOptions
  ): Layer.Layer<MetadataLog, MetadataUnreadable | WalFailed, Wal | Disk | Deadlines | Observability> =>
    Layer.effect(MetadataLog, makeShared(options))
}

const makeSingle = Effect.fnUntraced(function* ({ directory, self, directoryFormat }: LogOptions) {
  const wal = yield* Wal
  const files = SnapshotFile.make(yield* Disk, directory)
  const log = yield* recoverLog(wal, files, { bootstrap: { voters: [self], learners: [] }, isAlone: true })
  const node = yield* makeRaftNode({ log, files, directoryFormat, options: defaultRaftOptions(self) })
  yield* requireSoleMember(node.shell.raft, self)
  yield* node.electSoleVoter()
  assert(node.shell.raft.nextDeadline() === Number.POSITIVE_INFINITY, "a sole voter that leads must have no deadline")
  return start(node, wal, files)
})

const makeShared = Effect.fnUntraced(function* (options: SharedLogOptions) {
  const { self, bootstrap, network, directoryFormat } = options
  const wal = yield* Wal
  const deadlines = yield* Deadlines
  const files = SnapshotFile.make(yield* Disk, options.directory)
  const { voters } = bootstrap
  const isAlone = voters.length === 1 && sameMember(voters[0]!, self)
  const log = yield* recoverLog(wal, files, { bootstrap, isAlone: false })
  const raftOptions = {
    ...defaultRaftOptions(self),
    cacheBytesMax: MEMORY.metadataCacheBytes,
    ...(yield* ClusterTiming).raft,
    ...network.options
  }
  const node = yield* makeRaftNode({ log, files, directoryFormat, options: raftOptions, peers: { network, deadlines } })
  const others = node.shell.raft.configuration.voters.some((voter) => !sameMember(voter, self))
  if (isAlone && !others) yield* node.electSoleVoter()
  return start(node, wal, files, sharedOf(node, log.recovered.entries))
})

/** Starts the actor, and returns its service. */
const start = (
  node: RaftNode,
  wal: Wal["Service"],
  files: SnapshotFile.SnapshotFiles,
  shared?: SharedLog
): MetadataLog["Service"] => {
  const { actor, shell, outlet } = node
  const { addresses } = shell
  actor.tell({ _tag: "Tick" })
  actor.flush()
  return MetadataLog.of({
    shared,
    quorum: () => quorumOf(shell),
    takeRecovered: () => outlet.takeRecovered(),
    attach: (to) => outlet.attach(to),
    propose: (payload, ticket, acks, change) => actor.tell({ _tag: "Propose", payload, ticket, acks, change }),
    withdraw: (ticket) => actor.tell({ _tag: "Withdraw", ticket }),
    waitsFor: () => node.waitsFor(),
    durable: () => {
      actor.tell({ _tag: "Durable" })
      // Commit now, so that the responses leave together with the others of this group commit.
      actor.flush()
    },
    failed: (error) => actor.signal({ _tag: "Failed", error }),
    sealed: (sequence) => actor.signal({ _tag: "Sealed", address: (sequence + 1) * wal.segmentBytes }),
    saveSnapshot: (endOffset, encode) =>
      Effect.suspend(() => {
        // A newer snapshot from the leader can overtake this snapshot at any time. The state machine has the leader's
        // snapshot before that snapshot is on disk.
        const isOvertaken = endOffset <= shell.raft.firstIndex
        // Save this snapshot even if it is overtaken. Saving the leader's snapshot first needs WAL space for its term,
        // and only saving this snapshot can free that space.
        const header = isOvertaken ? shell.lastDeliveredHeaderAt(endOffset - 1) : shell.headerAt(endOffset - 1)
        if (header === undefined || endOffset <= outlet.snapshotOffset) return outlet.awaitSnapshot(endOffset)
        // The header comes first, because the log may drop its entry while the image is being encoded.
        const encoded = Effect.map(encode, (payload) => ({ endOffset, ...header, payload }))
        return Effect.flatMap(Effect.tap(encoded, files.save), (snapshot) => {
          actor.tell({ _tag: "SnapshotSaved", snapshot })
          return outlet.awaitSnapshot(endOffset)
        })
      }),
    snapshotOffset: () => outlet.snapshotOffset,
    bytesSinceSnapshot: () => addresses.bytes,
    endOffsetBelow: (address) => {
      const last = addresses.lastBelow(address)
      return last === undefined ? outlet.snapshotOffset : last + 1
    },
    keepVote: (address) => keepVote(node, wal, address)
  })
}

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
    ? "This node is part of a cluster, so start it with --peer for itself and the other nodes."
    : `The metadata folder or node.json is damaged, or belongs to another data directory. ${SALVAGE_ADVICE}`
  return Effect.fail(
    new MetadataUnreadable({
      message:
        `The metadata log has the members ${named}, but this is the standalone node ${self.node} ` +
        `(${self.directoryId}). ${advice}`
    })
  )
}

const keepVote = Effect.fnUntraced(function* ({ actor, shell }: RaftNode, wal: Wal["Service"], address: number) {
  const request = actor.ask<KeptVote, WalFailed>((reply) => ({ _tag: "KeepVote", address, reply }))
  let kept = yield* request
  while (kept === "no-room") kept = yield* Effect.andThen(wal.awaitSpace, request)
  // Wait for any write in progress, because it may replace the entries below the address. If those entries were
  // dropped before the write is durable, a restart would find neither version.
  if (kept === "written" || shell.pendingWrites > 0) yield* wal.awaitDurable
})
