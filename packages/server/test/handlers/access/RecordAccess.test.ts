/** Produce and Fetch requests that mix allowed and denied parts. The client may use only the topic `a`. */

import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { type Acl, CLUSTER_NAME, Operation, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { Authorizer } from "@chronik-effect/core/security/Authorizer.ts"
import { Audit } from "@chronik-effect/server/access/Audit.ts"
import {
  importAccessError,
  readAccessCheck,
  shareAccessCheck,
  writeAccessCheck
} from "@chronik-effect/server/handlers/access/RecordAccess.ts"
import type { Connection } from "@chronik-effect/server/network/RequestHandler.ts"
import { expect, it } from "vitest"
import { batchOf } from "../../../../../test/support/raw/Requests.ts"
import { startedTransaction } from "../../../src/handlers/produce/ProduceTransaction.ts"
import { callerOf } from "../Caller.ts"
import { image, may } from "./GuardCheck.ts"

const { NONE, TOPIC_AUTHORIZATION_FAILED: DENIED, TRANSACTIONAL_ID_AUTHORIZATION_FAILED } = ErrorCode
// The checks read only the caller's identity from a connection.
const connection = callerOf(0) as unknown as Connection
const accessWith = (...acls: ReadonlyArray<Acl>) => ({
  authorizer: new Authorizer({ superUsers: new Set(), allowUnlisted: false }, [may(Operation.ALL, "a"), ...acls]),
  audit: undefined,
  image: () => image
})
const byName = (topic: string) => ({ topic, topicId: ZERO_UUID })
const byId = (name: string) => ({ topic: "", topicId: `${name.repeat(21)}A` })

const topicOf = (name: string, ...batches: ReadonlyArray<Uint8Array | null>) => ({
  name,
  topicId: ZERO_UUID,
  partitionData: batches.map((records, index) => ({ index, records }))
})
const produce = (transactionalId: string | null, ...topicData: ReadonlyArray<ReturnType<typeof topicOf>>) =>
  writeAccessCheck(
    accessWith(may(Operation.WRITE, "t", ResourceType.TRANSACTIONAL_ID)),
    connection,
    {
      transactionalId,
      topicData,
      acks: 1,
      timeoutMs: 0
    },
    false
  )

it("a fetch is authorized for each topic, and leaves an unknown id to the partition lookup", () => {
  const check = (usesIds: boolean) => readAccessCheck(accessWith(), connection, false, usesIds)
  expect([..."aabba", ""].map(byName).map(check(false))).toEqual([NONE, NONE, DENIED, DENIED, NONE, DENIED])
  expect([..."abzbA"].map(byId).map(check(true))).toEqual([NONE, DENIED, NONE, DENIED, NONE])
})

it("a follower needs no permission on the topic", () => {
  const access = accessWith(may(Operation.CLUSTER_ACTION, CLUSTER_NAME, ResourceType.CLUSTER))
  expect(readAccessCheck(access, connection, true, false)(byName("b"))).toBe(NONE)
})

it("only the denied topics of a fetch are audited", () => {
  const lines: Array<string> = []
  const check = readAccessCheck(
    {
      ...accessWith(),
      audit: new Audit(
        (line) => lines.push(line),
        () => 0,
        1
      )
    },
    connection,
    false,
    false
  )
  for (const name of "ab") check(byName(name))
  expect(lines).toEqual([expect.stringContaining("denied READ on TOPIC b (Fetch)")])
})

it("an allowed topic does not carry a denied one through a produce request", () => {
  expect(produce(null, topicOf("a"))).toBeUndefined()
  expect([..."ab"].map(byName).map(produce(null, topicOf("a"), topicOf("b"))!)).toEqual([NONE, DENIED])
})

it("one transactional batch anywhere in a request needs the transactional id", () => {
  const batch = buildBatch([{ timestamp: 1 }], {
    producerId: 1,
    producerEpoch: 0,
    baseSequence: 0,
    transactional: true
  })
  const topics = [topicOf("a", buildBatch([{ timestamp: 1 }])), topicOf("a", null, batch)]
  expect(produce("t", ...topics)).toBeUndefined()
  for (const id of ["other", null])
    expect(produce(id, ...topics)?.(byName("a"))).toBe(TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
})

it("a follower needs ClusterAction, even for a topic that it may read", () => {
  expect(readAccessCheck(accessWith(), connection, true, false)(byName("a"))).toBe(DENIED)
  const access = accessWith(may(Operation.CLUSTER_ACTION, CLUSTER_NAME, ResourceType.CLUSTER))
  expect(readAccessCheck(access, connection, false, false)(byName("b"))).toBe(DENIED)
})

it("a transactional batch needs its topic too, and any other batch needs no transactional id", () => {
  const batch = buildBatch([{ timestamp: 1 }], {
    producerId: 1,
    producerEpoch: 0,
    baseSequence: 0,
    transactional: true
  })
  expect(produce("t", topicOf("b", batch))?.(byName("b"))).toBe(DENIED)
  const others = [buildBatch([{ timestamp: 1 }]), batch.subarray(0, 60), batch.with(16, 1)]
  expect(produce("other", topicOf("a", ...others))).toBeUndefined()
  expect(produce("other", topicOf("a", batch.subarray(0, 61)))?.(byName("a"))).toBe(
    TRANSACTIONAL_ID_AUTHORIZATION_FAILED
  )
})

it("reading a topic is not writing it, nor the reverse", () => {
  const access = accessWith(may(Operation.READ, "b"), may(Operation.WRITE, "c"))
  const request = { transactionalId: null, topicData: [topicOf("b"), topicOf("c")], acks: 1, timeoutMs: 0 }
  expect([..."bc"].map(byName).map(writeAccessCheck(access, connection, request, false)!)).toEqual([DENIED, NONE])
  expect([..."bc"].map(byName).map(readAccessCheck(access, connection, false, false))).toEqual([NONE, DENIED])
})

it("an import needs both the cluster and the topic", () => {
  const access = accessWith(may(Operation.ALTER, CLUSTER_NAME, ResourceType.CLUSTER), may(Operation.READ, "b"))
  expect([..."ab"].map((name) => importAccessError(access, connection, byId(name).topicId))).toEqual([NONE, DENIED])
  expect(importAccessError(accessWith(), connection, byId("a").topicId)).toBe(ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
})

it.each([
  ["g", "a", true],
  ["g", undefined, true],
  ["g", "b", false],
  ["h", "a", false],
  ["h", undefined, false]
])("a share request of the group %s for the topic %s is allowed: %s", (group, topic, isAllowed) => {
  const access = accessWith(
    may(Operation.READ, "g", ResourceType.GROUP),
    may(Operation.DESCRIBE, "h", ResourceType.GROUP),
    may(Operation.WRITE, "b")
  )
  expect(shareAccessCheck(access, connection, 78, group)(topic && byId(topic).topicId)).toBe(isAllowed)
})

const TRANSACTIONAL = batchOf(["a"], { producerId: 1, producerEpoch: 0, baseSequence: 0, transactional: true })

it.each<[string, Uint8Array | null, boolean, ReadonlyArray<string>]>([
  ["a transactional batch", TRANSACTIONAL, true, ["a"]],
  ["a transactional batch for a denied topic", TRANSACTIONAL, false, []],
  ["another batch", batchOf(["a"]), true, []],
  ["no batch", null, true, []]
])("Produce with %s considers these topics for its transaction (%#)", (_, records, mayWrite, expected) => {
  const considered: Array<string> = []
  const request = { topicData: [{ name: "a", topicId: "", partitionData: [{ index: 0, records }] }] }
  const find = (name: string): number => considered.push(name)
  startedTransaction(request as never, () => mayWrite, find)
  expect(considered).toEqual(expected)
})
