/**
 * Several replicas of one partition, each with a log on a disk, plus a network and a metadata log. The scenarios and
 * the randomized model decide when messages are delivered and metadata is applied. Nothing happens on its own.
 */
import { utf8Bytes } from "../../src/base/Bytes.ts"
import type {
  AppendRequest,
  Batch,
  EpochStartRecord,
  ReplicaId,
  ReplicaMessage
} from "../../src/replication/AppendRequest.ts"
import type { Assignment, RecoveredReplica, ReplicaOptions } from "../../src/replication/Assignment.ts"
import { type OffsetAndEpoch, ORIGIN } from "../../src/replication/OffsetAndEpoch.ts"
import type { ReplicaEvent, ReplicaWrite } from "../../src/replication/Output.ts"
import { type Outbox, Replica } from "../../src/replication/Replica.ts"

/** A batch's content is its name. */
export type Content = string
const WITHOUT_RECORDS = "gone"
export type Write = ReplicaWrite<Content> | { readonly _tag: "Append"; readonly batch: Batch<Content> }
export type Message = ReplicaMessage<Content>

/** A log built by applying writes. */
export class LogModel {
  markers: Array<EpochStartRecord> = [{ ...ORIGIN, unclean: false }]
  batches: Array<Batch<Content>> = []
  start = 0
  end = 0
  highWatermark = 0
  promised = 0

  apply(write: Write): void {
    switch (write._tag) {
      case "Promise":
        this.promised = write.epoch
        return
      case "Marker":
        this.markers.push(write.marker)
        return
      case "Append":
        return this.#take([write.batch], write.batch.endOffset)
      case "Batches":
        return this.#take(write.batches, write.endOffset)
      case "Bulk":
        this.markers.push(...write.markers)
        return this.#take(write.batches, write.end.offset)
      case "HighWatermark":
        this.highWatermark = write.offset
        return
      case "LogStart":
        return this.startAt(write.offset)
      case "Truncate":
        this.markers = this.markers.filter((marker) => marker.epoch <= write.to.epoch)
        this.batches = this.batches.filter((batch) => batch.endOffset <= write.to.offset)
        this.end = write.to.offset
        this.highWatermark = Math.min(this.highWatermark, this.end)
        return
      case "Reset":
        this.markers = [{ ...write.to, unclean: write.unclean }]
        this.batches = []
        this.start = write.to.offset
        this.end = write.to.offset
        this.highWatermark = write.to.offset
    }
  }

  startAt(offset: number): void {
    if (offset <= this.start) return
    this.start = offset
    this.highWatermark = Math.max(this.highWatermark, offset)
    this.batches = this.batches.filter((batch) => batch.endOffset > offset)
    const inForce = this.markers.findLastIndex((marker) => marker.offset <= offset)
    this.markers = this.markers.slice(inForce).map((marker, i) => (i === 0 ? { ...marker, offset } : marker))
  }

  /** The content of each offset from `start` on: "epoch:name". */
  contents(until: number): ReadonlyArray<readonly [number, string]> {
    return this.batches
      .filter((batch) => batch.endOffset <= until && batch.data !== WITHOUT_RECORDS)
      .map((batch) => [batch.baseOffset, `${batch.epoch}:${batch.data}`] as const)
  }

  recovered(): RecoveredReplica {
    return {
      markers: this.markers,
      logStartOffset: this.start,
      logEndOffset: this.end,
      highWatermark: Math.max(this.highWatermark, this.start),
      promised: this.promised
    }
  }

  /** Compacts the batches below `offset` to nothing, or to one empty batch that covers them all. */
  compact(offset: number, covered: boolean): void {
    const gone = this.batches.filter((batch) => batch.endOffset <= offset)
    this.batches = this.batches.slice(gone.length)
    const [first, last] = [gone[0], gone.at(-1)]
    if (!covered || first === undefined || last === undefined) return
    this.batches.unshift({ ...first, endOffset: last.endOffset, data: WITHOUT_RECORDS })
  }

  #take(batches: ReadonlyArray<Batch<Content>>, endOffset: number): void {
    this.batches.push(...batches)
    this.end = endOffset
  }
}

