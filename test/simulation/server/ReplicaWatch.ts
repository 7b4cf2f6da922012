/**
 * What replicas hold and believe, looked at from outside after each event of their node: what a client would notice only after further
 * misfortunes. It keeps its own account of what was durable and committed, and takes no machine's word for it.
 */
import type { PartitionImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { countedReplicas } from "@chronik-effect/core/metadata/Replicas.ts"
import type { Partition } from "@chronik-effect/server/replication/Partition.ts"
import type { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Violation } from "../check/Checker.ts"

/** Of one partition on one node, through all its processes. */
interface Held {
  /** The log's number on the node: another one is another life of the replica. */
  stream: number
  /** The newest promise that no crash can take back. */
  promised: number
  /** The newest one that `onPromise` has heard of. */
  told: number
  /** The log end when it was seen last. */
  end: number
}

/** Of one partition: up to where some leader has said that it is committed. */
interface Committed {
  offset: number
  /** An unclean election may have lost a part of it. */
  unclean: boolean
}

/** The accounts that concern one replica in one process. */
interface Watched {
  readonly held: Held
  readonly committed: Committed
  /** When it was looked at last. */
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

  /** `onPromise`: a replica has just promised a newer epoch, durably or not. */
  constructor(onPromise: (node: number, epoch: number) => void) {
    this.#onPromise = onPromise
  }

  look(node: number, partitions: Partitions["Service"]): void {
    const hosted = partitions.replication?.hosting.hosted
    if (hosted === undefined) return
    for (const { replica, shell, placed } of hosted.values()) {
      const { partition } = shell
      const watched = this.#watched.get(partition) ?? this.#begin(node, partition)
      this.#promises(watched.held, node, partition, replica)
      this.#commits(watched, node, partition)
      // Damage has taken the end of this log. Like a lost disk, it counts as a holder.
      const hasLostEnd = partition.store.failure?.kind === "incomplete"
      watched.held.end = hasLostEnd ? Number.POSITIVE_INFINITY : replica.logEndOffset
      if (placed !== undefined) this.#majority(watched, partition, placed)
    }
  }

  /** A node that is starting already replicates, but its replicas cannot be seen yet: their logs may end anywhere. */
  starting(node: number): void {
    for (const [key, held] of this.#held) if (key.startsWith(`${node} `)) held.end = Number.POSITIVE_INFINITY
  }

  wiped(node: number): void {
    for (const key of this.#held.keys()) if (key.startsWith(`${node} `)) this.#held.delete(key)
  }

  #begin(node: number, partition: Partition): Watched {
    const { stream } = partition
    const key = `${partition.topicId}/${partition.partition}`
    const held = entryOf(this.#held, `${node} ${key}`, { stream, promised: -1, told: 0, end: 0 })
    if (held.stream !== stream) Object.assign(held, { stream, promised: -1 })
    const watched = {
      held,
      committed: entryOf(this.#committed, key, { offset: 0, unclean: false }),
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
      const what = `has promised ${held.promised} for ${topic}/${partition}, and knows of ${promised}`
      throw new Violation("promise-forgotten", `node ${node} ${what}`)
    }
    // Nothing is on its way to the disk.
    if (memory === 0) held.promised = promised
  }

  /** Rule 36, when a leader applies a new set. A replica without an account has lost its disk, and counts as a holder. */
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
    // One event may bring it the last acknowledgement and the end of its epoch.
    const led = leads || watched.leads
    watched.leads = leads
    if (highWatermark <= committed.offset) return
    if (!led) {
      throw new Violation(
        "committed-by-nobody",
        `node ${node} takes ${topic}/${partition} for committed up to ${highWatermark}, and its leaders came to ${committed.offset}`
      )
    }
    committed.offset = highWatermark
  }
}
