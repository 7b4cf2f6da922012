/**
 * A small Kafka client for any Kafka-compatible cluster. It discovers brokers and leaders, keeps one connection to each
 * broker, and retries after a leader change or a lost connection. `Silence.ts` has its rule for a silent broker.
 *
 * A caller that needs its own connection, such as a benchmark worker or a long-polling consumer, opens one with
 * `dedicated`. The client deliberately has no group membership and no transactions. It fetches metadata on demand,
 * never on a timer.
 */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { Destination } from "@chronik-effect/core/protocol/codec/Destination.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Message.ts"
import {
  MetadataApi,
  type MetadataRequest,
  type MetadataResponse
} from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { onGroup, onTopic, onTransaction } from "@chronik-effect/core/security/Denial.ts"
import { principalText } from "@chronik-effect/core/security/Principal.ts"
import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import { memoize } from "effect/Function"
import * as Scope from "effect/Scope"
import { BrokerOrder } from "./BrokerOrder.ts"
import { brokerError, ClientError, clientError, errorFor, lacksOf, notRetriable, withLacks } from "./ClientError.ts"
import {
  type Address,
  type BrokerAddress,
  type Caller,
  callerOf,
  type KafkaClientOptions,
  keyOf,
  parseBootstrap
} from "./ClientOptions.ts"
import { type Connection, type ConnectionOptions, connect } from "./Connection.ts"
import { type Failures, FirstContact } from "./FirstContact.ts"
import { retrying } from "./Retry.ts"
import { destinationOf, exchange, isMisdirected, type Read, type Request, resultOf, type SendOptions } from "./Send.ts"
import { SharedConnection } from "./SharedConnection.ts"
import {
  ASK_AGAIN_MS,
  asLeader,
  CurrentRole,
  inRole,
  KEEP_WAITING,
  type Led,
  type Role,
  SILENT_MS,
  type Verdict,
  verdictOn
} from "./Silence.ts"

export interface Responses<A> {
  readonly results: ReadonlyArray<A>
  readonly failures: ReadonlyArray<{ readonly nodeId: number; readonly error: ClientError }>
}

type Call<A> = (connection: Connection) => Effect.Effect<A, ClientError>

export type TopicMetadata = MetadataResponse["topics"][number]
export type PartitionMetadata = TopicMetadata["partitions"][number]
export type Placements = Pick<MetadataResponse, "brokers" | "topics">

/** One broker's metadata. It is outdated if the broker has no controller, or names a leader that the client knows is deposed. */
interface View {
  readonly connection: Connection
  readonly response: MetadataResponse
  readonly isOutdated: boolean
}

/** Many calls may share one response, so it is indexed only once. */
export const topicsOf = memoize(({ topics }: Placements) => new Map(topics.map((topic) => [topic.name, topic])))
const partitionsOf = memoize(
  ({ partitions }: TopicMetadata) => new Map(partitions.map((one) => [one.partitionIndex, one]))
)

export function partitionIn(metadata: Placements, { topic, partition }: Led): PartitionMetadata | undefined {
  const found = topicsOf(metadata).get(topic)
  return found && partitionsOf(found).get(partition)
}

const DEFAULT_TIMEOUT_MS = 30_000
const COORDINATORS_MAX = 1_024

/** Calls at a certain broker share their connection only with calls that have the same purpose. */
export const ConnectionPurpose: Context.Reference<string> = Context.Reference("chronik/client/ConnectionPurpose", {
  defaultValue: () => ""
})

