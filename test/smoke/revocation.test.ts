/** A request that waits gets no data if its client loses a permission meanwhile. */
import { Permission } from "@chronik-effect/core/security/Acl.ts"
import { AccessControl } from "@chronik-effect/server/access/AccessControl.ts"
import { Failovers } from "@chronik-effect/server/metadata/ClientView.ts"
import type { Partition } from "@chronik-effect/server/replication/Partition.ts"
import { Flusher } from "@chronik-effect/server/storage/flush/Flusher.ts"
import { Context, Effect } from "effect"
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from "vitest"
import { type Fixture, prepare, SCHEMA, SECRET, timeoutMs } from "../access/matrix/Fixture.ts"
import { aclOf, type Grant } from "../access/matrix/Grants.ts"
import { errorsIn, type SecuredNode, startSecuredNode, textOf } from "../access/matrix/SecuredNode.ts"
import { IN_TIME } from "../support/Time.ts"

let node: SecuredNode
/** What happens while the next request waits for a failover. */
const duringFailover: Array<() => Promise<unknown>> = []

beforeAll(async () => {
  const settled = Effect.promise(async () => void (await duringFailover.shift()?.()))
  node = await startSecuredNode(Context.make(Failovers, { settled, isConnected: () => false, isJustLost: () => false }))
})
afterAll(() => node.close())

const change =
  (_tag: "CreateAcls" | "DeleteAcls", permission: number) =>
  (f: Fixture, ...grants: ReadonlyArray<Grant>) =>
    Effect.runPromise(node.metadata.propose({ _tag, acls: grants.map((one) => ({ ...aclOf(one, f), permission })) }))
const grant = change("CreateAcls", Permission.ALLOW)
const revoke = change("DeleteAcls", Permission.ALLOW)
const deny = change("CreateAcls", Permission.DENY)

/** The registry has a waiting fetch of its own. */
const isFromTest = ({ clientId }: { readonly clientId: string | null }) => clientId === "badinput"
const untilWaiting = () => vi.waitFor(() => expect(node.listener.waiting().some(isFromTest)).toBe(true), IN_TIME)
const partitionOf = (topic: string) => node.partitions.serving(topic, 0) as Partition

const expectDenied = async (response: Promise<unknown>, resource: string) => {
  expect(errorsIn(await response)).toEqual([`${resource.toUpperCase()}_AUTHORIZATION_FAILED`])
  expect(textOf(await response)).not.toContain(SECRET)
}

/** Makes the next call of a method wait until `meanwhile` has completed. */
const delayOnce = <Key extends string>(
  owner: Record<Key, (...values: never) => unknown>,
  key: Key,
  meanwhile: () => Promise<unknown>
) => {
  const original = owner[key]
  owner[key] = (...values) => {
    owner[key] = original
    return Effect.flatMap(
      Effect.promise(meanwhile),
      (): Effect.Effect<unknown> => Reflect.apply(original, owner, values)
    )
  }
}

it.each([12, 17])("Fetch v%i that waits for records in a session", async (version) => {
  const f = await prepare(node, ["topic"])
  await grant(f, "READ topic")
  const { sessionId } = await node.guest("Fetch", { ...f.fetch, maxWaitMs: 0, sessionEpoch: 0 }, version)
  const response = node.guest("Fetch", { ...f.fetch, topics: [], sessionId, sessionEpoch: 1 }, version)
  await untilWaiting()
  await revoke(f, "READ topic")
  await f.root("Produce", f.produce())
  await expectDenied(response, "topic")
})

it("Fetch that waits for the disk", async () => {
  const f = await prepare(node, ["topic", "record"])
  const { store } = partitionOf(f.topic)
  await Effect.runPromise(Context.get(node.services, Flusher).flushNow(store))
  const isSlow = vi.spyOn(store.context.pageCache, "isSlow", "get").mockReturnValue(true)
  onTestFinished(() => isSlow.mockRestore())
  await grant(f, "READ topic")
  expect(textOf(await node.guest("Fetch", f.fetch))).toContain(SECRET)
  delayOnce(store, "readCold", () => revoke(f, "READ topic"))
  await expectDenied(node.guest("Fetch", f.fetch), "topic")
})

it("ListOffsets that waits for the disk still gets its other topics", async () => {
  const [lost, kept] = [await prepare(node, ["topic", "record"]), await prepare(node, ["topic", "record"])]
  for (const f of [lost, kept]) await grant(f, "DESCRIBE topic")
  delayOnce(partitionOf(lost.topic).store, "offsetForTimestamp", () => revoke(lost, "DESCRIBE topic"))
  const topics = [lost, kept].map((f) => ({ name: f.topic, partitions: [{ timestamp: 1 }] }))
  const response = node.guest("ListOffsets", { replicaId: -1, topics })
  await expectDenied(response, "topic")
  expect((await response).topics).toMatchObject([
    { name: kept.topic, partitions: [{ offset: 0 }] },
    { name: lost.topic, partitions: [{ offset: -1 }] }
  ])
})

