/**
 * Enforces client quotas: measures usage and throttles clients.
 *
 * Usage is taken from a token bucket (`core/quota`), one per entity that shares a quota. A client over its quota gets
 * its response immediately, with a throttle time, and its connection is muted for that long (KIP-219). Each muted
 * connection costs one entry in the deadline heap and no timer.
 *
 * Nothing is measured while no quota of a kind is set. Callers check `active` first, which costs one branch.
 *
 * **Kinds:** bytes of produce requests, counted on arrival; bytes of fetched records; CPU time; partitions created and
 * deleted; and new connections per address. A user is identified by the name of the principal, which is ANONYMOUS
 * without authentication. The nodes' own clients, such as the admin API and the schema registry, have no quotas.
 * @see KIP-13, KIP-124 (CPU time), KIP-219, KIP-599 (mutations), KIP-612 (connections)
 */

import type { QuotaKey } from "@chronik-effect/core/metadata/ClientQuotas.ts"
import { RecentThrottles, type ThrottledClients } from "@chronik-effect/core/quota/RecentThrottles.ts"
import type { Principal } from "@chronik-effect/core/security/Principal.ts"
import { Context, Effect, Layer } from "effect"
import { Deadlines } from "../actor/Deadlines.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import type { Connection } from "../network/RequestHandler.ts"
import { type Meter, Meters } from "./Meters.ts"
import { MutedConnections } from "./MutedConnections.ts"

/** One percent of one CPU, in microseconds per second. The broker has one event loop. */
const PERCENT_MICROS = 10_000
const PAUSE_MS_MAX = 0x7fffffff

/** The parts of a request that quotas use. */
export interface QuotaRequest {
  readonly clientId: string | null
  readonly connection: Connection
}

/** The identity that usage is charged to: the principal and the client id. */
export interface QuotaIdentity {
  readonly clientId: string | null
  readonly principal: Principal
}

/** Whether any quota of each kind is set. */
export interface ActiveQuotas {
  readonly produce: boolean
  readonly fetch: boolean
  readonly time: boolean
  readonly mutations: boolean
  readonly connections: boolean
}

/** The partition mutation quota, as one request uses it. */
export interface MutationQuota {
  /**
   * Charges a change of this many partitions. If it returns false, reject the change with THROTTLING_QUOTA_EXCEEDED.
   */
  readonly take: (partitions: number) => boolean
  /** Returns the throttle time for the response. */
  readonly throttleMs: () => number
}

export const UNLIMITED: MutationQuota = { take: () => true, throttleMs: () => 0 }

export class ClientQuotas extends Context.Service<
  ClientQuotas,
  {
    readonly active: ActiveQuotas
    /** Charges a produce request. Returns the throttle time, and mutes the connection for that long. */
    readonly produced: (request: QuotaRequest, bytes: number) => number
    /** Returns the size of the largest fetch response that can ever fit the quota. */
    readonly fetchBytesMax: (request: QuotaRequest) => number
    /**
     * Returns the throttle time of a client that is already over its fetch quota, and mutes the connection for that
     * long.
     */
    readonly fetchThrottleMs: (request: QuotaRequest) => number
    /**
     * Charges a fetch response. If the result is greater than 0, the response must not be sent, and the connection is
     * muted for that long.
     */
    readonly fetched: (request: QuotaRequest, bytes: number) => number
    /** Like `produced`, for a ShareFetch response. It is always sent, because its records are already acquired. */
    readonly acquired: (request: QuotaRequest, bytes: number) => number
    /** Charges a request's time on the event loop, and mutes the connection if the client is over its quota. */
    readonly processed: (request: QuotaRequest, micros: number) => void
    /** Returns the throttle time for CPU usage that a response must report. */
    readonly timeThrottleMs: (request: QuotaRequest) => number
    /**
     * Returns the mutation quota for one request. `strict` is true if the request version supports
     * THROTTLING_QUOTA_EXCEEDED.
     */
    readonly mutations: (client: QuotaIdentity, strict: boolean) => MutationQuota
    /** Whether a new connection is within its address's quota. If not, `close` is called after the throttle time. */
    readonly admit: (remoteAddress: string, close: () => void) => boolean
    /** Stops reading from the connection for `pauseMs`, because the client has exceeded `quota`. */
    readonly mute: (connection: Connection, pauseMs: number, quota: QuotaKey) => void
    readonly forget: (connection: Connection) => void
    /** Returns the clients whose fetches a quota has recently delayed. */
    readonly throttled: () => ThrottledClients
    /** Returns the number of muted connections. */
    readonly muted: () => number
  }
