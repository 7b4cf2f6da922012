/**
 * Incremental fetch sessions (KIP-227). The broker remembers the partitions that a consumer fetches, so that requests
 * list only changes and responses include only partitions with updates. For a client without a session, it remembers
 * the partitions of the connection's last fetch, which the client cannot notice.
 *
 * This is a synchronous data structure. It has no clock (time is an argument) and no partition data.
 *
 * **Bounds:** at most `slots` sessions. The sessions, the connections and the other unfinished fetches (`hold`) have
 * `targetsMax` partitions in total, and gain none while the heap is full. If a new session does not fit and no session
 * has been idle for `evictAfterMillis`, the response has no session, which every client accepts. A session that later
 * grows beyond the limit also evicts idle ones. Without any, it is closed, and its client sends a full fetch again.
 *
 * **Edge cases:** a partition that a request both lists and forgets is removed. A session may be created without
 * partitions, but an incremental request that leaves it empty closes it.
 *
 * **Epochs:** a session numbers its requests 1, 2, … 2^31-1, then 1 again. Epoch 0 requests a new session, and -1
 * requests none.
 * @see KIP-227, KIP-516 (topic ids)
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { FetchContext, KeptFetch } from "./FetchContext.ts"
import type { RequestedTopic } from "./FetchTargets.ts"

interface Session {
  readonly id: number
  readonly kept: KeptFetch
  nextEpoch: number
  usedMillis: number
}

/** Connections without a session may keep this share of `targetsMax`. They are never evicted. */
const CONNECTIONS_SHARE = 1 / 4
/** A longer name cannot be a topic's, and would only take memory. */
const NAME_LENGTH_MAX = 249
const EPOCH_MAX = 0x7fffffff

export class FetchSessions {
  readonly #sessions = new Map<number, Session>()
  readonly #slots: number
  readonly #evictAfterMillis: number
  readonly #newId: () => number
  readonly #targetsMax: number
  /** The number of partitions in all sessions. */
  #targets = 0
  readonly #connections = new Map<number, KeptFetch>()
  #connectionTargets = 0
  #heldTargets = 0
  readonly #isHeapFull: () => boolean

  /** `newId` returns random positive int32 values. */
  constructor(
    slots: number,
    evictAfterMillis: number,
    newId: () => number,
    targetsMax: number,
    isHeapFull: () => boolean
  ) {
    this.#isHeapFull = isHeapFull
    this.#slots = slots
    this.#evictAfterMillis = evictAfterMillis
    this.#newId = newId
    this.#targetsMax = targetsMax
  }

  get size(): number {
    return this.#sessions.size
  }

  /** The number of partitions in all sessions. */
  get targets(): number {
    return this.#targets
  }

