/**
 * The controller's table of partitions. Each entry holds a partition of the committed image, the facts that its leader
 * has reported, and any work in progress. The table is volatile: a new controller rebuilds it from the image and the
 * first heartbeats.
 *
 * Its size is bounded by the number of partitions. An entry is dropped with its topic, and a reported fact is dropped
 * when its epoch or config version is no longer current (rule 30).
 */
import { assert } from "../base/Assert.ts"
import type { DeadlineHandle } from "../base/DeadlineHeap.ts"
import type { PartitionImage, TopicImage } from "../metadata/MetadataImage.ts"
import { isSetConfirmed } from "../metadata/ReassignmentState.ts"
import type { ReplicaId } from "../replication/AppendRequest.ts"
import type { OffsetAndEpoch } from "../replication/OffsetAndEpoch.ts"

/**
 * A `damaged` replica still takes part in elections, and acknowledges appends if the leader needs it for a quorum. A
 * `stopped` replica does neither, like a lost disk.
 */
export type FailureState = "damaged" | "stopped"

export interface Failed {
  readonly state: FailureState
  /** The incarnation (process run) of the node that reported the failure. */
  readonly incarnation: number | undefined
  readonly sinceMs: number
}

export interface Election {
  /** The requested epoch, which is higher than every known promise. */
  readonly epoch: number
  /** The leader epoch and config version when the election opened. If either changes, the election is obsolete. */
  readonly leaderEpoch: number
  readonly configVersion: number
  /** The target of a leadership transfer, which wins if it is eligible. */
  readonly target: number | undefined
  /** The nodes that were sent a promise request. */
  readonly asked: Set<number>
  readonly positions: Map<number, OffsetAndEpoch>
  /** Undefined once the command that ends the election has been proposed. */
  round: Round | undefined
}

export interface Round {
  readonly attempt: number
  /** All partitions that ever joined the round. `Election.round` tells which are still in it. */
  readonly members: Array<TrackedPartition>
  /** The number of remaining members. The round is over at 0. */
  open: number
  readonly endsMs: number
  /** When the grace period ends, or undefined if it has not started. */
  graceMs: number | undefined
  graceEnded: boolean
  handle: DeadlineHandle<Round> | undefined
}

export interface Transfer {
  readonly target: number
  /** Whether the leader has paused appends and the target has every record. */
  ready: boolean
}

/** A requested reassignment that is not in the image yet. */
export type Intent = { readonly _tag: "Reassign"; readonly target: ReadonlyArray<number> }

export interface TrackedPartition {
  readonly topicId: string
  readonly partition: number
  /** The committed state of the partition. */
  image: PartitionImage
  deleted: boolean

  // Whether the current leader has confirmed that it commits under the current replica set (`image.configVersion`).
  confirmed: boolean
  /**
   * The last config version that a leader confirmed. Every leader from then on commits under that replica set, also in
   * later epochs.
   */
  confirmedVersion: number
  caughtUp: ReplicaId | undefined
  inSync: ReadonlyArray<number> | undefined
  // The flags that the current leader has reported: it accepts requests, lacks a quorum, or has failed.
  serves: boolean
  lacking: boolean
  /** When `lacking` last became true. */
  lackingSinceMs: number
  /** Replica failures by node id. Read them with `failureOf`. */
  failed: Map<number, Failed> | undefined

  /**
   * The highest leader epoch that any replica may have promised, that is, agreed to reject all lower epochs. If it is
   * above `image.leaderEpoch`, an election is open (rule 12).
   */
  promised: number
  election: Election | undefined
  /** When the partition lost its last usable leader. */
  leaderlessSinceMs: number | undefined
  /** The number of consecutive elections held because the leader lacked a quorum (rule 15). */
  forced: number
  forcedAtMs: number

  transfer: Transfer | undefined
  /** Whether an operator has requested a preferred leader election. */
  wantsPreferred: boolean
  /** When an operator's request for an unclean election expires. */
  wantsUncleanUntilMs: number | undefined
  intent: Intent | undefined
  /** Whether a command that changes the replicas is in flight. */
  changing: boolean
  /** Whether a command that changes the in-sync set is in flight. */
  reporting: boolean
}

export class PartitionTable {
  readonly #topics = new Map<string, Array<TrackedPartition>>()
  readonly #ledBy = new Map<number, Set<TrackedPartition>>()

  get(topicId: string, partition: number): TrackedPartition | undefined {
    return this.#topics.get(topicId)?.[partition]
  }

  ofTopic(topicId: string): ReadonlyArray<TrackedPartition> {
    return this.#topics.get(topicId) ?? []
  }

