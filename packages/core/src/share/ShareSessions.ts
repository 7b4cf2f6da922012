/**
 * The share sessions of one group on one node. A session remembers the partitions that a member fetches from, and orders
 * the member's requests with an epoch. A rejected request changes nothing.
 */

import { assert, costlyAssertions } from "../base/Assert.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import { CLOSE_EPOCH, keyOf, OPEN_EPOCH, type ShareError, type ShareRequest } from "./ShareRequest.ts"
import type { ShareStatistics } from "./ShareStatistics.ts"
import type { SharePartitionId } from "./StateCommands.ts"

/** The maximum number of partitions in all share sessions of a node, and in one session. */
export const SESSION_PARTITIONS_MAX = 250_000
const PARTITIONS_MAX = 20_000
const EPOCH_MAX = 0x7fff_ffff

export interface SessionPartition extends SharePartitionId {
  readonly key: string
  /** The error code of the latest response, or undefined before the first. */
  reported: ErrorCode | undefined
}

export interface ShareSession {
  readonly memberId: string
  readonly partitions: Map<string, SessionPartition>
  connection: ShareRequest["connection"]
  /** The epoch of the next request. */
  epoch: number
  isOpen: boolean
}

/** Returns why the node has no memory for these further partitions of a session. */
type Admit = (added: ReadonlyArray<SharePartitionId>) => string | undefined

export class ShareSessions {
  readonly #sessions = new Map<string, ShareSession>()
  readonly #statistics: ShareStatistics

  constructor(statistics: ShareStatistics) {
    this.#statistics = statistics
  }

  get all(): ReadonlyMap<string, ShareSession> {
    return this.#sessions
  }

  /** Applies a request to its session. The caller removes a session that the request closes. */
  accept(request: ShareRequest, sessionsMax: number, admit: Admit): ShareSession | ShareError {
    const { memberId, epoch, connection, fetch } = request
    let session = this.#sessions.get(memberId)
    const error =
      epochError(request, session) ?? duplicateError(request) ?? this.#limitError(request, session, sessionsMax)
    if (error !== undefined) return error
    if (fetch !== undefined && epoch !== CLOSE_EPOCH) {
      const message = admit(request.partitions.filter((id) => session?.partitions.has(keyOf(id)) !== true))
      if (message !== undefined) return { errorCode: ErrorCode.SHARE_SESSION_LIMIT_REACHED, message }
    }
    if (session === undefined || epoch === OPEN_EPOCH) {
      if (session !== undefined) this.remove(session)
      session = { memberId, partitions: new Map(), connection, epoch, isOpen: true }
      this.#sessions.set(memberId, session)
      this.#statistics.sessions++
    }
    session.connection = connection
    session.epoch = epoch === EPOCH_MAX ? 1 : epoch + 1
    if (fetch === undefined || epoch === CLOSE_EPOCH) return session
    const { partitions } = session
    this.#statistics.sessionPartitions -= partitions.size
    for (const { topicId, partition } of request.partitions) {
      const key = keyOf({ topicId, partition })
      partitions.getOrInsert(key, { topicId, partition, key, reported: undefined })
    }
    if (epoch !== OPEN_EPOCH) for (const id of fetch.forgotten) partitions.delete(keyOf(id))
    this.#statistics.sessionPartitions += partitions.size
    if (costlyAssertions) assert(partitions.size <= PARTITIONS_MAX, "a session must stay within its limit")
    return session
  }

  remove(session: ShareSession): void {
    assert(this.#sessions.get(session.memberId) === session, "a session must be removed only once")
    session.isOpen = false
    this.#sessions.delete(session.memberId)
    this.#statistics.sessions--
    this.#statistics.sessionPartitions -= session.partitions.size
  }

  #limitError(request: ShareRequest, session: ShareSession | undefined, sessionsMax: number): ShareError | undefined {
    const errorCode = ErrorCode.SHARE_SESSION_LIMIT_REACHED
    if (session === undefined && this.#statistics.sessions >= sessionsMax)
      return {
        errorCode,
        message: `The broker has ${sessionsMax} share sessions. Raise group.share.max.share.sessions.`
      }
    const room = Math.min(
      SESSION_PARTITIONS_MAX - this.#statistics.sessionPartitions,
      PARTITIONS_MAX - (session?.partitions.size ?? 0)
    )
    if (request.fetch === undefined || request.epoch === CLOSE_EPOCH || request.partitions.length <= room)
      return undefined
    if (request.partitions.filter((id) => session?.partitions.has(keyOf(id)) !== true).length <= room) return undefined
    return {
      errorCode,
      message: `A share session can have ${PARTITIONS_MAX} partitions, and all of a broker's ${SESSION_PARTITIONS_MAX}.`
    }
  }
}

const duplicateError = ({ partitions }: ShareRequest): ShareError | undefined => {
  const keys = partitions.filter(({ batches }) => batches.length > 0).map(keyOf)
  if (new Set(keys).size === keys.length) return undefined
  return {
    errorCode: ErrorCode.INVALID_REQUEST,
    message: "A request must list a partition's acknowledgements in one place."
  }
}

const epochError = (request: ShareRequest, session: ShareSession | undefined): ShareError | undefined => {
  const { epoch } = request
  if (epoch === OPEN_EPOCH) {
    if (request.fetch === undefined)
      return { errorCode: ErrorCode.INVALID_SHARE_SESSION_EPOCH, message: "Only ShareFetch can open a share session." }
    if (request.partitions.every(({ batches }) => batches.length === 0)) return undefined
    return { errorCode: ErrorCode.INVALID_REQUEST, message: "A request that opens a share session cannot acknowledge." }
  }
  if (session === undefined)
    return {
      errorCode: ErrorCode.SHARE_SESSION_NOT_FOUND,
      message: "There is no share session. Open one with epoch 0."
    }
  if (epoch === CLOSE_EPOCH || epoch === session.epoch) return undefined
  return { errorCode: ErrorCode.INVALID_SHARE_SESSION_EPOCH, message: `Expected epoch ${session.epoch}, not ${epoch}.` }
}