type Stored =
  | { readonly _tag: "Write"; readonly write: Write }
  | { readonly _tag: "Compacted"; readonly offset: number; readonly covered: boolean }

export class Node {
  readonly name: string
  readonly world: ReplicaSet
  id: ReplicaId
  /** Undefined while the node is down. */
  replica: Replica<Content> | undefined
  /** All writes, in order. The current process numbers its writes from after `offsetOfProcess`. */
  stored: Array<Stored> = []
  durableCount = 0
  model = new LogModel()
  readonly sendable = new Set<number>()
  /** The copy that a shell would keep, updated only by events. */
  toldHighWatermark = 0
  incarnation = 0
  #sequenceBase = 0
  #ownEntries = 0

  constructor(world: ReplicaSet, node: number, name: string) {
    this.world = world
    this.name = name
    this.id = { node, directoryId: `${name}1` }
    this.start()
  }

  get up(): boolean {
    return this.replica !== undefined
  }
  get live(): Replica<Content> {
    if (this.replica === undefined) throw new Error(`${this.name} is down`)
    return this.replica
  }
  /** The number of this process's writes that are stored. */
  get lastSequence(): number {
    return this.stored.length - this.#sequenceBase - this.#ownEntries
  }

  write(sequence: number, write: Write): void {
    if (sequence !== this.lastSequence + 1) throw new Error(`write ${sequence} after ${this.lastSequence}`)
    this.stored.push({ _tag: "Write", write })
    this.model.apply(write)
    this.world.on.write(this, write)
  }

  /** Compaction happens in storage, and the state machine is never notified. */
  compact(offset: number, covered: boolean): void {
    this.model.compact(offset, covered)
    this.stored.push({ _tag: "Compacted", offset, covered })
    this.#ownEntries++
  }

  /** Makes the first `count` entries durable and notifies the replica. */
  sync(asked = this.stored.length): void {
    const count = Math.min(asked, this.stored.length)
    if (count <= this.durableCount) return
    this.durableCount = count
    const writes = this.stored.slice(this.#sequenceBase, count).filter((entry) => entry._tag === "Write").length
    this.live.durable(this.world.now, writes)
  }

  /** Keeps the durable entries and `keep` more. */
  crash(keep: number): void {
    this.replica = undefined
    this.sendable.clear()
    this.stored = this.stored.slice(
      0,
      Math.max(this.durableCount, Math.min(this.stored.length, this.durableCount + keep))
    )
    this.durableCount = this.stored.length
  }

  wipe(): void {
    this.crash(0)
    this.stored = []
    this.durableCount = 0
  }

  start(): void {
    this.model = new LogModel()
    for (const entry of this.stored) {
      if (entry._tag === "Write") this.model.apply(entry.write)
      else this.model.compact(entry.offset, entry.covered)
    }
    this.#sequenceBase = this.stored.length
    this.#ownEntries = 0
    this.incarnation++
    const { topicId, options, outbox } = this.world
    this.replica = new Replica(this.id, topicId, 0, this.model.recovered(), options, outbox)
    this.toldHighWatermark = this.replica.highWatermark
  }
}

/** The events that the scenarios print and the model checks. */
export interface Listener {
  readonly write: (node: Node, write: Write) => void
  readonly send: (message: Message) => void
  readonly event: (node: Node, event: ReplicaEvent) => void
}

export class ReplicaSet {
  readonly topicId = "t"
  readonly options: ReplicaOptions
  readonly on: Listener
  readonly nodes: Array<Node> = []
  now = 0
  /** Messages in flight, oldest first. */
  network: Array<Message> = []
  readonly outbox: Outbox<Content>
  #batches = 0

  constructor(names: ReadonlyArray<string>, options: ReplicaOptions, on: Listener) {
    this.options = options
    this.on = on
    this.outbox = {
      write: (replica, sequence, write) => this.#nodeOf(replica.self).write(sequence, write),
      send: (_replica, message) => this.post(message),
      event: (replica, event) => {
        const node = this.#nodeOf(replica.self)
        if (event._tag === "HighWatermark") node.toldHighWatermark = event.offset
        if (event._tag === "Sendable") node.sendable.add(event.peer)
        else this.on.event(node, event)
      }
    }
    for (const [i, name] of names.entries()) this.nodes.push(new Node(this, i, name))
  }