  /** Yields all partitions in insertion order. */
  *all(): Iterable<TrackedPartition> {
    for (const partitions of this.#topics.values()) yield* partitions
  }

  /**
   * Visits the partitions that have a replica on the node or are being reassigned to it, in insertion order. This is
   * not a generator, because fencing a node scans all partitions in one tick.
   */
  forEachOn(node: number, visit: (tracked: TrackedPartition) => void): void {
    for (const partitions of this.#topics.values()) {
      for (const tracked of partitions) if (involvesNode(tracked, node)) visit(tracked)
    }
  }

  /** Returns the partitions that the node leads according to the image. */
  ledBy(node: number): ReadonlySet<TrackedPartition> {
    return this.#ledBy.get(node) ?? NONE
  }

  /** Starts tracking the topic's partitions, beginning at index `from`. */
  add(topic: TopicImage, from: number): ReadonlyArray<TrackedPartition> {
    const partitions = this.#topics.getOrInsert(topic.topicId, [])
    assert(partitions.length === from, "partitions must be tracked from 0, without gaps")
    for (const image of topic.partitions.slice(from)) {
      const tracked = track(topic.topicId, image)
      partitions.push(tracked)
      this.#index(tracked)
    }
    return partitions.slice(from)
  }

  remove(topicId: string): ReadonlyArray<TrackedPartition> {
    const partitions = this.ofTopic(topicId)
    this.#topics.delete(topicId)
    for (const tracked of partitions) {
      this.#ledBy.get(tracked.image.leader)?.delete(tracked)
      tracked.deleted = true
    }
    return partitions
  }

  /**
   * Updates an entry from the image and drops the reported facts that have become stale. Returns whether the epoch
   * changed.
   */
  update(tracked: TrackedPartition, image: PartitionImage): boolean {
    const before = tracked.image
    assert(image.leaderEpoch >= before.leaderEpoch, "a leader epoch must not decrease")
    assert(image.configVersion >= before.configVersion, "a config version must not decrease")
    const epochChanged = image.leaderEpoch !== before.leaderEpoch
    if (epochChanged || image.configVersion !== before.configVersion) {
      tracked.confirmed = false
      tracked.caughtUp = undefined
      tracked.inSync = undefined
    }
    // A new version stays confirmed if the quorum is unchanged, as when a learner (a replica that is still copying the
    // log) is added.
    const isNext = tracked.confirmedVersion === before.configVersion && image.configVersion === before.configVersion + 1
    if (isSetConfirmed(image) || (isNext && hasSameCountedReplicas(before, image))) {
      tracked.confirmedVersion = image.configVersion
    }
    if (epochChanged) {
      tracked.serves = false
      tracked.lacking = false
      tracked.transfer = undefined
      tracked.wantsPreferred = false
      tracked.wantsUncleanUntilMs = undefined
    }
    for (const node of tracked.failed?.keys() ?? []) if (!image.replicas.includes(node)) tracked.failed?.delete(node)
    tracked.image = image
    if (image.leader !== before.leader) {
      this.#ledBy.get(before.leader)?.delete(tracked)
      this.#index(tracked)
    }
    return epochChanged
  }

  clear(): void {
    this.#topics.clear()
    this.#ledBy.clear()
  }

  #index(tracked: TrackedPartition): void {
    const { leader } = tracked.image
    if (leader === -1) return
    this.#ledBy.getOrInsertComputed(leader, () => new Set()).add(tracked)
  }
}

/**
 * Returns whether the node is a current or target replica. Targets count because a reassignment would wait forever for
 * an unregistered node.
 */
export const involvesNode = ({ image }: TrackedPartition, node: number): boolean =>
  image.replicas.includes(node) || image.target.includes(node)

const NONE: ReadonlySet<TrackedPartition> = new Set()

/**
 * Returns whether the same replicas count toward the quorum in two successive versions. Comparing sizes is enough,
 * because the sets differ by one replica at most (rule 17).
 */
const hasSameCountedReplicas = (a: PartitionImage, b: PartitionImage): boolean =>
  a.replicas.length - a.adding.length === b.replicas.length - b.adding.length

const track = (topicId: string, image: PartitionImage): TrackedPartition => ({
  topicId,
  partition: image.partition,
  image,
  deleted: false,
  confirmed: false,
  confirmedVersion: isSetConfirmed(image) ? image.configVersion : 0,
  caughtUp: undefined,
  inSync: undefined,
  serves: false,
  lacking: false,
  lackingSinceMs: 0,
  failed: undefined,
  promised: -1,
  election: undefined,
  leaderlessSinceMs: undefined,
  forced: 0,
  forcedAtMs: Number.NEGATIVE_INFINITY,
  transfer: undefined,
  wantsPreferred: false,
  wantsUncleanUntilMs: undefined,
  intent: undefined,
  changing: false,
  reporting: false
})
