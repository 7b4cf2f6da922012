/**
 * A client that knows only the protocol, and uses it as sparingly as a real one may. It never refreshes its metadata on a
 * timer. It stays with a node until that node returns an error or fails, and keeps asking one node where to go.
 *
 * - A `new` client sends leader epochs, follows leader hints, and keeps the brokers of a response that lacks a leader.
 * - An `old` client has the versions of KafkaJS. It sends no epoch, and discards a response that lacks a leader.
 */
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { type Connection, connect } from "@chronik-effect/client/connection/Connection.ts"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { Effect, type Scope } from "effect"
import { KAFKA_PORT } from "../ServerNode.ts"
import { addressOf } from "../SimTcpNetwork.ts"

export const TOPIC = "orders"
export const BACKOFF_MS = 200

export type Generation = "old" | "new"
export type Step<A> = Effect.Effect<A, ClientError, Scope.Scope>

export interface Target {
  readonly node: number
  /** -1 if the client knows none. */
  readonly epoch: number
}

export interface PlainOptions {
  readonly generation: Generation
  readonly bootstrap: ReadonlyArray<number>
  readonly timeoutMs: number
  readonly random: Prng
}

export class PlainClient {
  readonly isOld: boolean
  readonly timeoutMs: number
  readonly #random: Prng
  readonly #connections = new Map<number, Connection>()
  /** The first one is asked for metadata. */
  #brokers: ReadonlyArray<number>
  #lastFailed = -1

  constructor({ generation, bootstrap, timeoutMs, random }: PlainOptions) {
    this.isOld = generation === "old"
    this.timeoutMs = timeoutMs
    this.#random = random
    this.#brokers = bootstrap
  }

  /** Runs a call on a node's connection. If that fails, the node is asked last from then on. */
  at<A>(node: number, call: (connection: Connection) => Step<A>): Step<A> {
    const open = Effect.suspend(() => {
      const known = this.#connections.get(node)
      if (known?.isOpen) return Effect.succeed(known)
      const options = { host: addressOf(node), port: KAFKA_PORT, clientId: "plain", timeoutMs: this.timeoutMs }
      return Effect.tap(connect(options), (made) => Effect.sync(() => this.#connections.set(node, made)))
    })
    return Effect.tapError(Effect.flatMap(open, call), () =>
      Effect.sync(() => {
        this.#lastFailed = node
        this.#brokers = this.#brokers.toSorted((a, b) => Number(a === node) - Number(b === node))
      })
    )
  }

  readonly #metadata = Effect.gen({ self: this }, function* (this: PlainClient) {
    const request = { topics: [{ name: TOPIC }] }
    const version = this.isOld ? 6 : 12
    const response = yield* this.at(this.#brokers[0]!, (one) => one.requestIn(MetadataApi, version, request))
    const { errorCode, partitions } = response.topics[0]!
    if (this.isOld && (errorCode !== ErrorCode.NONE || partitions.some((one) => one.errorCode !== ErrorCode.NONE)))
      return undefined
    const listed = response.brokers.map(({ nodeId }) => nodeId)
    if (listed.length > 0)
      this.#brokers = [...new Set([...this.#brokers.filter((id) => listed.includes(id)), ...listed])]
    return { controllerId: response.controllerId, partitions }
  })

  leaderOf(partition: number): Step<Target | undefined> {
    return Effect.map(this.#metadata, (metadata) => {
      const found = metadata?.partitions[partition]
      return found === undefined || found.leaderId < 0 ? undefined : { node: found.leaderId, epoch: found.leaderEpoch }
    })
  }

  readonly controller: Step<Target | undefined> = Effect.map(this.#metadata, (metadata) =>
    metadata === undefined || metadata.controllerId < 0 ? undefined : { node: metadata.controllerId, epoch: -1 }
  )

  /** Asks one node until it names a coordinator. A new client asks its first broker, and an old one any that has not just failed. */
  coordinatorOf(key: string, keyType: number): Step<Target | undefined> {
    return Effect.gen({ self: this }, function* (this: PlainClient) {
      const reachable = this.#brokers.filter((id) => id !== this.#lastFailed)
      const node = this.isOld ? this.#random.pick(reachable) : this.#brokers[0]!
      while (true) {
        const found = yield* this.at(node, (one) =>
          one.requestIn(FindCoordinatorApi, this.isOld ? 2 : 3, { key, keyType })
        )
        if (found.errorCode === ErrorCode.NONE) return { node: found.nodeId, epoch: -1 }
        yield* Effect.sleep(BACKOFF_MS)
      }
    })
  }
}