export class KafkaClient {
  readonly timeoutMs: number
  readonly clientId: string
  readonly caller: Caller | undefined
  /** The principal that the broker's ACLs apply to, if the client knows it. */
  principal: string | undefined
  private readonly bootstrap: ReadonlyArray<{ host: string; port: number }>
  private readonly waitForBroker: boolean
  private readonly passOverMs: number
  private readonly leaveOutAfterMs: number | undefined
  private readonly reuseBrokersMs: number
  private readonly order: BrokerOrder
  /** Returns the address at which this client connects to a broker. */
  readonly reach: (broker: BrokerAddress) => BrokerAddress
  private readonly onWaiting: ((error: ClientError) => void) | undefined
  private readonly transport: Pick<ConnectionOptions, "login" | "tls" | "connect" | "passesPrivateCalls">
  /** Closes with the client. */
  readonly scope: Scope.Scope
  private readonly connections = new Map<string, SharedConnection>()
  private hasConnected = false
  /** Undefined once the client has metadata, and for a caller's own transport. */
  private firstContact: FirstContact | undefined
  private brokers = new Map<number, BrokerAddress>()
  /** The brokers with the addresses that they advertise. */
  private listed: Placements["brokers"] = []
  private controllerId = -1
  private listedAtMicros = 0
  private notified = false
  /** The address of the broker that got the last call that any broker can serve. */
  private lastAsked: string | undefined
  private readonly coordinators = new Map<string, BrokerAddress>()
  private readonly topics = new Map<string, TopicMetadata>()

  constructor(
    options: KafkaClientOptions,
    bootstrap: ReadonlyArray<{ host: string; port: number }>,
    scope: Scope.Scope
  ) {
    this.timeoutMs = options.timeoutMs ?? DEFAULT_TIMEOUT_MS
    this.clientId = options.clientId ?? "chronik-effect"
    const given = options.login
    const onNoSasl = (address: string): void => {
      const caller = callerOf({ ...options, login: undefined })
      this.principal = caller && principalText(caller.principal)
      given?.onNoSasl?.(address)
    }
    const login = given?.onNoSasl === undefined ? given : { ...given, onNoSasl }
    this.caller = options.caller ?? callerOf({ ...options, login })
    this.bootstrap = bootstrap
    this.principal = this.caller && principalText(this.caller.principal)
    this.transport = { login, tls: options.tls, connect: options.connect, passesPrivateCalls: new Map() }
    this.firstContact = options.connect === undefined ? new FirstContact(options, bootstrap) : undefined
    this.waitForBroker = options.waitForBroker ?? false
    this.passOverMs = options.passOverMs ?? SILENT_MS
    this.leaveOutAfterMs = options.leaveOutAfterMs
    this.reuseBrokersMs = options.reuseBrokersMs ?? 0
    this.order = new BrokerOrder(bootstrap, (address) => this.shared(address).silentMs >= this.passOverMs / 4)
    this.reach = options.reach ?? ((broker) => broker)
    this.onWaiting = (error) => {
      if (this.notified) return
      this.notified = true
      options.onWaiting?.(error)
    }
    this.scope = scope
  }

  retry<A>(attempt: (tries: number) => Effect.Effect<A, ClientError>): Effect.Effect<A, ClientError> {
    const next = (tries: number) => {
      if (tries > 0) this.askAnother()
      return attempt(tries)
    }
    return Effect.mapError(retrying(this.timeoutMs, next, this.onWaiting), (error) => {
      // If one attempt has used up the time, the caller's next call must not go to the same broker.
      if (error.retriable) this.askAnother()
      return this.withPrincipal(error)
    })
  }

  /** Turns to another broker for metadata and coordinators. One that is cut off still responds, but with stale ones. */
  askAnother(): void {
    if (this.lastAsked !== undefined) this.order.passOver(this.lastAsked)
  }

  /** Makes a denial name this client's principal. */
  protected readonly withPrincipal = (error: ClientError): ClientError =>
    withLacks(error, this.principal, lacksOf(error))

  /**
   * Returns a shared connection to a broker's advertised address. An unreachable advertised address is the most common
   * setup mistake, so the error explains it.
   */
  advertised(broker: BrokerAddress): Effect.Effect<Connection, ClientError> {
    const connection = ConnectionPurpose.use((purpose) => {
      const shared = this.shared(broker, purpose)
      return shared.ready === undefined ? this.unlessReplaced(broker, shared.get()) : Effect.succeed(shared.ready)
    })
    return Effect.mapError(connection, (error) =>
      // Keep the original error if the advertised address is not the cause: the caller supplied its own transport
      // (`connect`), or the address is also in the bootstrap list.
      error.kind !== "connect" ||
      error.reason._tag !== "connect-failed" ||
      this.transport.connect !== undefined ||
      this.bootstrap.some(({ host, port }) => host === broker.host && port === broker.port)
        ? error
        : errorFor({ ...error.reason, _tag: "advertised-unreachable" }).with({ cluster: error.cluster })
    )
  }

