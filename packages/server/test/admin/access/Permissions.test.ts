/** What a user of the admin port may do and see, where no Kafka request is checked in its place. */

import { CONTROL, INSPECT } from "@chronik-effect/core/admin/Needs.ts"
import { DescribeProducersApi } from "@chronik-effect/core/protocol/messages/61_DescribeProducers.ts"
import { type Acl, CLUSTER_NAME, Operation, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { Authorizer } from "@chronik-effect/core/security/Authorizer.ts"
import { type Need, onCluster, onTopic } from "@chronik-effect/core/security/Denial.ts"
import { userPrincipal } from "@chronik-effect/core/security/Principal.ts"
import { describe, expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { TestClock } from "effect/testing"
import { ledBy, on, play, requestsOf, withTopics } from "../../../../client/test/MemoryCluster.ts"
import { AccessControl } from "../../../src/access/AccessControl.ts"
import { allowsOf, denialMessage, furtherNeedsOf } from "../../../src/admin/caller/Permissions.ts"
import type { AdminUser } from "../../../src/admin/calls/Login.ts"
import { demand, watch } from "../../../src/admin/calls/UserCalls.ts"
import { allowedCallHandlers, OFFERED } from "../../../src/admin/handlers/AllowedCalls.ts"
import { topicHandlers } from "../../../src/admin/handlers/TopicHandlers.ts"
import { transactionHandlers } from "../../../src/admin/handlers/TransactionHandlers.ts"
import { may } from "../../handlers/access/GuardCheck.ts"
import { onCluster as withStore } from "../../handlers/ClusterHarness.ts"
import { creation, registration } from "../../metadata/MetadataHarness.ts"

const { ALTER, CREATE, DESCRIBE, DESCRIBE_CONFIGS, READ, WRITE } = Operation
const user: AdminUser = { principal: userPrincipal("ann"), host: "10.0.0.1", isValid: () => true }
const mayCluster = (operation: number): Acl => may(operation, CLUSTER_NAME, ResourceType.CLUSTER)
const authorizerOf = (acls: ReadonlyArray<Acl>, allowUnlisted = false, superUser = "User:root") =>
  new Authorizer({ superUsers: new Set([superUser]), allowUnlisted }, acls)

describe("a need", () => {
  const either: Need = { ...onTopic("CREATE", "a"), alternative: onCluster("CREATE") }

  it.each<[string, Need, Authorizer | undefined, boolean]>([
    ["without an authorizer", onCluster("DESCRIBE"), undefined, true],
    ["without any ACL", onCluster("DESCRIBE"), authorizerOf([]), false],
    ["on an open resource", onCluster("DESCRIBE"), authorizerOf([], true), true],
    ["that is explicit, without an authorizer", INSPECT, undefined, false],
    ["that is explicit, on an open resource", INSPECT, authorizerOf([], true), false],
    ["that is explicit, with an ACL", INSPECT, authorizerOf([mayCluster(DESCRIBE)], true), true],
    ["that is explicit, with another ACL", CONTROL, authorizerOf([mayCluster(DESCRIBE)], true), false],
    ["that is explicit, of a super user", CONTROL, authorizerOf([], false, "User:ann"), true],
    ["with an alternative, by itself", either, authorizerOf([may(CREATE, "a")]), true],
    ["with an alternative, by that", either, authorizerOf([mayCluster(CREATE)]), true],
    ["with an alternative, by neither", either, authorizerOf([may(CREATE, "b"), mayCluster(ALTER)]), false]
  ])("%s", (_, need, authorizer, isMet) => expect(allowsOf(authorizer, user)(need)).toBe(isMet))
})

describe("a call at the time 0", () => {
  const BOTH = [may(READ, "a"), may(WRITE, "a")]

  it.effect.each<[string, Partial<AdminUser>, ReadonlyArray<Acl>, string]>([
    ["with both permissions", { expiresMs: 1 }, BOTH, "allowed"],
    ["without the first", {}, BOTH.slice(1), "Forbidden: read"],
    ["without the second", {}, BOTH.slice(0, 1), "Forbidden: write"],
    ["of a removed user", { isValid: () => false }, BOTH, "Unauthorized: credentials-revoked"],
    [
      "of a removed user whose token has not expired",
      { isValid: () => false, expiresMs: 1 },
      BOTH,
      "Unauthorized: credentials-revoked"
    ],
    ["with a token that expires now", { expiresMs: 0 }, BOTH, "Unauthorized: credentials-revoked"],
    ["with an expired token", { expiresMs: -1 }, BOTH, "Unauthorized: credentials-revoked"]
  ])("%s", ([, fields, acls, expected]) =>
    demand({ ...user, ...fields }, "ResendRecord", [onTopic("READ", "a"), onTopic("WRITE", "a")]).pipe(
      Effect.match({
        onSuccess: () => "allowed",
        onFailure: ({ _tag, reason }) => `${_tag}: ${reason?.operation ?? reason?._tag}`
      }),
      Effect.provideService(AccessControl, { authorizer: authorizerOf(acls), audit: undefined }),
      Effect.map((outcome) => expect(outcome).toBe(expected))
    )
  )
})

describe("a stream that has begun at the time 1,000", () => {
  const acl = may(READ, "a")
  const REVOKED = "Unauthorized: credentials-revoked"

  it.effect.each<[string, { expiresMs?: number; loses?: "user" | "ACL" }, ReadonlyArray<string>]>([
    ["continues without a token", {}, ["open", "open"]],
    ["continues while its token is valid", { expiresMs: 3_001 }, ["open", "open"]],
    ["ends when its token expires, without a change of the metadata", { expiresMs: 3_000 }, ["open", REVOKED]],
    ["ends when its user is removed", { expiresMs: 9_000, loses: "user" }, [REVOKED, REVOKED]],
    ["ends when its ACL is removed", { expiresMs: 9_000, loses: "ACL" }, ["Forbidden: read", "Forbidden: read"]]
  ])("%s", ([, { loses, ...token }, expected]) =>
    withStore({}, ({ store }) =>
      Effect.gen(function* () {
        const authorizer = authorizerOf([acl])
        let [state, isValid] = ["open", true]
        const reader = { ...user, ...token, isValid: () => isValid }
        const check = Effect.provideService(demand(reader, "Records", [onTopic("READ", "a")]), AccessControl, {
          authorizer,
          audit: undefined
        })
        yield* TestClock.setTime(1_000)
        yield* watch(reader, check).pipe(
          Effect.catch(({ _tag, reason }) =>
            Effect.sync(() => (state = `${_tag}: ${reason?.operation ?? reason?._tag}`))
          ),
          Effect.forkChild({ startImmediately: true })
        )
        isValid = loses !== "user"
        if (loses === "ACL") authorizer.remove(acl)
        yield* store.propose(creation("b", 1))
        const stateAt = (ms: number) => Effect.map(TestClock.setTime(ms), () => state)
        expect([yield* stateAt(2_999), yield* stateAt(3_000)]).toEqual(expected)
      })
    )
  )
})

describe("the list of topics", () => {
  const listed = may(DESCRIBE, "a")

  it.effect.each<[string, ReadonlyArray<Acl>, ReadonlyArray<object>]>([
    ["the other permissions", [may(DESCRIBE_CONFIGS, "a"), mayCluster(DESCRIBE)], []],
    ["Describe", [listed], [{ topic: "a", bytesHere: -1 }]],
    [
      "DescribeConfigs too",
      [listed, may(DESCRIBE_CONFIGS, "a")],
      [{ topic: "a", bytesHere: -1, cleanupPolicy: "delete" }]
    ],
    ["Describe on the cluster too", [listed, mayCluster(DESCRIBE)], [{ topic: "a", bytesHere: 0 }]]
  ])("with %s", ([, acls, expected]) =>
    withStore({ commands: [registration(), creation("a", 1), creation("b", 2)] }, () =>
      Effect.gen(function* () {
        const { Topics } = yield* topicHandlers(undefined as never, allowsOf(authorizerOf(acls), user))
        const { topics } = yield* Topics({})
        expect(topics.map(({ topic, bytesHere, cleanupPolicy }) => ({ topic, bytesHere, cleanupPolicy }))).toEqual(
          expected
        )
      })
    )
  )
})

describe("the console offers", () => {
  const group = may(DESCRIBE, "g", ResourceType.GROUP)
  const prefix = (operation: number, name: string): Acl => ({ ...may(operation, name), patternType: 4 })

  it.effect.each<["cluster" | "topic" | "group" | "subject", ReadonlyArray<Acl>, string, "external"?]>([
    ["topic", [may(READ, "g")], "Records"],
    ["topic", [may(WRITE, "g")], "Produce"],
    ["topic", [may(READ, "g"), may(WRITE, "g")], "Records Produce ResendRecord"],
    ["group", [group, may(READ, "*"), may(WRITE, "*")], "Redrive Discard"],
    ["group", [group, may(READ, "*")], ""],
    ["group", [group, may(WRITE, "*")], ""],
    ["group", [may(READ, "*"), may(WRITE, "*")], ""],
    ["subject", [may(DESCRIBE, "/subjects/g"), mayCluster(ALTER)], "Subject"],
    ["subject", [may(WRITE, "/subjects/g")], "Subject RegisterSchema"],
    ["subject", [may(Operation.DELETE, "/subjects/g")], "Subject DeleteSubject"],
    ["subject", [may(Operation.ALL, "/subjects/g"), mayCluster(DESCRIBE)], "Subject", "external"],
    ["subject", [mayCluster(ALTER)], "Subject RegisterSchema DeleteSubject", "external"],
    ["cluster", [may(READ, "*")], ""],
    ["cluster", [mayCluster(CREATE)], "CreateTopic"],
    ["cluster", [may(CREATE, "a")], "CreateTopic"],
    ["cluster", [{ ...prefix(CREATE, "a"), principal: "User:ann" }], "CreateTopic"],
    ["cluster", [prefix(CREATE, "a"), { ...may(CREATE, "a"), permission: 2 }], "CreateTopic"],
    ["cluster", [prefix(WRITE, "/subjects/a")], "RegisterSchema"]
  ])("the calls on a %s (%#)", ([kind, acls, expected, registry]) =>
    withStore({ commands: [{ _tag: "CreateAcls", acls }] }, () =>
      Effect.gen(function* () {
        const allows = allowsOf(authorizerOf(acls), user)
        const { AllowedCalls } = yield* allowedCallHandlers(user, allows, { kind: registry } as never)
        expect((yield* AllowedCalls({ kind, name: "g" })).join(" ")).toBe(expected)
      })
    )
  )
})

it.effect("the console offers every call to the holder of the admin key", () =>
  withStore({}, () =>
    Effect.gen(function* () {
      const { AllowedCalls } = yield* allowedCallHandlers(undefined, () => false, undefined)
      expect(yield* AllowedCalls({ kind: "subject", name: "g" })).toEqual(OFFERED.subject)
    })
  )
)

it.each<[Parameters<typeof furtherNeedsOf>[0], object, string | undefined]>([
  ["Topic", {}, undefined],
  ["ResetGroup", {}, '"read" on the topics of the group'],
  ["Plan", { call: "resetGroup" }, '"read" on the topics of the group'],
  ["ApplyPlan", { change: { call: "resetGroup" } }, '"read" on the topics of the group']
])("a denial of %s with %j names its further needs", (tag, input, expected) => {
  expect(furtherNeedsOf(tag, input)).toBe(expected)
})

it("a denial says how to get the permission, also without an authorizer", () => {
  expect(denialMessage(user, [INSPECT], true)).toMatch(/^User:ann lacks .*acl add/)
  expect(denialMessage(user, [INSPECT], false)).toMatch(/^User:ann lacks .*no authorizer/)
})

it("a search for hanging transactions covers only the topics that the user may read", () => {
  const allows = allowsOf(authorizerOf([may(READ, "a"), may(WRITE, "b"), mayCluster(Operation.ALL)]), user)
  const handlers = [
    withTopics({ a: ledBy(1, 2, 1), b: ledBy(1), c: ledBy(1) }),
    on(DescribeProducersApi, ({ topics }) => ({
      topics: topics.map(({ name, partitionIndexes }) => ({
        name,
        partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex }))
      }))
    }))
  ]
  const played = play(handlers, (client) => {
    const unrestricted = { request: (call: (own: object) => unknown) => call(client) }
    return transactionHandlers(undefined as never, unrestricted as never, allows).HangingTransactions({})
  })
  expect(requestsOf(played, DescribeProducersApi).flatMap(({ topics }) => topics)).toEqual([
    { name: "a", partitionIndexes: [0, 2] },
    { name: "a", partitionIndexes: [1] }
  ])
})
