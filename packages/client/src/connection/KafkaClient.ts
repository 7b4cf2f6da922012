/**
 * A small Kafka client for any Kafka-compatible cluster. `send` takes a request to the broker that its API names, and
 * retries after a change of roles or a lost connection. `Leaders.ts` does that for lists of partitions, and `Silence.ts`
 * has the rule for a silent broker.
 *
 * A caller that needs its own connection, such as a benchmark worker or a long-polling consumer, opens one with
 * `dedicated`. The client deliberately has no group membership and no transactions. It fetches metadata on demand,
 * never on a timer.
 */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { Destination } from "@chronik-effect/core/protocol/codec/Destination.ts"
import type { MetadataResponse } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { onTopic } from "@chronik-effect/core/security/Denial.ts"
import { principalText } from "@chronik-effect/core/security/Principal.ts"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Scope from "effect/Scope"
import { BrokerPool, type Call } from "./BrokerPool.ts"
import { brokerError, type ClientError, clientError, errorFor, lacksOf, withLacks } from "./ClientError.ts"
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
import { KnownCluster } from "./KnownCluster.ts"
import { type CoordinatorKey, findCoordinator, isMisdirected, KnownCoordinators } from "./KnownCoordinators.ts"
import { noLeader, type Placements, type TopicMetadata } from "./Placements.ts"
import { retrying } from "./Retry.ts"
import { destinationOf, exchange, type Read, type Request, resultOf, type SendOptions } from "./Send.ts"
import { ASK_AGAIN_MS, CurrentRole, inRole, type Role, SILENT_MS } from "./Silence.ts"

export {
  noLeader,
  type PartitionMetadata,
  type Placements,
  partitionIn,
  type TopicMetadata,
  topicsOf
} from "./Placements.ts"

export interface Responses<A> {
  readonly results: ReadonlyArray<A>
  readonly failures: ReadonlyArray<{ readonly nodeId: number; readonly error: ClientError }>
}

