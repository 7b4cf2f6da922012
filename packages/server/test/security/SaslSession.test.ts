/** Cases that real clients do not produce: re-authenticating as another user, too late, or not at all. */
import { once } from "node:events"
import { writeFileSync } from "node:fs"
import { connect as connectSocket, type Socket } from "node:net"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { listTokens, renewToken } from "@chronik-effect/client/admin/TokenAdmin.ts"
import { authenticate } from "@chronik-effect/client/connection/ClientLogin.ts"
import { type Connection, connect } from "@chronik-effect/client/connection/Connection.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { INT64_MAX } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { SaslHandshakeApi } from "@chronik-effect/core/protocol/messages/17_SaslHandshake.ts"
import { ApiVersionsApi } from "@chronik-effect/core/protocol/messages/18_ApiVersions.ts"
import { SaslAuthenticateApi } from "@chronik-effect/core/protocol/messages/36_SaslAuthenticate.ts"
import { CreateDelegationTokenApi } from "@chronik-effect/core/protocol/messages/38_CreateDelegationToken.ts"
import { NEVER_MS } from "@chronik-effect/core/security/Credentials.ts"
import { startEmbedded } from "@chronik-effect/embedded/index.ts"
import { Effect, Exit, type Scope } from "effect"
import { exportJWK, generateKeyPair, SignJWT } from "jose"
import { expect, it } from "vitest"
import { closeReasons } from "../../../../test/support/CloseReasons.ts"
import { failureOf } from "../../../../test/support/Reasons.ts"
import { Peer } from "../../../../test/support/raw/Peer.ts"
import { KafkaListener } from "../../src/network/KafkaListener.ts"
import { KafkaPort } from "../../src/network/KafkaPort.ts"
import { RequestHandler } from "../../src/network/RequestHandler.ts"
import { withAmbient } from "../Ambient.ts"

const ALICE = { user: "alice", password: "secret" }
const USERS = { alice: "secret", bob: "secret" }

/** An unauthenticated connection. */
const connected = async <A, E>(
  port: number,
  use: (connection: Connection) => Effect.Effect<A, E, Scope.Scope>
): Promise<Exit.Exit<A, unknown>> =>
  Effect.runPromiseExit(
    Effect.scoped(
      Effect.flatMap(connect({ host: "127.0.0.1", port, clientId: "test", timeoutMs: 10_000 }), (connection) =>
        use(connection)
      )
    )
  )

const metadata = (connection: Connection) => connection.request(MetadataApi, { topics: [] })

it("re-authenticates on the same connection, as the same user only", async () => {
  await using broker = await startEmbedded({ users: USERS, config: { "connections.max.reauth.ms": 60_000 } })
  const again = await connected(broker.port, (connection) =>
    Effect.gen(function* () {
      yield* authenticate(connection, ALICE)
      yield* metadata(connection)
      yield* authenticate(connection, ALICE)
      yield* metadata(connection)
      const { message } = yield* Effect.flip(authenticate(connection, { ...ALICE, mechanism: "PLAIN" }))
      expect(message).toContain("with the mechanism that it used before")
    })
  )
  expect(again).toEqual(Exit.void)
  const other = await connected(broker.port, (connection) =>
    Effect.andThen(authenticate(connection, ALICE), Effect.flip(authenticate(connection, { ...ALICE, user: "bob" })))
  )
  expect(other).toMatchObject({ value: { kind: "login", message: expect.stringContaining("as another user") } })
})

it("reports the session lifetime, and closes the connection after it", async () => {
  await using broker = await startEmbedded({ users: USERS, config: { "connections.max.reauth.ms": 1_000 } })
  const lifetimes = await connected(broker.port, (connection) =>
    Effect.gen(function* () {
      yield* connection.requestIn(SaslHandshakeApi, 1, { mechanism: "PLAIN" })
      const authBytes = new TextEncoder().encode("\0alice\0secret")
      const { sessionLifetimeMs } = yield* connection.request(SaslAuthenticateApi, { authBytes })
      // Sends requests until one is rejected.
      const untilClosed = () => Effect.runPromiseExit(Effect.forever(metadata(connection)))
      return { sessionLifetimeMs, end: yield* Effect.promise(() => closeReasons(untilClosed)) }
    })
  )
  expect(lifetimes).toMatchObject({ value: { end: expect.stringContaining("the SASL session has expired") } })
  expect(Exit.isSuccess(lifetimes) && lifetimes.value.sessionLifetimeMs).toBeGreaterThan(200)
})

