/**
 * The Kafka listener: accepts, limits and closes client connections.
 *
 * `KafkaPort` has already bound the addresses. This service accepts connections on them and passes requests to the
 * `RequestHandler`. Connections that arrive before this service starts wait unread.
 *
 * When its scope closes, the listener stops accepting connections and requests, sends the pending responses for at most
 * `drainMs`, and then closes everything.
 *
 * One supervised fiber periodically checks all connections for idleness (a *sweep*), so a connection needs no fiber or
 * timer of its own.
 */

import type { Principal } from "@chronik-effect/core/security/Principal.ts"
import { MEMORY } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import type { ClientSocket, ClientSocketHandlers } from "@chronik-effect/platform/net/NetClient.ts"
import { Clock, Context, Deferred, Duration, Effect, Exit, Layer, type Scope } from "effect"
import { supervise, withBackoff } from "../actor/Supervisor.ts"
import { type SecurityProtocol, usesSasl } from "../config/Listeners.ts"
import type { ListenError, NetSocket } from "../io/net/Net.ts"
import { openPipe } from "../io/net/Pipe.ts"
import { asIdle } from "../observe/Fibers.ts"
import type { LimitUsage } from "../observe/Measures.ts"
import type { Observability } from "../observe/Observability.ts"
import { FlightRecorder } from "../observe/Recorder.ts"
import { ACCEPT_COST } from "./AcceptRounds.ts"
import { type Authenticator, CurrentAuthenticator } from "./Authenticator.ts"
import type { Certificates } from "./Certificates.ts"
import { Connection, type ConnectionHandler } from "./Connection.ts"
import { ConnectionRate, type ConnectionRates, NO_RATES, type Timers } from "./ConnectionRate.ts"
import { type ConnectionLimits, connectionUsage, MORE_DESCRIPTORS, overrideOf } from "./ConnectionUsage.ts"
import { KafkaPort, type KafkaPortOptions } from "./KafkaPort.ts"
import { type LoginLimits, PendingLogins } from "./PendingLogins.ts"
import { RequestHandler } from "./RequestHandler.ts"
import { Traffic, type TrafficLimits, type TrafficStats } from "./Traffic.ts"
import type { WaitingRequest } from "./WaitingRequests.ts"

export interface KafkaListenerOptions extends Partial<Omit<TrafficLimits, "idleSweepsMax" | "stuckSweepsMax">> {
  /** Called for each new connection, because the limits can change at run time. */
  readonly connectionLimits?: () => ConnectionLimits
  /** Called for each new connection, because the rates can change at run time. */
  readonly connectionRates?: () => ConnectionRates
  /** Called at each sweep. Without a file descriptor, the runtime closes a new connection and reports nothing. */
  readonly lacksDescriptors?: () => boolean
  /** `connections.max.idle.ms`. */
  readonly connectionsMaxIdleMs?: number
  /** How long a client may hold the node's receive memory without sending anything before it is disconnected. */
  readonly stuckMs?: number
  /** How long a new connection has to authenticate, if few others are doing so. */
  readonly authenticationTimeoutMs?: number
  /** The maximum number of unauthenticated connections. */
  readonly unauthenticatedMax?: number
  /** How long shutdown waits for pending responses. */
  readonly drainMs?: number
  /** How long shutdown waits, after the last response, for clients to close their half of the connection. */
  readonly lingerMs?: number
}

export const listenerDefaults: Required<KafkaListenerOptions> = {
  connectionLimits: () => ({ connectionsMax: 10_000, connectionsPerIpMax: 10_000 }),
  connectionRates: () => NO_RATES,
  lacksDescriptors: () => false,
  connectionsMaxIdleMs: 600_000,
  stuckMs: 10_000,
  authenticationTimeoutMs: 10_000,
  unauthenticatedMax: 2_500,
  drainMs: 5_000,
  lingerMs: 250,
  requestBytesMax: 104_857_600,
  unauthenticatedBytesMax: 524_288,
  requestsInFlightMax: 1024,
  requestsInFlightTotalMax: MEMORY.pendingRequests,
  inFlightBytesMax: MEMORY.requestBytes / 2,
  tickBytesMax: MEMORY.tickResponseBytes,
  outputBytesMax: 16 * 1024 * 1024,
  outputBytesTotalMax: MEMORY.responseBytes
}

