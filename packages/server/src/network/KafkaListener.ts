/**
 * Accepts, bounds and ends the connections of Kafka clients.
 *
 * `KafkaPort` has bound the addresses; here they are accepted on, and requests go to the `RequestHandler`. Connections that come in
 * between wait unread.
 *
 * At the end of its scope: no new connections, no new requests; answers in flight leave (for `drainMs` at most); then
 * everything is closed.
 *
 * One supervised fiber sweeps all connections for idleness; a connection itself has neither fiber nor timer.
 */

import { canonicalHost } from "@chronik-effect/core/security/HostAddress.ts"
import type { Principal } from "@chronik-effect/core/security/Principal.ts"
import { Clock, Context, Deferred, Duration, Effect, Exit, Layer, type Scope } from "effect"
import { supervise } from "../actor/Supervisor.ts"
import { type SecurityProtocol, usesSasl } from "../config/Listeners.ts"
import type { ListenError, NetSocket } from "../io/Net.ts"
import type { ClientSocket, ClientSocketHandlers } from "../io/NetClient.ts"
import { openPipe } from "../io/Pipe.ts"
import { FlightRecorder } from "../observe/Recorder.ts"
import type { Certificates } from "./Certificates.ts"
import { Connection, type ConnectionHandler } from "./Connection.ts"
import { ConnectionRate, type ConnectionRates, NO_RATES, type Timers } from "./ConnectionRate.ts"
import { type Doorkeeper, Doorkeepers } from "./Doorkeeper.ts"
import { KafkaPort, type KafkaPortOptions } from "./KafkaPort.ts"
import { RequestHandler } from "./RequestHandler.ts"
import { Traffic, type TrafficLimits, type TrafficStats } from "./Traffic.ts"

export interface ConnectionLimits {
  /** `max.connections`. */
  readonly connectionsMax: number
  /** `max.connections.per.ip`. */
  readonly connectionsPerIpMax: number
  /** `max.connections.per.ip.overrides`, by canonical address. */
  readonly overrides?: ReadonlyMap<string, number> | undefined
  /** `listener.name.X.max.connections`. */
  readonly listenerMax?: (listener: string) => number
  /** What the process may open, and how many of it may be connections: the rest is for files. */
  readonly descriptors?: { readonly limit: number; readonly connections: number } | undefined
}

export interface KafkaListenerOptions extends Partial<Omit<TrafficLimits, "idleSweepsMax" | "stuckSweepsMax">> {
  /** Asked for each new connection: they may change while the node runs. */
  readonly connectionLimits?: () => ConnectionLimits
  /** Asked for each new connection, too. */
  readonly connectionRates?: () => ConnectionRates
  /** `connections.max.idle.ms`. */
  readonly connectionsMaxIdleMs?: number
  /** After this time a peer is given up that holds the node's receive memory and sends nothing. */
  readonly stuckMs?: number
  /** How long somebody has who connects where clients log in, until it is known who it is. */
  readonly strangerMs?: number
  /** How many of them there may be; beyond it the one that has come first gives way. */
  readonly strangersMax?: number
  /** How long answers in flight are waited for at shutdown. */
  readonly drainMs?: number
}

export const listenerDefaults: Required<KafkaListenerOptions> = {
  connectionLimits: () => ({ connectionsMax: 10_000, connectionsPerIpMax: 10_000 }),
  connectionRates: () => NO_RATES,
  connectionsMaxIdleMs: 600_000,
  stuckMs: 10_000,
  strangerMs: 10_000,
  strangersMax: 2_500,
  drainMs: 5_000,
  requestBytesMax: 104_857_600,
  strangerBytesMax: 524_288,
  requestsInFlightMax: 1024,
  inFlightBytesMax: 128 * 1024 * 1024,
  outputBytesMax: 16 * 1024 * 1024,
  outputBytesTotalMax: 256 * 1024 * 1024
}

/** Sweeps in the shortest of the times after which a connection is closed. */
const SWEEPS = 4
const WARNINGS_PER_SWEEP_MAX = 5
/** Part of the connections that must be left before a lack of descriptors is news again. */
const SAID_AGAIN_BELOW = 0.9
/** How long peers have to close their half after the last answer of a shutdown. */
const LINGER_MS = 250