  /** Returns the number of partitions that cannot be evicted. */
  targetsInUse(nowMillis: number): number {
    let count = this.#connectionTargets + this.#heldTargets
    for (const { kept, usedMillis } of this.#sessions.values())
      if (nowMillis - usedMillis < this.#evictAfterMillis) count += kept.targets.size
    return count
  }

  /** Returns the context of a request, or the top-level error code of its response. */
  open(
    sessionId: number,
    sessionEpoch: number,
    topics: ReadonlyArray<RequestedTopic>,
    forgotten: ReadonlyArray<RequestedTopic<number>>,
    usesTopicIds: boolean,
    nowMillis: number,
    connectionId = 0
  ): FetchContext | ErrorCode {
    if (sessionEpoch === 0 || sessionEpoch === -1) {
      if (sessionId !== 0) this.#close(sessionId)
      const opened = sessionEpoch === 0 ? this.#add(topics, usesTopicIds, nowMillis) : undefined
      if (opened === undefined) return this.withoutSession(connectionId, topics, usesTopicIds, nowMillis)
      this.forgetConnection(connectionId)
      return opened
    }
    const session = this.#sessions.get(sessionId)
    if (session === undefined) return ErrorCode.FETCH_SESSION_ID_NOT_FOUND
    if (session.kept.usesTopicIds !== usesTopicIds) return ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR
    if (session.nextEpoch !== sessionEpoch) return ErrorCode.INVALID_FETCH_SESSION_EPOCH
    session.nextEpoch = sessionEpoch === EPOCH_MAX ? 1 : sessionEpoch + 1
    this.#touch(session, nowMillis)
    const { targets, holder } = session.kept
    const before = targets.size
    if (holder !== undefined) {
      holder.detach()
      for (const target of holder.targets) target.isShared = true
    }
    targets.merge(topics)
    targets.forget(forgotten)
    this.#targets += targets.size - before
    if (targets.size > before && !this.#makeRoom(0, nowMillis, session)) {
      this.#close(session.id)
      return ErrorCode.FETCH_SESSION_ID_NOT_FOUND
    }
    if (targets.size > 0) return new FetchContext(session.id, session.kept, undefined)
    this.#close(session.id)
    // The partitions in the request get one last result, although the request also removed them.
    return once(topics)
  }

  withoutSession(
    connectionId: number,
    topics: ReadonlyArray<RequestedTopic>,
    usesTopicIds: boolean,
    nowMillis: number
  ): FetchContext {
    const known = this.#connections.get(connectionId)
    // Concurrent fetches have offsets of their own.
    if (known?.holder !== undefined) return once(topics)
    const kept = known?.usesTopicIds === usesTopicIds ? known : new KeptFetch(usesTopicIds)
    if (kept !== known) {
      this.forgetConnection(connectionId)
      this.#connections.set(connectionId, kept)
    }
    const before = kept.targets.size
    const context = new FetchContext(0, kept, kept.targets.replace(topics))
    this.#connectionTargets += kept.targets.size - before
    const isTooLarge =
      this.#connectionTargets > this.#targetsMax * CONNECTIONS_SHARE ||
      (kept.targets.size > before && !this.#makeRoom(0, nowMillis)) ||
      topics.some(({ topic }) => topic.length > NAME_LENGTH_MAX)
    if (isTooLarge) {
      // The connection keeps its measured cost, because its fetches are the most expensive ones.
      this.#connectionTargets -= kept.targets.size
      kept.close()
    }
    return context
  }

  /** Counts the targets of a fetch that nothing else keeps, until `release`. Returns false if they do not fit. */
  hold(count: number, nowMillis: number): boolean {
    if (!this.#makeRoom(count, nowMillis)) return false
    this.#heldTargets += count
    return true
  }

  release(count: number): void {
    this.#heldTargets -= count
  }

  /** Evicts idle sessions, except `spared`, until `count` more targets fit. Returns whether they do. */
  #makeRoom(count: number, nowMillis: number, spared?: Session): boolean {
    if (this.#isHeapFull()) return false
    while (this.#targets + this.#connectionTargets + this.#heldTargets + count > this.#targetsMax)
      if (!this.#evict(nowMillis, spared)) return false
    return true
  }

  /** Drops the targets that a connection has kept without a session. */
  forgetConnection(connectionId: number): void {
    const kept = this.#connections.get(connectionId)
    this.#connectionTargets -= kept?.targets.size ?? 0
    kept?.close()
    this.#connections.delete(connectionId)
  }

  /** Closes a new session whose id will not be sent to the client. Such a session could never be used. */
  drop(context: FetchContext): void {
    if (!context.incremental) this.#close(context.sessionId)
  }

  #close(id: number): void {
    const kept = this.#sessions.get(id)?.kept
    this.#targets -= kept?.targets.size ?? 0
    kept?.close()
    this.#sessions.delete(id)
  }

  #add(topics: ReadonlyArray<RequestedTopic>, usesTopicIds: boolean, nowMillis: number): FetchContext | undefined {
    const count = topics.reduce((sum, { partitions }) => sum + partitions.length, 0)
    while (this.#sessions.size >= this.#slots) if (!this.#evict(nowMillis)) return undefined
    if (!this.#makeRoom(count, nowMillis)) return undefined
    let id = this.#newId()
    while (id <= 0 || this.#sessions.has(id)) id = this.#newId()
    const kept = new KeptFetch(usesTopicIds)
    const named = kept.targets.replace(topics)
    this.#sessions.set(id, { id, kept, nextEpoch: 1, usedMillis: nowMillis })
    this.#targets += named.length
    return new FetchContext(id, kept, named)
  }

  /** Evicts the least recently used session if it has been idle long enough. The map is ordered by last use. */
  #evict(nowMillis: number, spared?: Session): boolean {
    const oldest = this.#sessions.values().next().value
    if (oldest === undefined || oldest === spared || nowMillis - oldest.usedMillis < this.#evictAfterMillis)
      return false
    this.#close(oldest.id)
    return true
  }

  #touch(session: Session, nowMillis: number): void {
    session.usedMillis = nowMillis
    this.#sessions.delete(session.id)
    this.#sessions.set(session.id, session)
  }
}

/** Returns the context of a fetch whose targets are not kept. */
const once = (topics: ReadonlyArray<RequestedTopic>): FetchContext => {
  const kept = new KeptFetch(false)
  const context = new FetchContext(0, kept, kept.targets.replace(topics))
  context.detach()
  return context
}