  /** Opens a dedicated connection, which is closed with the caller's scope. */
  dedicated(
    address: { readonly host: string; readonly port: number },
    options: Pick<ConnectionOptions, "reuseFrames" | "onNegotiated"> = {}
  ): Effect.Effect<Connection, ClientError, Scope.Scope> {
    const { host, port } = address
    const { clientId, timeoutMs } = this
    const askAbout = (roles: ReadonlyArray<Role>) => this.askAbout(keyOf(address), roles)
    const opening = connect({ host, port, clientId, timeoutMs, askAbout, ...this.transport, ...options })
    return this.unlessReplaced(address, opening)
  }

  /** Applies the rule for a silent broker to an attempt to connect. */
  private unlessReplaced<R>(
    broker: Address,
    opening: Effect.Effect<Connection, ClientError, R>
  ): Effect.Effect<Connection, ClientError, R> {
    return CurrentRole.use((role) => {
      const address = keyOf(broker)
      const replaced: Effect.Effect<never, ClientError> = Effect.flatMap(
        this.askAbout(address, role?.address === address ? [role] : []),
        (verdict) =>
          verdict._tag === "Unlisted" || verdict.lost.length > 0
            ? errorFor({ _tag: "broker-timeout", address })
            : Effect.delay(replaced, ASK_AGAIN_MS)
      )
      return Effect.raceFirst(opening, Effect.delay(replaced, SILENT_MS))
    })
  }

  /** Asks another broker whether the cluster has replaced a silent one. Without a current answer, it has not. */
  private askAbout(address: string, roles: ReadonlyArray<Role>): Effect.Effect<Verdict> {
    return Effect.gen({ self: this }, function* () {
      const isReplaceable = this.order.wasListed(address) || roles.some(({ _tag }) => _tag !== "Any")
      if (!isReplaceable || this.order.next([address]).length === 0) return KEEP_WAITING
      const names = new Set(
        roles.flatMap((role) => (role._tag === "Leader" ? role.places() : [])).map(({ topic }) => topic)
      )
      const request = { topics: Array.from(names, (name) => ({ name })), allowAutoTopicCreation: false }
      const { connection, response, isOutdated } = yield* this.viewOf(request, [address])
      if (isOutdated) return KEEP_WAITING
      this.cache(response)
      const coordinators = new Map<Role, string>()
      for (const role of roles) {
        if (role._tag !== "Coordinator") continue
        const found = yield* Effect.result(findCoordinator(connection, role.key, role.of))
        if (found._tag === "Success") coordinators.set(role, keyOf(this.reach(found.success)))
      }
      const listed = new Map(response.brokers.map((broker) => [broker.nodeId, keyOf(this.reach(broker))]))
      return verdictOn(address, roles, {
        hasUnlisted: (one) => this.order.wasListed(one) && ![...listed.values()].includes(one),
        leaderOf: (place) => listed.get(partitionIn(response, place)?.leaderId ?? -1),
        coordinators
      })
      // The request to the silent broker reports its own timeout.
    }).pipe(Effect.orElseSucceed(() => KEEP_WAITING))
  }

  private shared(address: Address, purpose = ""): SharedConnection {
    const key = `${keyOf(address)} ${purpose}`
    const shared =
      this.connections.get(key) ??
      new SharedConnection((negotiated) => this.openShared(address, negotiated), this.scope)
    this.connections.set(key, shared)
    return shared
  }

  private openShared(
    address: Address,
    negotiated: (connection: Connection) => void
  ): Effect.Effect<Connection, ClientError, Scope.Scope> {
    const onNegotiated = (connection: Connection): void => {
      this.firstContact?.onNegotiated()
      negotiated(connection)
    }
    return this.dedicated(address, { onNegotiated }).pipe(
      Effect.tap((connection) => this.firstContact?.checkLogin(connection) ?? Effect.void),
      Effect.tap(() =>
        Effect.sync(() => {
          this.hasConnected = true
        })
      ),
      // The connection serves other callers too.
      Effect.provideService(CurrentRole, undefined)
    )
  }

