import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { ListPartitionReassignmentsApi } from "@chronik-effect/core/protocol/messages/46_ListPartitionReassignments.ts"
import { DescribeClusterApi } from "@chronik-effect/core/protocol/messages/60_DescribeCluster.ts"
import { Operation, operationBits } from "@chronik-effect/core/security/Acl.ts"
import * as Effect from "effect/Effect"
import { expect, it } from "vitest"
import { replicationFactors } from "../../src/admin/ReplicationFactors.ts"
import { makeKafkaClient } from "../../src/connection/KafkaClient.ts"
import { startFakeBroker } from "../FakeBroker.ts"

interface Scene {
  /** The replicas that Metadata lists for each partition. */
  readonly listed: Array<Array<number>>
  readonly replicaCounts?: Array<number>
  /** The reassignment of the first partition. */
  readonly move?: { addingReplicas: Array<number>; removingReplicas: Array<number> }
  readonly mayList?: boolean
  readonly errorCode?: number
  /** Whether the controller never lists the reassignments. */
  readonly isSilent?: boolean
}

async function observe({ listed, replicaCounts = [], move, mayList = true, errorCode = 0, isSilent }: Scene) {
  const offered = [
    { api: MetadataApi, minVersion: 12, maxVersion: 12 },
    { api: DescribeClusterApi, minVersion: 0, maxVersion: 0 },
    { api: ListPartitionReassignmentsApi, minVersion: 0, maxVersion: 0 }
  ]
  await using broker = await startFakeBroker(offered, ({ apiKey, reply }) => {
    if (apiKey === DescribeClusterApi.key)
      return reply({ clusterAuthorizedOperations: operationBits(mayList ? [Operation.DESCRIBE] : []) })
    if (apiKey === ListPartitionReassignmentsApi.key && isSilent) return
    if (apiKey === ListPartitionReassignmentsApi.key)
      return reply({ errorCode, topics: move ? [{ name: "t", partitions: [{ partitionIndex: 0, ...move }] }] : [] })
    const partitions = listed.map((replicaNodes, partitionIndex) => ({ partitionIndex, leaderId: 1, replicaNodes }))
    const brokers = [{ nodeId: 1, host: "127.0.0.1", port }]
    reply({ brokers, controllerId: 1, topics: [{ name: "t", partitions, replicaCounts }] })
  })
  const port: number = broker.port
  const found = await Effect.gen(function* () {
    const client = yield* makeKafkaClient({ bootstrap: `127.0.0.1:${port}` })
    const topic = yield* client.placement("t")
    const { factorOf, isUniform } = yield* replicationFactors(client, [topic])
    return { factor: factorOf(topic), isUniform: isUniform(topic) }
  }).pipe(Effect.scoped, Effect.runPromise)
  return { ...found, asksForMoves: broker.asked.some(({ apiKey }) => apiKey === ListPartitionReassignmentsApi.key) }
}

const [MOVING, CALM] = [
  [1, 2, 4, 3],
  [1, 2, 3]
]
const move = { addingReplicas: [4], removingReplicas: [3] }

it.each<[string, Scene, number, boolean, boolean]>([
  ["a node's own counts", { listed: [MOVING], replicaCounts: [3], mayList: false }, 3, true, false],
  ["the largest count", { listed: [[1], CALM], replicaCounts: [1, 3] }, 3, false, false],
  ["the target of a listed move", { listed: [MOVING, CALM], move }, 3, true, true],
  ["a new replica that is not listed yet", { listed: [CALM], move }, 3, true, true],
  ["the longest list, if nothing moves", { listed: [[1], CALM] }, 3, false, true],
  ["the shortest list, if it may not list moves", { listed: [MOVING, CALM], mayList: false }, 3, false, false],
  [
    "the shortest list, if the controller fails",
    { listed: [MOVING, CALM], errorCode: ErrorCode.NOT_CONTROLLER },
    3,
    false,
    true
  ],
  ["the shortest list, if the controller is silent", { listed: [MOVING, CALM], isSilent: true }, 3, false, true]
])("takes %s", async (_, scene, factor, isUniform, asksForMoves) => {
  expect(await observe(scene)).toEqual({ factor, isUniform, asksForMoves })
})
