/** ACLs, quotas and users. Each sync starts from the stored state, as it does after a kill. */
import { createAcls, deleteAcls, listAcls } from "@chronik-effect/client/admin/AclAdmin.ts"
import { setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { alterQuotas, listQuotas } from "@chronik-effect/client/admin/QuotaAdmin.ts"
import { createTopic, deleteTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { setPassword } from "@chronik-effect/client/admin/UserAdmin.ts"
import { brokerError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  type Acl,
  codeOf,
  EVERY_ACL,
  Operation,
  PatternType,
  Permission,
  ResourceType
} from "@chronik-effect/core/security/Acl.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { Effect } from "effect"
import { afterAll, beforeAll, beforeEach, expect, test, vi } from "vitest"
import { aclFollower } from "../../src/mirror/settings/Acls.ts"
import { quotaFollower } from "../../src/mirror/settings/Quotas.ts"
import { userDifferences } from "../../src/mirror/settings/Users.ts"
import type { Mirror, MirroredTopic, Topics } from "../../src/mirror/state/Mirror.ts"
import { openState, saveMoved } from "../../src/mirror/state/State.ts"
import { type Pair, run, startPair } from "./Pair.ts"
import { saying } from "./Reasons.ts"

let pair: Pair
let source: KafkaClient
let target: KafkaClient
let testNumber = 0

beforeAll(async () => {
  const config = { "authorizer.class.name": "standard", "super.users": "User:ANONYMOUS" }
  pair = await startPair({
    source: { topics: ["a", "b"], config: { ...config, "super.users": "User:ANONYMOUS;User:root" } },
    target: { topics: ["a", "b"], config: { ...config, "allow.everyone.if.no.acl.found": true } }
  })
  ;({ source, target } = await pair.open())
})
afterAll(() => pair.close())
beforeEach(async () => {
  testNumber++
  pair.warnings.length = 0
  for (const client of [source, target]) await run(deleteAcls(client, [EVERY_ACL]))
})

const open = async (changes: Partial<Mirror> = {}) =>
  pair.open({
    source,
    target,
    state: await run(openState(target, `${testNumber}`, expect.fail)),
    wantsTopic: (name) => name !== "skipped",
    ...changes
  })
const mirrored = (...names: Array<string>): Topics => ({
  mirrored: names.map((name) => ({ name }) as MirroredTopic),
  moved: [],
  problems: []
})
const BOTH = mirrored("a", "b")
const sync = async (topics = BOTH, user = "ANONYMOUS") => run(aclFollower(await open(), user).sync(topics))
const has = (text: string) => expect.stringContaining(text)

const acl = (text: string): Acl => {
  const [permission = "", who = "", operation = "", name = ""] = text.split(" ")
  return {
    permission: codeOf(Permission, permission)!,
    principal: who.includes(":") ? who : `User:${who}`,
    operation: codeOf(Operation, operation)!,
    resourceType: ResourceType.TOPIC,
    resourceName: name,
    patternType: PatternType.LITERAL,
    host: "*"
  }
}
const add = (client: KafkaClient, ...texts: Array<string>) => run(createAcls(client, texts.map(acl)))
const revokeAll = () => run(deleteAcls(source, [EVERY_ACL]))
const expectAcls = async (...texts: Array<string>) =>
  expect(new Set(await run(listAcls(target, EVERY_ACL)))).toEqual(new Set(texts.map(acl)))

/** Returns a mirror that stops right after its first change in the target. Its first `reads` admin calls change nothing. */
const killedAfter = async (reads: number) => {
  const client = await pair.connect(pair.target)
  let calls = 0
  vi.spyOn(client, "at").mockImplementation((to, call) =>
    Effect.tap(target.at(to, call), () =>
      to._tag !== "Controller" || calls++ < reads ? Effect.void : clientError("closed", "killed")
    )
  )
  return open({ target: client })
}

test("a prefixed ACL follows if it covers any of the mirrored topics", async () => {
  const prefixed = (name: string): Acl => ({ ...acl(`allow x read ${name}`), patternType: PatternType.PREFIXED })
  await run(createAcls(source, ["A", "Z", "c", "c1", "c2", "d", "e", "f", "g"].map(prefixed)))
  await run(aclFollower(await open({ wantsTopic: () => false }), "ANONYMOUS").sync(mirrored("f1", "c1", "e", "Z1")))
  expect(new Set(await run(listAcls(target, EVERY_ACL)))).toEqual(new Set(["Z", "c", "c1", "e", "f"].map(prefixed)))
})

test("ACLs follow, except the target's own and those of skipped or moved topics", async () => {
  await add(target, "allow own read a")
  await add(
    source,
    "allow own read a",
    "allow x write a",
    "allow x read b",
    "allow x read future",
    "allow x read skipped"
  )
  expect((await run(aclFollower(await open(), "ANONYMOUS").plan)).counts).toEqual({ acls: 4 })
  await expectAcls("allow own read a")
  expect(await sync()).toEqual([])
  await expectAcls("allow own read a", "allow x write a", "allow x read b", "allow x read future")
  await revokeAll()
  await add(source, "deny x all b", "allow y read *")
  await sync(mirrored("a"))
  await expectAcls("allow own read a", "allow x read b", "allow y read *")
  expect(pair.warnings.splice(0)).toContainEqual(has("not mirrored: allow User:y read on topic *"))
  await sync(mirrored("a"))
  expect(pair.warnings).toEqual([expect.stringMatching(/revoked in the target too: .*User:x write on topic a/)])
})

test("a wildcard ACL gets a warning for a user's topic in the target, even if its name starts with _", async () => {
  const warning = has("not mirrored: allow User:y read on topic *")
  await add(source, "allow y read *")
  await run(createTopic(target, { name: "_confluent-metrics" }))
  await sync()
  expect(pair.warnings).not.toContainEqual(warning)
  await run(deleteAcls(target, [EVERY_ACL]))
  await run(createTopic(target, { name: "_payroll" }))
  await sync()
  for (const name of ["_confluent-metrics", "_payroll"]) await run(deleteTopic(target, name))
  expect(pair.warnings).toContainEqual(warning)
})

test("after a cutover, the ACLs that its clients may need outlive the source's", async () => {
  const group = { ...acl("allow x read g"), resourceType: ResourceType.GROUP }
  await run(createAcls(source, [group, acl("allow x read *"), acl("allow x write a")]))
  await sync()
  await run(saveMoved((await open()).state, [{ name: "b", targetId: "id" }]))
  await revokeAll()
  await sync(mirrored("a"))
  expect(new Set(await run(listAcls(target, EVERY_ACL)))).toEqual(new Set([group, acl("allow x read b")]))
  expect(pair.warnings).toContainEqual(has("have moved: allow User:x read on group g, allow User:x read on topic b"))
})

test("a permission that is revoked after a cutover reaches nothing that moves later", async () => {
  const on = (resourceType: number, text: string): Acl => ({ ...acl(text), resourceType })
  for (const topic of ["a", "b"])
    await run(setGroupOffsets(target, `of-${topic}`, [{ topic, partition: 0, offset: 0 }]))
  await run(
    createAcls(source, [
      { ...acl("allow x read b"), patternType: PatternType.PREFIXED },
      on(ResourceType.GROUP, "allow x read *"),
      on(ResourceType.GROUP, "allow x read of-a"),
      on(ResourceType.CLUSTER, "allow x alter kafka-cluster"),
      on(ResourceType.TRANSACTIONAL_ID, "allow outsider write *")
    ])
  )
  await sync()
  await run(saveMoved((await open()).state, [{ name: "b", targetId: "id" }]))
  await revokeAll()
  for (let round = 0; round < 2; round++) {
    await sync(mirrored("a", "b2"))
    const left = [acl("allow x read b"), on(ResourceType.GROUP, "allow x read of-b")]
    expect(new Set(await run(listAcls(target, EVERY_ACL)))).toEqual(new Set(left))
    expect(pair.warnings.splice(0)).toContainEqual(has("read on topic b* (except for what has moved)"))
  }
})

test("the revoked permissions that a release has stored are named until the source grants them again", async () => {
  const stored = ["allow User:x read on topic a (except for what has moved)", "allow User:y read on topic b"]
  await run((await open()).state.set([["revoked-acls", stored]]))
  await add(source, "allow y read b")
  await sync()
  expect(pair.warnings).toContainEqual(has("too: allow User:x read on topic a (except for what has moved). If"))
  await add(source, "allow x read a")
  pair.warnings.length = 0
  await sync()
  expect(pair.warnings).not.toContainEqual(has("revoked"))
})

test("denies arrive first, and an ACL that was copied just before a kill is still removed", async () => {
  await add(source, "allow * read a", "deny x read a")
  await expect(run(aclFollower(await killedAfter(1)).sync(BOTH))).rejects.toThrow("killed")
  await expectAcls("deny x read a")
  await revokeAll()
  await sync()
  await expectAcls()
})

test("an unreadable list removes nothing, and forbids a cutover if there are copies", async () => {
  const denied = await pair.connect(pair.source)
  vi.spyOn(denied, "at").mockImplementation((to, call) =>
    to._tag === "Controller" ? brokerError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, "Listing") : source.at(to, call)
  )
  const blind = aclFollower(await open({ source: denied })).sync(BOTH)
  expect([await run(blind), pair.warnings]).toEqual([[], [has("source's ACLs cannot be read")]])
  await add(source, "deny x read a")
  await sync()
  expect(await run(blind)).toEqual([saying("source's ACLs cannot be read")])
  await expectAcls("deny x read a")
})

test("all operations but write count as a fence for the mirror's user, and are copied for another", async () => {
  const operations = ["read", "create", "delete", "alter", "describe", "describe-configs", "alter-configs"]
  const own = operations.map((one) => `allow ann ${one} a`)
  await add(source, ...own, ...operations.map((one) => `allow reader ${one} b`), "deny * write a")
  await run(aclFollower(await open(), "ANONYMOUS", "reader").sync(BOTH))
  await expectAcls(...own)
})

test("a fence and unsupported principals are left out, and other denies are named", async () => {
  await add(source, "deny * write a", "deny x write a", "allow Group:g read a")
  await sync()
  await expectAcls("deny x write a")
  expect(pair.warnings).toEqual([
    has("not copied: allow Group:g"),
    has("not copied: deny User:* write"),
    has("too: deny User:x write")
  ])
})

test.each(["deny * all a", "allow x read b"])(
  "%s does not lock out the mirror, and revocations continue",
  async (text) => {
    await add(target, "allow mover all a")
    await add(source, "allow x read a")
    expect(await sync(BOTH, "mover")).toEqual([])
    await revokeAll()
    await add(source, text)
    expect(await sync(BOTH, "mover")).toEqual([saying("from the mirror's User:mover: read,write")])
    await expectAcls("allow mover all a")
  }
)

test("the plan says if only one side has an authorizer", async () => {
  await using broker = await startBroker()
  const plain = await pair.connect(broker)
  const plan = async (changes: Partial<Mirror>) => (await run(aclFollower(await open(changes)).plan)).differences
  expect(await plan({ source: plain })).toEqual([has("Only the target has an authorizer")])
  expect(await plan({ target: plain })).toEqual([has("no ACL is copied")])
  expect(await plan({ source: plain, target: plain })).toEqual([])
})

test("the plan names missing users and different authorizer configs", async () => {
  for (const [client, name] of [
    [source, "ann"],
    [source, "bob"],
    [target, "bob"]
  ] as const)
    await run(setPassword(client, name, "secret", 4096))
  await add(source, ...["ann", "bob", "cy", "*"].map((name) => `allow ${name} read a`))
  expect(await run(userDifferences(await open(), false))).toEqual([
    expect.stringMatching(/SCRAM users: ann\. .*user add NAME/),
    has("ACLs name: cy."),
    "Only the source has these super.users: User:root.",
    has("is false in the source, but true in the target")
  ])
})

test("quotas follow across a kill, except those that were set in the target", async () => {
  const set = (client: KafkaClient, entityName: string | null, value: number) =>
    run(
      alterQuotas(client, {
        entity: [{ entityType: "user", entityName }],
        ops: [{ key: "producer_byte_rate", value, remove: value === 0 }]
      })
    )
  const synced = async () => {
    expect(await run(quotaFollower(await open(), "ANONYMOUS").sync(BOTH))).toEqual([])
    return Object.fromEntries(
      (await run(listQuotas(target))).map(({ entity, values }) => [entity[0]!.entityName, values[0]!.value])
    )
  }
  const names = ["own", "tuned", "x", null]
  await set(target, "own", 1)
  for (const name of names) await set(source, name, 1e9)
  expect(await synced()).toEqual({ own: 1, tuned: 1e9, x: 1e9, null: 1e9 })
  expect(pair.warnings).toEqual([
    has("=1 for user own"),
    has("throttle the mirror: producer_byte_rate=1000000000 for user (default)")
  ])
  await set(target, "tuned", 2)
  await set(source, "x", 3)
  await expect(run(quotaFollower(await killedAfter(1)).sync(BOTH))).rejects.toThrow("killed")
  await set(source, "x", 4)
  expect(await synced()).toEqual({ own: 1, tuned: 2, x: 4, null: 1e9 })
  for (const name of names) await set(source, name, 0)
  expect(await synced()).toEqual({ own: 1, tuned: 2 })
})
