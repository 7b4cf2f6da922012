/**
 * Incremental fetch sessions (KIP-227). The broker remembers the partitions that a consumer fetches, so that requests
 * list only changes and responses include only partitions with updates.
 *
 * This is a synchronous data structure. It has no clock (time is an argument) and no partition data.
 *
 * **Bounds:** at most `slots` sessions, with `targetsMax` partitions in total. If a new session does not fit and no
 * session has been idle for `evictAfterMillis`, the response has no session, which every client accepts. A session that
 * later grows beyond the limit also evicts idle ones. Without any, it is closed, and its client sends a full fetch again.
 *
 * **Edge cases:** a partition that a request both lists and forgets is removed. A session may be created without
 * partitions, but an incremental request that leaves it empty closes it.
 *
 * **Epochs:** a session numbers its requests 1, 2, … 2^31-1, then 1 again. Epoch 0 requests a new session, and -1
 * requests none.
 * @see KIP-227, KIP-516 (topic ids)
 */
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"

/** A partition that a client fetches, with the values that the last response sent for it. */
export interface FetchTarget {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  fetchOffset: number
  logStartOffset: number
  maxBytes: number
  currentLeaderEpoch: number
  lastFetchedEpoch: number
  /** The value in the session's last response, or -1 before the first response. */
  sentHighWatermark: number
  sentLogStartOffset: number
  /** Whether the last response had an error for this partition. If so, the next response includes the partition. */
  sentError: boolean
}

export interface FetchTopicRequest {
  readonly topic: string
  readonly topicId: string
  readonly partitions: ReadonlyArray<{
    readonly partition: number
    readonly fetchOffset: number
    readonly logStartOffset: number
    readonly partitionMaxBytes: number
    readonly currentLeaderEpoch: number
    readonly lastFetchedEpoch: number
  }>
}

export interface ForgottenTopic {
  readonly topic: string
  readonly topicId: string
  readonly partitions: ReadonlyArray<number>
}

/** The partitions that a request fetches, and how to filter its response. */
export interface FetchContext {
  readonly sessionId: number
  readonly targets: ReadonlyArray<FetchTarget>
  /** Whether the response includes only partitions with updates. */
  readonly incremental: boolean
  /**
   * Moves a target to the end of the session's read order. Call it for each target that returned records, so that every
   * partition eventually gets its turn at the front.
   */
  readonly served: (target: FetchTarget) => void
}

interface Session {
  readonly id: number
  readonly usesTopicIds: boolean
  readonly targets: Map<string, FetchTarget>
  nextEpoch: number
  usedMillis: number
}

const EPOCH_MAX = 0x7fffffff
/**
 * The maximum number of partitions in all sessions, which takes about 80 MB. This is enough for two requests of the
 * maximum size (131,072 partitions), or for 2,600 consumers with 100 partitions each.
 */
export const SESSION_TARGETS_MAX = 262_144

export class FetchSessions {
  readonly #sessions = new Map<number, Session>()
  readonly #slots: number
  readonly #evictAfterMillis: number
  readonly #newId: () => number
  readonly #targetsMax: number
  /** The number of partitions in all sessions. */
  #targets = 0

