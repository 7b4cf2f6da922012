/** `send` routes a request by its API's definition. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toBroker } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { OffsetFetchApi } from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { HeartbeatApi } from "@chronik-effect/core/protocol/messages/12_Heartbeat.ts"
import { ListGroupsApi } from "@chronik-effect/core/protocol/messages/16_ListGroups.ts"
import { EndTxnApi } from "@chronik-effect/core/protocol/messages/26_EndTxn.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { brokerError } from "../../src/connection/ClientError.ts"
import type { KafkaClient } from "../../src/connection/KafkaClient.ts"
import { BROKERS, on, play } from "../MemoryCluster.ts"

/** Node 2 is the controller, and node 1 coordinates transactions. Returns the result, and the requests but Metadata. */
function played<A>(call: (client: KafkaClient, cluster: { groupsAt: number }) => Effect.Effect<A, unknown>) {
  const cluster = { groupsAt: 3 }
  const codeAt = (node: number) => (node === cluster.groupsAt ? ErrorCode.NONE : ErrorCode.NOT_COORDINATOR)
  const handlers = [
    on(MetadataApi, () => ({ brokers: BROKERS, controllerId: 2 })),
    on(FindCoordinatorApi, ({ keyType }) => ({ coordinators: [BROKERS[keyType === 0 ? cluster.groupsAt - 1 : 0]!] })),
    on(HeartbeatApi, (_, node) => ({ errorCode: codeAt(node) })),
    on(OffsetCommitApi, (_, node) => ({ topics: [{ partitions: [{ errorCode: codeAt(node) }] }] })),
    on(OffsetFetchApi, ({ groupId }) => ({ topics: [{ name: groupId }] })),
    on(EndTxnApi, () => ({})),
    on(DescribeConfigsApi, () => ({})),
    on(ListGroupsApi, () => ({}))
  ]
  const { result, asked } = play(handlers, (client) => call(client, cluster), { bootstrap: "node:1" })
  const requests = asked.filter(({ api }) => api !== "Metadata" && api !== "ApiVersions")
  return { result, requests: requests.map(({ api, node }) => (api === "FindCoordinator" ? "find" : `${api} ${node}`)) }
}

const heartbeat = (client: KafkaClient) =>
  client.send(HeartbeatApi, { groupId: "g" }, ({ errorCode }) => (errorCode ? brokerError(errorCode, "Beat") : "ok"))

it("takes the destination from the request, or from the caller", () => {
  const configsOf = (resourceType: number) => ({ resources: [{ resourceType, resourceName: "3" }] })
  const { requests } = played((client) =>
    Effect.all([
      client.send(DescribeConfigsApi, configsOf(2)),
      client.send(DescribeConfigsApi, configsOf(4)),
      client.send(ListGroupsApi, {}, undefined, { to: toBroker(2) }),
      heartbeat(client),
      client.send(EndTxnApi, { transactionalId: "g" })
    ])
  )
  expect(requests.join(", ")).toBe(
    "DescribeConfigs 2, DescribeConfigs 3, ListGroups 2, find, Heartbeat 3, find, EndTxn 1"
  )
})

it("looks up a coordinator once, and again after an error", () => {
  const { result, requests } = played(
    Effect.fnUntraced(function* (client, cluster) {
      yield* Effect.replicateEffect(heartbeat(client), 2)
      cluster.groupsAt = 2
      return yield* Effect.replicateEffect(heartbeat(client), 2)
    })
  )
  expect(result).toEqual(["ok", "ok"])
  expect(requests.join(", ")).toBe("find, Heartbeat 3, Heartbeat 3, Heartbeat 3, find, Heartbeat 2, Heartbeat 2")
})

it("forgets a former coordinator even if the caller does not read its error", () => {
  const { requests } = played(
    Effect.fnUntraced(function* (client, cluster) {
      const commit = client.send(OffsetCommitApi, { groupId: "g" })
      yield* commit
      cluster.groupsAt = 2
      yield* Effect.replicateEffect(commit, 2)
    })
  )
  expect(requests.join(", ")).toBe("find, OffsetCommit 3, OffsetCommit 3, find, OffsetCommit 2")
})

it("writes a request for the version in use", () => {
  const request = (version: number) => (version < 8 ? { groupId: "old" } : { groups: [{ groupId: "new" }] })
  const { result } = played((client) =>
    client.send(OffsetFetchApi, request, ({ topics }) => topics[0]?.name, { maxVersion: 7 })
  )
  expect(result).toBe("old")
})

it("does not guess the destination of a request to leaders or to a chosen broker", () => {
  expect(() => played((client) => client.send(FetchApi, {}))).toThrow("Leaders.ts")
  expect(() => played((client) => client.send(ListGroupsApi, {}))).toThrow("chosen broker")
})
