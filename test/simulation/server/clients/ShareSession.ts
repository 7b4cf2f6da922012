/** One share session at one node, driven request by request. It reports everything to the history, and retries nothing. */
import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import { recordsOf, visitBatches } from "@chronik-effect/client/consume/Fetch.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  ShareFetchApi,
  type ShareFetchRequest,
  type ShareFetchResponse
} from "@chronik-effect/core/protocol/messages/78_ShareFetch.ts"
import {
  ShareAcknowledgeApi,
  type ShareAcknowledgeRequest
} from "@chronik-effect/core/protocol/messages/79_ShareAcknowledge.ts"
import { ShareGroups } from "@chronik-effect/server/share/ShareGroups.ts"
import { Context, Effect } from "effect"
import { Violation } from "../../check/Checker.ts"
import type { Exchange, Lock, Verdict, Verdicts } from "../ShareHistory.ts"
import { idOf, nameOf, type Place } from "./ClientWorld.ts"
import { SHARE_GROUP, type ShareWorld } from "./ShareWorld.ts"

const CLOSE_EPOCH = -1
const TYPES: Readonly<Record<Verdict, number>> = { accept: 1, release: 2, reject: 3, renew: 4 }
const FETCH = { maxWaitMs: 100, minBytes: 1, maxBytes: 256 * 1024, maxRecords: 500, batchSize: 500 }

export interface SharePlace extends Place {
  readonly topicId: string
}

type Fetched = ShareFetchResponse["responses"][number]["partitions"][number]

interface Response<P> {
  readonly errorCode: number
  readonly responses: ReadonlyArray<{ readonly topicId: string; readonly partitions: ReadonlyArray<P> }>
}

const verdictsAt = (place: string, verdicts: Verdicts): Verdicts =>
  new Map([...verdicts].filter(([lock]) => lock.place === place).sort(([a], [b]) => a.offset - b.offset))

const batchesOf = (verdicts: Verdicts) => {
  const batches: Array<{ firstOffset: number; lastOffset: number; acknowledgeTypes: Array<number>; standsFor: 0 }> = []
  for (const [{ offset }, verdict] of verdicts) {
    if (batches.at(-1)?.lastOffset !== offset - 1)
      batches.push({ firstOffset: offset, lastOffset: offset, acknowledgeTypes: [], standsFor: 0 })
    batches.at(-1)!.lastOffset = offset
    batches.at(-1)!.acknowledgeTypes.push(TYPES[verdict])
  }
  return batches
}

export class ShareSession {
  readonly #world: ShareWorld
  readonly #connection: Connection
  readonly #node: number
  readonly #memberId: string
  readonly #name: string
  readonly #places: ReadonlyArray<SharePlace>
  readonly #held = new Map<string, Lock>()
  #epoch = 0

  constructor(
    world: ShareWorld,
    connection: Connection,
    node: number,
    memberId: string,
    places: ReadonlyArray<SharePlace>
  ) {
    this.#world = world
    this.#connection = connection
    this.#node = node
    this.#memberId = memberId
    this.#name = `${memberId}#${world.sessions++}`
    this.#places = places
  }

  /** The records that were delivered and not given up, including those whose locks have expired. */
  get held(): ReadonlyArray<Lock> {
    return [...this.#held.values()]
  }

  all(verdict: Verdict): Verdicts {
    return new Map(this.held.map((lock) => [lock, verdict]))
  }

  /** Returns the partitions' error codes, without NONE. So do `acknowledge` and `close`. */
  fetch(
    verdicts: Verdicts = new Map(),
    options: Partial<ShareFetchRequest> = {}
  ): Effect.Effect<Array<number>, ClientError> {
    const limits = { ...FETCH, ...options }
    return this.#exchange(
      verdicts,
      (request) => this.#connection.request(ShareFetchApi, { ...request, ...limits }, limits.maxWaitMs),
      (place, found: Fetched, exchange) => {
        this.#acknowledged(verdictsAt(place, verdicts), found.acknowledgeErrorCode, exchange)
        this.#acquired(place, found, exchange)
        return found.errorCode || found.acknowledgeErrorCode
      }
    )
  }

