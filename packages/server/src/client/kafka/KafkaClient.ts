/**
 * A small Kafka client: it finds a cluster's brokers and leaders, keeps one connection to each, and asks again where a
 * moved leader or a lost connection says so. It works with any Kafka-compatible cluster.
 *
 * Who needs a connection of its own (a benchmark's worker, a consumer that waits) opens one with `dedicated`. Deliberately
 * absent: membership in consumer groups, transactions; metadata is asked for, never refreshed by a timer.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataApi, type MetadataResponse } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Scope from "effect/Scope"
import * as Semaphore from "effect/Semaphore"
import type { ClientTls, Connect } from "../../io/NetClient.ts"
import { brokerError, type ClientError, clientError, notRetriable } from "./ClientError.ts"
import type { ClientLogin } from "./ClientLogin.ts"
import { type Connection, type ConnectionOptions, connect } from "./Connection.ts"

export interface KafkaClientOptions {
  /** `host:port`, several with commas; a missing port is 9092. */
  readonly bootstrap: string
  readonly clientId?: string | undefined
  /** For connecting, for each answer, and for all attempts of a call that is asked again. */
  readonly timeoutMs?: number | undefined
  /** Waits for a broker that is not there yet, as a script needs it that has just started one. */
  readonly patient?: boolean | undefined
  /** Where any broker will do, one that says nothing for so long is left for the last. Absent: each has `timeoutMs`. */
  readonly passOverMs?: number | undefined
  /** Where a broker is reached from here, for who knows better than what the cluster tells its clients. */
  readonly reach?: ((broker: BrokerAddress) => BrokerAddress) | undefined
  readonly login?: ClientLogin | undefined
  readonly tls?: ClientTls | undefined
  /** Other ways than the network's. */
  readonly connect?: Connect | undefined
  /** Told once, when a call has been tried in vain for a second, with what stands in its way. */
  readonly onWaiting?: ((error: ClientError) => void) | undefined
}

export interface BrokerAddress {
  readonly nodeId: number
  readonly host: string
  readonly port: number
}

export type TopicMetadata = MetadataResponse["topics"][number]
export type PartitionMetadata = TopicMetadata["partitions"][number]

type Address = Pick<BrokerAddress, "host" | "port">

const keyOf = ({ host, port }: Address): string => `${host}:${port}`

const DEFAULT_PORT = 9092
const DEFAULT_TIMEOUT_MS = 30_000
const RETRY_FIRST_MS = 20
const RETRY_MS_MAX = 500
const SILENT_MS_MAX = 1_000

/** Splits `a:1,b,[::1]:3`. Undefined when a part is no address. */
export function parseBootstrap(text: string): ReadonlyArray<{ host: string; port: number }> | undefined {
  const addresses: Array<{ host: string; port: number }> = []
  for (const part of text.split(",").map((piece) => piece.trim())) {
    if (part === "") continue
    const match = /^(?:\[([^\]]+)\]|([^:[\]\s]+))(?::(\d{1,5}))?$/.exec(part)
    const port = match?.[3] === undefined ? DEFAULT_PORT : Number(match[3])
    if (match === null || port < 1 || port > 65_535) return undefined
    addresses.push({ host: (match[1] ?? match[2])!, port })
  }
  return addresses.length === 0 ? undefined : addresses
}

/** Asks again after errors that time or new metadata heals, with a growing pause, until `timeoutMs` has passed. */
export const retrying = <A, R>(
  timeoutMs: number,
  attempt: (tries: number) => Effect.Effect<A, ClientError, R>,
  onWaiting?: (error: ClientError) => void
): Effect.Effect<A, ClientError, R> =>
  Effect.gen(function* () {
    const clock = yield* Clock.Clock
    const startMs = clock.currentTimeMillisUnsafe()
    const endMs = startMs + timeoutMs
    let told = false
    for (let tries = 0; ; tries++) {
      const exit = yield* Effect.result(attempt(tries))
      if (exit._tag === "Success") return exit.success
      const pauseMs = Math.min(RETRY_FIRST_MS * 2 ** Math.min(tries, 10), RETRY_MS_MAX)
      if (!exit.failure.retriable || clock.currentTimeMillisUnsafe() + pauseMs > endMs) return yield* exit.failure
      if (!told && clock.currentTimeMillisUnsafe() - startMs >= SILENT_MS_MAX) {
        told = true
        onWaiting?.(exit.failure)
      }
      yield* Effect.sleep(pauseMs)
    }
  })

