/**
 * One connection to one broker. Requests are pipelined, responses arrive in order, and API versions are negotiated
 * once.
 *
 * Nothing is retried here: a broken connection fails all pending requests, and the caller decides whether to reconnect.
 * A request timeout closes the connection, because later responses could no longer be matched by their order. One fiber
 * per connection watches the oldest request, so a request needs no timer of its own. It also applies `Silence.ts`.
 *
 * **Bytes** The records in a decoded response are views of its frame. Frames are not reused, so callers may keep the
 * views. With `reuseFrames`, they are valid only until the next request.
 */

import { rethrowAssertion } from "@chronik-effect/core/base/Assert.ts"
import { readInt32 } from "@chronik-effect/core/base/Bytes.ts"
import { isTooLong } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Message.ts"
import { ProtocolError } from "@chronik-effect/core/protocol/codec/ProtocolError.ts"
import { decodeResponse, encodeRequestFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { decodingList, hasLongList } from "@chronik-effect/core/protocol/LongLists.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { SaslHandshakeApi } from "@chronik-effect/core/protocol/messages/17_SaslHandshake.ts"
import { SaslAuthenticateApi } from "@chronik-effect/core/protocol/messages/36_SaslAuthenticate.ts"
import { ShareFetchApi } from "@chronik-effect/core/protocol/messages/78_ShareFetch.ts"
import {
  type Announcement,
  AnnouncementApi,
  OWN_SOFTWARE_NAME
} from "@chronik-effect/core/protocol/private/Announcement.ts"
import {
  type ClientSocket,
  type ClientTls,
  type Connect,
  type ConnectFailed,
  connectSocket
} from "@chronik-effect/platform/net/NetClient.ts"
import { monotonicMsOf } from "@chronik-effect/platform/runtime/MonotonicTime.ts"
import { inSlices } from "@chronik-effect/platform/runtime/Slices.ts"
import * as Clock from "effect/Clock"
import * as Context from "effect/Context"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import manifest from "../../../../package.json" with { type: "json" }
import type { BearerLogin } from "./BearerToken.ts"
import { brokerError, type ClientError, clientError, errorFor } from "./ClientError.ts"
import { type ClientLogin, learnMechanism } from "./ClientLogin.ts"
import { ConnectionWatch } from "./ConnectionWatch.ts"
import { FrameAssembler } from "./FrameAssembler.ts"
import { logIn, type Reauthentication } from "./Reauthentication.ts"
import { ASK_AGAIN_MS, CurrentRole, type Role, raisesQuestion, SILENT_MS, type Verdict } from "./Silence.ts"

export interface ConnectionOptions {
  readonly host: string
  readonly port: number
  readonly clientId: string
  /** The timeout for connecting, and for each response in addition to the wait that the request asks of the broker. */
  readonly timeoutMs: number
  /** Asks the cluster about the broker while it is silent. Default: requests wait for their timeout. */
  readonly askAbout?: ((roles: ReadonlyArray<Role>) => Effect.Effect<Verdict>) | undefined
  readonly maxFrameBytes?: number | undefined
  /**
   * Whether to reuse response buffers, which are then valid only until the next request. For callers that read a lot
   * and keep nothing.
   */
  readonly reuseFrames?: boolean | undefined
  /** SASL credentials, for brokers that require authentication. */
  readonly login?: ClientLogin | BearerLogin | undefined
  readonly tls?: ClientTls | undefined
  readonly connect?: Connect | undefined
  /** Called when the port has responded as a broker, before any login. */
  readonly onNegotiated?: ((connection: Connection) => void) | undefined
  /** Whether private calls get through to each address that has been tried. A client's connections share it. */
  readonly passesPrivateCalls?: Map<string, boolean>
}

/** The callbacks for the response to one request. Exactly one of them is called, once. */
export interface ResponseHandler {
  /**
   * Receives the frame in place, without its length prefix. It runs in the socket's callback, so it must not throw and
   * should be quick.
   */
  readonly received: (bytes: Uint8Array, start: number, end: number) => void
  readonly failed: (error: ClientError) => void
  readonly role?: Role | undefined
  /** Whether the request is meant to wait. Otherwise its wait is only a limit, and its response is due at once. */
  readonly isLongPoll?: boolean
}

/** Stands in for a request that has failed early. Its response must still be read, to match the later ones. */
const GIVEN_UP: ResponseHandler = { received: () => {}, failed: () => {} }

interface Pending {
  response: ResponseHandler
  readonly correlationId: number
  readonly dueMs: number
  readonly deadlineMs: number
  next: Pending | undefined
}

export interface VersionBounds {
  readonly minVersion: number
  readonly maxVersion: number
}

/** Returns what happens instead of a typed request, or undefined to send it. */
type Gate = <Req>(
  connection: Connection,
  api: Api<Req>,
  version: number,
  value: Partially<Req>
) => Effect.Effect<unknown, ClientError> | undefined

/** Set by `Rehearsal` and `AskingFirst`. A gate succeeds only with a response of the request's API. */
export const RequestGate: Context.Reference<Gate | undefined> = Context.Reference("chronik/client/RequestGate", {
  defaultValue: (): Gate | undefined => undefined
})

const MAX_FRAME_BYTES = 512 * 1024 * 1024
/** A connection that receives this much per timeout is slow, not dead. A retry would only start its downloads over. */
const PROGRESS_BYTES = 64 * 1024
export const SOFTWARE = { clientSoftwareName: OWN_SOFTWARE_NAME, clientSoftwareVersion: manifest.version }
/** The ApiVersions version to try first. A broker that does not support it responds in version 0. */
const API_VERSIONS_FIRST = 3

export class Connection {
  readonly address: string
  readonly clientId: string
  /** The versions that the broker supports, by API key. Empty until they are negotiated. */
  offered: ReadonlyMap<number, VersionBounds> = new Map()
  /** The same for the private calls. Empty for Apache Kafka. */
  offeredPrivately: ReadonlyMap<number, VersionBounds> = new Map()
  readonly passesPrivateCalls: Map<string, boolean>
  /** The number of requests that wait for their responses. */
  inFlight = 0
  /** The bytes received since `watch` last looked. */
  recentBytes = 0
  /** When the last bytes arrived. */
  heardMs = 0
  /** A broker does not read from a throttled connection, so a fetch before this time could time out. */
  throttledUntilMs: number = Number.NEGATIVE_INFINITY
  /** Set if the SASL session expires. */
  reauthentication: Reauthentication | undefined
  private readonly timeoutMs: number
  private readonly askAbout: ConnectionOptions["askAbout"]
  private readonly clock: Clock.Clock
  /** The ends of the list of requests that wait for their responses. */
  private oldest: Pending | undefined
  private newest: Pending | undefined
  private nextCorrelationId = 1
  private socket: ClientSocket | undefined
  private closedBy: ClientError | undefined
  private readonly ended: Deferred.Deferred<never, ClientError> = Deferred.makeUnsafe()
  /** Fails with the reason when the connection closes. */
  readonly closed: Effect.Effect<never, ClientError> = Deferred.await(this.ended)
  /** Wakes `watch`. It is completed when a request is sent on an idle connection. */
  private busy: Deferred.Deferred<void> = Deferred.makeUnsafe()

  constructor(options: ConnectionOptions, clock: Clock.Clock) {
    this.address = `${options.host}:${options.port}`
    this.clientId = options.clientId
    this.timeoutMs = options.timeoutMs
    this.askAbout = options.askAbout
    this.passesPrivateCalls = options.passesPrivateCalls ?? new Map()
    this.clock = clock
  }

  /** When the oldest request should have had its response, if a request is waiting. */
  get dueMs(): number | undefined {
    return this.oldest?.dueMs
  }

  /** How long the broker has owed a response without sending any part of one. */
  get silentMs(): number {
    const nowMs = monotonicMsOf(this.clock)
    return Math.max(0, nowMs - Math.max(this.dueMs ?? nowMs, this.heardMs))
  }

  /** Whether a request is waiting for its response. A long poll counts only if it has taken much longer than it asked. */
  get isWaiting(): boolean {
    return (this.dueMs ?? Number.POSITIVE_INFINITY) <= monotonicMsOf(this.clock)
  }

  /** The roles of the requests that wait for their responses. */
  get roles(): ReadonlyArray<Role> {
    const roles = new Set<Role>()
    for (let entry = this.oldest; entry !== undefined; entry = entry.next)
      if (entry.response.role?.address === this.address) roles.add(entry.response.role)
    return [...roles]
  }

  get isOpen(): boolean {
    return this.closedBy === undefined
  }

  attach(socket: ClientSocket): void {
    this.socket = socket
  }

  /** Returns the newest version that both sides support, or an error that says what is missing. */
  versionOf(api: Pick<Api<unknown, unknown>, "key" | "name" | "maxVersion" | "serves">): number | ClientError {
    const bounds = this.offered.get(api.key) ?? this.offeredPrivately.get(api.key)
    const { address } = this
    if (bounds === undefined) return errorFor({ _tag: "api-not-offered", address, api: api.name })
    const { minVersion, maxVersion } = bounds
    const clientMaxVersion = api.maxVersion
    const version = Math.min(maxVersion, clientMaxVersion)
    if (version < minVersion || !api.serves(version)) {
      return errorFor({
        _tag: "api-version-mismatch",
        address,
        api: api.name,
        minVersion,
        maxVersion,
        clientMaxVersion
      })
    }
    return version
  }

  allocateCorrelationId(): number {
    const id = this.nextCorrelationId
    this.nextCorrelationId = id === 0x7fff_ffff ? 1 : id + 1
    return id
  }

  /** Sends a request that expects a response. `waitMs` is the longest that the request asks the broker to wait. */
  submit(parts: ReadonlyArray<Uint8Array>, correlationId: number, waitMs: number, response: ResponseHandler): void {
    this.whenAuthenticated(() => this.write(parts, correlationId, waitMs, response))
  }

  /** Calls `send` now, or when a re-authentication has ended. */
  whenAuthenticated(send: () => void): void {
    if (this.reauthentication === undefined) send()
    else this.reauthentication.admit(send)
  }

  /** Completes once a request would be written at once. Fails if the connection is closed by then. */
  readonly writable: Effect.Effect<void, ClientError> = Effect.callback((resume) =>
    this.whenAuthenticated(() => resume(this.closedBy === undefined ? Effect.void : Effect.fail(this.closedBy)))
  )

  private write(
    parts: ReadonlyArray<Uint8Array>,
    correlationId: number,
    waitMs: number,
    response: ResponseHandler
  ): void {
    if (this.closedBy !== undefined) {
      response.failed(this.closedBy)
      return
    }
    const nowMs = monotonicMsOf(this.clock)
    const deadlineMs = nowMs + waitMs + this.timeoutMs
    const dueMs = response.isLongPoll === true ? nowMs + 1.25 * waitMs : nowMs
    const entry: Pending = { response, correlationId, dueMs, deadlineMs, next: undefined }
    if (this.newest === undefined) this.oldest = entry
    else this.newest.next = entry
    this.newest = entry
    if (++this.inFlight === 1) Deferred.doneUnsafe(this.busy, Effect.void)
    this.socket!.write(parts)
  }

  /** Sends a request that has no response (acks=0). Call it inside `whenAuthenticated`. */
  submitOneWay(parts: ReadonlyArray<Uint8Array>): ClientError | undefined {
    if (this.closedBy === undefined) this.socket!.write(parts)
    return this.closedBy
  }

  /** Returns the number of bytes that are still buffered in the socket. */
  bufferedBytes(): number {
    return this.socket?.bufferedBytes() ?? 0
  }

  receive(bytes: Uint8Array, start: number, end: number): void {
    const entry = this.oldest
    const correlationId = readInt32(bytes, start)
    if (entry === undefined || entry.correlationId !== correlationId) {
      this.close(
        clientError(
          "protocol",
          `The broker ${this.address} sent a response with the unexpected correlation id ${correlationId}.`
        )
      )
      return
    }
    this.takeOldest(entry).received(bytes, start, end)
  }

  private takeOldest(entry: Pending): ResponseHandler {
    this.oldest = entry.next
    // `watch` may still refer to the entry, which must not keep all later requests in memory.
    entry.next = undefined
    if (--this.inFlight === 0) this.newest = undefined
    return entry.response
  }

  close(error: ClientError): void {
    if (this.closedBy !== undefined) return
    this.closedBy = error
    this.socket?.close()
    while (this.oldest !== undefined) this.takeOldest(this.oldest).failed(error)
    // The held requests fail when they are sent.
    this.reauthentication?.restart()
    Deferred.doneUnsafe(this.busy, Effect.void)
    Deferred.doneUnsafe(this.ended, Effect.fail(error))
  }

  /** Sends a typed request in the newest version that both sides support. */
  request<Req, Res>(api: Api<Req, Res>, value: Partially<Req>, waitMs = 0): Effect.Effect<Res, ClientError> {
    return Effect.suspend(() => {
      const version = this.versionOf(api)
      return typeof version === "number" ? this.requestIn(api, version, value, waitMs) : Effect.fail(version)
    })
  }

  /** Sends an optional private call. Returns undefined if the broker does not offer it, or if a proxy has not let one through. */
  requestIfOffered<Req, Res>(
    api: Api<Req, Res>,
    value: Partially<Req>,
    waitMs = 0
  ): Effect.Effect<Res | undefined, ClientError> {
    const { address, passesPrivateCalls: passes } = this
    if (!this.offeredPrivately.has(api.key) || passes.get(address) === false) return Effect.undefined
    return this.request(api, value, waitMs).pipe(
      Effect.tap(() => Effect.sync(() => passes.set(address, true))),
      Effect.tapError(() =>
        Effect.sync(() => {
          // A proxy may forward the announcement and still reject the key. The caller's retry then does without it.
          if (!this.isOpen && !passes.has(address)) passes.set(address, false)
        })
      )
    )
  }

  requestIn<Req, Res>(
    api: Api<Req, Res>,
    version: number,
    value: Partially<Req>,
    waitMs = 0
  ): Effect.Effect<Res, ClientError> {
    const tooLong = tooLongIn(value)
    if (tooLong !== undefined) return Effect.fail(tooLong)
    return Effect.withFiber(
      (fiber) =>
        (fiber.getRef(RequestGate)?.(this, api, version, value) as Effect.Effect<Res, ClientError> | undefined) ??
        this.send(api, version, value, { waitMs, role: fiber.getRef(CurrentRole) })
    )
  }

  private send<Req, Res>(
    api: Api<Req, Res>,
    version: number,
    value: Partially<Req>,
    { waitMs, role }: { readonly waitMs: number; readonly role: Role | undefined }
  ): Effect.Effect<Res, ClientError> {
    return Effect.callback((resume) => {
      const correlationId = this.allocateCorrelationId()
      const parts = encodeRequestFrame(api, version, correlationId, this.clientId, value)
      const handler: ResponseHandler = {
        received: (bytes, start, end) => resume(this.decoded(api, version, bytes, start, end)),
        failed: (error) => resume(Effect.fail(error)),
        role,
        isLongPoll: api.key === FetchApi.key || api.key === ShareFetchApi.key
      }
      const isSasl = api.key === SaslHandshakeApi.key || api.key === SaslAuthenticateApi.key
      if (isSasl || this.reauthentication === undefined) return this.write(parts, correlationId, waitMs, handler)
      // A re-authentication can hold the request until after its caller was interrupted.
      let isWanted = true
      this.whenAuthenticated(() => isWanted && this.write(parts, correlationId, waitMs, handler))
      return Effect.sync(() => {
        isWanted = false
      })
    })
  }

  private decoded<Req, Res>(
    api: Api<Req, Res>,
    version: number,
    bytes: Uint8Array,
    start: number,
    end: number
  ): Effect.Effect<Res, ClientError> {
    const malformed = (error: ProtocolError): Effect.Effect<never, ClientError> => {
      const failure = clientError(
        "protocol",
        `The broker ${this.address} sent a malformed ${api.name} v${version} response: ${error.message}`
      )
      this.close(failure)
      return Effect.fail(failure)
    }
    // The frame is copied, because its memory may be reused between two slices.
    if (hasLongList(api))
      return Effect.catchDefect(
        inSlices(decodingList(api, version, Buffer.from(bytes.subarray(start, end)))),
        (error) => (error instanceof ProtocolError ? malformed(error) : Effect.die(error))
      )
    try {
      return Effect.succeed(decodeResponse(api, version, bytes, start, end).value)
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error
      return malformed(error)
    }
  }

  /** Closes the connection when its oldest request times out. Runs as long as the connection is open. */
  readonly watch: Effect.Effect<void> = Effect.gen({ self: this }, function* () {
    while (this.isOpen) {
      const { oldest } = this
      if (oldest === undefined) {
        this.busy = Deferred.makeUnsafe()
        yield* Deferred.await(this.busy)
        continue
      }
      const leftMs = oldest.deadlineMs - monotonicMsOf(this.clock)
      const isDownloading = this.recentBytes >= PROGRESS_BYTES
      this.recentBytes = 0
      if (leftMs > 0 || isDownloading) yield* this.watchSilence(leftMs > 0 ? leftMs : this.timeoutMs)
      else this.close(timeoutError(this))
    }
  })

  /** Asks about the broker whenever it is silent. Ends after `ms`, or if it finds the connection idle. */
  private watchSilence(ms: number): Effect.Effect<void> {
    const { askAbout } = this
    if (askAbout === undefined) return Effect.sleep(ms)
    const endMs = monotonicMsOf(this.clock) + ms
    const leftMs = (): number => endMs - monotonicMsOf(this.clock)
    return Effect.gen({ self: this }, function* () {
      while (this.oldest !== undefined && leftMs() > 0) {
        const quietMs = SILENT_MS - this.silentMs
        yield* Effect.sleep(Math.min(leftMs(), quietMs > 0 ? quietMs : ASK_AGAIN_MS))
        if (this.silentMs < SILENT_MS || leftMs() <= 0 || !this.needsVerdict) continue
        const verdict = yield* Effect.timeoutOption(askAbout(this.roles), leftMs())
        // The broker may have responded meanwhile.
        if (verdict._tag === "Some" && this.silentMs >= SILENT_MS) this.giveUp(verdict.value)
      }
    })
  }

  private get needsVerdict(): boolean {
    let entry = this.oldest
    while (entry !== undefined && !raisesQuestion(entry.response.role)) entry = entry.next
    return entry !== undefined
  }

  private giveUp(verdict: Verdict): void {
    if (verdict._tag === "Unlisted") return this.close(timeoutError(this))
    const lost = new Set<Role | undefined>(verdict.lost)
    const handlers: Array<ResponseHandler> = []
    for (let entry = this.oldest; entry !== undefined; entry = entry.next) {
      if (!lost.has(entry.response.role)) continue
      handlers.push(entry.response)
      entry.response = GIVEN_UP
    }
    for (const { failed } of handlers) failed(timeoutError(this))
  }
}

/** Connects and negotiates versions. The connection is closed with the scope. */
export const connect = (options: ConnectionOptions): Effect.Effect<Connection, ClientError, Scope.Scope> =>
  // A broker closes the connection after it has rejected a mechanism.
  Effect.catchIf(
    connectOnce(options),
    (error) => options.login !== undefined && "user" in options.login && learnMechanism(options.login, error),
    () => connectOnce(options)
  )

const connectOnce = Effect.fnUntraced(function* (
  options: ConnectionOptions
): Effect.fn.Return<Connection, ClientError, Scope.Scope> {
  const tooLong = tooLongIn(options.clientId)
  if (tooLong !== undefined) return yield* tooLong
  const clock = yield* Clock.Clock
  const connection = new Connection(options, clock)
  const received = (bytes: Uint8Array, start: number, end: number) => connection.receive(bytes, start, end)
  const frames = new FrameAssembler(options.maxFrameBytes ?? MAX_FRAME_BYTES, received, options.reuseFrames)
  const data = (chunk: Uint8Array) => {
    connection.recentBytes += chunk.length
    connection.heardMs = monotonicMsOf(clock)
    try {
      frames.push(chunk)
    } catch (error) {
      if (!(error instanceof RangeError)) throw error
      connection.close(
        clientError("protocol", `The broker ${connection.address} sent an invalid Kafka frame: ${error.message}.`)
      )
    }
  }
  const closed = (detail: string) =>
    connection.close(errorFor({ _tag: "connection-closed", address: connection.address, detail }))
  yield* Effect.acquireRelease(
    (options.connect ?? connectSocket)(options, { data, closed }).pipe(
      // Attach it here, because a caller that was interrupted meanwhile runs nothing but the release.
      Effect.map((socket) => connection.attach(socket)),
      Effect.mapError(connectError)
    ),
    () => Effect.sync(() => closed("the client closed it")),
    { interruptible: options.connect === undefined }
  )
  yield* (yield* ConnectionWatch)(connection)
  const { apiKeys, privateApiKeys } = yield* negotiate(connection)
  connection.offered = boundsByKey(apiKeys)
  connection.offeredPrivately = boundsByKey(privateApiKeys)
  options.onNegotiated?.(connection)
  if (options.login !== undefined) yield* logIn(connection, options.login, options.timeoutMs)
  return connection
})

/** Returns an error if a request has a string that the protocol cannot encode. Users choose most of these strings. */
function tooLongIn(value: unknown): ClientError | undefined {
  if (typeof value === "string" && isTooLong(value)) {
    // The text is not shown, because it may be a secret.
    return errorFor({ _tag: "text-too-long", bytes: Buffer.byteLength(value) })
  }
  if (typeof value !== "object" || value === null || ArrayBuffer.isView(value)) return undefined
  for (const field of Object.values(value)) {
    const error = tooLongIn(field)
    if (error !== undefined) return error
  }
  return undefined
}

const timeoutError = ({ address }: Connection): ClientError => errorFor({ _tag: "broker-timeout", address })

const connectError = ({ host, port, code, isAnswered }: ConnectFailed): ClientError => {
  const error = errorFor({ _tag: isAnswered ? "tls-failed" : "connect-failed", address: `${host}:${port}`, code })
  return code === "timeout" ? error.with({ kind: "timeout" }) : error
}

const negotiate = Effect.fnUntraced(function* (connection: Connection) {
  const first = yield* apiVersions(connection, API_VERSIONS_FIRST, SOFTWARE)
  const response = first ?? (yield* apiVersions(connection, 0, {}))
  if (response === undefined) {
    return yield* clientError(
      "unsupported",
      `The broker ${connection.address} supports no version of ApiVersions that this client knows.`
    )
  }
  if (response.errorCode !== ErrorCode.NONE) return yield* brokerError(response.errorCode, "ApiVersions")
  return response
})

const boundsByKey = (apiKeys: Announcement["apiKeys"]): ReadonlyMap<number, VersionBounds> =>
  new Map(apiKeys.map(({ apiKey, minVersion, maxVersion }) => [apiKey, { minVersion, maxVersion }]))

/**
 * Sends ApiVersions, and returns undefined if the broker does not support the version. The broker then responds in
 * version 0, with the error code in the first two bytes of the body, so those bytes are checked before decoding.
 */
const apiVersions = (
  connection: Connection,
  version: number,
  value: { readonly clientSoftwareName?: string; readonly clientSoftwareVersion?: string }
): Effect.Effect<Announcement | undefined, ClientError> =>
  Effect.callback((resume) => {
    const correlationId = connection.allocateCorrelationId()
    const parts = encodeRequestFrame(AnnouncementApi, version, correlationId, connection.clientId, value)
    connection.submit(parts, correlationId, 0, {
      received: (bytes, start, end) => {
        const code = end - start >= 6 ? (bytes[start + 4]! << 8) | bytes[start + 5]! : 0
        if (code === ErrorCode.UNSUPPORTED_VERSION) {
          resume(Effect.succeed(undefined))
          return
        }
        resume(
          Effect.try({
            try: () => decodeResponse(AnnouncementApi, version, bytes, start, end).value,
            catch: (error) => {
              rethrowAssertion(error)
              return clientError("protocol", `${connection.address} is not a Kafka broker: ${String(error)}`)
            }
          })
        )
      },
      failed: (error) => resume(Effect.fail(error))
    })
  })
