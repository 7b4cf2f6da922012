import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { DeleteTopicsApi } from "@chronik-effect/core/protocol/messages/20_DeleteTopics.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { PreviewConfigsApi } from "@chronik-effect/core/protocol/private/PreviewConfigs.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { alterConfigs } from "../../src/admin/ConfigAdmin.ts"
import { previewConfigs } from "../../src/admin/ConfigPreview.ts"
import { merging } from "../../src/admin/MergedRequests.ts"
import { deleteTopic, topicConfigs } from "../../src/admin/TopicAdmin.ts"
import { ledBy, on, play, requestsOf, withTopics } from "../MemoryCluster.ts"

const together = <A, E>(tasks: ReadonlyArray<Effect.Effect<A, E>>) =>
  merging(Effect.all(tasks, { concurrency: "unbounded" }))

/** Each value names its topic, and counts the requests so far. */
function describing() {
  let requests = 0
  return on(DescribeConfigsApi, ({ resources }) => {
    requests++
    const results = resources.map(({ resourceName }) => ({
      resourceName,
      configs: [{ name: "c", value: `${resourceName} ${requests}` }]
    }))
    return { results: results.toReversed() }
  })
}

it("gives each task its own part of one response, and never an earlier response", () => {
  const { result } = play([describing()], (client) => {
    const read = (name: string) => Effect.map(topicConfigs(client, name), ([config]) => config!.value)
    return together(["a", "b", "a"].map((name) => Effect.all([read(name), read(name)])))
  })
  expect(result).toEqual([
    ["a 1", "a 2"],
    ["b 1", "b 2"],
    ["a 1", "a 2"]
  ])
})

it("sends each change of one topic, and gives it its own response", () => {
  const altering = on(IncrementalAlterConfigsApi, ({ resources }) => ({
    responses: resources.map(({ resourceName, configs }) => ({
      resourceName,
      errorCode: configs[0]!.value === "bad" ? ErrorCode.INVALID_CONFIG : 0
    }))
  }))
  const values = ["1", "bad", "2"]
  const played = play([altering], (client) => {
    const set = (value: string) =>
      alterConfigs(client, { kind: "topic", name: "a" }, [{ _tag: "Set", name: "c", value }])
    return together(values.map((value) => Effect.isSuccess(set(value))))
  })
  expect(played.result).toEqual([true, false, true])
  const sent = requestsOf(played, IncrementalAlterConfigsApi).map(({ resources }) => resources[0]!.configs[0]!.value)
  expect(sent.toSorted()).toEqual(values.toSorted())
})

it.each([5, 6])("merges deletions in version %i, and fails only the denied one", (version) => {
  const deleting = on(
    DeleteTopicsApi,
    ({ topics, topicNames }) => ({
      responses: [...topicNames, ...topics.map(({ name }) => name)]
        .map((name) => ({ name, errorCode: name === "b" ? ErrorCode.TOPIC_AUTHORIZATION_FAILED : 0 }))
        .toReversed()
    }),
    version
  )
  const played = play([deleting], (client) =>
    together(["a", "b", "c", "d"].map((name) => Effect.isSuccess(deleteTopic(client, name))))
  )
  expect(played.result).toEqual([true, false, true, true])
  expect(requestsOf(played, DeleteTopicsApi)).toHaveLength(1)
})

it.each([
  ["knows further topics", true, 1],
  ["ignores further topics, like one of 0.2.0", false, 3]
])("previews each topic's own change at a node that %s", (_, hasMoreTopics, requests) => {
  const previewing = on(PreviewConfigsApi, (request) => {
    const edits = [request, ...(hasMoreTopics ? request.moreTopics : [])]
    const offsetOf = (topic: string) => Number(edits.find((one) => one.resourceName === topic)?.configs[0]?.value ?? 0)
    return { hasMoreTopics, replicas: request.replicas.map(({ topic }) => ({ expiredOffset: offsetOf(topic) })) }
  })
  const played = play([withTopics({ a: ledBy(1, 1), b: ledBy(1) }), previewing], (client) => {
    const preview = (name: string, value: string, partitions: ReadonlyArray<number>) =>
      previewConfigs(
        client,
        { kind: "topic", name },
        new Map([["retention.ms", value]]),
        partitions.map((partition) => ({ topic: name, partition }))
      )
    return together([preview("a", "7", [0, 1]), preview("b", "9", [0])])
  })
  expect(played.result.map((all) => all!.map(({ expiredOffset }) => expiredOffset))).toEqual([[7, 7], [9]])
  expect(requestsOf(played, PreviewConfigsApi)).toHaveLength(requests)
})

it("lets every task pass a silent broker", () => {
  const configs = describing()
  const silent = on(DescribeConfigsApi, (request, node) =>
    node === 1 ? "silent" : (configs.respond(request as never, node) as object)
  )
  const { result, seconds } = play([silent], (client) =>
    Effect.andThen(client.metadata([]), together(["a", "b"].map((name) => topicConfigs(client, name))))
  )
  expect(result.map(([config]) => config!.value![0])).toEqual(["a", "b"])
  expect(seconds).toBeLessThan(5)
})
