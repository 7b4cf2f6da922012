import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { LagPosition } from "@chronik-effect/core/model/Lag.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { DescribeProducersApi } from "@chronik-effect/core/protocol/messages/61_DescribeProducers.ts"
import { DescribeTransactionsApi } from "@chronik-effect/core/protocol/messages/65_DescribeTransactions.ts"
import { ListTransactionsApi } from "@chronik-effect/core/protocol/messages/66_ListTransactions.ts"
import { DescribeGroupStatesApi } from "@chronik-effect/core/protocol/private/DescribeGroupStates.ts"
import { Effect } from "effect"
import { describe, expect, it } from "vitest"
import type { DescribedGroup } from "../../src/admin/GroupAdmin.ts"
import { statesOfGroups, withStates } from "../../src/admin/GroupStates.ts"
import { EARLIEST } from "../../src/admin/LogOffsets.ts"
import { BROKERS, type Handler, ledBy, NOW_MS, on, play, requestsOf, withTopics } from "../MemoryCluster.ts"

const at = (partition: number, change: Partial<LagPosition> = {}): LagPosition => ({
  topic: "t",
  partition,
  committed: 10,
  end: 100,
  lag: 90,
  ...change
})
const MEMBER = { memberId: "m", instanceId: null, clientId: "c", clientHost: "h", subscribed: [], assignment: [at(0)] }
const GROUP: DescribedGroup = {
  groupId: "g",
  type: "classic",
  state: "Stable",
  assignor: "",
  members: [MEMBER],
  subscribed: []
}
const NO_LEADER = { _tag: "unknown", cause: "no-leader" }
const NO_HISTORY = { _tag: "unknown", cause: "no-history" }
const BLOCKED = { _tag: "blocked", offset: 10 }
const DENIED = ErrorCode.TOPIC_AUTHORIZATION_FAILED

const diagnose = (
  handlers: ReadonlyArray<Handler>,
  positions: ReadonlyArray<LagPosition>,
  group: Partial<DescribedGroup> = {}
) =>
  play([withTopics({ t: ledBy(1, 2, -1) }), ...handlers], (client) =>
    Effect.map(withStates(client, { ...GROUP, ...group }, positions), (states) => states.positions)
  )
const statesOf = ({ result }: ReturnType<typeof diagnose>) => result.map(({ diagnosis }) => diagnosis.reason)

const itemsOf = (...positions: ReadonlyArray<object>) => ({
  items: positions.map((one) => ({ json: JSON.stringify(one) }))
})
const telling = (...positions: ReadonlyArray<object>): Handler =>
  on(DescribeGroupStatesApi, ({ groupId }) => (groupId === "g" ? itemsOf(...positions) : {}))

/** Every log has the offsets from 0 to 100. */
const logs = (stable: number, failure?: { readonly node: number; readonly errorCode?: number }): Handler =>
  on(ListOffsetsApi, ({ topics, isolationLevel }, node) => {
    if (node === failure?.node && failure.errorCode === undefined) return "silent"
    const errorCode = node === failure?.node ? failure.errorCode! : 0
    const offsetAt = (timestamp: number): number => (timestamp === EARLIEST ? 0 : isolationLevel ? stable : 100)
    const partitions = topics[0]!.partitions.map(({ partitionIndex, timestamp }) => ({
      partitionIndex,
      errorCode,
      offset: offsetAt(timestamp)
    }))
    return { topics: [{ name: "t", partitions }] }
  })