  /**
   * A connection to any broker that responds, in the order of `BrokerOrder`. The error is not retriable if no broker has
   * ever responded.
   */
  readonly any: Effect.Effect<Connection, ClientError> = this.anyBut([])

  private anyBut(except: ReadonlyArray<string>): Effect.Effect<Connection, ClientError> {
    return Effect.suspend(() => {
      const failures: Failures = new Map()
      const attempt = Effect.map(this.tryEach(this.order.next(except), failures), (connection) => {
        this.lastAsked = connection.address
        return connection
      })
      return Effect.mapError(this.firstContact?.explain(attempt, failures) ?? attempt, (error) =>
        // If the client has never connected, the address is probably wrong, and retrying does not help.
        this.waitForBroker || (this.hasConnected && error.reason._tag !== "login-required")
          ? error
          : notRetriable(error)
      )
    })
  }

  /** Moves on if an address fails or is silent. A silent one can still be the first to respond. */
  private tryEach(
    [address, ...rest]: ReadonlyArray<Address>,
    failures: Failures
  ): Effect.Effect<Connection, ClientError> {
    return Effect.gen({ self: this }, function* () {
      if (address === undefined) return yield* clientError("connect", "There is no broker to connect to.")
      const shared = this.shared(address)
      if (shared.ready !== undefined) return shared.ready
      const attempt = Effect.tapError(shared.get(), (error) => Effect.sync(() => failures.set(keyOf(address), error)))
      if (rest.length === 0) return yield* attempt
      const first = yield* Effect.raceFirst(
        Effect.result(attempt),
        Effect.as(shared.silentFor(this.passOverMs), undefined)
      )
      if (first?._tag === "Success") return first.success
      // A token callback that has failed would fail for the other brokers too.
      if (first?.failure.kind === "login" && first.failure.retriable) return yield* first.failure
      this.order.passOver(keyOf(address))
      const others = this.tryEach(rest, failures)
      if (first !== undefined) return yield* others
      // The silent broker would reject the same credentials.
      const orRejection = Effect.catchIf(others, ({ kind }: ClientError) => kind === "login", Effect.succeed)
      const found = yield* Effect.race(attempt, orRejection)
      return found instanceof ClientError ? yield* found : found
    })
  }

  /** If a SASL listener may have closed the connection of a call, the next connection finds that out. */
  private explainingClose<A>(call: Effect.Effect<A, ClientError>): Effect.Effect<A, ClientError> {
    return Effect.catch(call, (error) =>
      this.firstContact?.suspectsLoginAfter(error)
        ? Effect.flatMap(Effect.result(this.any), (again) =>
            again._tag === "Failure" && again.failure.kind === "login" ? again.failure : error
          )
        : error
    )
  }

  /** Runs a read once at `any`. While that broker is silent, it also runs at the next one, and the first response counts. */
  private onceAtAny<A>(call: Call<A>, except: ReadonlyArray<string> = []): Effect.Effect<A, ClientError> {
    return Effect.flatMap(this.anyBut(except), (connection) => {
      const role: Role = { _tag: "Any", address: connection.address, isSecond: except.length > 0 }
      const asked = [...except, connection.address]
      const own = this.explainingClose(inRole(role, call(connection)))
      if (this.order.next(asked).length === 0) return own
      const elsewhere: Effect.Effect<A, ClientError> = Effect.flatMap(Effect.sleep(this.passOverMs / 4), () => {
        // A call that waits for something else, such as a call inside it, may not be a read.
        if (connection.silentMs < this.passOverMs || !connection.roles.includes(role)) return elsewhere
        this.order.passOver(connection.address)
        return Effect.catch(this.onceAtAny(call, asked), (error) => {
          if (error.kind === "broker") return error
          return error.retriable ? Effect.delay(elsewhere, ASK_AGAIN_MS) : Effect.never
        })
      })
      return Effect.raceFirst(own, elsewhere)
    })
  }

