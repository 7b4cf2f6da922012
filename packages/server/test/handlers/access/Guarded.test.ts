/** Guards, the audit log and the registry's permissions, on a metadata store that changes while a request waits. */

import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { Operation, Permission, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import type { Permissions } from "@chronik-effect/schemas/registry/Call.ts"
import { AccessControl, layer } from "@chronik-effect/server/access/AccessControl.ts"
import { Audit } from "@chronik-effect/server/access/Audit.ts"
import { GUARDS, guarded } from "@chronik-effect/server/handlers/access/Guards.ts"
import { makeRecordAccess } from "@chronik-effect/server/handlers/access/RecordAccess.ts"
import { beforeGuard } from "@chronik-effect/server/handlers/topics/19_CreateTopics.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { withPermissions } from "@chronik-effect/server/registry/Access.ts"
import { attempt } from "@chronik-effect/server/registry/Tasks.ts"
import { Effect, Layer } from "effect"
import { expect, it } from "vitest"
import { type Ambient, withAmbient } from "../../Ambient.ts"
import { creation, layerManual, ManualLog, topicId } from "../../metadata/MetadataHarness.ts"
import { callerOf } from "../Caller.ts"
import { may, onWire } from "./GuardCheck.ts"

const acls = [
  may(Operation.READ, "a"),
  may(Operation.READ, "/subjects/a"),
  may(Operation.READ, "g", ResourceType.GROUP)
]
const REMOVAL: Command = { _tag: "DeleteAcls", acls }
const DENIAL: Command = { _tag: "CreateAcls", acls: acls.map((acl) => ({ ...acl, permission: Permission.DENY })) }
const UNRELATED: Command = { _tag: "CreateAcls", acls: [may(Operation.READ, "other")] }
const DENIED = { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED }

/** Runs a request, whose `wait` commits the command. Returns its result and the audit log. */
const during = <A>(
  command: Command,
  request: (wait: Effect.Effect<unknown>) => Effect.Effect<A, never, MetadataStore | Ambient>
) =>
  Effect.gen(function* () {
    const store = yield* MetadataStore
    yield* store.propose({ _tag: "CreateAcls", acls })
    const lines: Array<string> = []
    const access = {
      ...(yield* AccessControl),
      audit: new Audit(
        (line) => lines.push(line),
        () => 0,
        1
      )
    }
    const wait = yield* Effect.cached(Effect.orDie(store.propose(command)))
    return { result: yield* Effect.provideService(request(wait), AccessControl, access), lines }
  }).pipe(
    Effect.provide(
      Layer.provideMerge(
        layer,
        layerManual(new ManualLog(), { broker: new Map([["authorizer.class.name", "standard"]]) })
      )
    ),
    withAmbient,
    Effect.runPromise
  )

const named = (name: string) => ({ name, topicId: ZERO_UUID })

/** Sends a Metadata request to a handler that returns the topics that it gets, and counts its calls. */
const metadata =
  (...topics: ReadonlyArray<object>) =>
  (wait: Effect.Effect<unknown>) => {
    let calls = 0
    const handle = (request: object) => Effect.as(wait, { ...request, calls: ++calls })
    return Effect.flatMap(guarded({ api: MetadataApi, handle }), (handler) =>
      handler.handle({ topics } as never, callerOf(12))
    )
  }

const commit = (fields: object) => {
  const request = {
    groupId: "g",
    generationIdOrMemberEpoch: -1,
    topics: [{ ...named("a"), partitions: [{}] }],
    ...fields
  }
  const handler = guarded({ api: OffsetCommitApi, handle: () => Effect.succeed({}) })
  return Effect.flatMap(handler, ({ handle }) => handle(request as never, callerOf(9)))
}

const registry = (use: (permissions: Permissions) => unknown) =>
  Effect.fnUntraced(function* (wait: Effect.Effect<unknown>) {
    const serve = (permissions: Permissions) =>
      attempt(() => use(permissions)).pipe(Effect.andThen(wait), Effect.as("data"))
    const served = withPermissions(yield* AccessControl, yield* MetadataStore, callerOf(0), serve)
    return yield* Effect.catch(served, ({ message }) => Effect.succeed(message))
  })

it("every read is authorized again after a wait, but of the changes only those that return a member's assignment", () => {
  const others = [...GUARDS.values()].filter(({ api, returnsData }) => returnsData === api.changesState)
  expect(others.map(({ api }) => api.name)).toEqual([
    "JoinGroup",
    "Heartbeat",
    "SyncGroup",
    "ConsumerGroupHeartbeat",
    "ShareGroupHeartbeat"
  ])
})

it("a topic id that becomes known during the wait is authorized", async () => {
  const { result, lines } = await during(creation("hidden", 1), metadata({ name: null, topicId: topicId(1) }))
  expect(result).toMatchObject({ topics: [{ name: null, ...DENIED }] })
  expect(lines).toEqual([expect.stringContaining("denied DESCRIBE on TOPIC hidden")])
})

it("a request that is denied in part is repeated only if it loses more", async () => {
  const request = metadata(named("a"), named("b"))
  expect((await during(UNRELATED, request)).result).toEqual({
    calls: 1,
    topics: [named("a"), expect.objectContaining(DENIED)]
  })
  expect((await during(REMOVAL, request)).result).toMatchObject({ calls: 2, topics: [DENIED, DENIED] })
})

const MAY_CREATE = [may(Operation.CREATE, "new")]

it.each<[string, boolean, Command, number]>([
  ["keeps", true, UNRELATED, ErrorCode.NONE],
  ["has removed", true, { _tag: "DeleteAcls", acls: MAY_CREATE }, DENIED.errorCode],
  ["has added", false, { _tag: "CreateAcls", acls: MAY_CREATE }, ErrorCode.NONE],
  ["lacks too", false, UNRELATED, DENIED.errorCode]
])("CreateTopics on a node that lags uses the ACL that the controller %s", async (_, hasAcl, missed, errorCode) => {
  const { result } = await during(
    missed,
    Effect.fnUntraced(function* (wait) {
      const store = yield* MetadataStore
      if (hasAcl) yield* Effect.orDie(store.propose({ _tag: "CreateAcls", acls: MAY_CREATE }))
      const handle = ({ topics }: { topics: ReadonlyArray<object> }) =>
        Effect.succeed({ topics: topics.map((topic) => ({ ...topic, errorCode: ErrorCode.NONE })) })
      const handler = yield* Effect.flatMap(guarded({ api: CreateTopicsApi, handle }), beforeGuard).pipe(
        Effect.provideService(MetadataStore, { ...store, shared: { awaitCurrent: () => wait } as never })
      )
      const request = onWire(CreateTopicsApi.request, 7, { topics: [{ name: "new" }] })
      return yield* handler.handle(request as never, callerOf(7))
    })
  )
  expect(result).toMatchObject({ topics: [{ name: "new", errorCode }] })
})

it("CreateTopics does not wait for current ACLs on a node without an authorizer", () => {
  const handler = { api: CreateTopicsApi, handle: () => Effect.succeed({}) }
  const wrapped = Effect.provideService(beforeGuard(handler), MetadataStore, { shared: {} } as never)
  expect(Effect.runSync(withAmbient(wrapped))).toBe(handler)
})

it("one request logs at most ten denials", async () => {
  expect((await during(UNRELATED, metadata(...[..."bcdefghijklm"].map(named)))).lines).toHaveLength(10)
})

it.each([
  ["removed", REMOVAL],
  ["overridden", DENIAL]
])("a registry read fails if its ACL is %s", async (_, command) => {
  for (const check of ["allows", "demand"] as const) {
    const { result, lines } = await during(
      command,
      registry((permissions) => permissions[check]("read", "a"))
    )
    expect(result).toMatch(/"read" on the subject "a".* read --subject a.* revoked during this request/)
    expect(lines).toEqual([expect.stringContaining("denied READ on TOPIC /subjects/a (SchemaRegistry)")])
  }
})

it("a registry list with hidden subjects survives an unrelated change", async () => {
  const list = registry(({ allows }) => ["a", "b"].filter((subject) => allows("read", subject)))
  expect(await during(UNRELATED, list)).toEqual({ result: "data", lines: [] })
})

it("the registry says how to grant a cluster permission", async () => {
  const { result } = await during(
    UNRELATED,
    registry(({ demand }) => demand("alter-configs", null))
  )
  expect(result).toMatch(/^User:ANONYMOUS lacks .* on the cluster.*acl add User:ANONYMOUS alter-configs --cluster/)
})

it("the registry allows everything to the node itself, and without an authorizer", async () => {
  const { result } = await during(UNRELATED, () =>
    Effect.gen(function* () {
      const [access, store] = [yield* AccessControl, yield* MetadataStore]
      const serve = ({ allows }: Permissions) => Effect.succeed(allows("delete", "b"))
      const open = { ...access, authorizer: undefined }
      return [
        yield* withPermissions(access, store, undefined, serve),
        yield* withPermissions(open, store, callerOf(0), serve)
      ]
    }).pipe(Effect.orDie)
  )
  expect(result).toEqual([true, true])
})

it("a registry request that has ended no longer follows the ACLs", async () => {
  const read = registry(({ demand }) => demand("read", "a"))(Effect.void)
  expect(await during(REMOVAL, (wait) => Effect.tap(read, wait))).toEqual({ result: "data", lines: [] })
})

it("requests are denied without an audit log too", async () => {
  const requests = Effect.all([commit({ groupId: "h" }), registry(({ demand }) => demand("read", "b"))(Effect.void)])
  const { result } = await during(UNRELATED, () =>
    Effect.flatMap(AccessControl, (access) =>
      Effect.provideService(requests, AccessControl, { ...access, audit: undefined })
    )
  )
  expect(result).toMatchObject([
    { topics: [{ partitions: [{ errorCode: ErrorCode.GROUP_AUTHORIZATION_FAILED }] }] },
    expect.stringContaining("lacks the permission")
  ])
})

it("the audit log has the outcome of each change", async () => {
  const requests = [
    { generationIdOrMemberEpoch: 1 },
    {},
    { validateOnly: true },
    { groupId: "h" },
    { groupId: "h", validateOnly: true }
  ]
  const { lines } = await during(UNRELATED, () => Effect.forEach(requests, commit))
  expect(lines.flatMap((line) => line.split(": ").slice(2))).toEqual([
    "done",
    "validated only",
    "GROUP_AUTHORIZATION_FAILED",
    "GROUP_AUTHORIZATION_FAILED, validated only"
  ])
})

it("the registry leaves a denial to a caller that logs it itself", async () => {
  const denials: Array<object> = []
  const caller = { ...callerOf(0), onDenial: (need: object) => void denials.push(need) }
  const serve = ({ demand }: Permissions) => attempt(() => demand("alter-configs", null))
  const { lines } = await during(UNRELATED, () =>
    Effect.gen(function* () {
      return yield* Effect.exit(withPermissions(yield* AccessControl, yield* MetadataStore, caller, serve))
    })
  )
  expect(lines).toEqual([])
  expect(denials).toEqual([
    { operation: Operation.ALTER_CONFIGS, resourceType: ResourceType.CLUSTER, name: "kafka-cluster" }
  ])
})

it("requests and records are checked only on a node with an authorizer", async () => {
  const checks = Effect.all([commit({ groupId: "h" }), makeRecordAccess])
  const open = Effect.provideService(checks, AccessControl, { authorizer: undefined, audit: undefined })
  const { result } = await during(UNRELATED, () => Effect.all({ checks, open }))
  expect(result.open).toEqual([{}, undefined])
  expect(result.checks[1]).toMatchObject({ authorizer: expect.any(Object), audit: expect.any(Audit) })
})

it("the audit log names a topic that a request gives by its id", async () => {
  const topics = [1, 2].map((number) => ({ name: "", topicId: topicId(number), partitions: [] }))
  const { lines } = await during(creation("a", 1), (wait) => Effect.andThen(wait, commit({ topics })))
  expect(lines).toEqual([expect.stringContaining(`group g, a, ${topicId(2)}`)])
})
