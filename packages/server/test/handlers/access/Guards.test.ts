import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { OffsetFetchApi } from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { DeleteTopicsApi } from "@chronik-effect/core/protocol/messages/20_DeleteTopics.ts"
import { DescribeTopicPartitionsApi } from "@chronik-effect/core/protocol/messages/75_DescribeTopicPartitions.ts"
import { Operation, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { describe, expect, it } from "vitest"
import { check, image, may } from "./GuardCheck.ts"

const { GROUP } = ResourceType
const ZERO = "AAAAAAAAAAAAAAAAAAAAAA"
const { TOPIC_AUTHORIZATION_FAILED: REJECTED, UNKNOWN_TOPIC_OR_PARTITION: UNKNOWN, INVALID_REQUEST } = ErrorCode

const asked = (...names: ReadonlyArray<string>) => names.map((name) => ({ name, topicId: ZERO }))

describe("a guard", () => {
  it("keeps an emptied list from requesting everything", () => {
    const all = { topics: asked("a", "b", "c").map((topic) => ({ ...topic, errorCode: 0 })) }
    const metadata = check(MetadataApi, 0, { topics: asked("a"), allowAutoTopicCreation: true }, [], all)
    expect(metadata.response.topics).toMatchObject([{ name: "a", errorCode: REJECTED }])
    const page = { topics: asked("a"), cursor: null, responsePartitionLimit: 9 }
    expect(check(DescribeTopicPartitionsApi, 0, page, [])).toMatchObject({ request: undefined })
  })

  it("does not auto-create for an unauthorized client, and responds as for an existing topic", () => {
    const rights = [may(Operation.DESCRIBE, "*")]
    const asking = { topics: asked("a", "new"), allowAutoTopicCreation: true }
    const { request, response } = check(MetadataApi, 12, asking, rights)
    expect(request).toMatchObject({ topics: [{ name: "a" }] })
    expect(response.topics).toMatchObject([{ name: "new", errorCode: REJECTED }])
    const created = check(MetadataApi, 12, asking, [...rights, may(Operation.CREATE, "new")])
    expect(created.request).toMatchObject({ topics: [{ name: "a" }, { name: "new" }] })
    const onlyAsking = check(MetadataApi, 4, { ...asking, allowAutoTopicCreation: false }, rights)
    expect(onlyAsking.request).toMatchObject({ topics: [{ name: "a" }, { name: "new" }] })
  })

  it("continues from a page's end even if that topic is hidden", () => {
    const page = { topics: [], cursor: { topicName: "b", partitionIndex: 0 }, responsePartitionLimit: 9 }
    const { request } = check(DescribeTopicPartitionsApi, 0, page, [may(Operation.READ, "a"), may(Operation.READ, "c")])
    expect(request).toMatchObject({ topics: [{ name: "c" }], cursor: null })
  })

  it("drops a cursor whose topic was deleted", () => {
    const page = { topics: [], cursor: { topicName: "bb", partitionIndex: 0 }, responsePartitionLimit: 9 }
    const { request } = check(DescribeTopicPartitionsApi, 0, page, [may(Operation.READ, "*")])
    expect(request).toMatchObject({ topics: [{ name: "c" }], cursor: null })
  })

  it("reports a missing topic only to clients that may describe it", () => {
    const request = {
      topics: [...asked("a", "gone", "secret"), { name: null, topicId: image.topic("b")!.topicId }],
      topicNames: []
    }
    const { response } = check(DeleteTopicsApi, 6, request, [may(Operation.READ, "a"), may(Operation.READ, "gone")])
    expect(response.responses).toMatchObject([
      { name: "a", errorCode: REJECTED },
      { name: "gone", errorCode: UNKNOWN },
      { name: "secret", errorCode: REJECTED },
      { name: null, errorCode: REJECTED }
    ])
  })

  it("leaves requests that are invalid for every client to the handler", () => {
    const wrong = { topics: [{ name: "x", errorCode: INVALID_REQUEST }] }
    const twice = check(CreateTopicsApi, 7, { topics: asked("x", "x", "y") }, [], wrong)
    expect(twice.request).toMatchObject({ topics: [{ name: "x" }, { name: "x" }] })
    expect(twice.response.topics).toMatchObject([...wrong.topics, { name: "y", errorCode: REJECTED }])
  })

  it("restores the order of responses for several groups, without hidden topics", () => {
    const groups = ["g", "h", "i"].map((groupId) => ({ groupId, topics: null }))
    const found = ["g", "i"].map((groupId) => ({ groupId, errorCode: 0, topics: asked("a", "b") }))
    const rights = [may(Operation.READ, "g", GROUP), may(Operation.READ, "i", GROUP), may(Operation.READ, "b")]
    const { request, response } = check(OffsetFetchApi, 8, { groups }, rights, { groups: found })
    expect(request).toMatchObject({ groups: [{ groupId: "g" }, { groupId: "i" }] })
    expect(response.groups).toMatchObject([
      { groupId: "g", topics: [{ name: "b" }] },
      { groupId: "h", errorCode: ErrorCode.GROUP_AUTHORIZATION_FAILED },
      { groupId: "i", topics: [{ name: "b" }] }
    ])
  })
})
