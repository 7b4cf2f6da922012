/**
 * Calls every supported API in every version with no permissions, with permissions on some resources, and with all
 * permissions. The node supplies the list, so a new API without a guard or without a sample fails the test.
 */
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { ApiVersionsApi } from "@chronik-effect/core/protocol/messages/18_ApiVersions.ts"
import { InitProducerIdApi } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import { type Acl, Operation, PatternType, Permission, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { Effect } from "effect"
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest"
import { type OpenNode, openNode } from "../badinput/OpenNode.ts"
import { Peer } from "../badinput/Peer.ts"
import { createTopic } from "../badinput/Requests.ts"
import { IN_TIME } from "../support/Time.ts"
import { SAMPLES, type Sample } from "./Samples.ts"

const AUTHORIZATION: ReadonlySet<number> = new Set([
  ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  ErrorCode.GROUP_AUTHORIZATION_FAILED,
  ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
  ErrorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED
])

/** Returns all authorization error codes in a response. */
const rejections = (response: unknown): ReadonlyArray<number> => {
  if (typeof response !== "object" || response === null || response instanceof Uint8Array) return []
  return Object.entries(response).flatMap(([key, value]) =>
    /errorCode$/i.test(key) && AUTHORIZATION.has(value as number) ? [value as number] : rejections(value)
  )
}

const { TOPIC, GROUP, TRANSACTIONAL_ID, CLUSTER } = ResourceType

const allow = (resourceType: number, resourceName: string): Acl => ({
  resourceType,
  patternType: PatternType.LITERAL,
  resourceName,
  principal: "User:ANONYMOUS",
  host: "*",
  operation: Operation.ALL,
  permission: Permission.ALLOW
})

const SOME = [TOPIC, GROUP, TRANSACTIONAL_ID].flatMap((type) => [allow(type, "mine"), allow(type, "mine-gone")])
const ALL = [TOPIC, GROUP, TRANSACTIONAL_ID].map((type) => allow(type, "*")).concat(allow(CLUSTER, "kafka-cluster"))

let node: OpenNode
let peer: Peer
const ids = new Map<string, string>()

const change = (command: Command) => Effect.runPromise(node.metadata.propose(command))

beforeAll(async () => {
  node = await openNode({ "authorizer.class.name": "standard", "group.initial.rebalance.delay.ms": "0" })
  peer = await Peer.connect(node.port)
  await change({ _tag: "CreateAcls", acls: ALL })
  for (const name of ["mine", "other"]) {
    ids.set(name, (await createTopic(peer, name)).topicId)
    for (const keyType of [0, 1]) await peer.call(FindCoordinatorApi, 3, { key: name, keyType })
    // Coordinators load their topics on the first request.
    await vi.waitFor(async () => {
      const committed = { groupId: name, topics: [{ name, partitions: [{ partitionIndex: 0, committedOffset: 0 }] }] }
      const commit = await peer.call(OffsetCommitApi, 8, committed)
      expect(commit.topics[0]!.partitions[0]!.errorCode).toBe(ErrorCode.NONE)
      const producer = { transactionalId: name, transactionTimeoutMs: 10_000 }
      expect((await peer.call(InitProducerIdApi, 4, producer)).errorCode).toBe(ErrorCode.NONE)
    }, IN_TIME)
  }
  await change({ _tag: "DeleteAcls", acls: ALL })
})

afterAll(async () => {
  peer[Symbol.dispose]()
  expect(node.errors).toEqual([])
  await node[Symbol.asyncDispose]()
})

const served = async (): Promise<ReadonlyArray<{ readonly key: number; readonly min: number; readonly max: number }>> =>
  (await peer.call(ApiVersionsApi, 0, {})).apiKeys.map((api) => ({
    key: api.apiKey,
    min: api.minVersion,
    max: api.maxVersion
  }))

/** Calls every version of every API for `name`. Returns the results that differ from what `sees` expects. */
const askAll = async (name: string, sees: (sample: Sample) => boolean): Promise<string> => {
  const wrong: Array<string> = []
  for (const { key, min, max } of await served()) {
    const api = apis.get(key)!
    const sample = SAMPLES.get(key)
    if (sample === undefined) {
      wrong.push(`${api.name} has no sample in Samples.ts`)
      continue
    }
    for (let version = min; version <= Math.min(max, sample.maxVersion ?? max); version++) {
      if (!api.serves(version)) continue
      if (peer.isClosed) peer = await Peer.connect(node.port)
      const asked = peer.call(api, version, sample.request(name, version, ids)) as Promise<object>
      const response = await asked.catch(String)
      const allowed =
        typeof response === "string"
          ? undefined
          : sample.shows === undefined
            ? rejections(response).length === 0
            : sample.shows(response, name)
      if (allowed !== (sample.open === true || sees(sample))) {
        wrong.push(`${api.name} ${version} ${allowed ? "allows" : "refuses"}: ${JSON.stringify(response)}`)
      }
    }
  }
  return wrong.join("\n")
}

describe("every API", () => {
  it("rejects a client without permissions", async () => {
    expect(await askAll("mine", () => false)).toBe("")
  })

  it("allows the resources that the ACLs name, and no others", async () => {
    await change({ _tag: "CreateAcls", acls: SOME })
    expect(await askAll("mine", (sample) => sample.cluster !== true)).toBe("")
    expect(await askAll("other", () => false)).toBe("")
    await change({ _tag: "DeleteAcls", acls: SOME })
  })

  it("rejects nothing for a client with all permissions", async () => {
    await change({ _tag: "CreateAcls", acls: ALL })
    expect(await askAll("mine", () => true)).toBe("")
    await change({ _tag: "DeleteAcls", acls: ALL })
  })
})