>()("chronik/ClientQuotas") {
  static readonly layer = Layer.effect(
    ClientQuotas,
    Effect.suspend(() => make)
  )
}

/** The periods over which usage is averaged. An idle client may use one period's worth of its quota in a burst. */
interface QuotaPeriods {
  readonly seconds: number
  readonly mutationSeconds: number
  readonly windowMs: number
}

/** The token buckets and the operations on them. */
class Quotas {
  readonly produce: Meters
  readonly fetch: Meters
  readonly time: Meters
  readonly mutation: Meters
  readonly connections: Meters
  readonly muted: MutedConnections
  readonly #recent = new RecentThrottles()
  readonly #deadlines: Deadlines["Service"]
  readonly #windowMs: number
  readonly #nowMs: () => number

  constructor(store: MetadataStore["Service"], deadlines: Deadlines["Service"], nowMs: () => number) {
    const { seconds, mutationSeconds, windowMs } = spansOf(store)
    const meters = (key: QuotaKey, span: number, unit: number) => new Meters(key, span, unit, store.image, nowMs)
    this.produce = meters("producer_byte_rate", seconds, 1)
    this.fetch = meters("consumer_byte_rate", seconds, 1)
    this.time = meters("request_percentage", seconds, PERCENT_MICROS)
    this.mutation = meters("controller_mutation_rate", mutationSeconds, 1)
    this.connections = meters("connection_creation_rate", seconds, 1)
    this.muted = new MutedConnections(deadlines, nowMs)
    this.#deadlines = deadlines
    this.#windowMs = windowMs
    this.#nowMs = nowMs
  }

  changed(): void {
    for (const each of [this.produce, this.fetch, this.time, this.mutation, this.connections]) each.invalidate()
  }

