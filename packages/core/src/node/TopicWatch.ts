/**
 * Whether a new topic is served by whoever leads its partitions, asked from any node (rule 24): a client that was told of a topic acts
 * on it at once, and its leaders may not have read the metadata yet.
 *
 * Each leader is asked once, and again when a message may be lost or others lead by then. It answers when it has applied what the
 * asking node had, and leads what that says. A topic that was found served is not asked about again until it changes.
 */
import type { MetadataDelta } from "../metadata/MetadataDelta.ts"
import type { MetadataImage, TopicImage } from "../metadata/MetadataImage.ts"
import type { ControllerMessage } from "../peer/PeerMessage.ts"
import type { NodeHost } from "./NodeHost.ts"

export interface TopicWatchPorts {
  readonly image: () => MetadataImage
  /** Whether the replica here takes requests as its leader. */
  readonly leads: (topicId: string, partition: number) => boolean
}

type Question = Extract<ControllerMessage, { readonly _tag: "AskServing" }>

interface Awaited {
  readonly id: number
  readonly topicId: string
  readonly expiresMs: number
  readonly done: (serves: boolean) => void
  /** By node: the greatest epoch of this topic for which it was asked. */
  readonly asked: Map<number, number>
  readonly serving: Map<number, number>
  /** A replica here has not begun to lead. */
  isHeldUpHere: boolean
  retryMs: number
}

interface Asked {
  readonly from: number
  readonly question: Question
  readonly expiresMs: number
}

/** Of others' questions; beyond it they are asked again. */
const ASKED_MAX = 4_096
const RETRY_MS = 200

export class TopicWatch {
  readonly #host: NodeHost
  readonly #ports: TopicWatchPorts
  readonly #awaited = new Map<number, Awaited>()
  readonly #served = new WeakSet<TopicImage>()
  #asked: Array<Asked> = []
  #next: number

  /** `firstId`: ids of this process begin here. */
  constructor(host: NodeHost, firstId: number, ports: TopicWatchPorts) {
    this.#host = host
    this.#next = firstId
    this.#ports = ports
  }

  /** `done` is called once: true when all leaders serve or the topic is gone, false after `timeoutMs`. */
  wait(topicId: string, timeoutMs: number, done: (serves: boolean) => void): void {
    const nowMs = this.#host.nowMs()
    const awaited: Awaited = {
      id: this.#next++,
      topicId,
      expiresMs: nowMs + timeoutMs,
      done,
      asked: new Map(),
      serving: new Map(),
      isHeldUpHere: false,
      retryMs: nowMs + RETRY_MS
    }
    this.#awaited.set(awaited.id, awaited)
    this.#look(awaited)
  }

  #look(awaited: Awaited): void {
    const { id, topicId, asked, serving } = awaited
    const image = this.#ports.image()
    const topic = image.topicById(topicId)
    if (topic === undefined || this.#served.has(topic)) return this.#end(awaited, true)
    awaited.isHeldUpHere = !this.#leadsAll(topic)
    let open = awaited.isHeldUpHere
    for (const [node, epoch] of leadersOf(topic)) {
      if (node === this.#host.node || serving.get(node) === epoch) continue
      open = true
      if (asked.get(node) === epoch) continue
      asked.set(node, epoch)
      this.#host.tell(node, { _tag: "AskServing", id, topicId, epoch, metadataOffset: image.offset })
    }
    if (open) return
    this.#served.add(topic)
    this.#end(awaited, true)
  }

  #end(awaited: Awaited, serves: boolean): void {
    if (this.#awaited.delete(awaited.id)) awaited.done(serves)
  }

  #leadsAll({ topicId, partitions }: TopicImage): boolean {
    return partitions.every(
      ({ partition, leader }) => leader !== this.#host.node || this.#ports.leads(topicId, partition)
    )
  }

  receive(from: number, message: Question | Extract<ControllerMessage, { readonly _tag: "Serving" }>): void {
    if (message._tag === "Serving") {
      const awaited = this.#awaited.get(message.id)
      awaited?.serving.set(from, message.epoch)
      if (awaited !== undefined) this.#look(awaited)
      return
    }
    if (this.#answer(from, message) || this.#asked.length >= ASKED_MAX) return
    this.#asked.push({ from, question: message, expiresMs: this.#host.nowMs() + RETRY_MS })
  }

  #answer(from: number, { id, topicId, epoch, metadataOffset }: Question): boolean {
    const image = this.#ports.image()
    if (image.offset < metadataOffset) return false
    const topic = image.topicById(topicId)
    if (topic !== undefined && !this.#leadsAll(topic)) return false
    this.#host.tell(from, { _tag: "Serving", id, epoch })
    return true
  }

  /** Others may lead these topics by now, or they are gone. */
  applied({ partitionsChanged, topicsDeleted }: MetadataDelta): void {
    if (this.#awaited.size === 0 || partitionsChanged.length + topicsDeleted.length === 0) return
    const changed = new Set([...topicsDeleted, ...partitionsChanged.map(({ topic }) => topic)].map((t) => t.topicId))
    for (const awaited of [...this.#awaited.values()]) if (changed.has(awaited.topicId)) this.#look(awaited)
  }

  /** The image has moved, or a replica here may have begun to lead. */
  moved(): void {
    if (this.#asked.length > 0) {
      this.#asked = this.#asked.filter(({ from, question }) => !this.#answer(from, question))
    }
    if (this.#awaited.size === 0) return
    for (const awaited of [...this.#awaited.values()]) if (awaited.isHeldUpHere) this.#look(awaited)
  }

  tick(nowMs: number): void {
    this.#asked = this.#asked.filter(({ expiresMs }) => expiresMs > nowMs)
    for (const awaited of [...this.#awaited.values()]) {
      if (awaited.expiresMs <= nowMs) this.#end(awaited, false)
      else if (awaited.retryMs <= nowMs) {
        awaited.retryMs = nowMs + RETRY_MS
        awaited.asked.clear()
        this.#look(awaited)
      }
    }
  }

  nextDeadline(): number {
    let next = Number.POSITIVE_INFINITY
    for (const { expiresMs, retryMs } of this.#awaited.values()) next = Math.min(next, expiresMs, retryMs)
    for (const { expiresMs } of this.#asked) next = Math.min(next, expiresMs)
    return next
  }
}

/** With the greatest epoch in which each leads; a partition without a leader is waited for by nobody. */
const leadersOf = ({ partitions }: TopicImage): ReadonlyMap<number, number> => {
  const leaders = new Map<number, number>()
  for (const { leader, leaderEpoch } of partitions) {
    if (leader >= 0) leaders.set(leader, Math.max(leaders.get(leader) ?? 0, leaderEpoch))
  }
  return leaders
}