it.each([
  ["group", "records"],
  ["topic", "records"],
  ["group", "its commit"],
  ["topic", "its commit"]
] as const)("ShareFetch that loses the %s while it waits for %s uses up no delivery", async (resource, wait) => {
  const f = await prepare(node, ["topic", "shareOffset"])
  await grant(f, "READ group", "READ topic")
  await node.guest("ShareFetch", { ...f.shareFetch, maxWaitMs: 0 })
  const response = node.guest("ShareFetch", { ...f.shareFetch, shareSessionEpoch: 1 })
  await untilWaiting()
  if (wait === "records") await revoke(f, `READ ${resource}`)
  else {
    const revoked = Effect.runSync(Effect.cached(Effect.promise(() => revoke(f, `READ ${resource}`))))
    const { ask } = node.groups
    const held = vi.spyOn(node.groups, "ask").mockImplementation((command) => Effect.andThen(revoked, ask(command)))
    onTestFinished(() => held.mockRestore())
  }
  await f.root("Produce", f.produce())
  await expectDenied(response, resource)
  const { responses } = await f.root("ShareFetch", { ...f.shareFetch, memberId: "other" })
  expect(responses[0]!.partitions[0]!.acquiredRecords).toEqual([{ firstOffset: 0, lastOffset: 0, deliveryCount: 1 }])
})

it("JoinGroup that waits for the other members", async () => {
  const f = await prepare(node, ["member"])
  await grant(f, "READ group")
  const response = node.guest("JoinGroup", f.join, 3)
  await untilWaiting()
  await deny(f, "READ group")
  await f.root("LeaveGroup", f.member, 2)
  await expectDenied(response, "group")
})

it("SyncGroup that waits for the assignment", async () => {
  const f = await prepare(node, ["member"])
  await grant(f, "READ group")
  const joined = node.guest("JoinGroup", f.join, 3)
  await untilWaiting()
  // A change that revokes nothing must not repeat the request, which would add a second member.
  await grant(f, "READ topic")
  await f.root("JoinGroup", { ...f.join, memberId: f.member.memberId }, 3)
  const { memberId, generationId } = await joined
  const response = node.guest("SyncGroup", { groupId: f.group, memberId, generationId }, 3)
  await untilWaiting()
  await revoke(f, "READ group")
  await f.root(
    "SyncGroup",
    { ...f.member, generationId, assignments: [{ memberId, assignment: Buffer.from(SECRET) }] },
    3
  )
  await expectDenied(response, "group")
})

it.each(["ConsumerGroupHeartbeat", "ShareGroupHeartbeat"] as const)(
  "%s that waits for its coordinator",
  async (api) => {
    const f = await prepare(node, ["topic"])
    await grant(f, "READ group", "DESCRIBE topic")
    delayOnce(node.groups, "ask", () => revoke(f, "DESCRIBE topic"))
    await expectDenied(node.guest(api, f.consumerSubscription), "topic")
  }
)

it("OffsetFetch that waits for its coordinator", async () => {
  const f = await prepare(node, ["topic", "offset"])
  await grant(f, "DESCRIBE group", "DESCRIBE topic")
  delayOnce(node.groups, "fetchOffsets", () => revoke(f, "DESCRIBE group"))
  await expectDenied(node.guest("OffsetFetch", { groups: [{ groupId: f.group, topics: null }] }), "group")
})

it("Metadata that waits for a failover does not create a topic that is deleted meanwhile", async () => {
  const f = await prepare(node, ["topic"])
  await grant(f, "DESCRIBE topic")
  duringFailover.push(() => f.root("DeleteTopics", { topics: [{ name: f.topic }], timeoutMs }))
  await expectDenied(node.guest("Metadata", { topics: [{ name: f.topic }] }), "topic")
  expect(node.metadata.image().topic(f.topic)).toBeUndefined()
})

it("a change reports its true result, even if it revokes its own permission", async () => {
  await grant(await prepare(node), "ALTER cluster")
  const any = { resourceNameFilter: null, principalFilter: null, hostFilter: null, operation: 1, permissionType: 1 }
  const remove = () => node.guest("DeleteAcls", { filters: [{ resourceTypeFilter: 4, ...any }] })
  expect((await remove()).filterResults).toMatchObject([{ errorCode: 0, matchingAcls: [{ principal: "User:guest" }] }])
  await expectDenied(remove(), "cluster")
})

it.each([
  ["a deleted ACL", revoke],
  ["a new DENY", deny]
])("a registry write that waits behind another is withdrawn by %s", async (_, withdraw) => {
  const f = await prepare(node, ["schema"])
  await grant(f, "DELETE subject")
  const [held, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  delayOnce(partitionOf("_schemas"), "appendBatch", () => {
    held.resolve()
    return released.promise
  })
  const root = node.registryAs("root")
  const first = root.register(`${f.subject}first`, SCHEMA)
  await held.promise
  const checks = vi.spyOn(Context.get(node.services, AccessControl).authorizer!, "explain")
  onTestFinished(() => checks.mockRestore())
  const response = node.registryAs("guest").send(`DELETE /subjects/${f.subject}`)
  await vi.waitFor(
    () => expect(checks.mock.calls.some(([{ principal }]) => principal.name === "guest")).toBe(true),
    IN_TIME
  )
  await withdraw(f, "DELETE subject")
  released.resolve()
  expect(await response).toEqual({ status: 403, body: expect.stringContaining("revoked during this request") })
  await Promise.all([first, root.register(`${f.subject}last`, SCHEMA)])
  expect(await root.call(`GET /subjects/${f.subject}/versions`)).toEqual([1])
})
