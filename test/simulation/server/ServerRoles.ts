/**
 * Inspects leadership after each event, and reports it to the checkers and biases with the same observations as the
 * state machine simulator.
 */
import { MetadataLog } from "@chronik-effect/server/metadata/MetadataLog.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import type { Partition } from "@chronik-effect/server/replication/Partition.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Context } from "effect"
import type { Kernel } from "../kernel/Kernel.ts"
import type { MachineDisk } from "./MachineDisk.ts"
import { MetadataWatch } from "./MetadataWatch.ts"
import { ReplicaWatch } from "./ReplicaWatch.ts"
import type { ServerNode, Services } from "./ServerNode.ts"
import { type SimProcess, takeRan } from "./SimProcess.ts"

/**
 * One process, and what it led at the last check. It is checked after each of its events, so the check must not
 * allocate strings or lists.
 */
interface Seen {
  readonly store: MetadataStore["Service"]
  readonly log: MetadataLog["Service"]
  readonly partitions: Partitions["Service"]
  term: number
  readonly epochs: Map<Partition, number>
  readonly starts: Map<Partition, number>
}

export class ServerRoles {
  readonly #kernel: Kernel
  readonly #nodes: ReadonlyArray<ServerNode>
  readonly #seen = new WeakMap<Context.Context<Services>, Seen>()
  /** The last process of each node that was ready. */
  readonly #last = new Map<number, { readonly process: SimProcess; readonly partitions: Partitions["Service"] }>()
  readonly #watch: ReplicaWatch
  readonly #metadata = new MetadataWatch()

  constructor(kernel: Kernel, nodes: ReadonlyArray<ServerNode>, disk: (node: number) => MachineDisk) {
    this.#kernel = kernel
    this.#nodes = nodes
    this.#watch = new ReplicaWatch((node, epoch) => disk(node).promised(epoch))
  }

  look(): void {
    const ran = takeRan()
    if (ran.length === 0) return
    for (const { node, lives, process, services } of this.#nodes) {
      const last = this.#last.get(node)
      if (last !== undefined && last.process !== process && ran.includes(last.process))
        this.#watch.exited(last.partitions)
      if (process === undefined || !ran.includes(process)) continue
      if (services === undefined) {
        this.#watch.starting(node)
        continue
      }
      const seen = this.#seenOf(services)
      if (last?.process !== process) this.#last.set(node, { process, partitions: seen.partitions })
      this.#atMetadata(node, lives, seen)
      if (this.#kernel.tracing) this.#traceStarts(node, seen)
      this.#watch.look(node, seen.partitions)
      this.#atLeaders(node, lives, seen)
    }
  }

  cleanedOffsetOf(partition: Partition): number {
    return this.#watch.cleanedOffsetOf(partition)
  }

  /** Forgets a node's state, which was lost with its disk. */
  wiped(node: number): void {
    this.#watch.wiped(node)
    this.#metadata.wiped(node)
  }

  #seenOf(services: Context.Context<Services>): Seen {
    let seen = this.#seen.get(services)
    if (seen === undefined) {
      seen = {
        store: Context.get(services, MetadataStore),
        log: Context.get(services, MetadataLog),
        partitions: Context.get(services, Partitions),
        term: -1,
        epochs: new Map(),
        starts: new Map()
      }
      this.#seen.set(services, seen)
    }
    return seen
  }

  #atMetadata(node: number, incarnation: number, seen: Seen): void {
    this.#metadata.look(node, seen.store.image())
    const { term, committedOffset } = seen.log.quorum()
    const leads = seen.log.shared?.leads() === true
    this.#metadata.isIn(node, term, leads)
    if (!leads || seen.term === term) return
    seen.term = term
    this.#kernel.trace(node, () => `leads the metadata log in term ${term}`)
    this.#kernel.observe({ _tag: "RaftRole", role: "leader", term, lastIndex: committedOffset, node, incarnation })
  }

  #traceStarts(node: number, { partitions, starts }: Seen): void {
    for (const partition of partitions.all()) {
      if ((starts.get(partition) ?? 0) === partition.logStartOffset) continue
      starts.set(partition, partition.logStartOffset)
      this.#kernel.trace(node, () => `${partition.topic}/${partition.partition} starts at ${partition.logStartOffset}`)
    }
  }

  /** Reports new partition leaders. A single node is skipped, because it always leads in the same epoch. */
  #atLeaders(node: number, incarnation: number, { partitions, epochs }: Seen): void {
    if (partitions.replication === undefined) return
    for (const { shell } of partitions.replication.hostedReplicas.hosted.values()) {
      const { partition } = shell
      if (!partition.leads || epochs.get(partition) === partition.leaderEpoch) continue
      const { leaderEpoch: epoch, topic, topicId, partition: number, logEndOffset: markerOffset } = partition
      epochs.set(partition, epoch)
      this.#kernel.trace(node, () => `leads ${topic}/${number} in epoch ${epoch} from ${markerOffset}`)
      this.#kernel.observe({ _tag: "Leads", epoch, topicId, partition: number, markerOffset, node, incarnation })
    }
  }
}
