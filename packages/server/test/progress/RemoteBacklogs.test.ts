import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  DescribeBacklogsApi,
  type DescribeBacklogsResponse
} from "@chronik-effect/core/protocol/private/DescribeBacklogs.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { type Handler, on, play, type Reply } from "../../../client/test/MemoryCluster.ts"
import { askLeaders } from "../../src/progress/RemoteBacklogs.ts"
import { imageOf, layerPeers } from "./SurveyedNode.ts"

const IMAGE = imageOf({
  t: [
    [2, 2],
    [3, 3],
    [-1, 3]
  ]
})
const OFFSETS = { start: 1, stable: 5, end: 9 }

/** Asks about the partitions of nodes 2 and 3, about one without a leader, and about two that do not exist. */
function factsFrom(handler: Handler) {
  const places = [...[0, 1, 2, 3].map((partition) => ({ topic: "t", partition })), { topic: "gone", partition: 0 }]
  const queries = places.map((place) => ({ ...place, offset: 0, earlierMs: 0, searches: true }))
  const { result, seconds } = play([handler], (_, connect) =>
    Effect.provide(askLeaders(IMAGE, queries), layerPeers(connect))
  )
  const [second, third, ...others] = queries.map((query) => result.get(query))
  expect(others).toEqual([undefined, undefined, undefined])
  return { second, third, seconds }
}

it("takes a leader's history and producer only if it has them", () => {
  const history = { next: 0, earlierEnd: 2, startMs: 3, nextMs: 4, stableMs: 5, lastMs: 6 }
  const full = { ...OFFSETS, ...history, producerId: 0, leadsSinceMs: 7, endFetchedMs: 8 }
  const { second, third } = factsFrom(
    on(DescribeBacklogsApi, (_, node) => ({ backlogs: [node === 2 ? full : OFFSETS] }))
  )
  expect(second).toEqual({ ...OFFSETS, producerId: 0, history: { ...history, fetches: { startMs: 7, atEndMs: 8 } } })
  expect(third).toEqual(OFFSETS)
})

it.each<[string, Reply<DescribeBacklogsResponse>, number]>([
  ["does not respond", "silent", 1],
  ["returns an error", { errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED }, 0],
  ["no longer leads", { backlogs: [{ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }] }, 0]
])("has no facts from a leader that %s, and keeps those of the other", (_, response, seconds) => {
  const leaders = on(DescribeBacklogsApi, (_, node) => (node === 2 ? response : { backlogs: [OFFSETS] }))
  expect(factsFrom(leaders)).toEqual({ second: undefined, third: OFFSETS, seconds })
})

it("waits for all silent leaders at once", () => {
  expect(factsFrom(on(DescribeBacklogsApi, () => "silent")).seconds).toBe(1)
})
