/** The states of a cluster in which a replica is missing: it is still being copied, or its node is down. */
import { defaultControllerOptions } from "@chronik-effect/core/controller/ControllerOptions.ts"
import { DescribeLogDirsApi } from "@chronik-effect/core/protocol/messages/35_DescribeLogDirs.ts"
import { ElectLeadersApi } from "@chronik-effect/core/protocol/messages/43_ElectLeaders.ts"
import { AlterPartitionReassignmentsApi } from "@chronik-effect/core/protocol/messages/45_AlterPartitionReassignments.ts"
import { compareTopicViews } from "./OwnViews.ts"
import { type Nodes, type Stage, TIMEOUT } from "./Stage.ts"
import { surveyApis } from "./Survey.ts"

const FOLLOWER_RATE = "follower.replication.throttled.rate"
const LEADER_RATE = "leader.replication.throttled.rate"
/** A throttled broker still copies a batch now and then, so the log has more of them than a state can outlast. */
const BATCHES = 40
const STOPPED = 3

const holdTopic = async (stage: Stage, copying: Nodes = []): Promise<void> => {
  await surveyApis(stage, copying)
  await compareTopicViews(stage)
}

const fill = async (stage: Stage, partitions: number): Promise<void> => {
  await stage.open(partitions, [1], {
    "min.insync.replicas": "1",
    "leader.replication.throttled.replicas": "*",
    "follower.replication.throttled.replicas": "*"
  })
  for (let batch = 0; batch < BATCHES; batch++) await stage.produce(1, 50_000)
}

/** Reassigns every partition, or cancels that, and waits until all nodes show `listed` and the in-sync set. */
const reassign = async (stage: Stage, target: Nodes | null, listed: Nodes, inSync: Nodes): Promise<void> => {
  const partitions = stage.partitions.map((partitionIndex) => ({ partitionIndex, replicas: target }))
  await stage.ask(AlterPartitionReassignmentsApi, { ...TIMEOUT, topics: [{ name: stage.name, partitions }] })
  await settle(stage, listed, inSync)
}

const settle = async (stage: Stage, listed: Nodes, inSync: Nodes): Promise<void> => {
  await stage.untilShown(
    `has the replicas ${listed}, with ${inSync} in sync`,
    ({ replicaNodes, isrNodes }) =>
      String(replicaNodes) === String(listed) && String(isrNodes.toSorted()) === String(inSync)
  )
  // A node creates and deletes its logs after its metadata has changed.
  for (const node of stage.nodes) {
    const count = listed.includes(node) ? stage.partitions.length : 0
    await stage.run.waitUntil(
      `node ${node} has ${count} replicas of ${stage.name}`,
      DescribeLogDirsApi,
      { topics: [{ topic: stage.name, partitions: stage.partitions }] },
      ({ results }) => (results[0]!.topics[0]?.partitions.length ?? 0) === count,
      4,
      `settle@${node}`
    )
  }
}

const electPreferred = async (stage: Stage): Promise<void> => {
  const topicPartitions = [{ topic: stage.name, partitions: stage.partitions }]
  await stage.ask(ElectLeadersApi, { ...TIMEOUT, electionType: 0, topicPartitions })
}

/** More partitions move than chronik-effect copies at once, each to two new replicas. The move is then cancelled. */
export const throttledReassignment = async (stage: Stage): Promise<void> => {
  await fill(stage, defaultControllerOptions.reassignmentsMax + 2)
  await stage.throttle(1, LEADER_RATE, true)
  await reassign(stage, [3, 2], [3, 2, 1], [1])
  await electPreferred(stage)
  await holdTopic(stage, [2, 3])
  await reassign(stage, null, [1], [1])
  await surveyApis(stage, [])
  await stage.throttle(1, LEADER_RATE, false)
}

/** One of two new replicas has caught up, and becomes the leader. The move then finishes. */
export const halfDoneReassignment = async (stage: Stage): Promise<void> => {
  await fill(stage, 1)
  await stage.throttle(2, FOLLOWER_RATE, true)
  await reassign(stage, [3, 2], [3, 2, 1], [1, 3])
  await electPreferred(stage)
  await stage.untilShown("is led by node 3", ({ leaderId }) => leaderId === 3)
  await stage.untilServed(3)
  await settle(stage, [3, 2, 1], [1, 3])
  await holdTopic(stage, [2])
  await stage.throttle(2, FOLLOWER_RATE, false)
  await settle(stage, [3, 2], [2, 3])
}

/** A follower's node is down while records arrive, and while the other follower is to be removed. */
export const stoppedFollower = async (stage: Stage): Promise<void> => {
  await stage.open(2, stage.nodes)
  await stage.produce(2)
  await Promise.all([stage.brokers.kafka.kill(STOPPED), stage.brokers.ours.kill(STOPPED)])
  stage.nodes = stage.nodes.filter((node) => node !== STOPPED)
  await settle(stage, [1, 2, 3], [1, 2])
  await stage.findCoordinators()
  await stage.produce(2)
  await holdTopic(stage)
  await reassign(stage, [3, 1], [3, 1, 2], [1, 2])
  await electPreferred(stage)
  await holdTopic(stage)
}
