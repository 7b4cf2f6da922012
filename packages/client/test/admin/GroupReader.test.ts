import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { OffsetFetchApi } from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { DescribeGroupsApi } from "@chronik-effect/core/protocol/messages/15_DescribeGroups.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { readGroups } from "../../src/admin/GroupReader.ts"
import { isError } from "../../src/connection/Leaders.ts"
import { BROKERS, type Handler, on, play, requestsOf } from "../MemoryCluster.ts"

/** A group's id starts with the node of its coordinator, and its offset is the id's length. */
const brokerOf = (key: string) => BROKERS[Number(key[0]) - 1]!
const topicsOf = (id: string) => [{ name: "t", partitions: [{ partitionIndex: 0, committedOffset: id.length }] }]

const finding = on(FindCoordinatorApi, ({ coordinatorKeys }) => ({
  coordinators: coordinatorKeys.map((key) =>
    key === "denied" ? { key, errorCode: ErrorCode.GROUP_AUTHORIZATION_FAILED } : { key, ...brokerOf(key) }
  )
}))

const fetching = (codeOf: (id: string) => number = () => 0): Handler =>
  on(OffsetFetchApi, ({ groups }) => ({
    groups: groups
      .toReversed()
      .map(({ groupId }) => ({ groupId, errorCode: codeOf(groupId), topics: topicsOf(groupId) }))
  }))

/** Returns each group's offset or error code, in the order of their arrival. */
const read = (handlers: ReadonlyArray<Handler>, ids: ReadonlyArray<string>, groupState = "Empty") =>
  play(handlers, (client) => {
    const found: Array<[string, number | string | undefined]> = []
    const groups = ids.map((groupId) => ({ groupId, groupType: "classic", groupState }))
    const all = readGroups(client, groups, (page) =>
      Effect.sync(() => {
        for (const [id, one] of page) found.push([id, isError(one) ? `error ${one.code}` : one.offsets[0]?.offset])
      })
    )
    return Effect.as(all, found)
  })

it("finds all coordinators with one request, and asks each of them once", () => {
  const ids = Array.from({ length: 90 }, (_, at) => `${1 + (at % 3)}-${at}`)
  const describing = on(DescribeGroupsApi, ({ groups }) => ({ groups: groups.map((groupId) => ({ groupId })) }))
  const { result, asked } = read([finding, describing, fetching()], ids, "Stable")
  expect(new Map(result)).toEqual(new Map(ids.map((id) => [id, id.length])))
  expect(asked.map(({ api, node }) => `${api} ${node}`).sort()).toEqual([
    ...[1, 2, 3].map((node) => `DescribeGroups ${node}`),
    "FindCoordinator 1",
    ...[1, 2, 3].map((node) => `OffsetFetch ${node}`)
  ])
})

it("gives a denied or failing group its error, and asks again only about one that has moved", () => {
  const codes = new Map([
    ["1-broken", [ErrorCode.UNKNOWN_SERVER_ERROR]],
    ["1-moved", [ErrorCode.NOT_COORDINATOR]]
  ])
  const played = read([finding, fetching((id) => codes.get(id)?.pop() ?? 0)], ["denied", ...codes.keys(), "1-ok"])
  expect(Object.fromEntries(played.result)).toEqual({
    denied: `error ${ErrorCode.GROUP_AUTHORIZATION_FAILED}`,
    "1-broken": `error ${ErrorCode.UNKNOWN_SERVER_ERROR}`,
    "1-moved": 7,
    "1-ok": 4
  })
  expect(requestsOf(played, OffsetFetchApi).at(-1)!.groups).toMatchObject([{ groupId: "1-moved" }])
})

it("reports the other groups first if a coordinator is silent", () => {
  const silent = on(OffsetFetchApi, ({ groups: [group] }, node) =>
    node === 2 ? "silent" : { groups: [{ groupId: group!.groupId, topics: topicsOf(group!.groupId) }] }
  )
  expect(read([finding, silent], ["2-late", "3-ok"]).result).toEqual([
    ["3-ok", 4],
    ["2-late", expect.stringMatching(/^error/)]
  ])
})

it("asks an old broker about one group at a time", () => {
  const handlers = [
    on(FindCoordinatorApi, ({ key }) => brokerOf(key), 3),
    on(OffsetFetchApi, ({ groupId }) => ({ topics: topicsOf(groupId) }), 7)
  ]
  expect(Object.fromEntries(read(handlers, ["1-a", "1-bb", "2-ccc"]).result)).toEqual({
    "1-a": 3,
    "1-bb": 4,
    "2-ccc": 5
  })
})