/** How many sweeps run within the shorter of `connectionsMaxIdleMs` and `stuckMs`. */
const SWEEPS = 4
const WARNINGS_PER_SWEEP_MAX = 5
/**
 * A descriptor shortage is logged again only after the connection count has dropped below this fraction of the limit.
 */
const LOG_AGAIN_BELOW = 0.9

export class KafkaListener extends Context.Service<
  KafkaListener,
  {
    /** The host of the first listener. */
    readonly host: string
    /** The port that was actually bound. */
    readonly port: number
    /**
     * Opens an in-process connection that is already authenticated as `principal`. It counts as a connection of the
     * first listener, from `host` or else from loopback. A full limit does not reject it, because the nodes and the admin
     * API must keep working.
     */
    readonly connectInProcess: (principal: Principal, handlers: ClientSocketHandlers, host?: string) => ClientSocket
    readonly disconnectAll: () => void
    /** Lists the requests that are waiting on any connection. */
    readonly waiting: () => ReadonlyArray<WaitingRequest>
    readonly usage: () => LimitUsage
    /** Live counters, read by metrics. */
    readonly stats: TrafficStats
    /** Returns the bytes of receive memory in use, which is 0 when no request is in flight. */
    readonly receivedBytesInUse: () => number
    /** Whether the bytes of any request are still retained. */
    readonly hasReferences: () => boolean
    /**
     * Stops accepting connections and requests, and completes when all responses are sent and all connections are
     * closed. Runs automatically when the scope closes.
     */
    readonly shutdown: Effect.Effect<void>
  }
>()("chronik/KafkaListener") {
  /** Creates the listener on a port that is already bound. */
  static readonly layerOnPort = (
    options: KafkaListenerOptions = {}
  ): Layer.Layer<KafkaListener, never, KafkaPort | RequestHandler | CurrentAuthenticator | Observability> =>
    Layer.effect(KafkaListener, make(options))

  static readonly layer = (
    options: KafkaListenerOptions & KafkaPortOptions
  ): Layer.Layer<KafkaListener, ListenError, RequestHandler | CurrentAuthenticator | Observability> =>
    KafkaListener.layerOnPort(options).pipe(Layer.provide(KafkaPort.layer(options)))
}

const make = Effect.fnUntraced(function* (given: KafkaListenerOptions) {
  const options = { ...listenerDefaults, ...given }
  const port = yield* KafkaPort
  const handler = yield* RequestHandler
  const sweepMs = Math.max(1, Math.min(options.connectionsMaxIdleMs, options.stuckMs) / SWEEPS)
  const warnings = yield* makeWarnings
  const traffic = new Traffic(
    {
      ...options,
      idleSweepsMax: Math.ceil(options.connectionsMaxIdleMs / sweepMs),
      stuckSweepsMax: Math.ceil(options.stuckMs / sweepMs)
    },
    warnings.warn,
    yield* FlightRecorder
  )
  const rate = new ConnectionRate(options.connectionRates, yield* makeTimers)
  const authenticator = yield* CurrentAuthenticator
  const connections = new Connections(traffic, handler, options.connectionLimits, rate, authenticator, {
    most: options.unauthenticatedMax,
    sweeps: Math.ceil(options.authenticationTimeoutMs / sweepMs)
  })
  const shutdown = yield* Effect.cached(shutDown(port, connections, options))
  yield* Effect.addFinalizer(() =>
    shutdown.pipe(
      // Other listeners of the process reuse the slabs, so no connection may outlast them.
      Effect.andThen(Effect.callback<void>((resume) => connections.close(() => resume(Effect.void)))),
      Effect.andThen(Effect.sync(() => traffic.slabs.close()))
    )
  )
  yield* sweeping(connections, warnings, sweepMs, options.lacksDescriptors)
  for (const listener of port.listeners) {
    const onTickUsed = (): void => traffic.rounds.accepted(ACCEPT_COST[listener.certificates ? "tls" : "plain"])
    listener.socket.accept((accepted) => connections.arrive(accepted, listener), connections.acceptFailed, onTickUsed)
  }
  return KafkaListener.of({
    host: port.host,
    port: port.port,
    connectInProcess: (principal, handlers, host) =>
      openPipe(handlers, (socket) => connections.add(socket, { name: port.listeners[0]!.name, principal }), host),
    disconnectAll: () => {
      for (const connection of connections.all) connection.close(null)
    },
    waiting: () => [...connections.all].flatMap((connection) => [...connection.waiting()]),
    usage: () => connections.usage(),
    stats: traffic.stats,
    receivedBytesInUse: () => traffic.slabs.bytesInUse,
    hasReferences: () => traffic.slabs.hasReferences,
    shutdown
  })
})

