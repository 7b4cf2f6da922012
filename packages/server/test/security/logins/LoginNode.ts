/** A node's authenticator, with connections that have no socket, and a clock that the test sets. */
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import { codecOf } from "@chronik-effect/core/protocol/codec/Message.ts"
import { Reader } from "@chronik-effect/core/protocol/codec/Reader.ts"
import { Writer } from "@chronik-effect/core/protocol/codec/Writer.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { SaslHandshakeApi } from "@chronik-effect/core/protocol/messages/17_SaslHandshake.ts"
import { SaslAuthenticateApi } from "@chronik-effect/core/protocol/messages/36_SaslAuthenticate.ts"
import type { DelegationToken, ScramMechanism } from "@chronik-effect/core/security/Credentials.ts"
import { type Principal, principalText } from "@chronik-effect/core/security/Principal.ts"
import { parseScramChallenge } from "@chronik-effect/core/security/ScramMessages.ts"
import { clientProof, newSalt, SCRAM_MECHANISMS, scramCredential } from "@chronik-effect/platform/crypto/ScramKeys.ts"
import { tokenSecret } from "@chronik-effect/platform/crypto/StoredSecrets.ts"
import { Clock, Context, Effect, Exit, Layer, Logger, Scope } from "effect"
import { layer as layerAccess } from "../../../src/access/AccessControl.ts"
import { Deadlines } from "../../../src/actor/Deadlines.ts"
import type { NodeConfigValues } from "../../../src/config/NodeSettings.ts"
import { Disk } from "../../../src/io/disk/Disk.ts"
import { MetadataStore } from "../../../src/metadata/MetadataStore.ts"
import { type Authenticator, CurrentAuthenticator } from "../../../src/network/Authenticator.ts"
import type { Request } from "../../../src/network/RequestHandler.ts"
import { layerAuthentication } from "../../../src/security/Authentication.ts"
import { NodeIdentity } from "../../../src/storage/directory/NodeIdentity.ts"
import { layerAmbient } from "../../Ambient.ts"
import { layerManual, ManualLog } from "../../metadata/MetadataHarness.ts"

export type Settings = Readonly<Record<string, string>>

const LONG_MS = 1_000
export const LISTENER = "SASL_PLAINTEXT"
const DEFAULTS: Settings = {
  listeners: `${LISTENER}://127.0.0.1:0`,
  "sasl.jaas.config": 'user_alice="secret" user_bob="secret"',
  "delegation.token.secret.key": "key"
}

/** Stands for the bytes before a request's body. */
const HEADER = Buffer.from("header")

interface ScramOptions {
  readonly mechanism?: string
  /** The start and the end of the first message. */
  readonly header?: string
  readonly extensions?: string
  /** Runs between the challenge and the proof, and returns the nonce to send. */
  readonly reply?: (nonce: string) => string | Promise<string>
}

/** Each login returns the connection's principal, or else the reason that the node has logged. */
export class Client {
  readonly connection
  principal: Principal | undefined
  /** Why the node has closed the connection. It is null after a failed login. */
  closed: string | null | undefined
  isHeld = false
  readonly #warnings: Array<string> = []
  readonly #handle: (request: Request) => void
  /** The last response to SaslAuthenticate. */
  last = { errorMessage: null as string | null, sessionLifetimeMs: 0 }