export class KafkaListener extends Context.Service<
  KafkaListener,
  {
    /** Of the first listener. */
    readonly host: string
    /** The port that was really bound. */
    readonly port: number
    /** A connection from within the node, as somebody who need not log in. It counts as one of the first listener. */
    readonly connectInside: (principal: Principal, handlers: ClientSocketHandlers) => ClientSocket
    /** Live counters, read by metrics. */
    readonly stats: TrafficStats
    /** Bytes of receive memory in use; 0 when no request is in flight. */
    readonly receivedBytesInUse: () => number
    /** True while any request's bytes are still claimed by somebody. */
    readonly hasReferences: () => boolean
    /** No new connections, no new requests; completes when all is answered and closed. Runs by itself at the scope's end. */
    readonly shutdown: Effect.Effect<void>
  }
>()("chronik/KafkaListener") {
  /** Over a port that is bound already. */
  static readonly layerOnPort = (
    options: KafkaListenerOptions = {}
  ): Layer.Layer<KafkaListener, never, KafkaPort | RequestHandler> => Layer.effect(KafkaListener, make(options))

  static readonly layer = (
    options: KafkaListenerOptions & KafkaPortOptions
  ): Layer.Layer<KafkaListener, ListenError, RequestHandler> =>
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
  const connections = new Connections(traffic, handler, options.connectionLimits, rate, yield* Doorkeepers, {
    most: options.strangersMax,
    sweeps: Math.ceil(options.strangerMs / sweepMs)
  })
  const shutdown = yield* Effect.cached(shutDown(port, connections, options.drainMs))
  yield* Effect.addFinalizer(() =>
    Effect.andThen(
      shutdown,
      Effect.sync(() => traffic.slabs.close())
    )
  )
  yield* sweeping(connections, warnings, sweepMs)
  for (const listener of port.listeners) {
    listener.socket.accept((accepted) => connections.arrive(accepted, listener), connections.acceptFailed)
  }
  return KafkaListener.of({
    host: port.host,
    port: port.port,
    connectInside: (principal, handlers) =>
      openPipe(handlers, (socket) => connections.add(socket, { name: port.listeners[0]!.name, principal })),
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

/** How a connection has come: by a listener, or from within the node. */
interface Way {
  readonly name: string
  readonly protocol?: SecurityProtocol
  readonly principal?: Principal
  readonly certificates?: Certificates | undefined
}

interface StrangerLimits {
  readonly most: number
  readonly sweeps: number
}

/** The open connections, from accept until the socket is gone. */
class Connections implements ConnectionHandler {
  readonly all: Set<Connection> = new Set()
  readonly handle: ConnectionHandler["handle"]
  private readonly traffic: Traffic
  private readonly notify: ConnectionHandler["closed"]
  private readonly admit: (typeof RequestHandler.Service)["admit"]
  /** Connections that were not admitted and whose peers have to wait before they learn it. */
  private readonly turnedAway: Set<NetSocket> = new Set()
  private readonly limits: () => ConnectionLimits
  private readonly rate: ConnectionRate
  /** Open connections by the address of their peer. */
  private readonly byAddress = new Map<string, number>()
  private readonly byListener = new Map<string, number>()
  private saidDescriptors = false
  private lastId = 0
  /** Those that still owe answers to their peer. */
  private readonly owing: Set<unknown> = new Set()
  private onSettled: (() => void) | undefined = undefined
  private onEmpty: (() => void) | undefined = undefined

  private readonly doorkeeper: Doorkeeper | undefined
  /** Connections of whom nothing is known yet, the oldest first, and for how many sweeps they are so. */
  private readonly strangers: Map<Connection, number> = new Map()
  private readonly strangerLimits: StrangerLimits

  constructor(
    traffic: Traffic,
    handler: typeof RequestHandler.Service,
    limits: () => ConnectionLimits,
    rate: ConnectionRate,
    doorkeeper: Doorkeeper | undefined,
    strangerLimits: StrangerLimits
  ) {
    this.doorkeeper = doorkeeper
    this.strangerLimits = strangerLimits
    this.traffic = traffic
    this.handle = handler.handle
    this.notify = handler.closed
    this.admit = handler.admit
    this.limits = limits
    this.rate = rate
  }

  /** A connection from the network. It is added when the connection rates allow it. */
  arrive(socket: NetSocket, way: Way): void {
    const refusal = this.refusalFor(socket.remoteAddress, way.name)
    if (refusal !== undefined) this.refuse(socket, refusal)
    else if (!this.rate.offer(way.name, { start: () => this.add(socket, way), destroy: () => socket.destroy() })) {
      this.refuse(socket, "max.connection.creation.rate is exceeded, and too many connections are waiting already.")
    }
  }

  private refuse(socket: NetSocket, reason: string): void {
    this.traffic.stats.connectionsRefused++
    if (reason !== "") this.traffic.warn("refused", `A connection from ${socket.remoteAddress} was refused: ${reason}`)
    socket.destroy()
  }

  readonly add = (socket: NetSocket, way: Way): void => {
    const refusal = this.refusalFor(socket.remoteAddress, way.name)
    if (refusal !== undefined) {
      this.refuse(socket, refusal)
      return
    }
    if (this.admit !== undefined && !this.admit(socket.remoteAddress, () => this.turnAway(socket))) {
      this.traffic.stats.connectionsRefused++
      this.turnedAway.add(socket)
      return
    }
    this.traffic.stats.connectionsAccepted++
    const shown = way.certificates?.server.secure(socket) ?? socket
    const connection = new Connection(++this.lastId, shown, way.name, this.traffic, this)
    if (way.principal !== undefined) connection.principal = way.principal
    else if (way.protocol !== undefined && way.protocol !== "PLAINTEXT") this.meet(connection, way)
    this.all.add(connection)
    this.byAddress.set(socket.remoteAddress, (this.byAddress.get(socket.remoteAddress) ?? 0) + 1)
    this.byListener.set(way.name, (this.byListener.get(way.name) ?? 0) + 1)
    this.owing.add(connection)
    shown.start(connection)
  }

  /** Somebody of whom it is not known yet who it is: by a login, or by the certificate that he shows. */
  private meet(connection: Connection, { protocol, certificates }: Way): void {
    const { doorkeeper, strangers, traffic } = this
    connection.frameBytesMax = Math.min(traffic.limits.strangerBytesMax, traffic.limits.requestBytesMax)
    if (protocol !== undefined && usesSasl(protocol)) {
      connection.receive =
        doorkeeper?.greet(connection, this.handle, traffic.warn) ??
        (() => connection.close("nobody can log in on this node"))
    } else {
      connection.onSecured = ({ subject }) => {
        const principal = certificates?.principalOf(subject)
        if (principal === undefined)
          connection.close(`no rule makes a name of the subject of its certificate, ${subject}`)
        else connection.admit(principal)
      }
    }
    strangers.set(connection, 0)
    if (strangers.size <= this.strangerLimits.most) return
    const [first] = strangers.keys()
    first!.close("it has not logged in, and newer ones need its place")
  }

  readonly admitted: ConnectionHandler["admitted"] = (connection) => void this.strangers.delete(connection)

  /** Once per period. */
  sweep(): void {
    for (const connection of this.all) connection.sweep()
    for (const [connection, sweeps] of this.strangers) {
      if (sweeps < this.strangerLimits.sweeps) this.strangers.set(connection, sweeps + 1)
      else connection.close("it has not logged in in time")
    }
  }

  /** Why there can be no further connection; empty when it has been said. */
  private refusalFor(address: string, listener: string): string | undefined {
    const { connectionsMax, connectionsPerIpMax, overrides, listenerMax, descriptors } = this.limits()
    const open = this.all.size + this.turnedAway.size + this.rate.waiting
    if (open >= connectionsMax) return `max.connections=${connectionsMax} are open already.`
    const override = overrides?.size ? overrides.get(canonicalHost(address)) : undefined
    if ((this.byAddress.get(address) ?? 0) >= (override ?? connectionsPerIpMax)) {
      return `max.connections.per.ip${override === undefined ? "" : ".overrides"}=${override ?? connectionsPerIpMax} are open already.`
    }
    const ownMax = listenerMax?.(listener) ?? connectionsMax
    if ((this.byListener.get(listener) ?? 0) >= ownMax)
      return `${listener} has its max.connections=${ownMax} open already.`
    if (descriptors === undefined || open < descriptors.connections * SAID_AGAIN_BELOW) this.saidDescriptors = false
    if (descriptors === undefined || open < descriptors.connections) return undefined
    if (this.saidDescriptors) return ""
    this.saidDescriptors = true
    return (
      `${open} are open, and the rest of the ${descriptors.limit} open files that this process may have is kept for data. ` +
      'Raise "ulimit -n" (LimitNOFILE of a service), or close idle connections sooner with connections.max.idle.ms. ' +
      "Further ones are refused without a word until there is room."
    )
  }

  private turnAway(socket: NetSocket): void {
    this.turnedAway.delete(socket)
    socket.destroy()
  }

  readonly acceptFailed = (message: string): void =>
    this.traffic.warn(
      "accept",
      `A connection could not be accepted: ${message}. If descriptors have run out, raise "ulimit -n" or lower max.connections.`
    )

  /** Ends all connections as soon as they are answered; each callback runs once. */
  end(onSettled: () => void, onEmpty: () => void): void {
    this.onSettled = onSettled
    this.onEmpty = onEmpty
    this.rate.destroyWaiting()
    for (const socket of this.turnedAway) this.turnAway(socket)
    for (const connection of this.all) connection.closeWhenAnswered(null)
    this.report()
  }

  readonly finished: ConnectionHandler["finished"] = (connection) => {
    this.owing.delete(connection)
    this.report()
  }

  readonly closed: ConnectionHandler["closed"] = (connection) => {
    if (this.all.delete(connection as Connection)) this.forget(connection)
    this.owing.delete(connection)
    this.strangers.delete(connection as Connection)
    try {
      this.notify(connection)
    } catch (cause) {
      this.traffic.warn("handler", `Forgetting the closed connection ${connection.id} failed: ${String(cause)}.`)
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
    if (this.owing.size === 0) this.onSettled?.()
    if (this.all.size === 0) this.onEmpty?.()
  }
}

const shutDown = Effect.fnUntraced(function* (port: KafkaPort["Service"], connections: Connections, drainMs: number) {
  for (const { socket } of port.listeners) socket.stopAccepting()
  const settled = Deferred.makeUnsafe<void>()
  const empty = Deferred.makeUnsafe<void>()
  connections.end(
    () => Deferred.doneUnsafe(settled, Exit.void),
    () => Deferred.doneUnsafe(empty, Exit.void)
  )
  // A finalizer is uninterruptible, and a timeout cannot cut what cannot be interrupted.
  yield* Effect.timeoutOption(Effect.interruptible(Deferred.await(settled)), Duration.millis(drainMs))
  yield* Effect.timeoutOption(Effect.interruptible(Deferred.await(empty)), Duration.millis(LINGER_MS))
  for (const connection of connections.all) connection.close(null)
  yield* Deferred.await(empty)
})

const sweeping = (
  connections: Connections,
  warnings: Warnings,
  periodMs: number
): Effect.Effect<unknown, never, Scope.Scope> =>
  supervise(
    { name: "kafka listener sweep", part: "network", waits: { time: "its next round" }, restart: "always" },
    Effect.gen(function* () {
      while (true) {
        yield* Effect.sleep(Duration.millis(periodMs))
        connections.sweep()
        warnings.nextPeriod()
      }
    })
  )

interface Warnings {
  readonly warn: (kind: string, message: string) => void
  readonly nextPeriod: () => void
}

/** A few warnings of each kind per sweep period; then only their number, when the period ends. */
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
        if (more > 0) log(`${more} more warnings of the kind "${kind}" about Kafka connections were left out.`)
      }
      counts.clear()
    }
  }
})