export class KafkaClient {
  readonly timeoutMs: number
  readonly clientId: string
  private readonly bootstrap: ReadonlyArray<{ host: string; port: number }>
  private readonly patient: boolean
  private readonly passOverMs: number | undefined
  /** Addresses that were passed over, until they answer: a frozen process takes connections, a dead machine refuses none. */
  private readonly silent = new Set<string>()
  /** Addresses of brokers that named no controller. They are cut off from the cluster, so other brokers are asked first. */
  private readonly cutOff = new Set<string>()
  /** The address at which this client connects to a broker. */
  readonly reach: (broker: BrokerAddress) => BrokerAddress
  private readonly onWaiting: ((error: ClientError) => void) | undefined
  private readonly how: Pick<ConnectionOptions, "login" | "tls" | "connect">
  private readonly scope: Scope.Scope
  /** One at a time, so that concurrent callers share one new connection. */
  private readonly connecting = Semaphore.makeUnsafe(1)
  private readonly connections = new Map<string, Connection>()
  private brokers = new Map<number, BrokerAddress>()
  private controllerId = -1
  private told = false
  /** Grows with each attempt that failed: a broker that is cut off from the others answers, and knows nothing new. */
  private failures = 0
  private readonly topics = new Map<string, TopicMetadata>()

  constructor(
    options: KafkaClientOptions,
    bootstrap: ReadonlyArray<{ host: string; port: number }>,
    scope: Scope.Scope
  ) {
    this.timeoutMs = options.timeoutMs ?? DEFAULT_TIMEOUT_MS
    this.clientId = options.clientId ?? "chronik-effect"
    this.bootstrap = bootstrap
    this.how = { login: options.login, tls: options.tls, connect: options.connect }
    this.patient = options.patient ?? false
    this.passOverMs = options.passOverMs
    this.reach = options.reach ?? ((broker) => broker)
    this.onWaiting = (error) => {
      if (this.told) return
      this.told = true
      options.onWaiting?.(error)
    }
    this.scope = scope
  }

  private retry<A>(attempt: (tries: number) => Effect.Effect<A, ClientError>): Effect.Effect<A, ClientError> {
    const next = (tries: number) => {
      if (tries > 0) this.failures++
      return attempt(tries)
    }
    return retrying(this.timeoutMs, next, this.onWaiting)
  }

  /**
   * A shared connection to a broker that the cluster has named. One that cannot be reached although another address answers is
   * the commonest mistake of a first day: the sentence says so.
   */
  private named(broker: BrokerAddress): Effect.Effect<Connection, ClientError> {
    return Effect.mapError(this.shared(broker), (error) =>
      // With `connect`, the caller chooses the route, and the advertised address plays no part.
      error.kind !== "connect" ||
      this.how.connect !== undefined ||
      this.bootstrap.some(({ host, port }) => host === broker.host && port === broker.port)
        ? error
        : clientError(
            "advertised",
            `The cluster answers, but tells clients to connect to ${broker.host}:${broker.port}, where this machine reaches nobody (${error.message.replace(/\.$/, "")}). That broker is down, or has to be started with --advertised-addr and an address that its clients reach.`
          )
    )
  }

  /** A connection of the caller's own, closed with the caller's scope. */
  dedicated(
    address: { readonly host: string; readonly port: number },
    options: Pick<ConnectionOptions, "reuseFrames" | "openMs"> = {}
  ): Effect.Effect<Connection, ClientError, Scope.Scope> {
    const { host, port } = address
    return connect({ host, port, clientId: this.clientId, timeoutMs: this.timeoutMs, ...this.how, ...options })
  }

  private shared(address: Address, openMs?: number): Effect.Effect<Connection, ClientError> {
    const key = keyOf(address)
    return Effect.suspend(() => {
      const open = this.connections.get(key)
      if (open?.isOpen === true) return Effect.succeed(open)
      return this.connecting.withPermits(1)(this.openShared(key, address, openMs))
    })
  }

  private openShared(
    key: string,
    address: Address,
    openMs: number | undefined
  ): Effect.Effect<Connection, ClientError> {
    return Effect.suspend(() => {
      const open = this.connections.get(key)
      if (open?.isOpen === true) return Effect.succeed(open)
      return this.dedicated(address, { openMs }).pipe(
        Scope.provide(this.scope),
        Effect.tap((connection) =>
          Effect.sync(() => {
            this.connections.set(key, connection)
            this.silent.delete(key)
          })
        )
      )
    })
  }

