/** The parts of a node that the actors of its share groups use. */
import type { ShareCall, ShareReply } from "@chronik-effect/core/peer/PeerMessage.ts"
import type { CoordinatorOutage } from "@chronik-effect/core/share/ShareRequest.ts"
import type { ShareStatistics } from "@chronik-effect/core/share/ShareStatistics.ts"
import type { ShareStateCommand } from "@chronik-effect/core/share/StateCommands.ts"
import type { Effect, Semaphore } from "effect"
import type { Spawn } from "../actor/Actor.ts"
import type { Deadlines } from "../actor/Deadlines.ts"
import type { MetadataStore } from "../metadata/MetadataStore.ts"
import type { Partitions } from "../replication/Partitions.ts"
import type { TieredLogs } from "../replication/TieredLogs.ts"
import type { WarnOfDeletion } from "./DeletionWarnings.ts"
import type { ShareMemory } from "./ShareMemory.ts"

export interface ShareServices {
  readonly metadata: MetadataStore["Service"]
  readonly partitions: Partitions["Service"]
  readonly tiers: TieredLogs
  readonly deadlines: Deadlines["Service"]
  readonly statistics: ShareStatistics
  readonly hasPeers: boolean
  /** Whether the node runs inside a program, and its data outlives that program. */
  readonly isEmbedded: boolean
  isStopping: boolean
  readonly coldReads: Semaphore.Semaphore
  readonly memory: ShareMemory
  /** Returns why the node's account has no room for this growth of its share leaders. */
  readonly admit: (bytes: number) => string | undefined
  readonly warnOfDeletion: WarnOfDeletion
  readonly spawn: Spawn
  /** Runs short-lived work, which ends when the node stops. */
  readonly fork: (effect: Effect.Effect<void>) => void
  /** Monotonic milliseconds. */
  readonly now: () => number
  /** The time to store. */
  readonly stampMs: () => number
  readonly uuid: () => string
  /** Calls a node, which may be this one. If it does not respond in time, the reply is COORDINATOR_NOT_AVAILABLE. */
  readonly call: (node: number, call: ShareCall) => Effect.Effect<ShareReply>
  readonly callCoordinator: (command: ShareStateCommand) => Effect.Effect<ShareReply>
  /** Returns undefined during a failover, because the cluster fences a failed node before its link counts as lost. */
  readonly outageOf: (groupId: string) => CoordinatorOutage | undefined
}