  constructor(authenticator: Authenticator, listener: string) {
    this.connection = {
      listener,
      bareTokens: false,
      onClosed: undefined as (() => void) | undefined,
      hold: () => Object.assign(this, { isHeld: true }),
      unhold: () => Object.assign(this, { isHeld: false }),
      markAuthenticated: (principal: Principal) => Object.assign(this, { principal }),
      closeGracefully: (closed: string | null) => Object.assign(this, { closed })
    }
    this.#handle = authenticator.accept(
      this.connection as never,
      (request) => request.close("served"),
      (_, message) => this.#warnings.push(message)
    )
  }

  /** Returns the response's frame, "served" if the request has reached the node's handlers, or why it was closed. */
  sendBytes(apiKey: number, apiVersion: number, bytes: Uint8Array): Promise<Buffer | string> {
    return new Promise((resolve) => {
      const respond = (parts: ReadonlyArray<Uint8Array>) => resolve(Buffer.concat(parts))
      const body = { bytes: Buffer.concat([HEADER, bytes]), start: HEADER.length, end: HEADER.length + bytes.length }
      this.#handle({ apiKey, apiVersion, correlationId: 1, ...body, respond, close: resolve } as never)
    })
  }

  async send<Req, Res>(api: Api<Req, Res>, version: number, request: Partially<Req>): Promise<Res | string> {
    const writer = new Writer()
    codecOf(api.request, version).encode(writer, request)
    const frame = await this.sendBytes(api.key, version, Buffer.concat(writer.finish()))
    return typeof frame === "string" ? frame : codecOf(api.response, version).decode(new Reader(frame, 8, frame.length))
  }

  request(): Promise<unknown> {
    return this.send(MetadataApi, 1, {})
  }

  async handshake(mechanism: string, version = 1): Promise<string> {
    const response = await this.send(SaslHandshakeApi, version, { mechanism })
    return typeof response === "string" ? response : errorName(response.errorCode)
  }

  /** Returns the node's token, or undefined after a rejection. */
  async token(text: string): Promise<string | undefined> {
    const response = await this.send(SaslAuthenticateApi, 1, { authBytes: Buffer.from(text) })
    if (typeof response === "string") throw new Error(response)
    this.last = response
    return response.errorCode === ErrorCode.NONE ? Buffer.from(response.authBytes).toString() : undefined
  }

  get outcome(): string {
    return this.#warnings.at(-1) ?? principalText(this.principal!)
  }

  async once(mechanism: string, text: string): Promise<string> {
    if ((await this.handshake(mechanism)) === "NONE") await this.token(text)
    return this.outcome
  }

  plain(user: string, password = "secret", actingAs = ""): Promise<string> {
    return this.once("PLAIN", `${actingAs}\0${user}\0${password}`)
  }

  async scram(user: string, password = "secret", options: ScramOptions = {}): Promise<string> {
    const { mechanism = "SCRAM-SHA-256", header = "n,,", extensions = "", reply = (nonce) => nonce } = options
    const first = `n=${user},r=own${extensions}`
    await this.handshake(mechanism)
    const challenge = await this.token(header + first)
    if (challenge === undefined) return this.outcome
    const { nonce, salt, iterations } = parseScramChallenge(challenge)!
    const final = `c=biws,r=${await reply(nonce)}`
    const signed = `${first},${challenge},${final}`
    const { proof, serverSignature } = await Effect.runPromise(
      clientProof(SCRAM_MECHANISMS.get(mechanism)!, password, Buffer.from(salt, "base64"), iterations, signed)
    )
    const verifier = await this.token(`${final},p=${base64(proof)}`)
    return verifier === undefined || verifier === `v=${base64(serverSignature)}` ? this.outcome : "a wrong signature"
  }

  withToken(tokenId = "id", key = "key"): Promise<string> {
    return this.scram(tokenId, base64(tokenSecret(key, tokenId)), { extensions: ",tokenauth=true" })
  }
}

const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64")

export async function startLoginNode(settings: Settings = {}, config: Partial<NodeConfigValues> = {}) {
  // The library that checks OAuth tokens reads the host's clock.
  const time = { nowMs: Math.floor(Date.now() / 1_000) * 1_000 }
  const clock = Object.create(Effect.runSync(Clock.Clock), {
    currentTimeMillisUnsafe: { value: () => time.nowMs },
    currentTimeMillis: { value: Effect.sync(() => time.nowMs) }
  })
  const delays: Array<number> = []
  const add = (delayMs: number, callback: () => void): void => {
    delays.push(delayMs)
    if (delayMs < LONG_MS) callback()
  }
  const log: Array<string> = []
  const layer = layerAuthentication(undefined).pipe(
    Layer.provideMerge(layerAccess),
    Layer.provideMerge(
      layerManual(new ManualLog(), { broker: new Map(Object.entries({ ...DEFAULTS, ...settings })), ...config })
    ),
    Layer.provideMerge([
      layerAmbient,
      Layer.succeed(Clock.Clock, clock),
      Layer.succeed(Deadlines, { add } as never),
      Layer.succeed(NodeIdentity, { directoryId: "directory" } as never),
      Layer.succeed(Disk, undefined as never),
      Logger.layer([Logger.make(({ message }) => log.push(String(message)))])
    ])
  )
  const scope = Scope.makeUnsafe()
  const services = await Effect.runPromise(Layer.buildWithScope(layer, scope))
  const authenticator = Context.get(services, CurrentAuthenticator)!
  const commit = (command: Command) => Effect.runPromise(Context.get(services, MetadataStore).propose(command))
  return Object.assign(time, {
    services,
    authenticator,
    /** The delays that the node has asked for. A short one ends at once, and a long one never. */
    delays,
    log,
    commit,
    connect: (listener = LISTENER) => new Client(authenticator, listener),
    /** Null removes the password. */
    setPassword: async (user: string, password: string | null, mechanism: ScramMechanism = 1, iterations = 4_096) => {
      const credential =
        password === null ? null : await Effect.runPromise(scramCredential(mechanism, password, newSalt(), iterations))
      await commit({ _tag: "AlterScramCredentials", user, changes: [{ mechanism, credential }] })
    },
    putToken: (fields: Partial<DelegationToken> = {}) => {
      const times = { issuedMs: 0, maxMs: time.nowMs + 9_000, expiresMs: time.nowMs + 9_000 }
      const token = { tokenId: "id", owner: "User:dave", requester: "User:dave", renewers: [], ...times, ...fields }
      return commit({ _tag: "PutDelegationToken", token })
    },
    [Symbol.asyncDispose]: () => Effect.runPromise(Scope.close(scope, Exit.void))
  })
}

export type LoginNode = Awaited<ReturnType<typeof startLoginNode>>