it("rejects ApiVersions after the handshake with ILLEGAL_SASL_STATE, and closes the connection", async () => {
  await using broker = await startEmbedded({ users: USERS })
  using peer = await Peer.connect(broker.port)
  await peer.call(SaslHandshakeApi, 1, { mechanism: "PLAIN" })
  expect(await peer.call(ApiVersionsApi, 0, {})).toMatchObject({ errorCode: ErrorCode.ILLEGAL_SASL_STATE, apiKeys: [] })
  await peer.closed
})

it("supports the oldest handshake, after which tokens come without a header", async () => {
  await using broker = await startEmbedded({ users: USERS })
  const socket = connectSocket(broker.port, "127.0.0.1")
  const frame = (body: Buffer) => {
    const size = Buffer.alloc(4)
    size.writeInt32BE(body.length)
    socket.write(Buffer.concat([size, body]))
  }
  const handshake = Buffer.concat([Buffer.from([0, 17, 0, 0, 0, 0, 0, 7, 0xff, 0xff, 0, 5]), Buffer.from("PLAIN")])
  frame(handshake)
  const [chosen] = await once(socket, "data")
  expect([chosen.readInt32BE(4), chosen.readInt16BE(8)]).toEqual([7, 0])
  frame(Buffer.from("\0alice\0secret"))
  expect(await once(socket, "data")).toEqual([Buffer.alloc(4)])
  // From then on requests have headers.
  frame(Buffer.from([0, 18, 0, 0, 0, 0, 0, 8, 0xff, 0xff]))
  const [versions] = await once(socket, "data")
  expect(versions.readInt32BE(4)).toBe(8)
  socket.destroy()
})

it.for([
  { audience: { "sasl.oauthbearer.expected.audience": "kafka" }, own: 60, others: 58 },
  { audience: { "sasl.oauthbearer.allow.unverified.audience": "true" }, own: 60, others: 60 }
])("accepts tokens signed with known keys, for as long as they are valid (%#)", async ({ audience, own, others }) => {
  const [known, stranger] = [await generateKeyPair("RS256"), await generateKeyPair("RS256")]
  const file = join(tmpdir(), `chronik-keys-${process.pid}.json`)
  writeFileSync(file, JSON.stringify({ keys: [{ ...(await exportJWK(known.publicKey)), kid: "a", alg: "RS256" }] }))
  await using broker = await startEmbedded({
    config: {
      listeners: "SASL_PLAINTEXT://127.0.0.1:0",
      "sasl.oauthbearer.allow.unverified.issuer": "true",
      "sasl.oauthbearer.jwks.endpoint.url": `file:${file}`,
      ...audience
    }
  })
  const by = async (key: CryptoKey, audience: string, expires: string) => {
    const made = new SignJWT({})
      .setProtectedHeader({ alg: "RS256", kid: "a" })
      .setSubject("carol")
      .setAudience(audience)
    const token = await made.setExpirationTime(expires).sign(key)
    return connected(broker.port, (connection) =>
      Effect.gen(function* () {
        yield* connection.requestIn(SaslHandshakeApi, 1, { mechanism: "OAUTHBEARER" })
        const authBytes = new TextEncoder().encode(`n,,\u0001auth=Bearer ${token}\u0001\u0001`)
        const response = yield* connection.request(SaslAuthenticateApi, { authBytes })
        return response.errorCode === 0 ? Math.round(response.sessionLifetimeMs / 60_000) : response.errorCode
      })
    )
  }
  expect(await by(known.privateKey, "kafka", "1h")).toEqual(Exit.succeed(own))
  expect(await by(known.privateKey, "others", "1h")).toEqual(Exit.succeed(others))
  expect(await by(known.privateKey, "kafka", "-1h")).toEqual(Exit.succeed(58))
  expect(await by(stranger.privateKey, "kafka", "1h")).toEqual(Exit.succeed(58))
})

it("authenticates a delegation token as its owner, but not for token requests", async () => {
  await using broker = await startEmbedded({ users: USERS, config: { "delegation.token.secret.key": "key" } })
  const made = await connected(broker.port, (connection) =>
    Effect.andThen(authenticate(connection, ALICE), connection.request(CreateDelegationTokenApi, { renewers: [] }))
  )
  if (Exit.isFailure(made)) throw new Error("no token was made")
  const { tokenId, hmac } = made.value
  const token = { user: tokenId, password: Buffer.from(hmac).toString("base64"), token: true }
  const another = await connected(broker.port, (connection) =>
    Effect.andThen(authenticate(connection, token), connection.request(CreateDelegationTokenApi, { renewers: [] }))
  )
  expect(another).toMatchObject({ value: { errorCode: ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED } })
  for (const wrong of [
    { ...token, password: "x" },
    { ...token, user: "x" },
    { ...token, token: false }
  ]) {
    expect(failureOf(await connected(broker.port, (connection) => authenticate(connection, wrong)))).toContain(
      "wrong credentials"
    )
  }
})

