/** What a client knows about its cluster, and how it gets a current view although some brokers are silent or cut off. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Message.ts"
import {
  MetadataApi,
  type MetadataRequest,
  type MetadataResponse
} from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import * as Effect from "effect/Effect"
import type { BrokerPool } from "./BrokerPool.ts"
import { brokerError, type ClientError } from "./ClientError.ts"
import { type BrokerAddress, type KafkaClientOptions, keyOf } from "./ClientOptions.ts"
import type { Connection } from "./Connection.ts"
import { findCoordinator } from "./KnownCoordinators.ts"
import { type Placements, partitionIn, partitionsOf, type TopicMetadata } from "./Placements.ts"
import { KEEP_WAITING, type Role, type Verdict, verdictOn } from "./Silence.ts"

/** One broker's metadata. It is outdated if the broker has no controller, or names a leader that the client knows is deposed. */
interface View {
  readonly connection: Connection
  readonly response: MetadataResponse
  readonly isOutdated: boolean
}

export class KnownCluster {
  /** The brokers with the addresses at which this client connects to them. */
  brokers: ReadonlyMap<number, BrokerAddress> = new Map()
  /** The brokers with the addresses that they advertise. */
  listed: Placements["brokers"] = []
  controllerId = -1
  readonly topics = new Map<string, TopicMetadata>()
  readonly reach: (broker: BrokerAddress) => BrokerAddress
  readonly #pool: BrokerPool
  readonly #reuseBrokersMs: number
  #listedAtMicros = 0

  constructor(pool: BrokerPool, { reach = (broker) => broker, reuseBrokersMs = 0 }: KafkaClientOptions) {
    this.#pool = pool
    this.reach = reach
    this.#reuseBrokersMs = reuseBrokersMs
  }

  /** Whether the brokers and the controller are recent enough for the first attempt of a call. */
  get isRecent(): boolean {
    const mayReuse = this.#reuseBrokersMs > 0 && this.controllerId >= 0
    return mayReuse && runtime.micros() < this.#listedAtMicros + 1_000 * this.#reuseBrokersMs
  }

  refresh(request: Partially<MetadataRequest>): Effect.Effect<MetadataResponse, ClientError> {
    return Effect.map(this.#viewOf(request, []), ({ response }) => {
      this.#cache(response)
      return response
    })
  }

  /** Returns an outdated view only if no other broker has a current one at hand. */
  #viewOf(request: Partially<MetadataRequest>, except: ReadonlyArray<string>): Effect.Effect<View, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const ask = (connection: Connection) =>
        Effect.map(connection.request(MetadataApi, { ...request, includeReplicaCounts: true }), (response) => ({
          connection,
          response
        }))
      const { connection, response } = yield* this.#pool.onceAtAny(ask, except)
      if (response.errorCode !== ErrorCode.NONE) return yield* brokerError(response.errorCode, "Metadata")
      const isOutdated = response.controllerId < 0 || response.topics.some(this.#isBehindCache)
      const view = { connection, response, isOutdated }
      if (!isOutdated) return view
      this.#pool.endFirstContact()
      if (this.brokers.size === 0) this.#pool.order.list(response.brokers.map(this.reach))
      this.#pool.order.passOver(connection.address)
      const skipped = [...except, connection.address, ...this.#pool.order.late]
      if (this.#pool.order.next(skipped).length === 0) return view
      const other = yield* Effect.option(Effect.timeout(this.#viewOf(request, skipped), 2 * this.#pool.passOverMs))
      return other._tag === "Some" ? other.value : view
    })
  }

  readonly #isBehindCache = ({ name, topicId, partitions }: TopicMetadata): boolean => {
    const known = name === null ? undefined : this.topics.get(name)
    if (known?.topicId !== topicId) return false
    return partitions.some((one) => one.leaderEpoch < (partitionsOf(known).get(one.partitionIndex)?.leaderEpoch ?? -1))
  }

  #cache(response: MetadataResponse): void {
    this.brokers = new Map(response.brokers.map((broker) => [broker.nodeId, this.reach(broker)]))
    this.#pool.order.list([...this.brokers.values()])
    this.listed = response.brokers
    if (this.#reuseBrokersMs > 0) this.#listedAtMicros = runtime.micros()
    this.#pool.endFirstContact()
    this.controllerId = response.controllerId
    for (const topic of response.topics) {
      if (topic.name === null) continue
      if (topic.errorCode === ErrorCode.NONE) this.topics.set(topic.name, topic)
      else this.topics.delete(topic.name)
    }
  }

  /** Asks another broker whether the cluster has replaced a silent one. Without a current answer, it has not. */
  askAbout(address: string, roles: ReadonlyArray<Role>): Effect.Effect<Verdict> {
    return Effect.gen({ self: this }, function* () {
      const isReplaceable = this.#pool.order.wasListed(address) || roles.some(({ _tag }) => _tag !== "Any")
      if (!isReplaceable || this.#pool.order.next([address]).length === 0) return KEEP_WAITING
      const names = new Set(
        roles.flatMap((role) => (role._tag === "Leader" ? role.places() : [])).map(({ topic }) => topic)
      )
      const request = { topics: Array.from(names, (name) => ({ name })), allowAutoTopicCreation: false }
      const { connection, response, isOutdated } = yield* this.#viewOf(request, [address])
      if (isOutdated) return KEEP_WAITING
      this.#cache(response)
      const coordinators = new Map<Role, string>()
      for (const role of roles) {
        if (role._tag !== "Coordinator") continue
        const found = yield* Effect.result(findCoordinator(connection, role))
        if (found._tag === "Success") coordinators.set(role, keyOf(this.reach(found.success)))
      }
      const listed = new Map(response.brokers.map((broker) => [broker.nodeId, keyOf(this.reach(broker))]))
      return verdictOn(address, roles, {
        hasUnlisted: (one) => this.#pool.order.wasListed(one) && ![...listed.values()].includes(one),
        leaderOf: (place) => listed.get(partitionIn(response, place)?.leaderId ?? -1),
        coordinators
      })
      // The request to the silent broker reports its own timeout.
    }).pipe(Effect.orElseSucceed(() => KEEP_WAITING))
  }
}