  /**
   * A connection to whichever broker answers: known ones first, then the bootstrap list; after a failure another one than before. The
   * failure is final when no broker has ever answered.
   */
  readonly any: Effect.Effect<Connection, ClientError> = Effect.gen({ self: this }, function* () {
    let last = clientError("connect", "There is no broker to connect to.")
    const addresses = [...this.brokers.values(), ...this.bootstrap]
    const openMs = addresses.length > 1 ? this.passOverMs : undefined
    const rotated = addresses.map((_, i) => addresses[(i + this.failures) % addresses.length]!)
    const isCutOff = (address: Address) => Number(this.cutOff.has(keyOf(address)))
    for (const address of rotated.sort((a, b) => isCutOff(a) - isCutOff(b))) {
      if (this.silent.has(keyOf(address))) continue
      const attempt = yield* Effect.result(this.shared(address, openMs))
      if (attempt._tag === "Success") return attempt.success
      last = attempt.failure
      if (openMs !== undefined && last.kind === "timeout") this.silent.add(keyOf(address))
    }
    for (const [key, address] of new Map(addresses.map((one) => [keyOf(one), one]))) {
      if (!this.silent.has(key)) continue
      const attempt = yield* Effect.result(this.shared(address))
      if (attempt._tag === "Success") return attempt.success
      last = attempt.failure
    }
    // Never connected at all: a wrong address, which does not get better by asking again.
    return yield* this.connections.size === 0 && !this.patient ? notRetriable(last) : last
  })