describe("with a coordinator that tells the states", () => {
  const stuck = { _tag: "not-advancing", forMs: 20_000 }

  it("takes its offsets too, adds the partitions that only it knows, and asks nothing else", () => {
    const told = [2, 0].map((partition) => ({ ...at(partition, { committed: 11, lag: 89 }), state: stuck }))
    const played = diagnose([telling(...told), on(ListTransactionsApi, () => ({}))], [at(2)])
    expect(played.result).toMatchObject(told.toReversed())
    expect(played.asked.map(({ api }) => api)).toEqual(["FindCoordinator", "DescribeGroupStates"])
  })

  it.each([
    ["a share group", "share", 101],
    ["a partition whose end it does not know", "classic", undefined]
  ] as const)("keeps the client's offsets for %s", (_, type, end) => {
    const { result } = diagnose([telling({ ...at(0, { end, lag: 1 }), state: stuck })], [at(0)], { type })
    expect(result).toMatchObject([{ ...at(0), diagnosis: { reason: stuck } }])
  })

  it("asks the leader about a partition that it leaves out, and shows a newer node's state as unknown", () => {
    const played = diagnose([telling({ ...at(0), state: { _tag: "new" } }), logs(100)], [at(0), at(1)])
    expect(statesOf(played)).toEqual([NO_HISTORY, { _tag: "no-member", records: 90 }])
  })

  it("fails if the coordinator returns an error", () => {
    const denying = on(DescribeGroupStatesApi, () => ({ errorCode: ErrorCode.GROUP_AUTHORIZATION_FAILED }))
    expect(() => diagnose([denying], [at(0)])).toThrow(
      expect.objectContaining({
        code: ErrorCode.GROUP_AUTHORIZATION_FAILED,
        message: expect.stringMatching(/^Group g:/)
      })
    )
  })

  it("leaves a list of groups without the states that are denied or late", () => {
    const coordinator = on(DescribeGroupStatesApi, ({ groupId }) =>
      groupId === "g" ? itemsOf({ ...at(0), state: stuck }) : groupId === "denied" ? { errorCode: DENIED } : "silent"
    )
    const late = Array.from({ length: 40 }, (_, i) => `late${i}`)
    const { result, seconds } = play([coordinator], (client) => statesOfGroups(client, ["g", "denied", ...late]))
    expect(result.get("g")).toMatchObject([{ ...at(0), diagnosis: { reason: stuck } }])
    expect([[...result.values()].flat().length, seconds]).toEqual([1, 2])
  })

  it("asks again for the groups that a response leaves out, as that of a node of 0.2.0 does", () => {
    const item = (groupId: string) => ({ groupId, json: JSON.stringify({ ...at(groupId.length), state: stuck }) })
    const coordinator = on(DescribeGroupStatesApi, ({ groupId, moreGroupIds }) => {
      const more = groupId === "g" ? moreGroupIds.slice(0, 1) : []
      return { items: [groupId!, ...more].map(item), moreGroups: more.map((one) => ({ groupId: one })) }
    })
    const ids = ["g", "gg", "ggg", "gggg"]
    const played = play([coordinator], (client) => statesOfGroups(client, ids))
    expect(ids.map((id) => played.result.get(id))).toMatchObject(ids.map((id) => [at(id.length)]))
    expect(requestsOf(played, DescribeGroupStatesApi).map(({ groupId }) => groupId)).toEqual(["g", "ggg", "gggg"])
  })

  it("gets the states of a group although an earlier group's coordinator is silent", () => {
    const finding = on(FindCoordinatorApi, ({ coordinatorKeys }) => ({
      coordinators: coordinatorKeys.map((key) => ({ key, ...BROKERS[key === "g" ? 0 : 1]! }))
    }))
    const coordinator = on(DescribeGroupStatesApi, (_, node) =>
      node === 1 ? itemsOf({ ...at(0), state: stuck }) : "silent"
    )
    const { result } = play([finding, coordinator], (client) => statesOfGroups(client, ["late", "g"]))
    expect(result.get("g")).toMatchObject([at(0)])
  })
})

