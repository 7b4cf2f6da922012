import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { setImmediate } from "node:timers/promises"
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { authenticate } from "@chronik-effect/client/connection/ClientLogin.ts"
import { connect } from "@chronik-effect/client/connection/Connection.ts"
import { emptyImage, type MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { SaslHandshakeApi } from "@chronik-effect/core/protocol/messages/17_SaslHandshake.ts"
import { SaslAuthenticateApi } from "@chronik-effect/core/protocol/messages/36_SaslAuthenticate.ts"
import { CreateDelegationTokenApi } from "@chronik-effect/core/protocol/messages/38_CreateDelegationToken.ts"
import { ScramMechanism } from "@chronik-effect/core/security/Credentials.ts"
import { startEmbedded } from "@chronik-effect/embedded/index.ts"
import * as ScramKeys from "@chronik-effect/platform/crypto/ScramKeys.ts"
import { Deferred, Effect } from "effect"
import { expect, it, onTestFinished, vi } from "vitest"
import { Users } from "../../src/security/Users.ts"

vi.mock("@chronik-effect/platform/crypto/ScramKeys.ts", { spy: true })

const open = (port: number) => connect({ host: "127.0.0.1", port, clientId: "test", timeoutMs: 10_000 })

/** Salt and iteration count of the server's first SCRAM message. */
const challengeOf = (port: number, user: string, mechanism: string) =>
  Effect.gen(function* () {
    const connection = yield* open(port)
    yield* connection.requestIn(SaslHandshakeApi, 1, { mechanism })
    const { authBytes } = yield* connection.request(SaslAuthenticateApi, {
      authBytes: Buffer.from(`n,,n=${user},r=abc`)
    })
    const [, salt, iterations] = /,s=(.*),i=(\d+)/.exec(Buffer.from(authBytes).toString())!
    return { salt, iterations }
  }).pipe(Effect.scoped, Effect.runPromise)

it("challenges an unknown user like a known one, also after a restart", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), "chronik-users-"))
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }))
  const challenges = async () => {
    await using broker = await startEmbedded({ dataDir, users: { root: "secret" }, adminPort: 0 })
    await connectAdmin({ address: broker.admin }).setPassword({ user: "alice", password: "secret" })
    const known = await challengeOf(broker.port, "alice", "SCRAM-SHA-256")
    const unknown = [
      await challengeOf(broker.port, "eve", "SCRAM-SHA-256"),
      await challengeOf(broker.port, "eve", "SCRAM-SHA-512")
    ]
    expect(unknown.map(({ iterations }) => iterations)).toEqual([known.iterations, known.iterations])
    expect(unknown[0]!.salt).not.toBe(unknown[1]!.salt)
    return unknown
  }
  expect(await challenges()).toEqual(await challenges())
})

it("rejects a SCRAM authentication whose user is removed between the challenge and the proof", async () => {
  await using broker = await startEmbedded({ users: { root: "secret" }, adminPort: 0 })
  const admin = connectAdmin({ address: broker.admin })
  await admin.setPassword({ user: "alice", password: "secret" })
  const { clientProof } = await vi.importActual<typeof ScramKeys>("@chronik-effect/platform/crypto/ScramKeys.ts")
  vi.mocked(ScramKeys.clientProof).mockImplementationOnce((...challenge) =>
    Effect.andThen(
      Effect.promise(() => admin.deleteUser({ user: "alice" })),
      clientProof(...challenge)
    )
  )
  const login = Effect.flatMap(open(broker.port), (one) => authenticate(one, { user: "alice", password: "secret" }))
  await expect(Effect.runPromise(Effect.scoped(login))).rejects.toThrow("the credentials have changed")
})

it("issues no delegation token for a node", async () => {
  await using broker = await startEmbedded({
    users: { alice: "secret" },
    config: { "delegation.token.secret.key": "key" }
  })
  const codes = Effect.gen(function* () {
    const connection = yield* open(broker.port)
    yield* authenticate(connection, { user: "alice", password: "secret" })
    return yield* Effect.forEach(["User", "Node", "Node:1"], (ownerPrincipalType) =>
      Effect.map(
        connection.request(CreateDelegationTokenApi, { ownerPrincipalType, ownerPrincipalName: "1", renewers: [] }),
        ({ errorCode }) => errorCode
      )
    )
  })
  const { NONE, INVALID_PRINCIPAL_TYPE } = ErrorCode
  expect(await Effect.runPromise(Effect.scoped(codes))).toEqual([NONE, INVALID_PRINCIPAL_TYPE, INVALID_PRINCIPAL_TYPE])
})

it("accepts no stored delegation token of a node", async () => {
  const tokenOf = (owner: string) => ({
    tokenId: owner,
    owner,
    requester: "User:a",
    renewers: [],
    issuedMs: 0,
    maxMs: 9,
    expiresMs: 9
  })
  const image = Object.create(emptyImage("cluster"), { delegationToken: { value: tokenOf } }) as MetadataImage
  const users = new Users(() => image, new Map(), { secretKey: "key", nowMs: () => 1 })
  const hasCredential = async (owner: string) =>
    (await Effect.runPromise(users.token(owner, ScramMechanism.SCRAM_SHA_256))).credential !== undefined
  expect([await hasCredential("User:a"), await hasCredential("Node:1")]).toEqual([true, false])
})

it("derives no key for a PLAIN authentication whose connection the broker closed while it waited", async () => {
  await using broker = await startEmbedded({ users: { alice: "secret" } })
  const [derived, release] = [[] as Array<string>, Deferred.makeUnsafe<void>()]
  const credential = await Effect.runPromise(ScramKeys.scramCredential(1, "x", ScramKeys.newSalt(), 4096))
  vi.mocked(ScramKeys.scramCredential).mockImplementation((_, password) =>
    Effect.suspend(() => {
      derived.push(password)
      return Effect.as(Deferred.await(release), credential)
    })
  )
  onTestFinished(() => void vi.mocked(ScramKeys.scramCredential).mockReset())
  /** After several round trips the broker has seen what other connections sent before. */
  const settled = Effect.promise(() => challengeOf(broker.port, "eve", "SCRAM-SHA-256"))
  const attempt = Effect.fnUntraced(function* (password: string) {
    const connection = yield* open(broker.port)
    yield* connection.requestIn(SaslHandshakeApi, 1, { mechanism: "PLAIN" })
    const request = connection.request(SaslAuthenticateApi, { authBytes: Buffer.from(`\0eve\0${password}`) })
    return yield* Effect.tap(Effect.forkScoped(request, { startImmediately: true }), () => settled)
  })
  await Effect.gen(function* () {
    yield* attempt("first")
    yield* attempt("waiting")
    // The quickest way to make the broker close both. An authentication timeout or an eviction does the same.
    yield* Effect.promise(() => broker.close())
    yield* Deferred.succeed(release, undefined)
    yield* Effect.promise(() => setImmediate())
    yield* Effect.promise(() => setImmediate())
  }).pipe(Effect.scoped, Effect.runPromise)
  expect(derived).toEqual(["first"])
})