  /**
   * Fetches and caches the metadata of the named topics, or of all topics for null. Per-topic errors are in the
   * response.
   */
  metadata(
    names: ReadonlyArray<string> | null,
    allowAutoTopicCreation = false,
    createsJobTopics = false
  ): Effect.Effect<MetadataResponse, ClientError> {
    const topics = names === null ? null : names.map((name) => ({ name }))
    return Effect.map(this.viewOf({ topics, allowAutoTopicCreation, createsJobTopics }, []), ({ response }) => {
      this.cache(response)
      return response
    })
  }

  /** Returns an outdated view only if no other broker has a current one at hand. */
  private viewOf(request: Partially<MetadataRequest>, except: ReadonlyArray<string>): Effect.Effect<View, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const ask = (connection: Connection) =>
        Effect.map(connection.request(MetadataApi, { ...request, includeReplicaCounts: true }), (response) => ({
          connection,
          response
        }))
      const { connection, response } = yield* this.onceAtAny(ask, except)
      if (response.errorCode !== ErrorCode.NONE) return yield* brokerError(response.errorCode, "Metadata")
      const isOutdated = response.controllerId < 0 || response.topics.some(this.isBehindCache)
      const view = { connection, response, isOutdated }
      if (!isOutdated) return view
      this.firstContact = undefined
      if (this.brokers.size === 0) this.order.list(response.brokers.map(this.reach))
      this.order.passOver(connection.address)
      const skipped = [...except, connection.address, ...this.order.late]
      if (this.order.next(skipped).length === 0) return view
      const other = yield* Effect.option(Effect.timeout(this.viewOf(request, skipped), 2 * this.passOverMs))
      return other._tag === "Some" ? other.value : view
    })
  }

  private readonly isBehindCache = ({ name, topicId, partitions }: TopicMetadata): boolean => {
    const known = name === null ? undefined : this.topics.get(name)
    if (known?.topicId !== topicId) return false
    return partitions.some((one) => one.leaderEpoch < (partitionsOf(known).get(one.partitionIndex)?.leaderEpoch ?? -1))
  }

  private cache(response: MetadataResponse): void {
    this.brokers = new Map(response.brokers.map((broker) => [broker.nodeId, this.reach(broker)]))
    this.order.list([...this.brokers.values()])
    this.listed = response.brokers
    if (this.reuseBrokersMs > 0) this.listedAtMicros = runtime.micros()
    this.firstContact = undefined
    this.controllerId = response.controllerId
    for (const topic of response.topics) {
      if (topic.name === null) continue
      if (topic.errorCode === ErrorCode.NONE) this.topics.set(topic.name, topic)
      else this.topics.delete(topic.name)
    }
  }

  /** Updates the brokers and the controller, unless this is a first attempt and the last response is recent enough. */
  private findBrokers(tries: number): Effect.Effect<unknown, ClientError> {
    const mayReuse = tries === 0 && this.reuseBrokersMs > 0 && this.controllerId >= 0
    return mayReuse && runtime.micros() < this.listedAtMicros + 1_000 * this.reuseBrokersMs
      ? Effect.void
      : this.metadata([])
  }

  /** Returns a topic's id in the cache, which is the one that requests use. */
  cachedIdOf(name: string): string | undefined {
    return this.topics.get(name)?.topicId
  }

  /** Returns the cached metadata of these topics, unless one of them is missing. */
  cachedPlacements(names: ReadonlyArray<string>): Placements | undefined {
    const topics = names.flatMap((name) => this.topics.get(name) ?? [])
    return topics.length === names.length ? { brokers: this.listed, topics } : undefined
  }

  /** Returns one topic's metadata, from the cache unless `fresh`. Its partitions may have no leader. */
  placement(name: string, fresh = false): Effect.Effect<TopicMetadata, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const known = this.topics.get(name)
      if (known !== undefined && !fresh) return known
      const response = yield* this.metadata([name])
      const topic = response.topics.find((found) => found.name === name)
      if (topic === undefined) return yield* brokerError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `Topic ${name}`)
      if (topic.errorCode !== ErrorCode.NONE)
        return yield* brokerError(topic.errorCode, `Topic ${name}`, null, [onTopic("DESCRIBE", name)])
      return topic
    })
  }

  /** Like `placement`, but a partition without a leader is a retriable error. */
  topic(name: string, fresh = false): Effect.Effect<TopicMetadata, ClientError> {
    return Effect.flatMap(this.placement(name, fresh), (topic) => {
      const leaderless = topic.partitions.find((partition) => partition.leaderId < 0)
      if (leaderless === undefined) return Effect.succeed(topic)
      this.topics.delete(name)
      return Effect.fail(noLeader(name, leaderless))
    })
  }

  /** Returns the address of a partition's leader. */
  leaderAddress(name: string, partition: number, fresh = false): Effect.Effect<BrokerAddress, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const topic = yield* this.placement(name, fresh)
      // Some brokers list the partitions in another order.
      const likely = topic.partitions[partition]
      const found =
        likely?.partitionIndex === partition
          ? likely
          : topic.partitions.find((candidate) => candidate.partitionIndex === partition)
      if (found === undefined) {
        return yield* brokerError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `Partition ${partition} of ${name}`)
      }
      const broker = this.brokers.get(found.leaderId)
      return broker ?? (yield* noLeader(name, found))
    })
  }

  /**
   * Sends a request to where its API says that it goes, and retries after a retriable error. `read` is part of each
   * attempt. It returns the result, a `ClientError`, or an effect of either.
   */
  send<Req, Res, Result = Res>(
    api: Api<Req, Res>,
    request: Request<NoInfer<Req>>,
    read?: (response: Res, connection: Connection) => Result,
    options: SendOptions = {}
  ): Effect.Effect<Read<Result>, ClientError> {
    const call = (connection: Connection) => exchange(connection, api, request, options)
    const finish = (response: Res, connection: Connection) =>
      resultOf((read === undefined ? response : read(response, connection)) as Result)
    const whole = (connection: Connection) =>
      Effect.flatMap(call(connection), (response) => finish(response, connection))
    const to = options.to ?? destinationOf(api, request)
    if (to._tag === "Any" && api.changesState) return this.changeAtAny(whole)
    if (to._tag !== "Coordinator") return this.at(to, whole)
    const name = `${to.of} ${to.key}`
    const forget = Effect.sync(() => void this.coordinators.delete(name))
    return this.retry(() =>
      Effect.gen({ self: this }, function* () {
        let broker = this.coordinators.get(name)
        if (broker === undefined) {
          broker = this.reach(yield* this.onceAtAny((connection) => findCoordinator(connection, to.key, to.of)))
          if (this.coordinators.size >= COORDINATORS_MAX) this.coordinators.clear()
          this.coordinators.set(name, broker)
        }
        const role: Role = { ...to, address: keyOf(broker) }
        const connection = yield* inRole(role, this.advertised(broker))
        const response = yield* inRole(role, call(connection))
        if (isMisdirected(response)) yield* forget
        return yield* finish(response, connection)
      }).pipe(Effect.onError(() => forget))
    )
  }

  /** Like `send`, for a call that needs the connection: for several requests to one broker, or to see what it offers. */
  at<A>(to: Destination, call: Call<A>): Effect.Effect<A, ClientError> {
    switch (to._tag) {
      case "Any":
        return this.atAny(call)
      case "Controller":
        return this.atController(call)
      case "Coordinator":
        return this.atCoordinator(to.key, call, to.of)
      case "Broker":
        return this.atBroker(to.nodeId, call)
    }
  }

  /** Runs a call at a partition's leader. After a retriable error, it retries with fresh metadata while `isWanted`. */
  atLeader<A>(
    name: string,
    partition: number,
    call: (connection: Connection) => Effect.Effect<A, ClientError>,
    isWanted: () => boolean = () => true
  ): Effect.Effect<A, ClientError> {
    return this.retry((tries) =>
      this.leaderAddress(name, partition, tries > 0).pipe(
        Effect.flatMap((leader) =>
          inRole(asLeader(keyOf(leader), [{ topic: name, partition }]), Effect.flatMap(this.advertised(leader), call))
        ),
        Effect.mapError((error) => (isWanted() ? error : notRetriable(error)))
      )
    )
  }

  /** Runs a call at the controller, or at any broker if the cluster reports none or the controller is silent. */
  atController<A>(call: (connection: Connection) => Effect.Effect<A, ClientError>): Effect.Effect<A, ClientError> {
    return this.retry((tries) =>
      Effect.gen({ self: this }, function* () {
        yield* this.findBrokers(tries)
        const broker = this.brokers.get(this.controllerId)
        const isRead = this.leaveOutAfterMs !== undefined
        if (broker === undefined) return yield* isRead ? this.onceAtAny(call) : Effect.flatMap(this.any, call)
        return yield* Effect.catch(this.unlessSilent(broker, call), (error) =>
          isRead && error.retriable ? this.onceAtAny(call) : Effect.fail(error)
        )
      })
    )
  }

  /**
   * Runs a call at the coordinator of a group or a transactional id. After a retriable error, it looks up the
   * coordinator again.
   */
  atCoordinator<A>(
    key: string,
    call: (connection: Connection) => Effect.Effect<A, ClientError>,
    of: "group" | "transaction" = "group"
  ): Effect.Effect<A, ClientError> {
    return this.retry(() =>
      Effect.flatMap(
        this.onceAtAny((connection) => findCoordinator(connection, key, of)),
        (found) => {
          const broker = this.reach(found)
          const role: Role = { _tag: "Coordinator", address: keyOf(broker), key, of }
          return inRole(role, Effect.flatMap(this.advertised(broker), call))
        }
      )
    )
  }

  /** The id of a broker that has just responded, or else of the first one. */
  anyNodeId(): Effect.Effect<number, ClientError> {
    return this.retry(() =>
      Effect.map(Effect.andThen(this.metadata([]), this.onceAtAny(Effect.succeed)), ({ address }) => {
        const brokers = [...this.brokers.values()]
        return (brokers.find((broker) => keyOf(broker) === address) ?? brokers[0])?.nodeId ?? 0
      })
    )
  }

  /** Runs a call at the broker with this id. */
  atBroker<A>(
    nodeId: number,
    call: (connection: Connection) => Effect.Effect<A, ClientError>
  ): Effect.Effect<A, ClientError> {
    return this.retry((tries) =>
      Effect.gen({ self: this }, function* () {
        yield* this.findBrokers(tries)
        const broker = this.brokers.get(nodeId)
        if (broker === undefined) {
          const nodes = [...this.brokers.keys()].sort((a, b) => a - b)
          return yield* errorFor({ _tag: "broker-not-found", node: nodeId, nodes })
        }
        return yield* Effect.flatMap(this.advertised(broker), call)
      })
    )
  }

  /** Runs a call at each broker of the cluster, sequentially. If `check` finds a retriable error, all are asked again. */
  atEach<A>(
    call: Call<A>,
    check: (results: ReadonlyArray<A>) => ClientError | undefined = () => undefined
  ): Effect.Effect<ReadonlyArray<A>, ClientError> {
    return this.retry((tries) =>
      Effect.gen({ self: this }, function* () {
        yield* this.findBrokers(tries)
        const results = yield* Effect.forEach([...this.brokers.values()], (broker) =>
          Effect.flatMap(this.advertised(broker), call)
        )
        return yield* check(results) ?? Effect.succeed(results)
      })
    )
  }

  /** Runs a call once at a broker. With `leaveOutAfterMs`, it fails once that broker is silent, unless it is the only one. */
  unlessSilent<A>(broker: BrokerAddress, call: Call<A>): Effect.Effect<A, ClientError> {
    return ConnectionPurpose.use((purpose) => {
      const { leaveOutAfterMs } = this
      const work = Effect.flatMap(this.advertised(broker), call)
      if (leaveOutAfterMs === undefined || this.brokers.size < 2) return work
      const shared = this.shared(broker, purpose)
      const error = errorFor({ _tag: "broker-timeout", address: keyOf(broker) })
      // Later calls fail at once, until an attempt to connect finds that the broker is back.
      const silence = Effect.andThen(shared.silentFor(leaveOutAfterMs), Effect.fail(error))
      return Effect.andThen(shared.start, Effect.raceFirst(silence, work))
    })
  }

  /** Completes once a broker is silent on the connection that calls without a purpose share. */
  untilSilent(broker: BrokerAddress): Effect.Effect<void> {
    return this.shared(broker).silentFor(SILENT_MS)
  }

  /** Runs a call once at all brokers concurrently. A silent broker and a retriable error affect no other result. */
  atResponding<A>(call: Call<A>): Effect.Effect<Responses<A>, ClientError> {
    return Effect.gen({ self: this }, function* () {
      yield* this.retry(() => this.metadata([]))
      const results: Array<A> = []
      const failures: Array<Responses<A>["failures"][number]> = []
      const ask = (broker: BrokerAddress) =>
        this.unlessSilent(broker, call).pipe(
          Effect.map((result) => results.push(result)),
          Effect.catch((error) =>
            error.retriable ? Effect.sync(() => failures.push({ nodeId: broker.nodeId, error })) : Effect.fail(error)
          )
        )
      yield* Effect.forEach([...this.brokers.values()], ask, { concurrency: "unbounded", discard: true })
      return { results, failures }
    })
  }

  /** Runs a call at any broker. What it sends on its connection must be a read, because two brokers may get it. */
  atAny<A>(call: (connection: Connection) => Effect.Effect<A, ClientError>): Effect.Effect<A, ClientError> {
    return this.retry(() => this.onceAtAny(call))
  }

  /** Runs a change at any broker, and at one at a time. */
  changeAtAny<A>(call: Call<A>): Effect.Effect<A, ClientError> {
    return this.retry(() => Effect.flatMap(this.any, (connection) => this.explainingClose(call(connection))))
  }
}