const makeTimers: Effect.Effect<Timers, never, Scope.Scope> = Effect.gen(function* () {
  const [clock, scope] = [yield* Clock.Clock, yield* Effect.scope]
  const run = Effect.runForkWith(yield* Effect.context<never>())
  return {
    nowMs: () => Number(clock.monotonicTimeNanosUnsafe()) / 1e6,
    after: (delayMs, callback) => void run(Effect.forkIn(Effect.delay(Effect.sync(callback), delayMs), scope))
  }
})

/** The origin of a connection: a listener, or the node itself. */
interface Origin {
  readonly name: string
  readonly protocol?: SecurityProtocol
  readonly principal?: Principal
  readonly certificates?: Certificates | undefined
}

const needsLogin = (protocol: SecurityProtocol = "PLAINTEXT"): boolean => protocol !== "PLAINTEXT"

/** The open connections, from accept until their sockets have closed. */
class Connections implements ConnectionHandler {
  readonly all: Set<Connection> = new Set()
  readonly handle: ConnectionHandler["handle"]
  private readonly traffic: Traffic
  private readonly notify: ConnectionHandler["closed"]
  private readonly admit: (typeof RequestHandler.Service)["admit"]
  /** Connections that a quota rejected. They are closed after a delay, to slow down their clients. */
  private readonly delayedCloses: Set<NetSocket> = new Set()
  private readonly limits: () => ConnectionLimits
  private readonly rate: ConnectionRate
  /** The number of open connections per client address. */
  private readonly byAddress = new Map<string, number>()
  private readonly byListener = new Map<string, number>()
  private hasLoggedDescriptors = false
  private isExhausted = false
  private isStopped = false
  private lastId = 0
  /** The connections that have not finished sending their responses. */
  private readonly undrained: Set<unknown> = new Set()
  private onDrained: (() => void) | undefined = undefined
  private onEmpty: (() => void) | undefined = undefined

  private readonly authenticator: Authenticator | undefined
  private readonly logins: PendingLogins

  constructor(
    traffic: Traffic,
    handler: typeof RequestHandler.Service,
    limits: () => ConnectionLimits,
    rate: ConnectionRate,
    authenticator: Authenticator | undefined,
    loginLimits: LoginLimits
  ) {
    this.authenticator = authenticator
    this.logins = new PendingLogins(loginLimits)
    this.traffic = traffic
    this.handle = handler.handle
    this.notify = handler.closed
    this.admit = handler.admit
    this.limits = limits
    this.rate = rate
  }

  /** Handles a new network connection. It is added as soon as the connection rates allow it. */
  arrive(socket: NetSocket, origin: Origin): void {
    const rejection = this.rejectionFor(socket.remoteAddress, origin)
    if (rejection !== undefined) this.reject(socket, rejection)
    else if (
      !this.rate.offer(origin.name, { start: () => this.add(socket, origin), destroy: () => socket.destroy() })
    ) {
      this.reject(socket, "max.connection.creation.rate is exceeded, and too many connections are already waiting.")
    }
  }

  private reject(socket: NetSocket, reason: string): void {
    this.traffic.stats.connectionsRejected++
    if (reason !== "") this.traffic.warn("rejected", `Rejected a connection from ${socket.remoteAddress}: ${reason}`)
    socket.destroy()
  }

  readonly add = (socket: NetSocket, origin: Origin): void => {
    const rejection = this.rejectionFor(socket.remoteAddress, origin)
    if (rejection !== undefined) {
      this.reject(socket, rejection)
      return
    }
    if (this.admit !== undefined && !this.admit(socket.remoteAddress, () => this.closeDelayed(socket))) {
      this.traffic.stats.connectionsRejected++
      this.delayedCloses.add(socket)
      return
    }
    this.traffic.stats.connectionsAccepted++
    const shown = origin.certificates === undefined ? socket : origin.certificates.server.secure(socket)
    const connection = new Connection(++this.lastId, shown, origin.name, this.traffic, this)
    if (origin.principal !== undefined) connection.principal = origin.principal
    else if (needsLogin(origin.protocol)) this.authenticate(connection, origin)
    this.all.add(connection)
    this.byAddress.set(socket.remoteAddress, (this.byAddress.get(socket.remoteAddress) ?? 0) + 1)
    this.byListener.set(origin.name, (this.byListener.get(origin.name) ?? 0) + 1)
    this.undrained.add(connection)
    shown.start(connection)
  }