it("gives a session without an end to a delegation token that never expires", async () => {
  const limits = ["expiry.time.ms", "max.lifetime.ms"].map((key) => [`delegation.token.${key}`, `${INT64_MAX}`])
  const config = { "delegation.token.secret.key": "key", ...Object.fromEntries(limits) }
  await using broker = await startEmbedded({ users: USERS, config })
  const made = await connected(broker.port, (connection) =>
    Effect.gen(function* () {
      yield* authenticate(connection, ALICE)
      const { tokenId, hmac } = yield* connection.request(CreateDelegationTokenApi, { renewers: [] })
      // Our client reports plain numbers, which the admin API passes on as JSON.
      expect(yield* listTokens(connection)).toMatchObject([{ expiryTimestamp: NEVER_MS, maxTimestamp: NEVER_MS }])
      expect(yield* renewToken(connection, tokenId)).toMatchObject({ expiryTimestampMs: NEVER_MS })
      return { user: tokenId, password: Buffer.from(hmac).toString("base64"), token: true }
    })
  )
  const token = await Effect.runPromise(made)
  expect(await connected(broker.port, (connection) => authenticate(connection, token))).toEqual(Exit.succeed(undefined))
})

it("limits the session of a delegation token that expires, although it can be renewed forever", async () => {
  const config = { "delegation.token.secret.key": "key", "delegation.token.max.lifetime.ms": `${INT64_MAX}` }
  await using broker = await startEmbedded({ users: USERS, config })
  const made = await connected(broker.port, (connection) =>
    Effect.andThen(authenticate(connection, ALICE), connection.request(CreateDelegationTokenApi, { renewers: [] }))
  )
  const { tokenId, hmac } = await Effect.runPromise(made)
  const token = { user: tokenId, password: Buffer.from(hmac).toString("base64"), token: true }
  const lifetime = await connected(broker.port, (connection) => authenticate(connection, token))
  expect(lifetime).toMatchObject({ _tag: "Success", value: { lifetimeMs: expect.any(Number) } })
})

it("authenticates clients while a thousand other connections are idle or send partial requests", async () => {
  await using broker = await startEmbedded({ users: USERS })
  const silent = Array.from({ length: 1_000 }, (_, i) => {
    const socket = connectSocket(broker.port, "127.0.0.1", () => i % 2 === 0 || socket.write(Buffer.from([0, 0, 1])))
    return socket.on("error", () => {})
  })
  await Promise.all(silent.map((socket) => socket.readyState === "open" || once(socket, "connect")))
  const entered = await connected(broker.port, (connection) =>
    Effect.andThen(authenticate(connection, ALICE), metadata(connection))
  )
  expect(entered).toMatchObject({ value: { errorCode: 0 } })
  for (const socket of silent) socket.destroy()
})

it("closes unauthenticated connections: the oldest if there are too many, and each after its timeout", async () => {
  const setting = { name: "CLIENTS", host: "127.0.0.1", port: 0, protocol: "SASL_PLAINTEXT" } as const
  const handler = { handle: () => {}, closed: () => {} }
  const program = Effect.gen(function* () {
    const { port } = yield* KafkaListener
    yield* Effect.promise(async () => {
      const silent: Array<Socket> = []
      for (let i = 0; i < 3; i++) silent.push(connectSocket(port, "127.0.0.1"))
      const ends = silent.map((socket, i) => once(socket.resume(), "close").then(() => i))
      expect(await Promise.race(ends)).toBe(0)
      await Promise.all(ends)
    })
  })
  const run = () =>
    program.pipe(
      Effect.provide(KafkaListener.layerOnPort({ unauthenticatedMax: 2, authenticationTimeoutMs: 300, stuckMs: 400 })),
      Effect.provideService(RequestHandler, handler),
      Effect.provide(KafkaPort.layerOf([setting], {})),
      withAmbient,
      Effect.runPromise
    )
  expect(await closeReasons(run)).toMatch(/^there are too many unauthenticated .*(\n.* not authenticate in time){2}$/)
})

it("accepts no large frame from an unauthenticated client", async () => {
  await using broker = await startEmbedded({ users: USERS })
  const socket = connectSocket(broker.port, "127.0.0.1")
  socket.write(Buffer.from([0, 8, 0, 1, 0, 18]))
  expect(await closeReasons(() => once(socket, "close"))).toBe(
    "a request has a length of 524289 bytes, which is not between 0 and sasl.server.max.receive.size=524288"
  )
})