const DEFAULT_TIMEOUT_MS = 30_000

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
  /** Returns the address at which this client connects to a broker. */
  readonly reach: (broker: BrokerAddress) => BrokerAddress
  /** Closes with the client. */
  readonly scope: Scope.Scope
  /** A connection to any broker that responds. The error is not retriable if no broker has ever responded. */
  readonly any: Effect.Effect<Connection, ClientError>
  /** Tells the user, once, that a call keeps failing. */
  readonly onWaiting: ((error: ClientError) => void) | undefined
  private readonly bootstrap: ReadonlyArray<Address>
  private readonly leaveOutAfterMs: number | undefined
  private readonly transport: Pick<ConnectionOptions, "login" | "tls" | "connect" | "passesPrivateCalls">
  private readonly pool: BrokerPool
  private readonly cluster: KnownCluster
  private readonly coordinators = new KnownCoordinators()
  private notified = false

  constructor(options: KafkaClientOptions, bootstrap: ReadonlyArray<Address>, scope: Scope.Scope) {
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
    this.leaveOutAfterMs = options.leaveOutAfterMs
    this.pool = new BrokerPool(options, bootstrap, scope, (address, how) => this.dedicated(address, how))
    this.cluster = new KnownCluster(this.pool, options)
    this.any = this.pool.any
    this.reach = this.cluster.reach
    this.onWaiting = (error) => {
      if (this.notified) return
      this.notified = true
      options.onWaiting?.(error)
    }
    this.scope = scope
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
    const to = options.to ?? destinationOf(api, request)
    const call: Call<Read<Result>> = (connection) =>
      Effect.flatMap(exchange(connection, api, request, options), (response) => {
        if (to._tag === "Coordinator" && isMisdirected(response)) this.coordinators.forget(to)
        return resultOf((read === undefined ? response : read(response, connection)) as Result)
      })
    if (to._tag !== "Coordinator") return this.at(to, call)
    return this.retry(() => this.onceAtCoordinator(to, call, this.coordinators.get(to)))
  }

  /**
   * Like `send`, for a call that needs the connection: for several requests to one broker, or to see what it offers. It
   * looks up a coordinator each time, because it does not see the responses.
   */
  at<A>(to: Destination, call: Call<A>): Effect.Effect<A, ClientError> {
    return this.retry((tries) => {
      switch (to._tag) {
        case "Any":
          return this.pool.onceAtAny(call)
        case "Controller":
          return Effect.flatMap(this.findBrokers(tries), () => this.onceAtController(call))
        case "Coordinator":
          return this.onceAtCoordinator(to, call)
        case "Broker":
          return Effect.flatMap(this.findBrokers(tries), () => this.onceAtBroker(to.nodeId, call))
      }
    })
  }

  /** Any broker stands in if the cluster reports no controller, and with `leaveOutAfterMs` also for one that fails. */
  private onceAtController<A>(call: Call<A>): Effect.Effect<A, ClientError> {
    const broker = this.cluster.brokers.get(this.cluster.controllerId)
    const leavesOut = this.leaveOutAfterMs !== undefined
    if (broker === undefined) return leavesOut ? this.pool.onceAtAny(call) : Effect.flatMap(this.any, call)
    return Effect.catch(this.unlessSilent(broker, call), (error) =>
      leavesOut && error.retriable ? this.pool.onceAtAny(call) : Effect.fail(error)
    )
  }

  private onceAtCoordinator<A>(
    to: CoordinatorKey,
    call: Call<A>,
    known?: BrokerAddress
  ): Effect.Effect<A, ClientError> {
    const ask = (broker: BrokerAddress) => {
      const role: Role = { _tag: "Coordinator", address: keyOf(broker), key: to.key, of: to.of }
      return Effect.onError(inRole(role, Effect.flatMap(this.advertised(broker), call)), () =>
        Effect.sync(() => this.coordinators.forget(to))
      )
    }
    if (known !== undefined) return ask(known)
    return Effect.flatMap(
      this.pool.onceAtAny((connection) => findCoordinator(connection, to)),
      (found) => ask(this.coordinators.remember(to, this.reach(found)))
    )
  }

  private onceAtBroker<A>(nodeId: number, call: Call<A>): Effect.Effect<A, ClientError> {
    const { brokers } = this.cluster
    const broker = brokers.get(nodeId)
    if (broker !== undefined) return Effect.flatMap(this.advertised(broker), call)
    return errorFor({ _tag: "broker-not-found", node: nodeId, nodes: [...brokers.keys()].sort((a, b) => a - b) })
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
    this.pool.askAnother()
  }

  /** Adds what `retry` adds to an error, for a caller that retries by itself. */
  annotate(error: ClientError): ClientError {
    return this.withPrincipal(error)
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
      const shared = this.pool.shared(broker, purpose)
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
    address: Address,
    options: Pick<ConnectionOptions, "reuseFrames" | "onNegotiated"> = {}
  ): Effect.Effect<Connection, ClientError, Scope.Scope> {
    const { host, port } = address
    const { clientId, timeoutMs } = this
    const askAbout = (roles: ReadonlyArray<Role>) => this.cluster.askAbout(keyOf(address), roles)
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
        this.cluster.askAbout(address, role?.address === address ? [role] : []),
        (verdict) =>
          verdict._tag === "Unlisted" || verdict.lost.length > 0
            ? errorFor({ _tag: "broker-timeout", address })
            : Effect.delay(replaced, ASK_AGAIN_MS)
      )
      return Effect.raceFirst(opening, Effect.delay(replaced, SILENT_MS))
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
    return this.cluster.refresh({ topics, allowAutoTopicCreation, createsJobTopics })
  }

  private findBrokers(tries: number): Effect.Effect<unknown, ClientError> {
    return tries === 0 && this.cluster.isRecent ? Effect.void : this.metadata([])
  }

  /** Returns a topic's id in the cache, which is the one that requests use. */
  cachedIdOf(name: string): string | undefined {
    return this.cluster.topics.get(name)?.topicId
  }

  /** Returns the cached metadata of these topics, unless one of them is missing. */
  cachedPlacements(names: ReadonlyArray<string>): Placements | undefined {
    const topics = names.flatMap((name) => this.cluster.topics.get(name) ?? [])
    return topics.length === names.length ? { brokers: this.cluster.listed, topics } : undefined
  }

  /** Returns one topic's metadata, from the cache unless `fresh`. Its partitions may have no leader. */
  placement(name: string, fresh = false): Effect.Effect<TopicMetadata, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const known = this.cluster.topics.get(name)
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
      this.cluster.topics.delete(name)
      return Effect.fail(noLeader(name, leaderless))
    })
  }

  /** The id of a broker that has just responded, or else of the first one. */
  anyNodeId(): Effect.Effect<number, ClientError> {
    return this.retry(() =>
      Effect.map(Effect.andThen(this.metadata([]), this.pool.onceAtAny(Effect.succeed)), ({ address }) => {
        const brokers = [...this.cluster.brokers.values()]
        return (brokers.find((broker) => keyOf(broker) === address) ?? brokers[0])?.nodeId ?? 0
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
        const results = yield* Effect.forEach([...this.cluster.brokers.values()], (broker) =>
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
      if (leaveOutAfterMs === undefined || this.cluster.brokers.size < 2) return work
      const shared = this.pool.shared(broker, purpose)
      const error = errorFor({ _tag: "broker-timeout", address: keyOf(broker) })
      // Later calls fail at once, until an attempt to connect finds that the broker is back.
      const silence = Effect.andThen(shared.silentFor(leaveOutAfterMs), Effect.fail(error))
      return Effect.andThen(shared.start, Effect.raceFirst(silence, work))
    })
  }

  /** Completes once a broker is silent on the connection that calls without a purpose share. */
  untilSilent(broker: BrokerAddress): Effect.Effect<void> {
    return this.pool.shared(broker).silentFor(SILENT_MS)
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
      yield* Effect.forEach([...this.cluster.brokers.values()], ask, { concurrency: "unbounded", discard: true })
      return { results, failures }
    })
  }
}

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