  readonly produced: ClientQuotas["Service"]["produced"] = (request, bytes) => {
    const meter = this.produce.of(request.connection.principal, request.clientId ?? "")
    if (meter === undefined) return 0
    meter.bucket.take(bytes, this.#nowMs())
    return this.#muteFor(request, this.#pause(meter), "producer_byte_rate")
  }

  readonly fetchBytesMax: ClientQuotas["Service"]["fetchBytesMax"] = (request) =>
    Math.floor(this.fetch.of(request.connection.principal, request.clientId ?? "")?.burst ?? Number.MAX_SAFE_INTEGER)

  readonly fetchThrottleMs: ClientQuotas["Service"]["fetchThrottleMs"] = (request) => {
    const meter = this.fetch.of(request.connection.principal, request.clientId ?? "")
    return meter === undefined ? 0 : this.#muteFor(request, this.#pause(meter), "consumer_byte_rate")
  }

  readonly fetched: ClientQuotas["Service"]["fetched"] = (request, bytes) => {
    const meter = this.fetch.of(request.connection.principal, request.clientId ?? "")
    if (meter === undefined) return 0
    meter.bucket.take(bytes, this.#nowMs())
    const pauseMs = this.#pause(meter)
    // Allow a response that is larger than the burst size. Otherwise the client could never fetch its first batch.
    if (pauseMs === 0 || bytes > meter.burst) return 0
    meter.bucket.take(-bytes, this.#nowMs())
    return this.#muteFor(request, pauseMs, "consumer_byte_rate")
  }

  readonly acquired: ClientQuotas["Service"]["acquired"] = (request, bytes) => {
    this.fetch.of(request.connection.principal, request.clientId ?? "")?.bucket.take(bytes, this.#nowMs())
    return this.fetchThrottleMs(request)
  }

  readonly processed: ClientQuotas["Service"]["processed"] = (request, micros) => {
    this.time.of(request.connection.principal, request.clientId ?? "")?.bucket.take(micros, this.#nowMs())
    this.#muteFor(request, this.timeThrottleMs(request), "request_percentage")
  }

  /**
   * As in Kafka, the throttle time for CPU usage is capped at one window. The next request is throttled again if
   * necessary.
   */
  readonly timeThrottleMs: ClientQuotas["Service"]["timeThrottleMs"] = (request) => {
    const meter = this.time.of(request.connection.principal, request.clientId ?? "")
    return meter === undefined ? 0 : Math.min(this.#windowMs, this.#pause(meter))
  }

  readonly mutations: ClientQuotas["Service"]["mutations"] = ({ clientId, principal }, strict) => {
    const meter = this.mutation.active ? this.mutation.of(principal, clientId ?? "") : undefined
    return meter === undefined ? UNLIMITED : mutationQuota(meter, strict, this.#nowMs)
  }

  readonly admit: ClientQuotas["Service"]["admit"] = (remoteAddress, close) => {
    const meter = this.connections.ofAddress(remoteAddress.replace(/^::ffff:/, ""))
    if (meter === undefined) return true
    meter.bucket.take(1, this.#nowMs())
    const pauseMs = this.#pause(meter)
    if (pauseMs === 0) return true
    meter.bucket.take(-1, this.#nowMs())
    this.#deadlines.add(Math.min(this.#windowMs, pauseMs), close)
    return false
  }

  readonly throttled: ClientQuotas["Service"]["throttled"] = () => this.#recent.list(this.#nowMs())

  #pause({ bucket }: Meter): number {
    return Math.min(PAUSE_MS_MAX, bucket.throttleMs(this.#nowMs()))
  }

  #muteFor(request: QuotaRequest, pauseMs: number, quota: QuotaKey): number {
    this.muted.mute(request.connection, pauseMs, quota)
    if (pauseMs > 0 && quota !== "producer_byte_rate") {
      const client = { clientId: request.clientId ?? "", clientHost: `/${request.connection.remoteAddress}` }
      this.#recent.note(client, quota, pauseMs, this.#nowMs())
    }
    return pauseMs
  }
}

const make = Effect.gen(function* () {
  const store = yield* MetadataStore
  const clock = yield* Effect.clockWith(Effect.succeed)
  const quotas = new Quotas(store, yield* Deadlines, () => Number(clock.monotonicTimeNanosUnsafe()) / 1e6)
  const unsubscribe = store.subscribe((delta) => {
    if (delta.clientQuotasChanged) quotas.changed()
  })
  yield* Effect.addFinalizer(() => Effect.sync(unsubscribe))
  return ClientQuotas.of({
    active: activeOf(quotas),
    produced: quotas.produced,
    fetchBytesMax: quotas.fetchBytesMax,
    fetchThrottleMs: quotas.fetchThrottleMs,
    fetched: quotas.fetched,
    acquired: quotas.acquired,
    processed: quotas.processed,
    timeThrottleMs: quotas.timeThrottleMs,
    mutations: quotas.mutations,
    admit: quotas.admit,
    mute: quotas.muted.mute,
    forget: quotas.muted.forget,
    throttled: quotas.throttled,
    muted: () => quotas.muted.size
  })
})

/** Uses a class, because V8 stores a literal with getters as a hash table, and each request reads several of them. */
const activeOf = ({ produce, fetch, time, mutation, connections }: Quotas): ActiveQuotas =>
  new (class {
    get produce(): boolean {
      return produce.active
    }
    get fetch(): boolean {
      return fetch.active
    }
    get time(): boolean {
      return time.active
    }
    get mutations(): boolean {
      return mutation.active
    }
    get connections(): boolean {
      return connections.active
    }
  })()

const spansOf = (store: MetadataStore["Service"]): QuotaPeriods => {
  const broker = store.brokerConfig()
  const windowSeconds = broker.integer("quota.window.size.seconds")
  return {
    // Leave out one window, because Kafka measures over all windows except the current, incomplete one.
    seconds: windowSeconds * Math.max(1, broker.integer("quota.window.num") - 1),
    mutationSeconds:
      broker.integer("controller.quota.window.num") * broker.integer("controller.quota.window.size.seconds"),
    windowMs: windowSeconds * 1000
  }
}

/**
 * A strict quota rejects changes once it is used up. Otherwise changes are carried out, and the client is throttled
 * afterward.
 */
const mutationQuota = ({ bucket }: Meter, strict: boolean, nowMs: () => number): MutationQuota => {
  let rejected = false
  return {
    take: (partitions) => {
      if (strict && bucket.throttleMs(nowMs()) > 0) {
        rejected = true
        return false
      }
      bucket.take(partitions, nowMs())
      return true
    },
    throttleMs: () => (strict && !rejected ? 0 : bucket.throttleMs(nowMs()))
  }
}
