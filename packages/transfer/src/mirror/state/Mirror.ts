/** What the parts of `mirror` and `mirror cutover` share (docs/internals/mirror.md). */
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { MirrorPhase } from "@chronik-effect/core/config/MirrorSource.ts"
import type * as Effect from "effect/Effect"
import type { TransferFinding } from "../../errors/Findings.ts"
import type { MirrorReason } from "./MirrorReason.ts"
import type { MirrorState } from "./State.ts"

export interface Mirror {
  readonly source: KafkaClient
  readonly target: KafkaClient
  /** The source's cluster id. */
  readonly clusterId: string
  readonly state: MirrorState
  readonly wantsTopic: (name: string, isMirrored: boolean) => boolean
  /** Whether a topic of the source holds the jobs, retries or dead letters of a queue. */
  readonly holdsJobs?: (name: string) => boolean
  /** Whether the topics are selected by their exact names, so that a hidden one cannot go unnoticed. */
  readonly namesItsTopics?: boolean
  readonly wantsGroup: (id: string) => boolean
  /** The groups of --group, which the source may not list. */
  readonly namedGroups?: ReadonlyArray<string>
  /** Whether only the named groups are wanted. */
  readonly skipsOtherGroups?: boolean
  /** Prints a warning, unless it has printed the same one lately. */
  readonly warn: (message: string) => void
}

export interface MirroredTopic {
  readonly name: string
  readonly sourceId: string
  readonly targetId: string
  /** The source's number of partitions. */
  readonly partitions: number
  readonly phase: MirrorPhase
  readonly isCompacted: boolean
  /** Whether the copy is tiered. */
  readonly isTiered: boolean
  /** The source's `max.message.bytes`. */
  readonly batchBytesMax: number
}

/** The selected topics. */
export interface Topics {
  readonly mirrored: ReadonlyArray<MirroredTopic>
  /** Topics that are cut over, and that the source still has. */
  readonly moved: ReadonlyArray<Pick<MirroredTopic, "name" | "sourceId" | "targetId" | "partitions">>
  /** Why each of the others cannot be mirrored, and what to do. */
  readonly problems: ReadonlyArray<MirrorReason>
}

export interface Findings {
  /** What forbids a cutover. */
  readonly problems: ReadonlyArray<MirrorReason>
  /** What a cutover cannot rule out. */
  readonly unknowns: ReadonlyArray<MirrorReason>
}

/** One part of the plan. Making it writes nothing. */
export interface PlanPart {
  /** How many of each thing will be copied, such as `{ groups: 3 }`. */
  readonly counts: Readonly<Record<string, number>>
  /** What will behave differently here, or is left out. */
  readonly differences: ReadonlyArray<string>
  /** The differences that are unknowns. */
  readonly unknowns?: ReadonlyArray<MirrorReason>
  /** What keeps the mirror from starting. */
  readonly problems: ReadonlyArray<MirrorReason>
}

/** Something besides topics and groups that follows the source: ACLs, quotas or schemas. */
export interface Follower {
  /** Whether a `sync` with a topic must come before that topic's first records, and a cutover must repeat it at its end. */
  readonly protectsRecords?: boolean
  readonly plan: Effect.Effect<PlanPart, ClientError>
  /** What the last `sync` could not find out. */
  readonly unknowns?: () => ReadonlyArray<MirrorReason>
  /** Copies the changes once, and returns the problems that forbid a cutover. */
  readonly sync: (topics: Topics) => Effect.Effect<ReadonlyArray<MirrorReason>, ClientError>
}

export interface Progress {
  /** Whether there is no problem, and all that the source had a few seconds ago is copied and verified, with its group offsets. */
  readonly isCaughtUp: boolean
  readonly topics: number
  readonly movedTopics: number
  readonly partitions: number
  /** Partitions whose lag is unknown, because a leader does not respond or their copy has stopped. */
  readonly unavailable: number
  /** Whether partitions are unavailable only because a cutover has taken them. */
  readonly isCuttingOver: boolean
  /** Since the command started. */
  readonly copiedBytes: number
  /** The number of the source's offsets that are not copied. */
  readonly lag: number
  /** False while partitions are unavailable. `lag` then counts only what was last seen. */
  readonly isLagKnown: boolean
  /** The number of copied offsets that are not verified. */
  readonly unverified: number
  /** Everything that currently needs the operator. */
  readonly problems: ReadonlyArray<string>
  readonly findings: ReadonlyArray<TransferFinding>
}

export interface CutoverReport {
  /** The topics that this run has made writable. */
  readonly topics: ReadonlyArray<string>
  /** The selected topics that an earlier run has made writable. */
  readonly earlierTopics: ReadonlyArray<string>
  readonly partitions: number
  readonly groups: number
  readonly copiedBytes: number
  /** What may have been left behind. */
  readonly unknowns: ReadonlyArray<string>
  readonly findings: ReadonlyArray<TransferFinding>
}
