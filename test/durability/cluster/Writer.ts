/**
 * Writes to one partition without a pause, one record at a time, whatever happens to the nodes: the measure of a partition's silence.
 *
 * It waits for nothing itself: it has a connection to each node, learns the leader from answers (KIP-951), and while the leader is
 * silent it asks the others with the same batch. It is one idempotent producer, the only one of its partition, and gives no record up.
 * So the log must hold record `n` at the offset that was answered for it, once, behind record `n - 1`.
 */
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import type { ProducerIdentity } from "@chronik-effect/server/client/kafka/Produce.ts"
import { Line, type ProduceAnswer, type Target } from "./Line.ts"

/** Without an answer for so long, other nodes are asked who leads. */
const PATIENCE_MS = 40
/** Between two questions while nobody leads. */
const ASK_EVERY_MS = 4

/** What passes by itself, or with another leader. */
const PASSING: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.LEADER_NOT_AVAILABLE,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND
])

export class Writer {
  readonly target: Target
  /** By record: the offset that was answered. */
  readonly offsets: Array<number> = []
  /** Counted from 0; -1: unknown. */
  leader = -1
  #leaderEpoch = -1
  leaderChanges = 0
  /** Set in hunts with full or stalled disks, where KAFKA_STORAGE_ERROR passes too. */
  expectsSickDisks = false
  /** By node: its last answer. */
  readonly said = new Map<number, string>()
  readonly #producer: ProducerIdentity
  readonly #lines: ReadonlyArray<Line>
  readonly #paceMs: number
  /** The last acknowledgement, and the longest time without one since `mark`. */
  lastMs = performance.now()
  #silentMs = 0

  constructor(target: Target, ports: ReadonlyArray<number>, producer: ProducerIdentity, paceMs: number) {
    this.target = target
    this.#producer = producer
    this.#paceMs = paceMs
    this.#lines = ports.map((port) => new Line(port))
  }

  /** Rejects with the first broken promise. */
  async run(stopped: AbortSignal): Promise<void> {
    this.lastMs = performance.now()
    try {
      while (!stopped.aborted) {
        const offset = await new Question(this, this.#batch(), this.#lines, stopped).answered
        if (offset === undefined) return
        this.#heard(offset)
        if (this.#paceMs > 0) await new Promise((next) => setTimeout(next, this.#paceMs))
      }
    } finally {
      await Promise.all(this.#lines.map((line) => line.close()))
    }
  }

  /** For whoever wonders why nothing comes: whom it takes for the leader, and what each node last said. */
  get asked(): string {
    const said = [...this.said].map(([node, what]) => `${node + 1} ${what}`).join(", ")
    return `${this.target.partition} led by ${this.leader + 1} in ${this.#leaderEpoch} (${said})`
  }

  /** Silences are counted from here on; one that lasts counts whole. */
  mark(): void {
    this.#silentMs = 0
  }

  get silentMs(): number {
    return Math.max(this.#silentMs, performance.now() - this.lastMs)
  }

  /** Whoever speaks of a newer epoch is right. */
  learn(leader: number, epoch: number): void {
    if (epoch <= this.#leaderEpoch) return
    if (this.#leaderEpoch >= 0) this.leaderChanges++
    this.#leaderEpoch = epoch
    this.leader = leader
  }

  #batch(): Uint8Array {
    const value = Buffer.from(`${this.target.partition}:${this.offsets.length}`)
    return buildBatch([{ timestamp: Date.now(), value }], { ...this.#producer, baseSequence: this.offsets.length })
  }

  #heard(offset: number): void {
    const now = performance.now()
    this.#silentMs = Math.max(this.#silentMs, now - this.lastMs)
    this.lastMs = now
    const before = this.offsets.at(-1) ?? -1
    if (offset <= before) {
      const { topic, partition } = this.target
      throw new Error(
        `record ${this.offsets.length} of ${topic}-${partition} was acknowledged at ${offset}, the one before it at ${before}`
      )
    }
    this.offsets.push(offset)
  }
}

/** One record on its way: asked of the leader, and of whoever may know a newer one. */
class Question {
  readonly answered: Promise<number | undefined>
  readonly #writer: Writer
  readonly #batch: Uint8Array
  readonly #lines: ReadonlyArray<Line>
  readonly #asked = new Set<number>()
  #timer: NodeJS.Timeout | undefined
  #done = false
  #next = 0
  #settle!: (offset: number | undefined) => void
  #fail!: (reason: Error) => void

  constructor(writer: Writer, batch: Uint8Array, lines: ReadonlyArray<Line>, stopped: AbortSignal) {
    this.#writer = writer
    this.#batch = batch
    this.#lines = lines
    const ended = () => this.#end(() => this.#settle(undefined))
    this.answered = new Promise<number | undefined>((settle, fail) => {
      this.#settle = settle
      this.#fail = fail
    }).finally(() => stopped.removeEventListener("abort", ended))
    stopped.addEventListener("abort", ended)
    this.#go()
  }

  readonly #go = (): void => {
    clearTimeout(this.#timer)
    if (this.#done) return
    const { leader } = this.#writer
    if (leader < 0 || !this.#ask(leader)) {
      for (let i = 0; i < this.#lines.length; i++) if (this.#ask(this.#next++ % this.#lines.length)) break
    }
    this.#timer = setTimeout(this.#go, this.#asked.size > 0 ? PATIENCE_MS : ASK_EVERY_MS)
  }

  #ask(node: number): boolean {
    const line = this.#lines[node]!
    if (this.#asked.has(node) || !line.open) return false
    this.#asked.add(node)
    void line.produce(this.#writer.target, this.#batch).then((answer) => {
      this.#asked.delete(node)
      if (!this.#done) this.#told(node, answer)
    })
    return true
  }

  #told(node: number, answer: ProduceAnswer | undefined): void {
    this.#writer.said.set(node, answer === undefined ? "nothing" : errorName(answer.errorCode))
    if (answer === undefined) return this.#go()
    const { errorCode, baseOffset, currentLeader } = answer
    if (errorCode === ErrorCode.NONE) {
      // Who acknowledges leads, whatever was heard before.
      this.#writer.leader = node
      return this.#end(() => this.#settle(baseOffset))
    }
    const isSickDisk = errorCode === ErrorCode.KAFKA_STORAGE_ERROR && this.#writer.expectsSickDisks
    if (!PASSING.has(errorCode) && !isSickDisk) {
      const { topic, partition } = this.#writer.target
      const what = `node ${node + 1} refuses record ${this.#writer.offsets.length} of ${topic}-${partition}`
      return this.#end(() => this.#fail(new Error(`${what} with ${errorName(errorCode)}`)))
    }
    // One that is cut off denies that it leads, and knows nobody else: all are asked in turn.
    if (node === this.#writer.leader) this.#writer.leader = -1
    const before = this.#writer.leader
    if (currentLeader.leaderId > 0) this.#writer.learn(currentLeader.leaderId - 1, currentLeader.leaderEpoch)
    if (this.#writer.leader !== before) return this.#go()
    clearTimeout(this.#timer)
    this.#timer = setTimeout(this.#go, ASK_EVERY_MS)
  }

  #end(tell: () => void): void {
    if (this.#done) return
    this.#done = true
    clearTimeout(this.#timer)
    tell()
  }
}
