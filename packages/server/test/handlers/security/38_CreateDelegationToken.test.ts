import { makeBrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { INT64_MAX } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import { type Acl, Operation, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { Authorizer } from "@chronik-effect/core/security/Authorizer.ts"
import { anonymous, nodePrincipal, type Principal, userPrincipal } from "@chronik-effect/core/security/Principal.ts"
import { tokenSecret } from "@chronik-effect/platform/crypto/StoredSecrets.ts"
import { describe, expect, it } from "@effect/vitest"
import { Effect, Result } from "effect"
import { TestClock } from "effect/testing"
import { AccessControl } from "../../../src/access/AccessControl.ts"
import { Audit } from "../../../src/access/Audit.ts"
import { make as makeCreate } from "../../../src/handlers/security/38_CreateDelegationToken.ts"
import { make as makeRenew } from "../../../src/handlers/security/39_RenewDelegationToken.ts"
import { make as makeExpire } from "../../../src/handlers/security/40_ExpireDelegationToken.ts"
import { make as makeDescribe } from "../../../src/handlers/security/41_DescribeDelegationToken.ts"
import { MetadataStore } from "../../../src/metadata/MetadataStore.ts"
import { may } from "../access/GuardCheck.ts"
import { ask, onCluster } from "../ClusterHarness.ts"

const broker = Result.getOrThrow(
  makeBrokerConfig("standalone", [
    ["delegation.token.secret.key", "key"],
    ["delegation.token.expiry.time.ms", "1000"],
    ["delegation.token.max.lifetime.ms", "2500"]
  ])
)
const [alice, bob, carol] = ["alice", "bob", "carol"].map(userPrincipal) as [Principal, Principal, Principal]

const apis = Effect.gen(function* () {
  const [create, renew, expire, show] = [yield* makeCreate, yield* makeRenew, yield* makeExpire, yield* makeDescribe]
  return {
    create: (who: Principal, renewers: ReadonlyArray<string> = [], type = "User") =>
      ask(
        create,
        3,
        {
          ownerPrincipalName: null,
          ownerPrincipalType: null,
          renewers: renewers.map((principalName) => ({ principalType: type, principalName })),
          maxLifetimeMs: -1
        },
        who
      ),
    renew: (hmac: Uint8Array, who: Principal) => ask(renew, 2, { hmac, renewPeriodMs: -1 }, who),
    expire: (hmac: Uint8Array, who: Principal, ms = -1) => ask(expire, 2, { hmac, expiryTimePeriodMs: ms }, who),
    ids: (who: Principal) =>
      Effect.map(ask(show, 3, { owners: null }, who), ({ tokens }) => tokens.map((t) => t.tokenId))
  }
})

describe("delegation tokens", () => {
  it.effect("are created, renewed up to their maximum lifetime, and expired", () =>
    onCluster({ config: { broker: broker.staticValues } }, ({ store }) =>
      Effect.gen(function* () {
        const { create, renew, expire, ids } = yield* apis
        const token = yield* create(alice, ["bob"])
        expect(token).toMatchObject({
          errorCode: ErrorCode.NONE,
          principalName: "alice",
          tokenRequesterPrincipalName: "alice",
          issueTimestampMs: 0,
          expiryTimestampMs: 1000,
          maxTimestampMs: 2500
        })
        expect(Uint8Array.from(token.hmac)).toEqual(tokenSecret("key", token.tokenId))
        expect(store.image().delegationToken(token.tokenId)).toMatchObject({ owner: "User:alice" })
        expect([yield* ids(alice), yield* ids(bob)]).toEqual([[token.tokenId], [token.tokenId]])

        yield* TestClock.adjust(900)
        expect(yield* renew(token.hmac, bob)).toMatchObject({ errorCode: ErrorCode.NONE, expiryTimestampMs: 1900 })
        expect((yield* renew(token.hmac, carol)).errorCode).toBe(ErrorCode.DELEGATION_TOKEN_OWNER_MISMATCH)
        expect((yield* renew(Buffer.from("x"), bob)).errorCode).toBe(ErrorCode.DELEGATION_TOKEN_NOT_FOUND)
        yield* TestClock.adjust(900)
        expect(yield* renew(token.hmac, alice)).toMatchObject({ expiryTimestampMs: 2500 })
        yield* TestClock.adjust(800)
        expect((yield* renew(token.hmac, alice)).errorCode).toBe(ErrorCode.DELEGATION_TOKEN_EXPIRED)

        const next = yield* create(bob)
        expect(store.image().delegationToken(token.tokenId)).toBeUndefined()
        expect(yield* expire(next.hmac, bob, 100)).toMatchObject({ errorCode: 0, expiryTimestampMs: 2700 })
        expect(yield* expire(next.hmac, bob)).toMatchObject({ errorCode: ErrorCode.NONE })
        expect(yield* ids(bob)).toEqual([])
      })
    )
  )

  it.effect("last as long as their client asks, but no longer than the broker allows", () =>
    onCluster({ config: { broker: broker.staticValues } }, () =>
      Effect.gen(function* () {
        const [create, renew] = [yield* makeCreate, yield* makeRenew]
        expect((yield* ask(create, 3, { maxLifetimeMs: 2499 }, alice)).maxTimestampMs).toBe(2499)
        const { hmac, maxTimestampMs } = yield* ask(create, 3, { maxLifetimeMs: 2501 }, alice)
        expect(maxTimestampMs).toBe(2500)
        expect((yield* ask(renew, 2, { hmac, renewPeriodMs: 999 }, alice)).expiryTimestampMs).toBe(999)
        expect((yield* ask(renew, 2, { hmac, renewPeriodMs: 1001 }, alice)).expiryTimestampMs).toBe(1000)
      })
    )
  )

  it.effect("are no longer found once they have been expired for the check interval", () =>
    onCluster({ config: { broker: broker.staticValues } }, ({ store }) =>
      Effect.gen(function* () {
        const { create, expire, ids } = yield* apis
        const { tokenId, hmac } = yield* create(alice)
        yield* TestClock.adjust(1000 + 3_600_000)
        expect(yield* ids(alice)).toEqual([tokenId])
        expect((yield* expire(hmac, alice, 1)).errorCode).toBe(ErrorCode.DELEGATION_TOKEN_EXPIRED)
        yield* TestClock.adjust(1)
        expect(yield* ids(alice)).toEqual([])
        expect((yield* expire(hmac, alice)).errorCode).toBe(ErrorCode.DELEGATION_TOKEN_NOT_FOUND)
        yield* create(alice)
        expect(store.image().delegationToken(tokenId)).toBeUndefined()
      })
    )
  )

  it.effect("can last forever, which a response reports as the largest int64", () => {
    const limits = ["expiry.time.ms", "max.lifetime.ms"].map(
      (key) => [`delegation.token.${key}`, `${INT64_MAX}`] as const
    )
    const forever = INT64_MAX as unknown as number
    return onCluster({ config: { broker: new Map([...broker.staticValues, ...limits]) } }, () =>
      Effect.gen(function* () {
        yield* TestClock.adjust(900)
        const { hmac, ...token } = yield* ask(yield* makeCreate, 3, { maxLifetimeMs: forever }, alice)
        const unlimited = { errorCode: ErrorCode.NONE, expiryTimestampMs: forever }
        expect(token).toMatchObject({ ...unlimited, maxTimestampMs: forever })
        expect(yield* ask(yield* makeRenew, 2, { hmac, renewPeriodMs: forever }, alice)).toMatchObject(unlimited)
        expect(yield* ask(yield* makeExpire, 2, { hmac, expiryTimePeriodMs: forever }, alice)).toMatchObject(unlimited)
        const { tokens } = yield* ask(yield* makeDescribe, 3, { owners: null }, alice)
        expect(tokens).toMatchObject([{ expiryTimestamp: forever, maxTimestamp: forever }])
      })
    )
  })

  it.effect("are found by their owner, their requester and their renewers", () =>
    onCluster({ config: { broker: broker.staticValues } }, () =>
      Effect.gen(function* () {
        const user = (principalName: string) => ({ principalType: "User", principalName })
        const request = { ownerPrincipalType: "User", ownerPrincipalName: "bob", renewers: [user("carol")] }
        yield* ask(yield* makeCreate, 3, request, alice)
        const show = yield* makeDescribe
        const found = yield* Effect.forEach(["alice", "bob", "carol", "dave"], (name) =>
          ask(show, 3, { owners: [user(name)] }, alice)
        )
        expect(found.map(({ tokens }) => tokens.length)).toEqual([1, 1, 1, 0])
      })
    )
  )

  it.effect("are not issued to anonymous or token-authenticated clients", () =>
    onCluster({ config: { broker: broker.staticValues } }, () =>
      Effect.gen(function* () {
        const { create, ids } = yield* apis
        for (const who of [anonymous, { ...alice, token: true }]) {
          expect((yield* create(who)).errorCode).toBe(ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED)
        }
        expect((yield* create(alice, ["x"], "Group")).errorCode).toBe(ErrorCode.INVALID_PRINCIPAL_TYPE)
        expect(yield* ids(alice)).toEqual([])
      })
    )
  )

  it.effect("need the broker's secret key", () =>
    onCluster({}, () =>
      Effect.gen(function* () {
        const { create, renew, expire } = yield* apis
        const rejected = { errorCode: ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED, expiryTimestampMs: 0 }
        expect(yield* create(alice)).toMatchObject({ ...rejected, issueTimestampMs: 0, maxTimestampMs: 0 })
        expect(yield* renew(new Uint8Array(1), alice)).toMatchObject(rejected)
        expect(yield* expire(new Uint8Array(1), alice)).toMatchObject(rejected)
        const early = { errorCode: ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, expiryTimestampMs: -1 }
        expect(yield* renew(new Uint8Array(1), anonymous)).toMatchObject(early)
      })
    )
  )
})

describe("with an authorizer, a token that alice has requested for bob, with the renewer carol", () => {
  const user = (principalName: string) => ({ principalType: "User", principalName })
  const FOR_BOB = { ownerPrincipalType: "User", ownerPrincipalName: "bob", renewers: [user("carol")] }
  const dave = userPrincipal("dave")
  const onUser = (operation: number, name = "User:bob"): Acl => may(operation, name, ResourceType.USER)
  const withAcls = (acls: ReadonlyArray<Acl>) =>
    Effect.provideService(AccessControl, {
      authorizer: new Authorizer({ superUsers: new Set(), allowUnlisted: false }, acls),
      audit: undefined
    })
  const config = { broker: broker.staticValues }

  it.effect.each<[string, Principal, ReadonlyArray<Acl>, object, string]>([
    ["CreateTokens", alice, [onUser(Operation.CREATE_TOKENS)], {}, "NONE"],
    ["its owner", bob, [], {}, "NONE"],
    ["another operation", alice, [onUser(Operation.DESCRIBE_TOKENS)], {}, "AUTHORIZATION_FAILED"],
    ["another user", alice, [onUser(Operation.CREATE_TOKENS, "User:alice")], {}, "AUTHORIZATION_FAILED"],
    ["a namesake of another type", bob, [], { ownerPrincipalType: "Group" }, "AUTHORIZATION_FAILED"],
    ["a token's login", { ...bob, token: true }, [onUser(Operation.ALL)], {}, "REQUEST_NOT_ALLOWED"],
    ["a node as the owner", alice, [onUser(Operation.ALL, "*")], { ownerPrincipalType: "Node" }, "PRINCIPAL_TYPE"],
    ["a node in the type", alice, [onUser(Operation.ALL, "*")], { ownerPrincipalType: "Node:1" }, "PRINCIPAL_TYPE"],
    ["one renewer that is no user", bob, [], { renewers: [user("x"), { principalType: "Node" }] }, "PRINCIPAL_TYPE"]
  ])("is requested with %s", ([, who, acls, fields, error]) =>
    onCluster({ config }, () =>
      Effect.gen(function* () {
        const { errorCode, hmac } = yield* ask(yield* withAcls(acls)(makeCreate), 3, { ...FOR_BOB, ...fields }, who)
        expect([errorName(errorCode), hmac.length > 0]).toEqual([expect.stringContaining(error), error === "NONE"])
      })
    )
  )

  it.effect("is shown with its parties, and without an authorizer to every user", () =>
    onCluster({ config }, () =>
      Effect.gen(function* () {
        yield* TestClock.adjust(5)
        expect(yield* ask(yield* makeCreate, 3, FOR_BOB, alice)).toMatchObject({ issueTimestampMs: 5 })
        const requester = { tokenRequesterPrincipalType: "User", tokenRequesterPrincipalName: "alice" }
        const { tokens } = yield* ask(yield* makeDescribe, 3, { owners: null }, dave)
        expect(tokens).toMatchObject([{ ...user("bob"), ...requester, renewers: [user("carol")] }])
      })
    )
  )

  it.effect("is denied with a line in the audit log", () =>
    onCluster({ config }, () =>
      Effect.gen(function* () {
        const lines: Array<string> = []
        const audit = new Audit((line) => lines.push(line), Number, 1)
        const { authorizer } = yield* withAcls([])(AccessControl)
        const create = yield* Effect.provideService(makeCreate, AccessControl, { authorizer, audit })
        expect(yield* ask(create, 3, FOR_BOB, alice)).toMatchObject({ tokenId: "", issueTimestampMs: -1 })
        expect(lines).toEqual([expect.stringMatching(/^User:alice .* denied CREATE_TOKENS on USER User:bob/)])
      })
    )
  )

  it.effect("outlasts the creation of another token, and an expiry with the period 0 keeps it listed", () =>
    onCluster({ config }, () =>
      Effect.gen(function* () {
        const { create, expire, ids } = yield* apis
        const { hmac, tokenId } = yield* ask(yield* makeCreate, 3, FOR_BOB, alice)
        yield* create(dave)
        yield* TestClock.adjust(5)
        expect(yield* expire(hmac, bob, 0)).toMatchObject({ expiryTimestampMs: 5 })
        expect(yield* ids(bob)).toContain(tokenId)
        expect(yield* expire(hmac, bob)).toMatchObject({ errorCode: ErrorCode.NONE, expiryTimestampMs: 5 })
      })
    )
  )

  it.effect("is not reported as created, renewed or expired if the metadata log rejects that", () =>
    onCluster({ config }, ({ store }) =>
      Effect.gen(function* () {
        const { hmac } = yield* ask(yield* makeCreate, 3, FOR_BOB, alice)
        const errorCode = ErrorCode.POLICY_VIOLATION
        const propose = () => Effect.succeed({ _tag: "Rejected", errorCode, message: "" } as const)
        const { create, renew, expire } = yield* Effect.provideService(apis, MetadataStore, { ...store, propose })
        const responses = [yield* create(bob), yield* renew(hmac, bob), yield* expire(hmac, bob)]
        expect(responses).toMatchObject([{ errorCode, hmac: { length: 0 } }, { errorCode }, { errorCode }])
      })
    )
  )

  it.effect.each<[Principal, string]>([
    [bob, "DELEGATION_TOKEN_AUTH_DISABLED"],
    [anonymous, "DELEGATION_TOKEN_REQUEST_NOT_ALLOWED"]
  ])("is not listed by a node without a key (%#)", ([who, error]) =>
    onCluster({}, () =>
      Effect.gen(function* () {
        expect(errorName((yield* ask(yield* makeDescribe, 3, { owners: null }, who)).errorCode)).toBe(error)
      })
    )
  )

  it.effect.each<[string, Principal, ReadonlyArray<Acl>, boolean, string]>([
    ["its requester", alice, [], true, "OWNER_MISMATCH"],
    ["its owner", bob, [], true, "NONE"],
    ["its renewer", carol, [], true, "NONE"],
    ["a node", nodePrincipal(1), [], true, "NONE"],
    ["its owner's token", { ...bob, token: true }, [], false, "REQUEST_NOT_ALLOWED"],
    ["an anonymous client", anonymous, [onUser(Operation.ALL)], false, "REQUEST_NOT_ALLOWED"],
    [
      "another user",
      dave,
      [onUser(Operation.CREATE_TOKENS), onUser(Operation.ALL, "User:alice")],
      false,
      "OWNER_MISMATCH"
    ],
    ["a user who may describe the owner's tokens", dave, [onUser(Operation.DESCRIBE_TOKENS)], true, "OWNER_MISMATCH"],
    [
      "a user who may describe it",
      dave,
      [may(Operation.DESCRIBE, "*", ResourceType.DELEGATION_TOKEN)],
      true,
      "OWNER_MISMATCH"
    ]
  ])("is listed, renewed and expired by %s", ([, who, acls, isListed, error]) =>
    onCluster({ config }, () =>
      Effect.gen(function* () {
        const { hmac } = yield* ask(yield* makeCreate, 3, FOR_BOB, alice)
        const show = yield* withAcls(acls)(makeDescribe)
        for (const owners of [null, [user("nobody"), user("bob")]])
          expect((yield* ask(show, 3, { owners }, who)).tokens).toHaveLength(isListed ? 1 : 0)
        const { renew, expire } = yield* withAcls(acls)(apis)
        const results = [yield* renew(hmac, who), yield* expire(hmac, who, 1), yield* expire(hmac, who)]
        for (const { errorCode } of results) expect(errorName(errorCode)).toContain(error)
      })
    )
  )
})
