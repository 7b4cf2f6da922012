/**
 * Inspects the replicas after each event of their node, to find bugs that a client would notice only after further
 * faults. It tracks durable and committed state itself instead of trusting the state machines.
 */
import type { PartitionImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { countedReplicas } from "@chronik-effect/core/metadata/Replicas.ts"
import type { Partition } from "@chronik-effect/server/replication/Partition.ts"
import type { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Violation } from "../check/Checker.ts"

/** The state of one partition on one node, across restarts. */
interface Held {
  /** The log id on the node. A different id means a new incarnation of the replica. */
  logId: number
  /** The newest durable promise. */
  promised: number
  /** The newest promise reported to `onPromise`. */
  told: number
  /** The log end offset at the last check. */
  end: number
}

/** The highest offset that any leader of a partition has declared committed. */
interface Committed {
  offset: number
  /** An unclean election may have lost a part of it. */
  unclean: boolean
  /** The highest offset up to which any replica has compacted. A replica that crashes may forget its own. */
  cleanedOffset: number
}

/** The tracked state of one replica in one process. */
interface Watched {
  readonly held: Held
  readonly committed: Committed
  /** Whether the replica was the leader at the last check. */
  leads: boolean
  configVersion: number
}

const entryOf = <A>(all: Map<string, A>, key: string, first: A): A => {
  if (!all.has(key)) all.set(key, first)
  return all.get(key)!
}

export class ReplicaWatch {
  readonly #held = new Map<string, Held>()
  readonly #committed = new Map<string, Committed>()
  readonly #watched = new WeakMap<Partition, Watched>()
  readonly #onPromise: (node: number, epoch: number) => void

  /** `onPromise` is called when a replica has promised a newer epoch, durably or not. */
  constructor(onPromise: (node: number, epoch: number) => void) {
    this.#onPromise = onPromise
  }

  look(node: number, partitions: Partitions["Service"]): void {
    const hosted = partitions.replication?.hostedReplicas.hosted
    if (hosted === undefined) return
    for (const { replica, shell, partitionImage } of hosted.values()) {
      const { partition } = shell
      const watched = this.#watched.get(partition) ?? this.#begin(node, partition)
      this.#promises(watched.held, node, partition, replica)
      this.#commits(watched, node, partition)
      watched.committed.cleanedOffset = Math.max(
        watched.committed.cleanedOffset,
        partition.store.manifest.state.cleanedOffset
      )
      // Damage has destroyed the end of this log. Like a lost disk, it still counts as holding the records.
      const hasLostEnd = partition.store.failure?.kind === "incomplete"
      watched.held.end = hasLostEnd ? Number.POSITIVE_INFINITY : replica.logEndOffset
      if (partitionImage !== undefined) this.#majority(watched, partition, partitionImage)
    }
  }

  /** A single event may advance a leader's high watermark, send it to the followers and end the process. */
  exited(partitions: Partitions["Service"]): void {
    for (const { shell } of partitions.replication?.hostedReplicas.hosted.values() ?? []) {
      const { leads, committed } = this.#watched.get(shell.partition) ?? {}
      if (leads && committed !== undefined) committed.offset = Math.max(committed.offset, shell.partition.highWatermark)
    }
  }

  /** Returns the offset below which the replicas of a partition may differ because of compaction. */
  cleanedOffsetOf({ topicId, partition, store }: Partition): number {
    return Math.max(
      store.manifest.state.cleanedOffset,
      this.#committed.get(`${topicId}/${partition}`)?.cleanedOffset ?? 0
    )
  }

  /** A node that is starting already replicates, but its replicas cannot be seen yet: their logs may end anywhere. */
  starting(node: number): void {
    for (const [key, held] of this.#held) if (key.startsWith(`${node} `)) held.end = Number.POSITIVE_INFINITY
  }

  wiped(node: number): void {
    for (const key of this.#held.keys()) if (key.startsWith(`${node} `)) this.#held.delete(key)
  }

  #begin(node: number, partition: Partition): Watched {
    const { logId } = partition
    const key = `${partition.topicId}/${partition.partition}`
    const held = entryOf(this.#held, `${node} ${key}`, { logId, promised: -1, told: 0, end: 0 })
    if (held.logId !== logId) Object.assign(held, { logId, promised: -1 })
    const watched = {
      held,
      committed: entryOf(this.#committed, key, { offset: 0, unclean: false, cleanedOffset: 0 }),
      leads: false,
      configVersion: 0
    }
    this.#watched.set(partition, watched)
    return watched
  }

  #promises(
    held: Held,
    node: number,
    { topic, partition }: Partition,
    { promised, memory }: { readonly promised: number; readonly memory: number }
  ): void {
    if (promised > held.told) {
      held.told = promised
      this.#onPromise(node, promised)
    }
    if (promised < held.promised) {
      const what = `promised epoch ${held.promised} for ${topic}/${partition}, but remembers only ${promised}`
      throw new Violation("promise-forgotten", `node ${node} ${what}`)
    }
    // No write is pending.
    if (memory === 0) held.promised = promised
  }

  /**
   * Checks rule 36 when a leader applies a new replica set. An untracked replica has lost its disk, and counts as
   * holding the records.
   */
  #majority(
    watched: Watched,
    { topic, topicId, partition, leads, highWatermark }: Partition,
    placed: PartitionImage
  ): void {
    const { committed } = watched
    committed.unclean ||= placed.unclean
    const isNew = placed.configVersion > watched.configVersion
    watched.configVersion = placed.configVersion
    if (!isNew || !leads || committed.unclean) return
    const counted = countedReplicas(placed).map(({ node }) => node)
    const endAt = (node: number) => this.#held.get(`${node} ${topicId}/${partition}`)?.end ?? Number.POSITIVE_INFINITY
    const holding = counted.filter((node) => endAt(node) >= highWatermark)
    if (holding.length * 2 > counted.length) return
    const what = `is committed up to ${highWatermark}, which only nodes ${holding} of ${counted} hold`
    throw new Violation("committed-on-a-minority", `${topic}/${partition} ${what}`)
  }

  #commits(watched: Watched, node: number, { topic, partition, leads, highWatermark }: Partition): void {
    const { committed } = watched
    // A single event may deliver the last acknowledgement and end the leader's epoch.
    const led = leads || watched.leads
    watched.leads = leads
    if (highWatermark <= committed.offset) return
    if (!led) {
      throw new Violation(
        "committed-by-nobody",
        `node ${node} considers ${topic}/${partition} committed up to ${highWatermark}, but its leaders ` +
          `reached only ${committed.offset}`
      )
    }
    committed.offset = highWatermark
  }
}