  /** Starts authenticating a connection, by SASL or by its client certificate. */
  private authenticate(connection: Connection, { protocol, certificates }: Origin): void {
    const { authenticator, traffic } = this
    connection.isLoggingIn = true
    connection.frameBytesMax = Math.min(traffic.limits.unauthenticatedBytesMax, traffic.limits.requestBytesMax)
    if (protocol !== undefined && usesSasl(protocol)) {
      connection.receive =
        authenticator?.accept(connection, this.handle, traffic.warn) ??
        (() => connection.close("SASL authentication is not available on this node"))
    } else {
      connection.onSecured = ({ subject }) => {
        const principal = certificates?.principalOf(subject)
        if (principal === undefined)
          connection.close(
            `no rule in ssl.principal.mapping.rules matches the subject of the client certificate, ${subject}`
          )
        else connection.markAuthenticated(principal)
      }
    }
    this.logins.add(connection)
  }

  readonly admitted: ConnectionHandler["admitted"] = (connection) => this.logins.succeeded(connection)

  /** Runs the periodic idle and authentication timeouts. */
  sweep(isExhausted: boolean): void {
    for (const connection of this.all) connection.sweep()
    this.logins.sweep()
    const isNews = isExhausted && !this.isExhausted
    this.isExhausted = isExhausted
    if (!isNews) return
    const message = `The process has no file descriptors left, so it closes new connections. Raise ${MORE_DESCRIPTORS}.`
    this.traffic.warn("descriptors", `${message} ${this.open} Kafka connections are open.`)
  }

  private get open(): number {
    return this.all.size + this.delayedCloses.size + this.rate.waiting
  }

  usage(): LimitUsage {
    const { open, byAddress, byListener, isExhausted } = this
    return connectionUsage(this.limits(), { open, byAddress, byListener, isExhausted })
  }

  /**
   * Returns the reason why a new connection is rejected, or undefined if it is allowed. An empty string rejects it
   * without logging.
   */
  private rejectionFor(address: string, { name: listener, principal, protocol }: Origin): string | undefined {
    if (this.isStopped) return ""
    const limits = this.limits()
    const { connectionsMax, connectionsPerIpMax, listenerMax, descriptors, isClosed } = limits
    const override = overrideOf(limits, address)
    // A limit of 0 forbids an address, also for the Kafka requests that a user of the admin API causes.
    if (principal !== undefined && (override ?? connectionsPerIpMax) > 0) return undefined
    if (isClosed === true && principal === undefined) return ""
    if (needsLogin(protocol) && this.logins.isFull)
      return "too many clients are authenticating at once. The client can try again."
    const { open } = this
    if (open >= connectionsMax) return `the limit max.connections=${connectionsMax} is reached.`
    if ((this.byAddress.get(address) ?? 0) >= (override ?? connectionsPerIpMax)) {
      return (
        "the limit " +
        `max.connections.per.ip${override === undefined ? "" : ".overrides"}=${override ?? connectionsPerIpMax} ` +
        "is reached."
      )
    }
    const ownMax = listenerMax?.(listener) ?? connectionsMax
    if ((this.byListener.get(listener) ?? 0) >= ownMax)
      return `the limit max.connections=${ownMax} of listener ${listener} is reached.`
    if (descriptors === undefined || open < descriptors.connections * LOG_AGAIN_BELOW) this.hasLoggedDescriptors = false
    if (descriptors === undefined || open < descriptors.connections) return undefined
    if (this.hasLoggedDescriptors) return ""
    this.hasLoggedDescriptors = true
    return `${open} connections are open, and the rest of this process's ${descriptors.limit} file descriptors is reserved for data files. Raise "ulimit -n" (LimitNOFILE for a systemd service), or lower connections.max.idle.ms to close idle connections sooner. Further rejections are not logged until the number of connections drops.`
  }

  private closeDelayed(socket: NetSocket): void {
    this.delayedCloses.delete(socket)
    socket.destroy()
  }

  readonly acceptFailed = (message: string): void =>
    this.traffic.warn(
      "accept",
      `Cannot accept a connection: ${message}. If the process is out of file descriptors, raise "ulimit -n" or ` +
        "lower max.connections."
    )

