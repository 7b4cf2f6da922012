/** The changes of one group's committed offsets. They only serve a display, so the node's cache may reject or drop them. */
import type { Cached } from "../../memory/DisplayCache.ts"
import type { Room } from "../../memory/MemoryAccount.ts"
import type { CommittedOffset } from "../model/GroupRecord.ts"
import { firstMove, type MoveLog, movedTo } from "./Moves.ts"

const TOPIC_BYTES = 400
const LOG_BYTES = 200

export class OffsetMoves implements Cached {
  readonly #room: Room
  #topics: Map<string, Map<number, MoveLog<number>>> | undefined
  #bytes = 0
  /** Whether the cache has rejected a log since it last took one. */
  #isRejected = false

  constructor(room: Room) {
    this.#room = room
  }

  get(topic: string, partition: number): MoveLog<number> | undefined {
    return this.#topics?.get(topic)?.get(partition)
  }

  lacks(topic: string, partition: number): boolean {
    return this.#isRejected && this.get(topic, partition) === undefined
  }

  add(topic: string, partition: number, before: CommittedOffset, commit: CommittedOffset): void {
    const logs = this.#topics?.get(topic)
    const log = logs?.get(partition)
    const bytes = this.#bytes + (logs === undefined ? TOPIC_BYTES : 0) + (log === undefined ? LOG_BYTES : 0)
    const isKept = this.#room.keep(this, bytes, commit.commitTimestamp)
    if (log === undefined) this.#isRejected = !isKept
    if (!isKept) return
    this.#bytes = bytes
    const last = log ?? firstMove(before.offset, before.commitTimestamp)
    const next = commit.offset === before.offset ? last : movedTo(last, commit.offset, commit.commitTimestamp)
    this.#topics ??= new Map()
    if (logs === undefined) this.#topics.set(topic, new Map([[partition, next]]))
    else logs.set(partition, next)
  }

  delete(topic: string, partition: number, nowMs: number): void {
    const logs = this.#topics?.get(topic)
    if (logs?.delete(partition) !== true) return
    if (logs.size === 0) this.#topics!.delete(topic)
    this.#bytes -= LOG_BYTES + (logs.size === 0 ? TOPIC_BYTES : 0)
    this.#room.keep(this, this.#bytes, nowMs)
  }

  drop(): void {
    this.#topics = undefined
    this.#bytes = 0
  }
}
