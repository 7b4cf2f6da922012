import { retryTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { OffsetFetchApi } from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import { DescribeGroupsApi } from "@chronik-effect/core/protocol/messages/15_DescribeGroups.ts"
import { ShareGroupDescribeApi } from "@chronik-effect/core/protocol/messages/77_ShareGroupDescribe.ts"
import { DescribeShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/90_DescribeShareGroupOffsets.ts"
import { expect, it } from "vitest"
import { type Handler, ledBy, on, play, withTopics } from "../../../client/test/MemoryCluster.ts"
import { copiedOffsets } from "../../src/kinds/CopiedOffsets.ts"

const RETRIES = retryTopicOf("g", "u")

/** The group has offsets in t-0 and u-0, but not in t-1. */
const consumers = (members: number, errorCode = 0): ReadonlyArray<Handler> => [
  on(DescribeGroupsApi, () => ({ groups: [{ members: Array.from({ length: members }, () => ({})) }] })),
  on(OffsetFetchApi, () => ({
    groups: [
      {
        topics: ["t", "u"].map((name) => ({
          name,
          partitions: [{ committedOffset: 5, errorCode: name === "u" ? errorCode : 0 }]
        }))
      }
    ]
  }))
]
const sharing = (...names: ReadonlyArray<string>): ReadonlyArray<Handler> => [
  on(DescribeGroupsApi, () => ({ groups: [{ errorCode: ErrorCode.GROUP_ID_NOT_FOUND }] })),
  on(ShareGroupDescribeApi, () => ({ groups: [{}] })),
  on(DescribeShareGroupOffsetsApi, ({ groups: [group] }) => ({
    groups: [
      {
        topics:
          group!.groupId === "g" ? names.map((topicName) => ({ topicName, partitions: [{ startOffset: 7 }] })) : []
      }
    ]
  }))
]

function copy(group: ReadonlyArray<Handler>, topics?: Parameters<typeof copiedOffsets>[2]) {
  const cluster = withTopics({ t: ledBy(1, 1), u: ledBy(1), [RETRIES]: ledBy(1) })
  const { to, findings } = play([cluster, ...group], (client) => copiedOffsets(client, "g", topics)).result
  return [
    to.offsets.map(({ topic, partition, offset }) => `${topic}-${partition}@${offset}`),
    findings.map(({ reason }) => reason)
  ]
}

it("copies all topics by default, and says where the source has no offset or is still reading", () => {
  expect(copy(consumers(2))).toEqual([
    ["t-0@5", "u-0@5"],
    [
      { _tag: "source-active", group: "g", members: 2 },
      { _tag: "source-lacks-offsets", group: "g", partitions: [{ topic: "t", partition: 1 }] }
    ]
  ])
})

it("copies only the named topics and partitions", () => {
  expect(copy(consumers(0), [{ topic: "u" }])).toEqual([["u-0@5"], []])
  expect(copy(consumers(0), [{ topic: "t", partitions: [0] }])).toEqual([["t-0@5"], []])
})

it("copies a share group's start offsets, without those of its own retries", () => {
  expect(copy(sharing("u", RETRIES))).toEqual([["u-0@7"], [{ _tag: "source-is-share-group", group: "g" }]])
})

it("fails instead of copying nothing, or only the offsets that could be read", () => {
  expect(() => copy(sharing())).toThrow(/no offsets to copy\.$/)
  expect(() => copy(sharing())).toThrow(expect.objectContaining({ kind: "unsupported" }))
  expect(() => copy(consumers(0), [{ topic: "t", partitions: [1] }])).toThrow("in t-1")
  expect(() => copy(consumers(0), [{ topic: "t", partitions: [0, 2] }])).toThrow("no partition 2")
  const code = ErrorCode.TOPIC_AUTHORIZATION_FAILED
  expect(() => copy(consumers(0, code))).toThrow(expect.objectContaining({ code }))
})
