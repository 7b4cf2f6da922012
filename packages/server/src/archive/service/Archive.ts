/** What the rest of a node knows about its archive. This is the only module of the folder that every node loads. */
import type { ArchiveStatus } from "@chronik-effect/core/archive/Status.ts"
import { Context, Data, type Effect, Layer } from "effect"

/** The archive has no restore point with the newest records. */
export class SyncFailed extends Data.TaggedError("SyncFailed")<{ readonly message: string }> {}

/** What this node has downloaded for readers of tiered topics since its start. */
export interface TierReads {
  bytes: number
  failures: number
  lastFailure: { readonly message: string; readonly timeMs: number } | undefined
}

export interface ArchiveService {
  readonly tierReads: Readonly<TierReads>
  /** Returns the last status that this node has learned. Its lag keeps growing if the archiver is silent. */
  readonly status: () => ArchiveStatus
  /** Checks that this node can read the store, for the next `status`. It takes at most two seconds. */
  readonly refresh: Effect.Effect<void>
  /**
   * Completes when the archive has everything that was committed before the call. Fails with the reason if an attempt
   * fails. It has no timeout.
   */
  readonly sync: Effect.Effect<ArchiveStatus, SyncFailed>
  /** Waits a few seconds at most for a restore point, and warns if none is made. It does not look for lost objects. */
  readonly trySync: (timeoutMs?: number) => Effect.Effect<unknown>
  /** Returns why the restore of this topic and of the importing ones must wait, if it must. It speeds up their offloading. */
  readonly backlog: (topic: string | undefined) => Effect.Effect<string | undefined>
  /** Returns the unfinished work of this node's archiver and uploader. */
  readonly inFlight: () => ReadonlyArray<{ readonly heldBy: string; readonly waitsFor: string; readonly ageMs: number }>
  /** This node's totals since its start. */
  readonly totals: { readonly requests: number; readonly failedRequests: number; readonly uploadedBytes: number }
}

/** Undefined if the node has no archive. */
export class Archive extends Context.Service<Archive, ArchiveService | undefined>()("chronik/Archive") {
  static readonly layerOff: Layer.Layer<Archive> = Layer.succeed(Archive, undefined)
}
