/** How ACLs and passwords are stored and removed, and what a node's settings make of them. */
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { type Acl, CLUSTER_NAME, Operation, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { SCRAM_ITERATIONS_MAX, SCRAM_ITERATIONS_MIN } from "@chronik-effect/core/security/Credentials.ts"
import { userPrincipal } from "@chronik-effect/core/security/Principal.ts"
import { describe, expect, it } from "@effect/vitest"
import { Effect, HashMap } from "effect"
import { AccessControl, layer } from "../../src/access/AccessControl.ts"
import type { NodeConfig } from "../../src/config/NodeConfig.ts"
import { groupEnvironment } from "../../src/coordinator/GroupEnvironment.ts"
import { make as makeDescribe } from "../../src/handlers/security/29_DescribeAcls.ts"
import { make as makeCreate } from "../../src/handlers/security/30_CreateAcls.ts"
import { make as makeDelete } from "../../src/handlers/security/31_DeleteAcls.ts"
import { make as makeAlter } from "../../src/handlers/security/51_AlterUserScramCredentials.ts"
import { make as makeQuestion } from "../../src/handlers/security/DescribePermission.ts"
import { MetadataStore } from "../../src/metadata/MetadataStore.ts"
import type { Ambient } from "../Ambient.ts"
import { may } from "../handlers/access/GuardCheck.ts"
import { ask, onCluster } from "../handlers/ClusterHarness.ts"

type Settings = Readonly<Record<string, string>>

const { READ, WRITE } = Operation
const { CLUSTER, GROUP, TOPIC } = ResourceType
const OFF: Settings = { "authorizer.class.name": "" }
const ann = userPrincipal("ann")
const READ_A = may(READ, "a")

const onNode = <A, E>(
  { acls = [], settings = {} }: { acls?: ReadonlyArray<Acl>; settings?: Settings },
  body: Effect.Effect<A, E, Ambient | MetadataStore | NodeConfig>
) => {
  const broker = new Map(Object.entries({ "authorizer.class.name": "standard", ...settings }))
  const commands = acls.length === 0 ? [] : [{ _tag: "CreateAcls", acls } as const]
  return onCluster({ config: { broker }, commands }, () => Effect.provide(body, layer))
}

const stored = Effect.map(MetadataStore, ({ image }) => [...HashMap.values(image().acls)])
const creationOf = ({ patternType, permission, ...acl }: Acl) => ({
  ...acl,
  resourcePatternType: patternType,
  permissionType: permission
})
const ANY = {
  resourceTypeFilter: 1,
  resourceNameFilter: null,
  patternTypeFilter: 1,
  principalFilter: null,
  hostFilter: null,
  operation: 1,
  permissionType: 1
}
const create = (...acls: ReadonlyArray<Acl>) =>
  Effect.flatMap(makeCreate, (handler) => ask(handler, 3, { creations: acls.map(creationOf) }))
const remove = (filter: object) =>
  Effect.flatMap(makeDelete, (handler) => ask(handler, 3, { filters: [{ ...ANY, ...filter }] }))
const list = (filter: object) => Effect.flatMap(makeDescribe, (handler) => ask(handler, 3, { ...ANY, ...filter }))
const isPermitted = (operation: number = READ, resourceType: number = TOPIC, name = "a") =>
  Effect.flatMap(makeQuestion, (handler) => ask(handler, 0, { operation, resourceType, name }, ann)).pipe(
    Effect.map((response) => response.isPermitted)
  )

describe("the permission to read a topic", () => {
  it.effect.each<[string, Settings, ReadonlyArray<Acl>, boolean]>([
    ["nothing", {}, [], false],
    ["no authorizer", OFF, [], true],
    ["an ACL", {}, [READ_A], true],
    ["an ACL for another operation", {}, [may(WRITE, "a")], false],
    ["an ACL for a group", {}, [may(READ, "a", GROUP)], false],
    ["a super user", { "super.users": "User:root;User:ann" }, [], true],
    ["another super user", { "super.users": "User:root" }, [], false],
    ["open resources", { "allow.everyone.if.no.acl.found": "true" }, [], true]
  ])("with %s", ([, settings, acls, expected]) =>
    onNode(
      { settings, acls },
      Effect.map(isPermitted(), (actual) => expect(actual).toBe(expected))
    )
  )

  it.effect("follows the creation and the deletion of its ACL", () =>
    onNode(
      {},
      Effect.gen(function* () {
        yield* create(READ_A)
        expect(yield* isPermitted()).toBe(true)
        yield* remove({})
        expect(yield* isPermitted()).toBe(false)
      })
    )
  )
})

it.effect.each<[Settings, ReadonlyArray<Acl>, boolean]>([
  [{}, [may(Operation.DESCRIBE, "a")], true],
  [{}, [may(Operation.ALL, "b"), may(Operation.ALL, "a", GROUP)], false],
  [OFF, [], true]
])("a subscription's pattern matches a topic only if the member may describe it (%#)", ([settings, acls, expected]) =>
  onNode(
    { settings, acls },
    Effect.gen(function* () {
      const { mayDescribe } = groupEnvironment(yield* MetadataStore, {} as never, (yield* AccessControl).authorizer)
      expect(mayDescribe({ principal: ann, host: "10.0.0.1" }, "a")).toBe(expected)
    })
  )
)

it.effect.each<[Settings, boolean]>([
  [{}, true],
  [OFF, false],
  [{ "audit.log.enable": "false" }, false],
  [{ ...OFF, "audit.log.enable": "true" }, true]
])("a node has an audit log (%j)", ([settings, expected]) =>
  onNode(
    { settings },
    Effect.map(AccessControl, ({ audit }) => expect(audit !== undefined).toBe(expected))
  )
)

it.effect.each<[ReadonlyArray<Acl>]>([[[]], [[READ_A]]])("a node without an authorizer serves no ACLs (%#)", ([acls]) =>
  onNode(
    { settings: OFF, acls },
    Effect.gen(function* () {
      const disabled = { errorCode: ErrorCode.SECURITY_DISABLED }
      expect([yield* create(may(WRITE, "a")), yield* remove({}), yield* list({})]).toMatchObject([
        { results: [disabled] },
        { filterResults: [{ ...disabled, matchingAcls: [] }] },
        { ...disabled, resources: [] }
      ])
      expect(yield* stored).toEqual(acls)
    })
  )
)

it.effect.each<[Partial<Acl>, string | undefined]>([
  [{ permission: 2, patternType: 4, host: "10.0.0.1", principal: "User:ann" }, undefined],
  [{ resourceType: CLUSTER, resourceName: CLUSTER_NAME }, undefined],
  [{ resourceType: CLUSTER }, "only valid name"],
  [{ resourceName: "" }, "empty resource name"],
  [{ resourceType: 1 }, "resourceType ANY"],
  [{ patternType: 2 }, "patternType MATCH"],
  [{ operation: 99 }, "operation 99"],
  [{ permission: 1 }, "permissionType ANY"],
  [{ principal: "ann" }, "not a valid principal"]
])("an ACL is stored as it is, or rejected alone (%j)", ([fields, problem]) =>
  onNode(
    {},
    Effect.gen(function* () {
      const acl = { ...may(WRITE, "b"), ...fields }
      const { results } = yield* create(acl, READ_A)
      const rejection = { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: expect.stringContaining(problem ?? "") }
      expect(results).toMatchObject([problem ? rejection : { errorCode: 0 }, { errorCode: 0 }])
      expect(new Set(yield* stored)).toEqual(new Set(problem ? [READ_A] : [acl, READ_A]))
    })
  )
)

it.effect.each<[object, Partial<Acl>]>([
  [{ resourceTypeFilter: GROUP }, { resourceType: GROUP }],
  [{ resourceNameFilter: "b" }, { resourceName: "b" }],
  [{ patternTypeFilter: 4 }, { patternType: 4 }],
  [{ principalFilter: "User:ann" }, { principal: "User:ann" }],
  [{ hostFilter: "10.0.0.1" }, { host: "10.0.0.1" }],
  [{ operation: WRITE }, { operation: WRITE }],
  [{ permissionType: 2 }, { permission: 2 }]
])("a filter lists and deletes only its ACL (%j)", ([filter, fields]) => {
  const { resourceType, resourceName, patternType, permission, ...entry } = { ...READ_A, ...fields }
  const [resource, acl] = [
    { resourceType, resourceName, patternType },
    { ...entry, permissionType: permission }
  ]
  return onNode(
    { acls: [READ_A, { ...READ_A, ...fields }] },
    Effect.gen(function* () {
      const counts = (yield* list({})).resources.map(({ acls }) => acls.length)
      expect(counts).toEqual(Object.keys(fields)[0]! in resource ? [1, 1] : [2])
      expect((yield* list(filter)).resources).toEqual([{ ...resource, acls: [acl] }])
      expect((yield* remove(filter)).filterResults).toMatchObject([{ matchingAcls: [{ ...resource, ...acl }] }])
      expect((yield* remove(filter)).filterResults).toMatchObject([{ errorCode: 0, matchingAcls: [] }])
      expect(yield* stored).toEqual([READ_A])
    })
  )
})

it.effect("the code UNKNOWN closes the connection", () =>
  onNode(
    {},
    Effect.gen(function* () {
      const unknown = { operation: 0 }
      for (const request of [list(unknown), remove(unknown), create({ ...READ_A, ...unknown })])
        expect(String(yield* Effect.exit<unknown, never, Effect.Services<typeof makeDelete>>(request))).toContain(
          "has the code 0"
        )
    })
  )
)

describe("a user's passwords", () => {
  const set = (fields: object = {}) => ({
    name: "ann",
    mechanism: 1,
    iterations: SCRAM_ITERATIONS_MIN,
    salt: Buffer.from("salt"),
    saltedPassword: Buffer.from("password"),
    ...fields
  })
  const DELETE = { name: "ann", mechanism: 2 }

  it.effect.each<[string, ReadonlyArray<object>, ReadonlyArray<object>, string, ReadonlyArray<number>]>([
    ["a second mechanism", [], [set()], "NONE", [1, 2]],
    ["the most iterations", [], [set({ iterations: SCRAM_ITERATIONS_MAX })], "NONE", [1, 2]],
    ["a replacement", [DELETE], [set()], "NONE", [1]],
    ["one mechanism twice", [DELETE], [set(), set({ mechanism: 2 })], "DUPLICATE_RESOURCE", [2]],
    ["too few iterations", [DELETE], [set({ iterations: SCRAM_ITERATIONS_MIN - 1 })], "UNACCEPTABLE_CREDENTIAL", [2]],
    ["too many iterations", [], [set({ iterations: SCRAM_ITERATIONS_MAX + 1 })], "UNACCEPTABLE_CREDENTIAL", [2]],
    ["no name", [], [set({ name: "" })], "UNACCEPTABLE_CREDENTIAL", [2]],
    ["an unknown mechanism", [], [set({ mechanism: 3 }), set()], "UNSUPPORTED_SASL_MECHANISM", [2]],
    ["the deletion of a missing one", [{ ...DELETE, mechanism: 1 }], [], "RESOURCE_NOT_FOUND", [2]]
  ])("change as a whole or not at all, with %s", ([, deletions, upsertions, error, mechanisms]) =>
    onNode(
      {},
      Effect.gen(function* () {
        const [handler, { image }] = [yield* makeAlter, yield* MetadataStore]
        yield* ask(handler, 0, { upsertions: [set({ mechanism: 2 })] })
        const { results } = yield* ask(handler, 0, { deletions, upsertions })
        expect(results.map(({ errorCode }) => errorName(errorCode))).toEqual([error])
        expect([...HashMap.getUnsafe(image().scramUsers, "ann").keys()].sort()).toEqual(mechanisms)
      })
    )
  )
})

it.effect("no change of ACLs is reported as done if the metadata log rejects it", () =>
  onNode(
    { acls: [READ_A] },
    Effect.gen(function* () {
      const errorCode = ErrorCode.POLICY_VIOLATION
      const propose = () => Effect.succeed({ _tag: "Rejected", errorCode, message: "" } as const)
      const changes = Effect.all([create(may(WRITE, "a")), remove({})])
      expect(
        yield* Effect.provideService(changes, MetadataStore, { ...(yield* MetadataStore), propose })
      ).toMatchObject([{ results: [{ errorCode }] }, { filterResults: [{ errorCode, matchingAcls: [] }] }])
    })
  )
)

it.effect.each<[number | undefined, boolean]>([
  [1, true],
  [undefined, false]
])("a node says no to a permission only with current ACLs, if it has a controller (%#)", ([leader, expected]) =>
  onNode(
    {},
    Effect.gen(function* () {
      const store = yield* MetadataStore
      const awaitCurrent = () => store.propose({ _tag: "CreateAcls", acls: [READ_A] })
      const shared = { log: { leader: () => leader }, awaitCurrent } as never
      expect(yield* Effect.provideService(isPermitted(), MetadataStore, { ...store, shared })).toBe(expected)
    })
  )
)
