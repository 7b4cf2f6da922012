/**
 * Commands against a degraded cluster: the test scripts node 1's responses, and node 2 is down.
 */

import { EARLIEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { ListOffsetsApi, type ListOffsetsRequest } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { OffsetFetchApi } from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { DescribeGroupsApi } from "@chronik-effect/core/protocol/messages/15_DescribeGroups.ts"
import { ApiVersionsApi } from "@chronik-effect/core/protocol/messages/18_ApiVersions.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { DescribeLogDirsApi } from "@chronik-effect/core/protocol/messages/35_DescribeLogDirs.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import {
  AlterPartitionReassignmentsApi,
  type AlterPartitionReassignmentsRequest
} from "@chronik-effect/core/protocol/messages/45_AlterPartitionReassignments.ts"
import { ListPartitionReassignmentsApi } from "@chronik-effect/core/protocol/messages/46_ListPartitionReassignments.ts"
import { DescribeQuorumApi } from "@chronik-effect/core/protocol/messages/55_DescribeQuorum.ts"
import { DescribeClusterApi } from "@chronik-effect/core/protocol/messages/60_DescribeCluster.ts"
import { AlterMembershipApi } from "@chronik-effect/core/protocol/private/AlterMembership.ts"
import { describe, expect, it } from "vitest"
import { commandLine, rowsOf } from "../../../../test/support/CommandLine.ts"
import { type Asked, startFakeBroker } from "../../../client/test/FakeBroker.ts"

const OFFERED = [
  ...[ProduceApi, FetchApi, ListOffsetsApi, MetadataApi, DescribeGroupsApi, DescribeConfigsApi, DescribeLogDirsApi],
  ...[AlterPartitionReassignmentsApi, ListPartitionReassignmentsApi, DescribeClusterApi],
  ...[IncrementalAlterConfigsApi, DescribeQuorumApi, AlterMembershipApi, ApiVersionsApi]
]
  .map((api) => ({ api: api as { key: number }, minVersion: 0, maxVersion: Math.min(api.maxVersion, 12) }))
  .concat([FindCoordinatorApi, OffsetFetchApi].map((api) => ({ api, minVersion: 0, maxVersion: 3 })))

const LED = { partitionIndex: 0, leaderId: 1, replicaNodes: [1], isrNodes: [1] }
const LEADERLESS = { partitionIndex: 1, leaderId: -1, replicaNodes: [2], isrNodes: [] }

/** Starts the cluster. `changed` may return a response to replace the usual one. */
async function startCluster(changed: (asked: Asked, usual: object) => object | undefined = () => undefined) {
  const broker = await startFakeBroker(OFFERED, (asked) => {
    const usual = responds(broker.port)[asked.apiKey] ?? {}
    const response = changed(asked, usual) ?? usual
    if (!asked.socket.destroyed) asked.reply(response)
  })
  const bootstrap = `127.0.0.1:${broker.port}`
  return {
    ...broker,
    bootstrap,
    run: (...argv: Array<string>) => commandLine(...argv, "-b", bootstrap)
  }
}

const responds = (port: number): Record<number, object> => {
  const here = { nodeId: 1, host: "127.0.0.1", port }
  const committed = [0, 1].map((partitionIndex) => ({ partitionIndex, committedOffset: 3 }))
  return {
    [MetadataApi.key]: { brokers: [here], controllerId: 1, topics: [{ name: "t", partitions: [LED, LEADERLESS] }] },
    [ListOffsetsApi.key]: { topics: [{ name: "t", partitions: [{ partitionIndex: 0, offset: 5 }] }] },
    [ProduceApi.key]: { responses: [{ name: "t", partitionResponses: [{ index: 0, baseOffset: 5 }] }] },
    [DescribeConfigsApi.key]: { results: [{ configs: [] }] },
    [IncrementalAlterConfigsApi.key]: { responses: [{ errorCode: 0 }] },
    [DescribeQuorumApi.key]: { topics: [{ partitions: [{ leaderId: 1 }] }] },
    [FindCoordinatorApi.key]: here,
    [DescribeGroupsApi.key]: { groups: [{ groupId: "g", groupState: "Empty" }] },
    [OffsetFetchApi.key]: { topics: [{ name: "t", partitions: committed }] },
    [DescribeClusterApi.key]: {
      controllerId: 1,
      brokers: [
        { ...here, brokerId: 1 },
        { ...here, brokerId: 2, port: 1, isFenced: true }
      ]
    }
  }
}

describe("a partition without a leader", () => {
  it("is shown by topic describe with the other partitions", async () => {
    await using cluster = await startCluster()
    const { stdout, stderr } = await cluster.run("topic", "describe", "t")
    expect(stderr).toBe("")
    expect(rowsOf(stdout).slice(2)).toEqual([
      ["0", "1", "-1", "1", "1", "5", "5", "0"],
      ["1", "none", "-1", "2", "-", "-", "-", "-"]
    ])
  })

  it("is shown by group describe, without a lag", async () => {
    await using cluster = await startCluster(({ apiKey, value }) =>
      apiKey === ListOffsetsApi.key && (value as ListOffsetsRequest).topics[0]!.partitions[0]!.timestamp === EARLIEST
        ? { topics: [{ name: "t", partitions: [{ partitionIndex: 0, offset: 0 }] }] }
        : undefined
    )
    const { stdout, stderr } = await cluster.run("group", "describe", "g", "--json")
    expect(stderr).toBe("")
    expect(JSON.parse(stdout).positions).toMatchObject([
      { committed: 3, end: 5, lag: 2 },
      { committed: 3, end: null, lag: null }
    ])
  })

  it("does not block the other partitions or its own reassignment", async () => {
    await using cluster = await startCluster()
    const write = ["produce", "t", "--partition", "0", "--acks", "1", "--whole", "--file", import.meta.filename]
    expect(await cluster.run(...write)).toMatchObject({ code: 0 })
    expect(await cluster.run("consume", "t", "--partition", "0")).toMatchObject({ code: 0 })
    expect(await cluster.run("cluster", "reassign", "t", "--replicas", "1")).toMatchObject({ code: 0 })
  })

  it("is waited for by a command that needs it, and reported with its replicas", async () => {
    await using cluster = await startCluster()
    const { stderr } = await cluster.run("consume", "t", "--timeout", "1")
    expect(stderr).toContain("Partition 1 of t")
    expect(stderr).toContain("none of its replicas (on 2) is the leader")
    expect(cluster.asked.filter(({ apiKey }) => apiKey === MetadataApi.key).length).toBeGreaterThan(1)
  })
})

it.each([
  ["topic", "describe", "t"],
  ["consume", "t", "--partition", "0"],
  ["cluster", "reassign", "t", "--replicas", "1"]
])("%s %s retries when its first connection breaks", async (...argv) => {
  await using cluster = await startCluster(({ socket }) => {
    if (cluster.asked.length === 1) socket.destroy()
    return undefined
  })
  expect(await cluster.run(...argv)).toMatchObject({ code: 0 })
})

describe("a topic with one partition being reassigned", () => {
  const moving = ({ apiKey, value }: Asked) => {
    if (apiKey === ListPartitionReassignmentsApi.key) {
      const partitions = [{ partitionIndex: 0, replicas: [1, 2], addingReplicas: [2], removingReplicas: [] }]
      return { topics: [{ name: "t", partitions }] }
    }
    if (apiKey !== AlterPartitionReassignmentsApi.key) return undefined
    const partitions = (value as AlterPartitionReassignmentsRequest).topics[0]!.partitions.map((one) => ({
      partitionIndex: one.partitionIndex,
      errorMessage: null,
      errorCode: one.replicas === null && one.partitionIndex > 0 ? ErrorCode.NO_REASSIGNMENT_IN_PROGRESS : 0
    }))
    return { responses: [{ name: "t", partitions }] }
  }

  it("is cancelled without errors for the other partitions, unless they are named", async () => {
    await using cluster = await startCluster(moving)
    const cancel = ["cluster", "reassign", "t", "--cancel"]
    expect(await cluster.run(...cancel)).toMatchObject({ code: 0, stdout: expect.stringMatching(/^Cancelled: t-0\. /) })
    expect(await cluster.run(...cancel, "--partition", "1")).toMatchObject({
      code: 1,
      stdout: expect.stringContaining("NO_REASSIGNMENT_IN_PROGRESS")
    })
  })

  it("is not reported as cancelled once the reassignment has ended", async () => {
    const partitions = [{ partitionIndex: 0, errorCode: ErrorCode.NO_REASSIGNMENT_IN_PROGRESS }]
    await using cluster = await startCluster(({ apiKey }) =>
      apiKey === AlterPartitionReassignmentsApi.key ? { responses: [{ name: "t", partitions }] } : undefined
    )
    const stdout = "t has no reassignment to cancel. Nothing has changed.\n"
    expect(await cluster.run("cluster", "reassign", "t", "--cancel")).toMatchObject({ code: 0, stdout })
  })

  it("rejects a replication factor change for that partition", async () => {
    await using cluster = await startCluster((asked, usual) => {
      if (asked.apiKey !== MetadataApi.key) return moving(asked)
      return { ...usual, topics: [{ name: "t", partitions: [{ ...LED, replicaNodes: [1, 2] }, LEADERLESS] }] }
    })
    const { code, stdout } = await cluster.run("cluster", "reassign", "t", "--replication-factor", "1")
    expect(stdout).toContain("t-0  It is being reassigned to 2 replicas")
    expect(code).toBe(1)
  })

  it("is described by the status while it neither adds nor removes a replica", async () => {
    const partitions = [{ partitionIndex: 0, replicas: [1], addingReplicas: [], removingReplicas: [] }]
    await using cluster = await startCluster(({ apiKey }) =>
      apiKey === ListPartitionReassignmentsApi.key ? { topics: [{ name: "t", partitions }] } : undefined
    )
    expect((await cluster.run("cluster", "status")).stdout).toContain("  t-0  being reassigned; waiting for ")
  })

  it.each([
    ["a leader", { partitionIndex: 1, addingReplicas: [1] }],
    ["node 2 (down)", { partitionIndex: 0, addingReplicas: [2] }],
    ["node 7 (not registered)", { partitionIndex: 0, addingReplicas: [7] }],
    ["the copy on node 1", { partitionIndex: 2, addingReplicas: [1] }]
  ])("is shown by the status as waiting for %s", async (reason, move) => {
    const partitions = [{ replicas: [1], removingReplicas: [], ...move }]
    const copied = { partitionIndex: 2, leaderId: 2, replicaNodes: [2, 1], isrNodes: [2] }
    await using cluster = await startCluster(({ apiKey }, usual) => {
      if (apiKey === MetadataApi.key)
        return { ...usual, topics: [{ name: "t", partitions: [LED, LEADERLESS, copied] }] }
      return apiKey === ListPartitionReassignmentsApi.key ? { topics: [{ name: "t", partitions }] } : undefined
    })
    expect((await cluster.run("cluster", "status")).stdout).toContain(`; waiting for ${reason}`)
  })

  it("does not count an unfinished copy as a replica", async () => {
    const partitions = [{ partitionIndex: 0, replicas: [3, 2, 1], addingReplicas: [2, 3], removingReplicas: [1] }]
    await using cluster = await startCluster(({ apiKey }, usual) => {
      if (apiKey === ListPartitionReassignmentsApi.key) return { topics: [{ name: "t", partitions }] }
      if (apiKey !== MetadataApi.key) return undefined
      return { ...usual, topics: [{ name: "t", partitions: [{ ...LED, replicaNodes: [3, 2, 1] }] }] }
    })
    expect((await cluster.run("cluster", "status")).stdout).toContain("t-0  only on node 1\n")
    expect((await cluster.run("doctor")).stdout).toContain("Topic t has only 1 replica.")
  })

  const startMove = (
    replicas: Array<number>,
    isrNodes: Array<number>,
    adding: Array<number>,
    removing: Array<number>
  ) =>
    startCluster(({ apiKey }, usual) => {
      const partitions = [{ partitionIndex: 0, replicas, addingReplicas: adding, removingReplicas: removing }]
      if (apiKey === ListPartitionReassignmentsApi.key) return { topics: [{ name: "t", partitions }] }
      if (apiKey !== MetadataApi.key) return undefined
      return { ...usual, topics: [{ name: "t", partitions: [{ ...LED, replicaNodes: replicas, isrNodes }] }] }
    })

  it("does not count a replica that it has removed already", async () => {
    await using cluster = await startMove([3, 4, 1, 2], [1, 3], [3, 4], [1, 2])
    expect((await cluster.run("cluster", "status")).stdout).toContain("t-0  only on nodes 3, 1\n")
    expect((await cluster.run("doctor")).stdout).toContain("Topic t has only 2 replicas.")
  })

  it("does not ask for more replicas while it replaces one of three that is down", async () => {
    await using cluster = await startMove([1, 3, 4, 2], [1, 3], [4], [2])
    const status = JSON.parse((await cluster.run("cluster", "status", "--json")).stdout)
    expect(status).toMatchObject({ healthy: false, behind: [{ behind: [4] }], fewReplicas: [] })
  })

  it("is shown by topic describe as by the status", async () => {
    await using cluster = await startMove([3, 2, 1], [1], [2, 3], [1])
    const line = "  t-0  adding nodes 2, 3, removing node 1"
    expect((await cluster.run("topic", "describe", "t")).stdout).toContain(line)
    expect((await cluster.run("cluster", "status")).stdout).toContain(line)
  })

  it.each([
    ["all", [3, 2, 1]],
    ["none", [1]]
  ])("gives topic list the replica count of its target, if Metadata has %s of the new replicas", async (_, listed) => {
    await using cluster = await startMove(listed, [1], [2, 3], [1])
    expect((await cluster.run("topic", "list")).stdout).toMatch(/^t +1 +2$/m)
  })

  it("is not under-replicated because of a replica that it has removed already", async () => {
    const partitions = [{ partitionIndex: 0, replicas: [1, 2], addingReplicas: [], removingReplicas: [2] }]
    await using cluster = await startCluster(({ apiKey }, usual) => {
      if (apiKey === ListPartitionReassignmentsApi.key) return { topics: [{ name: "t", partitions }] }
      if (apiKey !== MetadataApi.key) return undefined
      return { ...usual, topics: [{ name: "t", partitions: [{ ...LED, replicaNodes: [1, 2] }] }] }
    })
    expect((await cluster.run("cluster", "status")).stdout).toContain(" 0 under-replicated")
  })

  it("names the partition that is reassigned", async () => {
    await using cluster = await startCluster(moving)
    const { stdout } = await cluster.run("cluster", "reassign", "t", "--yes", "--partition", "0", "--replicas", "1")
    expect(stdout).toBe("Reassigning t-0 to node 1.\n")
  })
})

it("doctor keeps its other findings if a node's report cannot be parsed", async () => {
  await using cluster = await startCluster(({ apiKey }) =>
    apiKey === DescribeConfigsApi.key ? { results: [{ configs: [{ name: "chronik.health", value: "{" }] }] } : undefined
  )
  const { code, stdout } = await cluster.run("doctor")
  expect(stdout).toMatch(/Broker 1 responds.*The cluster's health could not be checked\. SyntaxError/s)
  expect(code).toBe(1)
})

it("doctor says that it has not checked the groups of another broker", async () => {
  await using cluster = await startCluster()
  expect((await cluster.run("doctor")).stdout).toContain("Not all groups were checked. Apache Kafka does not")
})

it("add-node sends nothing to a broker that is not chronik-effect", async () => {
  const offered = OFFERED.filter(({ api }) => api.key !== AlterMembershipApi.key)
  await using broker = await startFakeBroker(offered, ({ apiKey, reply }) => reply(responds(broker.port)[apiKey] ?? {}))
  const { code, stderr } = await commandLine("cluster", "add-node", "4", "-b", `127.0.0.1:${broker.port}`)
  expect({ code, stderr }).toEqual({ code: 1, stderr: expect.stringContaining("This broker is not chronik-effect") })
  expect(broker.asked.map(({ apiKey }) => apiKey)).not.toContain(IncrementalAlterConfigsApi.key)
})

describe("a node that is down", () => {
  it("cannot become the controller", async () => {
    await using cluster = await startCluster()
    const { code, stdout } = await cluster.run("cluster", "transfer-leadership", "2", "--json")
    expect(JSON.parse(stdout)).toEqual({ node: 2, done: false, message: expect.stringContaining("Node 2 is down") })
    expect(code).toBe(1)
  })

  it("is not removed while it has the only replica of a partition", async () => {
    await using cluster = await startCluster()
    const { code, stdout } = await cluster.run("cluster", "remove-node", "2", "--timeout", "1")
    expect(stdout).toContain("partitions of t have no leader to copy from")
    expect(code).toBe(1)
  })

  it("is reported by doctor while it is still advertised", async () => {
    await using cluster = await startCluster(({ apiKey }, usual) => {
      if (apiKey !== MetadataApi.key) return undefined
      const { brokers } = usual as { brokers: Array<object> }
      return { ...usual, brokers: [...brokers, { nodeId: 2, host: "127.0.0.1", port: 1 }] }
    })
    const { code, stdout } = await cluster.run("doctor")
    expect(stdout).toMatch(/Broker 2 advertises 127.0.0.1:1, which is unreachable.*Either the broker is down/)
    expect(stdout).toContain("Topic t has 1 partition without a leader")
    expect(code).toBe(1)
  })
})
