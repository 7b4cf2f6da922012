import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { DescribeTransactionsApi } from "@chronik-effect/core/protocol/messages/65_DescribeTransactions.ts"
import { ListTransactionsApi } from "@chronik-effect/core/protocol/messages/66_ListTransactions.ts"
import {
  DescribeGroupStatesApi,
  type DescribeGroupStatesResponse
} from "@chronik-effect/core/protocol/private/DescribeGroupStates.ts"
import { describe, expect, it } from "vitest"
import { groupHealth } from "../../src/health/GroupHealth.ts"
import { type Handler, on, play, type Reply, requestsOf } from "../MemoryCluster.ts"

type Response = Reply<DescribeGroupStatesResponse>

const MINUTE_MS = 60_000

const causeOf = (_tag: string, group: string, minutes: number, state: object) => {
  const forMs = minutes * MINUTE_MS
  return { reason: { _tag, group, topic: "t", partition: 0, partitions: 1, state: { ...state, forMs } }, forMs }
}
const stuck = (group: string, minutes: number) => causeOf("group-stuck", group, minutes, { _tag: "not-advancing" })
const DELETED = { reason: { _tag: "unread-records-deleted", group: "late", topic: "t", records: 3 }, forMs: 0 }

const listing = (...causes: ReadonlyArray<object>) => ({ items: causes.map((one) => ({ json: JSON.stringify(one) })) })
const check = (responses: Record<number, Response>, ...more: ReadonlyArray<Handler>) =>
  play([on(DescribeGroupStatesApi, (_, node) => responses[node] ?? {}), ...more], groupHealth)

it("finds nothing if no node reports a cause, and asks about no topic", () => {
  const played = check({})
  expect(played.result).toEqual({ conditions: [], notes: [] })
  expect(requestsOf(played, MetadataApi)).toMatchObject([{ topics: [] }])
})

it("lists the conditions of all nodes, the oldest first, and a cause below its limit only as a note", () => {
  const { result } = check({ 1: listing(DELETED, stuck("a", 15)), 3: listing(stuck("b", 14), stuck("c", 16)) })
  expect(result.conditions.map(({ reason }) => reason.group)).toEqual(["c", "a", "late"])
  expect(result.conditions[2]!.reason).toStrictEqual(DELETED.reason)
  expect(result.notes).toEqual([
    { reason: stuck("b", 14).reason, message: expect.stringContaining("a warning after 15m"), isExpected: false }
  ])
})

it("keeps all notes, the worst first", () => {
  const away = causeOf("group-without-member", "away", 14, { _tag: "no-member" })
  const { notes } = check({
    2: listing(away, ...[1, 2, 3, 4, 5].map((minutes) => stuck(`g${minutes}`, minutes)))
  }).result
  expect(notes.map(({ reason }) => reason.group)).toEqual(["g5", "g4", "g3", "g2", "g1", "away"])
})

describe.each([1, 2])("says that groups are unchecked, and keeps the other nodes' conditions, if node %i", (node) => {
  it.each<[string, Response, RegExp, number | undefined]>([
    ["does not respond", "silent", new RegExp(`node:${node}`), node],
    ["returns an error", { errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE }, /COORDINATOR_NOT_AVAILABLE/, node],
    ["responds in part", { isPartial: true }, /still loading/, undefined],
    ["has an item without a reason", listing({ forMs: 0 }), /does not know/, undefined],
    ["has an item without a duration", listing({ reason: DELETED.reason }), /does not know/, undefined],
    ["has a code of a newer release", listing({ reason: { _tag: "new" }, forMs: 0 }), /does not know/, undefined]
  ])("%s", (_, response, cause, named) => {
    const { conditions } = check({ [node]: response, 3: listing(stuck("a", 20)) }).result
    expect(conditions).toMatchObject([{ code: "group-stuck" }, { code: "groups-unchecked" }])
    expect(conditions[1]!.message).toMatch(cause)
    expect(conditions[1]!.node).toBe(named)
  })
})

it("waits for all silent nodes at once", () => {
  expect(check({ 1: "silent", 2: "silent" }).seconds).toBe(10)
})

it("says that the groups of Apache Kafka are unchecked", () => {
  expect(play([], groupHealth).result.conditions).toMatchObject(
    [1, 2, 3].map((node) => ({ code: "groups-unchecked", node }))
  )
})

it("names the transaction that blocks a group", () => {
  const transaction = { transactionalId: "billing", producerId: 7 }
  const { conditions } = check(
    { 2: listing(causeOf("group-blocked", "a", 6, { _tag: "blocked", offset: 0, producerId: 7 }), DELETED) },
    on(ListTransactionsApi, () => ({ transactionStates: [transaction] })),
    on(DescribeTransactionsApi, () => ({ transactionStates: [transaction] }))
  ).result
  expect(conditions[0]!.reason.state).toMatchObject(transaction)
})