  node(name: string): Node {
    const found = this.nodes.find((node) => node.name === name)
    if (found === undefined) throw new Error(`no node ${name}`)
    return found
  }

  post(message: Message): void {
    this.network.push(message)
    this.on.send(message)
  }

  /** Appends one batch of `count` offsets. Returns the reason if the append is rejected. */
  append(node: Node, count: number, requireInSync: boolean): string | undefined {
    const result = node.live.append(this.now, count, undefined, requireInSync)
    if (result._tag === "Refused") return result.reason
    const { baseOffset, sequence } = result
    const batch = { epoch: node.live.epoch, baseOffset, endOffset: baseOffset + count, data: `r${++this.#batches}` }
    node.write(sequence, { _tag: "Append", batch })
    return undefined
  }

  /**
   * Sends the replica's planned messages to one peer, with at most `batchesMax` batches per append request. Returns
   * whether it sent anything. Segment files hold whole batches, so the flushed part ends before the batch that contains
   * `tail`.
   */
  sendTo(node: Node, peer: number, batchesMax: number, tail: number): boolean {
    const inside = node.model.batches.find((batch) => batch.baseOffset < tail && tail < batch.endOffset)
    const tailStart = inside === undefined || inside.data === WITHOUT_RECORDS ? tail : inside.baseOffset
    const plan = node.live.planSend(this.now, peer, tailStart)
    if (plan === undefined) return false
    const found = node.model.batches.filter((batch) => batch.endOffset > plan.from && batch.endOffset <= plan.limit)
    const batches = found.slice(0, batchesMax)
    const bytes = batches.reduce((sum, batch) => sum + batch.endOffset - batch.baseOffset, 0)
    const end = batches.length < found.length ? (batches.at(-1)?.endOffset ?? plan.from) : plan.limit
    const state = plan.atStart ? utf8Bytes(`what came before ${plan.from}`) : undefined
    const frame = node.live.confirmSend(this.now, plan, end, bytes, batches, state)
    if (frame === undefined) return false
    this.post(frame)
    return true
  }

  /** Sends all pending messages from `node`. */
  send(node: Node, batchesMax = Number.POSITIVE_INFINITY, tailStart = 0): void {
    for (const peer of node.sendable) {
      node.sendable.delete(peer)
      this.sendTo(node, peer, batchesMax, tailStart)
    }
  }

  /** Delivers to the named directory. The message is lost if the node is down or was wiped. */
  deliver(message: Message): void {
    const node = this.nodes[message.to.node]
    if (node?.up) node.live.receive(this.now, message)
  }

  /** Sends and delivers among `nodes`, and syncs `disks`, until nothing changes. */
  settle(nodes: ReadonlyArray<Node> = this.nodes, disks: ReadonlyArray<Node> = nodes): void {
    let rounds = 0
    for (let moved = true; moved;) {
      moved = false
      if (++rounds > 1000) throw new Error("the replicas never come to rest")
      for (const node of nodes.filter((one) => one.up)) {
        if (node.sendable.size > 0) moved = true
        this.send(node)
        if (!disks.includes(node)) continue
        if (node.durableCount < node.stored.length) moved = true
        node.sync()
      }
      const reachable = (id: ReplicaId): boolean => nodes.some((node) => node.id.node === id.node)
      for (const message of this.network.splice(0)) {
        moved = true
        if (reachable(message.from) && reachable(message.to)) this.deliver(message)
      }
    }
  }

  /** Advances time for all nodes that are up. */
  pass(ms: number): void {
    this.now += ms
    for (const node of this.nodes) node.replica?.tick(this.now)
  }

  #nodeOf(id: ReplicaId): Node {
    return this.nodes[id.node]!
  }
}

export const isFrame = (message: Message): message is AppendRequest<Content> => message._tag === "Frame"
export const pointText = (point: OffsetAndEpoch): string =>
  point.epoch < 0 ? "(none)" : `(${point.epoch},${point.offset})`
export type { Assignment }