  /** Asks for topics by name (null = all) and remembers what is answered. Errors of single topics are in the answer. */
  metadata(
    names: ReadonlyArray<string> | null,
    allowAutoTopicCreation = false
  ): Effect.Effect<MetadataResponse, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const connection = yield* this.any
      const answer = yield* connection.request(MetadataApi, {
        topics: names === null ? null : names.map((name) => ({ name })),
        allowAutoTopicCreation
      })
      if (answer.errorCode !== ErrorCode.NONE) return yield* brokerError(answer.errorCode, "Metadata")
      this.remember(answer)
      if (answer.controllerId >= 0) this.cutOff.delete(connection.address)
      if (answer.controllerId >= 0 || this.cutOff.has(connection.address)) return answer
      this.cutOff.add(connection.address)
      return yield* this.metadata(names, allowAutoTopicCreation)
    })
  }

  private remember(answer: MetadataResponse): void {
    this.brokers = new Map(answer.brokers.map((broker) => [broker.nodeId, this.reach(broker)]))
    this.controllerId = answer.controllerId
    for (const topic of answer.topics) {
      if (topic.name === null) continue
      if (topic.errorCode === ErrorCode.NONE) this.topics.set(topic.name, topic)
      else this.topics.delete(topic.name)
    }
  }

  /** One topic's metadata, from memory unless `fresh`. Its partitions may be without a leader. */
  placement(name: string, fresh = false): Effect.Effect<TopicMetadata, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const known = this.topics.get(name)
      if (known !== undefined && !fresh) return known
      const answer = yield* this.metadata([name])
      const topic = answer.topics.find((found) => found.name === name)
      if (topic === undefined) return yield* brokerError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `Topic ${name}`)
      if (topic.errorCode !== ErrorCode.NONE) return yield* brokerError(topic.errorCode, `Topic ${name}`)
      return topic
    })
  }

  /** The same for who needs all of the topic: a partition without a leader is a retriable error. */
  topic(name: string, fresh = false): Effect.Effect<TopicMetadata, ClientError> {
    return Effect.flatMap(this.placement(name, fresh), (topic) => {
      const leaderless = topic.partitions.find((partition) => partition.leaderId < 0)
      if (leaderless === undefined) return Effect.succeed(topic)
      this.topics.delete(name)
      return Effect.fail(noLeader(name, leaderless))
    })
  }

  /** Where a partition's leader listens. */
  leaderAddress(name: string, partition: number, fresh = false): Effect.Effect<BrokerAddress, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const topic = yield* this.placement(name, fresh)
      const found = topic.partitions.find((candidate) => candidate.partitionIndex === partition)
      if (found === undefined) {
        return yield* brokerError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `Partition ${partition} of ${name}`)
      }
      const broker = this.brokers.get(found.leaderId)
      return broker ?? (yield* noLeader(name, found))
    })
  }

  /** Runs a call at a partition's leader; after a retriable error it runs again with fresh metadata. */
  atLeader<A>(
    name: string,
    partition: number,
    call: (connection: Connection) => Effect.Effect<A, ClientError>
  ): Effect.Effect<A, ClientError> {
    return this.retry((tries) =>
      this.leaderAddress(name, partition, tries > 0).pipe(
        Effect.flatMap((address) => this.named(address)),
        Effect.flatMap(call)
      )
    )
  }

  /** Runs a call at the controller, or at any broker where the cluster names none. */
  atController<A>(call: (connection: Connection) => Effect.Effect<A, ClientError>): Effect.Effect<A, ClientError> {
    return this.retry(() =>
      Effect.gen({ self: this }, function* () {
        yield* this.metadata([])
        const broker = this.brokers.get(this.controllerId)
        const connection = broker === undefined ? yield* this.any : yield* this.named(broker)
        return yield* call(connection)
      })
    )
  }

  /** Runs a call at the coordinator of a group, or of a transactional id; after a retriable error it is looked for again. */
  atCoordinator<A>(
    key: string,
    call: (connection: Connection) => Effect.Effect<A, ClientError>,
    of: "group" | "transaction" = "group"
  ): Effect.Effect<A, ClientError> {
    return this.retry(() =>
      this.any.pipe(
        Effect.flatMap((connection) => findCoordinator(connection, key, of)),
        Effect.flatMap((address) => this.named(this.reach(address))),
        Effect.flatMap(call)
      )
    )
  }

  /** Runs a call at one broker by its id. */
  atBroker<A>(
    nodeId: number,
    call: (connection: Connection) => Effect.Effect<A, ClientError>
  ): Effect.Effect<A, ClientError> {
    return this.retry(() =>
      Effect.gen({ self: this }, function* () {
        yield* this.metadata([])
        const broker = this.brokers.get(nodeId)
        if (broker === undefined) {
          const known = [...this.brokers.keys()].sort((a, b) => a - b).join(", ")
          return yield* clientError("unsupported", `The cluster has no broker ${nodeId}; it has ${known}.`)
        }
        return yield* Effect.flatMap(this.named(broker), call)
      })
    )
  }

  /** Runs a call at each broker of the cluster, one after the other. */
  atEach<A>(
    call: (connection: Connection) => Effect.Effect<A, ClientError>
  ): Effect.Effect<ReadonlyArray<A>, ClientError> {
    return this.retry(() =>
      Effect.gen({ self: this }, function* () {
        yield* this.metadata([])
        return yield* Effect.forEach([...this.brokers.values()], (broker) => Effect.flatMap(this.named(broker), call))
      })
    )
  }

  /** Runs a call at any broker. */
  atAny<A>(call: (connection: Connection) => Effect.Effect<A, ClientError>): Effect.Effect<A, ClientError> {
    return this.retry(() => Effect.flatMap(this.any, call))
  }
}

const noLeader = (topic: string, { partitionIndex, replicaNodes }: PartitionMetadata): ClientError =>
  brokerError(
    ErrorCode.LEADER_NOT_AVAILABLE,
    `Partition ${partitionIndex} of ${topic}`,
    `none of its replicas (on ${replicaNodes.join(", ")}) leads; "cluster status" shows which nodes are gone`
  )

/** The broker that coordinates a group. The request of versions 0 to 3 has one key, the later ones a list. */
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
  const answer = yield* connection.requestIn(FindCoordinatorApi, version, request)
  const found = many ? answer.coordinators[0] : answer
  const code = found?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
  if (found === undefined || code !== ErrorCode.NONE) {
    return yield* brokerError(code, `The coordinator of ${of} ${key}`, found?.errorMessage)
  }
  return found
})

/** A client whose connections close with the scope. Nothing is connected before the first call. */
export const makeKafkaClient = Effect.fnUntraced(function* (
  options: KafkaClientOptions
): Effect.fn.Return<KafkaClient, ClientError, Scope.Scope> {
  const bootstrap = parseBootstrap(options.bootstrap)
  if (bootstrap === undefined) {
    return yield* clientError(
      "connect",
      `"${options.bootstrap}" is no list of brokers: write host:port, several with commas.`
    )
  }
  const scope = yield* Effect.acquireRelease(Scope.make(), (owned) => Scope.close(owned, Exit.void))
  return new KafkaClient(options, bootstrap, scope)
})