  /** `newId` returns random positive int32 values. */
  constructor(slots: number, evictAfterMillis: number, newId: () => number, targetsMax = SESSION_TARGETS_MAX) {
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

  /** Returns the context of a request, or the top-level error code of its response. */
  open(
    sessionId: number,
    sessionEpoch: number,
    topics: ReadonlyArray<FetchTopicRequest>,
    forgotten: ReadonlyArray<ForgottenTopic>,
    usesTopicIds: boolean,
    nowMillis: number
  ): FetchContext | ErrorCode {
    if (sessionEpoch === 0 || sessionEpoch === -1) {
      if (sessionId !== 0) this.#close(sessionId)
      const targets = new Map<string, FetchTarget>()
      merge(targets, topics)
      const session = sessionEpoch === 0 ? this.#add(targets, usesTopicIds, nowMillis) : undefined
      return full(session?.id ?? 0, targets)
    }
    const session = this.#sessions.get(sessionId)
    if (session === undefined) return ErrorCode.FETCH_SESSION_ID_NOT_FOUND
    if (session.usesTopicIds !== usesTopicIds) return ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR
    if (session.nextEpoch !== sessionEpoch) return ErrorCode.INVALID_FETCH_SESSION_EPOCH
    session.nextEpoch = sessionEpoch === EPOCH_MAX ? 1 : sessionEpoch + 1
    this.#touch(session, nowMillis)
    const before = session.targets.size
    merge(session.targets, topics)
    for (const topic of forgotten) {
      for (const partition of topic.partitions) session.targets.delete(keyOf(topic.topic, topic.topicId, partition))
    }
    this.#targets += session.targets.size - before
    while (this.#targets > this.#targetsMax) {
      if (this.#sessions.size > 1 && this.#evict(nowMillis)) continue
      this.#close(session.id)
      return ErrorCode.FETCH_SESSION_ID_NOT_FOUND
    }
    if (session.targets.size > 0) return incremental(session)
    this.#close(session.id)
    // The partitions in the request get one last result, although the request also removed them.
    const named = new Map<string, FetchTarget>()
    merge(named, topics)
    return full(0, named)
  }

  /** Closes a new session whose id will not be sent to the client. Such a session could never be used. */
  drop(context: FetchContext): void {
    if (!context.incremental) this.#close(context.sessionId)
  }

  #close(id: number): void {
    this.#targets -= this.#sessions.get(id)?.targets.size ?? 0
    this.#sessions.delete(id)
  }

  #add(targets: Map<string, FetchTarget>, usesTopicIds: boolean, nowMillis: number): Session | undefined {
    while (this.#sessions.size >= this.#slots || this.#targets + targets.size > this.#targetsMax) {
      if (!this.#evict(nowMillis)) return undefined
    }
    let id = this.#newId()
    while (id <= 0 || this.#sessions.has(id)) id = this.#newId()
    const session: Session = { id, usesTopicIds, targets, nextEpoch: 1, usedMillis: nowMillis }
    this.#sessions.set(id, session)
    this.#targets += targets.size
    return session
  }

  /** Evicts the least recently used session if it has been idle long enough. The map is ordered by last use. */
  #evict(nowMillis: number): boolean {
    const oldest = this.#sessions.values().next().value
    if (oldest === undefined || nowMillis - oldest.usedMillis < this.#evictAfterMillis) return false
    this.#close(oldest.id)
    return true
  }

  #touch(session: Session, nowMillis: number): void {
    session.usedMillis = nowMillis
    this.#sessions.delete(session.id)
    this.#sessions.set(session.id, session)
  }
}

const keyOf = (topic: string, topicId: string, partition: number): string =>
  `${topicId === ZERO_UUID ? topic : topicId}/${partition}`

const merge = (targets: Map<string, FetchTarget>, topics: ReadonlyArray<FetchTopicRequest>): void => {
  for (const { topic, topicId, partitions } of topics) {
    for (const requested of partitions) {
      const key = keyOf(topic, topicId, requested.partition)
      const known = targets.get(key)
      if (known === undefined) targets.set(key, targetOf(topic, topicId, requested))
      else {
        known.fetchOffset = requested.fetchOffset
        known.logStartOffset = requested.logStartOffset
        known.maxBytes = requested.partitionMaxBytes
        known.currentLeaderEpoch = requested.currentLeaderEpoch
        known.lastFetchedEpoch = requested.lastFetchedEpoch
      }
    }
  }
}

const targetOf = (topic: string, topicId: string, requested: FetchTopicRequest["partitions"][number]): FetchTarget => ({
  topic,
  topicId,
  partition: requested.partition,
  fetchOffset: requested.fetchOffset,
  logStartOffset: requested.logStartOffset,
  maxBytes: requested.partitionMaxBytes,
  currentLeaderEpoch: requested.currentLeaderEpoch,
  lastFetchedEpoch: requested.lastFetchedEpoch,
  sentHighWatermark: -1,
  sentLogStartOffset: -1,
  sentError: false
})

const full = (sessionId: number, targets: Map<string, FetchTarget>): FetchContext => ({
  sessionId,
  targets: [...targets.values()],
  incremental: false,
  served: () => {}
})

const incremental = (session: Session): FetchContext => ({
  sessionId: session.id,
  targets: [...session.targets.values()],
  incremental: true,
  served: (target) => {
    const key = keyOf(target.topic, target.topicId, target.partition)
    if (session.targets.get(key) !== target) return
    session.targets.delete(key)
    session.targets.set(key, target)
  }
})