  /**
   * Closes each connection once its responses are sent. Calls `onDrained` when all responses are sent, and `onEmpty`
   * when all sockets have closed.
   */
  end(onDrained: () => void, onEmpty: () => void): void {
    this.onDrained = onDrained
    this.onEmpty = onEmpty
    this.rate.destroyWaiting()
    for (const socket of this.delayedCloses) this.closeDelayed(socket)
    for (const connection of this.all) connection.closeGracefully(null)
    this.report()
  }

  /** Closes the connections that the process has opened since `end`, and rejects all later ones. */
  close(onEmpty: () => void): void {
    this.isStopped = true
    this.onEmpty = onEmpty
    for (const connection of this.all) connection.close(null)
    this.report()
  }

  readonly finished: ConnectionHandler["finished"] = (connection) => {
    this.undrained.delete(connection)
    this.report()
  }

  readonly closed: ConnectionHandler["closed"] = (connection) => {
    if (this.all.delete(connection as Connection)) this.forget(connection)
    this.undrained.delete(connection)
    this.logins.forget(connection)
    try {
      this.notify(connection)
    } catch (cause) {
      const text = cause instanceof Error ? cause.stack : String(cause)
      this.traffic.warn("handler", `Cannot clean up after closed connection ${connection.id}: ${text}`)
    }
    this.report()
  }

  private forget({ remoteAddress: address, listener }: Pick<Connection, "remoteAddress" | "listener">): void {
    this.byListener.set(listener, this.byListener.get(listener)! - 1)
    const left = (this.byAddress.get(address) ?? 1) - 1
    if (left === 0) this.byAddress.delete(address)
    else this.byAddress.set(address, left)
  }

  private report(): void {
    if (this.undrained.size === 0) this.onDrained?.()
    if (this.all.size === 0) this.onEmpty?.()
  }
}

const shutDown = Effect.fnUntraced(function* (
  port: KafkaPort["Service"],
  connections: Connections,
  { drainMs, lingerMs }: Required<KafkaListenerOptions>
) {
  for (const { socket } of port.listeners) socket.stopAccepting()
  const drained = Deferred.makeUnsafe<void>()
  const empty = Deferred.makeUnsafe<void>()
  connections.end(
    () => Deferred.doneUnsafe(drained, Exit.void),
    () => Deferred.doneUnsafe(empty, Exit.void)
  )
  // Finalizers are uninterruptible, so the waits must be made interruptible for the timeouts to work.
  yield* Effect.timeoutOption(Effect.interruptible(Deferred.await(drained)), Duration.millis(drainMs))
  yield* Effect.timeoutOption(Effect.interruptible(Deferred.await(empty)), Duration.millis(lingerMs))
  for (const connection of connections.all) connection.close(null)
  yield* Deferred.await(empty)
})

const sweeping = (
  connections: Connections,
  warnings: Warnings,
  periodMs: number,
  lacksDescriptors: () => boolean
): Effect.Effect<unknown, never, Scope.Scope | Observability> =>
  supervise(
    { name: "kafka listener sweep", part: "network", waits: { time: "the next sweep" }, restart: withBackoff },
    Effect.gen(function* () {
      while (true) {
        yield* asIdle(Effect.sleep(Duration.millis(periodMs)))
        connections.sweep(lacksDescriptors())
        warnings.nextPeriod()
      }
    })
  )

interface Warnings {
  readonly warn: (kind: string, message: string) => void
  readonly nextPeriod: () => void
}

/** Logs a few warnings of each kind per sweep period. At the end of the period, logs how many more were suppressed. */
const makeWarnings: Effect.Effect<Warnings> = Effect.map(Effect.context<never>(), (context): Warnings => {
  const log = (message: string) => Effect.runForkWith(context)(Effect.logWarning(message))
  const counts = new Map<string, number>()
  return {
    warn: (kind, message) => {
      const count = (counts.get(kind) ?? 0) + 1
      counts.set(kind, count)
      if (count <= WARNINGS_PER_SWEEP_MAX) log(message)
    },
    nextPeriod: () => {
      for (const [kind, count] of counts) {
        const more = count - WARNINGS_PER_SWEEP_MAX
        if (more > 0) log(`Suppressed ${more} more "${kind}" warnings about Kafka connections.`)
      }
      counts.clear()
    }
  }
})
