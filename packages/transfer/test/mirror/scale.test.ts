/** Large sources and slow links. The tests count work instead of timing it. */

import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { clientError } from "@chronik-effect/client/connection/ClientError.ts"
import { type Acl, Operation, PatternType, Permission, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { command } from "@chronik-effect/core/text/Command.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { atLeader } from "../../../../test/support/OnePartition.ts"
import { makeProducer } from "../../../../test/support/Producer.ts"
import { readHistories } from "../../src/mirror/cutover/Tails.ts"
import { chooseFence } from "../../src/mirror/fence/FencePlan.ts"
import { fatesOf } from "../../src/mirror/fence/Revocations.ts"
import { boundsOf, readBounds } from "../../src/mirror/source/Bounds.ts"
import { syncTopics } from "../../src/mirror/topics/Topics.ts"
import { run, startPair } from "./Pair.ts"

const NAMES = Array.from({ length: 10_000 }, (_, index) => `name-${index}`).sort()

/** Throws if it is compared with name after name. */
const aclOf = (resourceType: number, name: string, readsMax = 200): Acl => ({
  resourceType,
  get resourceName() {
    if (readsMax-- === 0) throw new Error(`The ACL of ${name} is read too often.`)
    return name
  },
  patternType: PatternType.LITERAL,
  principal: `User:${name}`,
  host: "*",
  operation: Operation.READ,
  permission: Permission.ALLOW
})
const aclsOf = (resourceType: number) => NAMES.map((name) => aclOf(resourceType, name))

it("decides about 20,000 removed ACLs without comparing each with every topic and group", () => {
  const acls = [...aclsOf(ResourceType.TOPIC), ...aclsOf(ResourceType.GROUP)]
  const groups = NAMES.map((groupId, index) => ({ groupId, isWaiting: index >= 3_000 }))
  const fates = fatesOf(acls, { topics: NAMES.slice(0, 5_000), groups, acls, hasRegistry: true })
  expect(fates.filter(({ rest }) => rest?.length === 1).length).toBe(5_000 + 3_000)
})

it("does not fill the target with narrowed wildcards, and still revokes other ACLs", () => {
  const acls = ["*", "*", "*", "other"].map((name) => aclOf(ResourceType.TOPIC, name, Number.POSITIVE_INFINITY))
  const fates = fatesOf(acls, { topics: NAMES, groups: [], acls, hasRegistry: true })
  expect(fates.map(({ rest }) => rest?.length)).toEqual([30_000, 30_000, undefined, 0])
})

it("fences 10,000 topics without comparing each with every ACL", () => {
  const topics = NAMES.map((name) => ({ name, isRestricted: false }))
  const facts = { topics, acls: aclsOf(ResourceType.TOPIC), configs: new Map(), isMsk: false }
  expect(chooseFence(facts, { user: "mirror", command }).add.length).toBe(50)
})

it("indexes the metadata once for the loops of all brokers", async () => {
  await using pair = await startPair()
  const source = await pair.connect(pair.source)
  let reads = 0
  const metadata = {
    ...(await run(source.metadata([]))),
    get topics() {
      reads++
      return []
    }
  }
  for (let loop = 0; loop < 30; loop++) await run(boundsOf(source, metadata, [{ topic: "orders", partition: 0 }]))
  expect(reads).toBe(1)
})

it("asks for producers although the last batches cannot be read, and calls a history without them partial", async () => {
  await using pair = await startPair()
  const mirror = await pair.open()
  const { source } = mirror
  await run(createTopic(source, { name: "slow", partitions: 1 }))
  const producer = await run(makeProducer(source, { idempotent: true }))
  const nowMs = Date.now()
  for (let age = 40; age >= 0; age--)
    await run(producer.send("slow", 0, [{ timestamp: nowMs - age * 10_000, value: null }]))
  const { mirrored } = await run(syncTopics(mirror))
  const bounds = await run(readBounds(source, mirrored))
  const connection = await run(atLeader(source, "slow", 0, Effect.succeed))
  const request = connection.requestIn.bind(connection)
  const without = async (name: string) => {
    connection.requestIn = (api, ...rest) =>
      api.name === name ? clientError("protocol", "The response is damaged.") : request(api, ...rest)
    return (await run(readHistories(mirror, mirrored, bounds))).get("slow")
  }
  expect(await without("")).toMatchObject({ isPartial: false })
  expect(await without("Fetch")).toMatchObject({ isPartial: true, rhythms: [{ isAnonymous: false }] })
  expect(await without("DescribeProducers")).toMatchObject({ isPartial: true })
})