export const noLeader = (topic: string, { partitionIndex, replicaNodes }: PartitionMetadata): ClientError =>
  brokerError(
    ErrorCode.LEADER_NOT_AVAILABLE,
    `Partition ${partitionIndex} of ${topic}`,
    `none of its replicas (on ${replicaNodes.join(", ")}) is the leader; "cluster status" shows which nodes ` +
      "are down"
  )

/**
 * Finds the coordinator of a group or a transactional id. Versions 0 to 3 of the request have one key, later versions a
 * list.
 */
const findCoordinator = Effect.fnUntraced(function* (
  connection: Connection,
  key: string,
  of: "group" | "transaction"
): Effect.fn.Return<BrokerAddress, ClientError> {
  const version = connection.versionOf(FindCoordinatorApi)
  if (typeof version !== "number") return yield* version
  const many = version >= 4
  const keyType = of === "group" ? 0 : 1
  const request = many ? { keyType, coordinatorKeys: [key] } : { keyType, key }
  const response = yield* connection.requestIn(FindCoordinatorApi, version, request)
  const found = many ? response.coordinators[0] : response
  const code = found?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
  if (found === undefined || code !== ErrorCode.NONE) {
    return yield* brokerError(code, `Finding the coordinator of ${of} ${key}`, found?.errorMessage, [
      onGroup("DESCRIBE", key),
      onTransaction("DESCRIBE", key)
    ])
  }
  return found
})

/** Creates a client whose connections close with the scope. It connects on the first call. */
export const makeKafkaClient = Effect.fnUntraced(function* (
  options: KafkaClientOptions
): Effect.fn.Return<KafkaClient, ClientError, Scope.Scope> {
  const bootstrap = parseBootstrap(options.bootstrap)
  if (bootstrap === undefined) {
    return yield* clientError(
      "connect",
      `"${options.bootstrap}" is not a list of brokers. Use host:port, with commas between brokers.`
    )
  }
  const scope = yield* Effect.acquireRelease(Scope.make(), (owned) => Scope.close(owned, Exit.void))
  return new KafkaClient(options, bootstrap, scope)
})
