/**
 * Detects a data directory that was restored from a backup or disk snapshot, by watching the messages of the metadata
 * log.
 *
 * If this node's directory was restored (`Raft.forgotten`), the leader repairs this node's log. If another node's
 * directory was restored (`core/node/KnownHistory`), this node exits before any of its data is overwritten.
 */
import { KnownHistory } from "@chronik-effect/core/node/KnownHistory.ts"
import type { Message } from "@chronik-effect/core/raft/Message.ts"
import { Context, Data, Deferred, Effect, Exit, Layer } from "effect"
import { NodeConfig } from "../config/NodeConfig.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"

export class HistoryForked extends Data.TaggedError("HistoryForked")<{ readonly directory: string }> {
  override get message() {
    return `The cluster has lost metadata that this node knows to be committed, probably because another node was restored from a snapshot, or the other nodes were started on empty directories. ${this.directory} may hold acknowledged records that the cluster lacks, and is left as it is. Start the node again. If this error repeats, keep the directory and start the node with a new --data-dir; "chronik-effect cluster recover" makes the old directory readable as a separate cluster.`
  }
}

export class LostHistory extends Context.Service<
  LostHistory,
  {
    /** Whether a peer's message agrees with what this node knows to be committed. The Raft actor calls this. */
    readonly admits: (message: Message) => boolean
    /**
     * Signals that the partition logs have been loaded. Until then, messages that would replace entries are dropped.
     */
    readonly logsRead: (latestEpoch: (logId: number) => number) => void
    /**
     * Completes when the cluster's metadata log has diverged from this node's committed history. The node must then
     * exit.
     */
    readonly forked: Effect.Effect<HistoryForked>
  }
>()("chronik/LostHistory") {
  static readonly layer: Layer.Layer<LostHistory, never, MetadataStore | NodeConfig> = Layer.effect(
    LostHistory,
    Effect.suspend(() => make())
  )
}

const make = Effect.fnUntraced(function* () {
  const { shared, image } = yield* MetadataStore
  const { dataDir, durability } = yield* NodeConfig
  if (shared === undefined) return yield* Effect.die("a cluster node must have a shared metadata log")
  const { log } = shared
  const forked = Deferred.makeUnsafe<HistoryForked>()
  // Use the partition logs as evidence only if writes are synced. Without fsync, any subset of the last writes may
  // survive a power failure, so a partition log proves nothing about the metadata log.
  const logsAreEvidence = durability === "durable"
  let epochOf: ((logId: number) => number) | undefined = logsAreEvidence ? undefined : () => -1
  const history = new KnownHistory({ ...log, image, latestEpoch: () => epochOf })
  return LostHistory.of({
    admits: (message) => {
      if (Deferred.isDoneUnsafe(forked)) return false
      const verdict = history.check(message)
      if (verdict === "forked") Deferred.doneUnsafe(forked, Exit.succeed(new HistoryForked({ directory: dataDir })))
      return verdict === "consistent"
    },
    logsRead: (latestEpoch) => {
      if (logsAreEvidence) epochOf = latestEpoch
    },
    forked: Deferred.await(forked)
  })
})