describe("with Apache Kafka", () => {
  it("tells what the offsets and the members show", () => {
    expect(statesOf(diagnose([logs(100)], [at(0), at(1), at(2)]))).toEqual([
      NO_HISTORY,
      { _tag: "no-member", records: 90 },
      NO_LEADER
    ])
    expect(statesOf(diagnose([logs(100)], [at(0)], { state: "Reconciling" }))).toEqual([
      { _tag: "rebalancing", records: 90 }
    ])
    const finished = at(0, { committed: 100, lag: 0 })
    expect(statesOf(diagnose([], [finished], { type: "share" }))).toEqual([{ _tag: "caught-up" }])
  })

  it("reads no log for a partition that is caught up, or whose end is unknown", () => {
    const played = diagnose(
      [logs(100)],
      [at(0, { committed: 100, lag: 0 }), at(1, { end: undefined, lag: undefined }), at(2, { end: undefined, lag: 0 })]
    )
    expect(statesOf(played)).toEqual([{ _tag: "caught-up" }, NO_LEADER, NO_LEADER])
    expect(played.asked.map(({ api }) => api)).toEqual(["FindCoordinator"])
  })

  it("does not take a leader's error or silence for a state", () => {
    const failing = logs(100, { node: 2, errorCode: ErrorCode.KAFKA_STORAGE_ERROR })
    expect(statesOf(diagnose([failing], [at(0), at(1)]))).toEqual([NO_HISTORY, NO_LEADER])
    expect(statesOf(diagnose([logs(100, { node: 2 })], [at(1)]))).toEqual([NO_LEADER])
  })

  it("finds the producer that blocks a consumer group, if it may", () => {
    const activeProducers = [50, 10].map((offset) => ({ producerId: offset + 1, currentTxnStartOffset: offset }))
    const producers = (errorCode: number, active = activeProducers) =>
      on(DescribeProducersApi, () => ({
        topics: [{ name: "t", partitions: [{ errorCode, activeProducers: active }] }]
      }))
    expect(statesOf(diagnose([logs(10), producers(0)], [at(0)]))).toEqual([{ ...BLOCKED, producerId: 11 }])
    for (const unknown of [producers(DENIED), producers(0, [])])
      expect(statesOf(diagnose([logs(10), unknown], [at(0)]))).toStrictEqual([BLOCKED])
    expect(statesOf(diagnose([logs(10)], [at(0)], { type: "share" }))).toEqual([NO_HISTORY])
  })

  it("asks for the producers of only 20 blocked partitions", () => {
    const positions = Array.from({ length: 22 }, (_, partition) => at(partition))
    const handlers = [
      withTopics({ t: ledBy(...positions.map(() => 1)) }),
      logs(10),
      on(DescribeProducersApi, () => ({}))
    ]
    const played = diagnose(handlers, positions, { members: [{ ...MEMBER, assignment: positions.slice(1) }] })
    const asked = requestsOf(played, DescribeProducersApi).flatMap(({ topics }) => topics[0]!.partitionIndexes)
    expect(asked.sort((a, b) => a - b)).toEqual(positions.slice(1, 21).map(({ partition }) => partition))
  })
})

describe("a blocking transaction", () => {
  const state = { ...BLOCKED, producerId: 7 }
  const listed = ["denied", "other", "own"].map((transactionalId, i) => ({ transactionalId, producerId: 5 + i }))
  const listing = on(ListTransactionsApi, (_, node) => ({ transactionStates: node === 2 ? listed : [] }))
  const describing = (topic: string, partition: number): Handler =>
    on(DescribeTransactionsApi, ({ transactionalIds: [id] }) => ({
      transactionStates: [
        {
          ...listed.find(({ transactionalId }) => transactionalId === id),
          errorCode: id === "denied" ? ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED : 0,
          transactionStartTimeMs: NOW_MS - 5,
          transactionTimeoutMs: 60_005,
          topics: [
            { topic: "v", partitions: [0] },
            { topic, partitions: [partition] }
          ]
        }
      ]
    }))
  const named = (...handlers: ReadonlyArray<Handler>) =>
    statesOf(diagnose([telling({ ...at(0), state }), ...handlers], []))[0]

  it("gets its id, its start and its timeout", () => {
    const times = { sinceMs: NOW_MS - 5, timesOutAtMs: NOW_MS + 60_000 }
    expect(named(listing, describing("t", 0))).toMatchObject({ ...state, transactionalId: "own", ...times })
  })

  it("gets no timeout if it hangs, because its producer's transaction lacks the partition", () => {
    for (const other of [describing("t", 1), describing("u", 0)])
      expect(named(listing, other)).toEqual({ ...state, transactionalId: "own" })
  })

  it("is shown without a name if the coordinators do not respond", () => {
    expect(named(on(ListTransactionsApi, () => "silent"))).toEqual(state)
  })

  it("is looked up by its producer, for 20 producers at most", () => {
    const producers = Array.from({ length: 21 }, (_, i) => i)
    const told = [undefined, ...producers].map((producerId, i) => ({ ...at(i), state: { ...BLOCKED, producerId } }))
    const played = diagnose([telling(...told), on(ListTransactionsApi, () => ({}))], [])
    expect(requestsOf(played, ListTransactionsApi)[0]!.producerIdFilters).toEqual(producers.slice(0, 20))
  })
})

it.each([{ topic: 1 }, { partition: "0" }, { state: undefined }, { state: {} }])(
  "asks the leader if the coordinator's item has %j",
  (damage) => {
    const played = diagnose([telling({ ...at(1), state: BLOCKED, ...damage }), logs(100)], [at(1)])
    expect(statesOf(played)).toEqual([{ _tag: "no-member", records: 90 }])
  }
)