  acknowledge(verdicts: Verdicts): Effect.Effect<Array<number>, ClientError> {
    const isRenewAck = [...verdicts.values()].includes("renew")
    return this.#exchange(
      verdicts,
      (request) => this.#connection.request(ShareAcknowledgeApi, { ...request, isRenewAck }),
      (place, { errorCode }: Pick<Fetched, "partitionIndex" | "errorCode">, exchange) => {
        this.#acknowledged(verdictsAt(place, verdicts), errorCode, exchange)
        return errorCode
      }
    )
  }

  close(verdicts: Verdicts): Effect.Effect<Array<number>, ClientError> {
    return Effect.suspend(() => {
      this.#epoch = CLOSE_EPOCH
      return this.acknowledge(verdicts)
    })
  }

  /** A node loses locks when it restarts or discards a partition's state, which no response reveals. */
  #term(): string | undefined {
    const { services, lives } = this.#world.cluster.node(this.#node)
    const statistics = services && Context.get(services, ShareGroups).statistics()
    return statistics && `${this.#node} ${lives} ${statistics.loads} ${statistics.unloads}`
  }

  #exchange<P extends { readonly partitionIndex: number }>(
    verdicts: Verdicts,
    send: (
      request: Pick<ShareAcknowledgeRequest, "groupId" | "memberId" | "shareSessionEpoch" | "topics">
    ) => Effect.Effect<Response<P>, ClientError>,
    read: (place: string, found: P, exchange: Exchange) => number
  ): Effect.Effect<Array<number>, ClientError> {
    return Effect.gen({ self: this }, function* (this: ShareSession) {
      const { history, cluster } = this.#world
      const named = this.#places.filter((place) => this.#epoch === 0 || verdictsAt(nameOf(place), verdicts).size > 0)
      const topics = [...Map.groupBy(named, ({ topicId }) => topicId)].map(([topicId, places]) => ({
        topicId,
        partitions: places.map((place) => ({
          partitionIndex: place.partition,
          acknowledgementBatches: batchesOf(verdictsAt(nameOf(place), verdicts))
        }))
      }))
      history.acknowledging(verdicts)
      for (const [key, lock] of this.#held) if (lock.isGivenUp) this.#held.delete(key)
      const [sentMs, before] = [cluster.kernel.nowMs(), this.#term()]
      const response = yield* send({
        groupId: SHARE_GROUP,
        memberId: this.#memberId,
        shareSessionEpoch: this.#epoch++,
        topics
      })
      if (response.errorCode !== ErrorCode.NONE) return yield* brokerError(response.errorCode, this.#name)
      const term = before === this.#term() ? before : undefined
      const exchange = { session: this.#name, sentMs, receivedMs: cluster.kernel.nowMs(), term }
      history.sessionContinued(exchange)
      const codes = response.responses.flatMap(({ topicId, partitions }) => {
        const { topic } = this.#places.find((place) => place.topicId === topicId)!
        return partitions.map((found) => read(nameOf({ topic, partition: found.partitionIndex }), found, exchange))
      })
      return codes.filter((code) => code !== ErrorCode.NONE)
    })
  }

  #acknowledged(verdicts: Verdicts, errorCode: number, exchange: Exchange): void {
    if (verdicts.size === 0) return
    const { history, cluster } = this.#world
    this.#trace(
      () =>
        `${[...verdicts].map(([{ place, offset }, verdict]) => `${verdict} ${place}@${offset}`)}: ${errorName(errorCode)}`
    )
    if (errorCode === ErrorCode.NONE) history.confirmed(verdicts, exchange)
    if (errorCode === ErrorCode.INVALID_RECORD_STATE) history.denied(verdicts, exchange)
    for (const verdict of verdicts.values())
      cluster.kernel.cover(`share.${errorCode === ErrorCode.NONE ? verdict : "failed"}`)
  }

  #acquired(place: string, { records, acquiredRecords }: Fetched, exchange: Exchange): void {
    const ids = new Map<number, string>()
    const end = visitBatches({ records, abortedTransactions: null }, 0, (bytes, at) => {
      const reader = recordsOf(bytes, at)
      if (!("next" in reader)) return reader
      while (reader.next()) ids.set(reader.offset, idOf(reader.value()))
      return undefined
    })
    if (typeof end !== "number") throw end
    for (const { firstOffset, lastOffset, deliveryCount: count } of acquiredRecords) {
      this.#trace(() => `delivery ${count} of ${place}@${firstOffset}-${lastOffset}`)
      for (let offset = firstOffset; offset <= lastOffset; offset++) {
        const [key, id] = [`${place}@${offset}`, ids.get(offset)]
        if (id === undefined) throw new Violation("share-gap", `${this.#name} acquired ${key} without its record`)
        this.#held.set(key, this.#world.history.delivered({ place, offset, id, count }, exchange))
        this.#world.cluster.kernel.cover(count === 1 ? "share.delivered" : "share.redelivered")
      }
    }
  }

  #trace(text: () => string): void {
    this.#world.cluster.kernel.trace(-1, () => `${this.#name} at node ${this.#node}: ${text()}`)
  }
}
