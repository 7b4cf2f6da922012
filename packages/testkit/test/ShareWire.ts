/** A member of a share group that sends each request only when a test tells it to. */
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { ShareGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/76_ShareGroupHeartbeat.ts"
import { ShareFetchApi } from "@chronik-effect/core/protocol/messages/78_ShareFetch.ts"
import { ShareAcknowledgeApi } from "@chronik-effect/core/protocol/messages/79_ShareAcknowledge.ts"
import { expect } from "vitest"
import { connectTo } from "./FaultWire.ts"

export const [ACCEPT, RELEASE, REJECT] = [1, 2, 3] as const

/** Joins a group, and connects to the leader of the topic's partition 0. Acknowledgements are for that partition. */
export async function shareMember(bootstrap: string, groupId: string, name: string, memberId = "m1") {
  const first = await connectTo(bootstrap.split(",")[0]!)
  const find = () => first.ask(FindCoordinatorApi, 3, { key: groupId })
  await expect.poll(find).toMatchObject({ errorCode: 0 })
  const { topics, brokers } = await first.ask(MetadataApi, 12, { topics: [{ name }] })
  const { topicId, partitions } = topics[0]!
  const connect = ({ host, port }: { host: string; port: number }) => connectTo(`${host}:${port}`, memberId)
  const coordinator = await connect(await find())
  const leader = await connect(brokers.find(({ nodeId }) => nodeId === partitions[0]!.leaderId)!)
  let memberEpoch = 0
  const heartbeat = async () => {
    const request = { groupId, memberId, memberEpoch, subscribedTopicNames: [name] }
    const response = await coordinator.ask(ShareGroupHeartbeatApi, 1, request)
    memberEpoch = response.memberEpoch
    return response
  }
  await expect.poll(async () => (await heartbeat()).assignment?.topicPartitions).toHaveLength(1)
  let epoch = 0
  const next = (types: Readonly<Record<number, number>>) => {
    const acknowledgementBatches = Object.entries(types).map(([offset, type]) => ({
      firstOffset: Number(offset),
      lastOffset: Number(offset),
      acknowledgeTypes: [type]
    }))
    const listed = epoch === 0 ? partitions : [{ partitionIndex: 0, acknowledgementBatches }]
    const topics = epoch === 0 || acknowledgementBatches.length > 0 ? [{ topicId, partitions: listed }] : []
    return { groupId, memberId, shareSessionEpoch: epoch++, topics }
  }
  const fetch = async (maxRecords = 100, types: Readonly<Record<number, number>> = {}) => {
    const limits = { maxWaitMs: 20, minBytes: 1, maxRecords, batchSize: maxRecords, shareAcquireMode: 1 }
    const { errorCode, responses } = await leader.ask(ShareFetchApi, 2, { ...next(types), ...limits })
    expect(errorCode).toBe(0)
    return responses.flatMap((topic) => topic.partitions)
  }
  /** Fetches until there are records. Returns each range as `partition:first-last#deliveryCount`. */
  const acquire = async (maxRecords?: number): Promise<ReadonlyArray<string>> => {
    const ranges = (await fetch(maxRecords)).flatMap(({ partitionIndex, acquiredRecords }) =>
      acquiredRecords.map((one) => `${partitionIndex}:${one.firstOffset}-${one.lastOffset}#${one.deliveryCount}`)
    )
    return ranges.length > 0 ? ranges : acquire(maxRecords)
  }
  /** Takes a type per offset, and returns the error code. */
  const acknowledge = async (types: Readonly<Record<number, number>>) => {
    const { errorCode, responses } = await leader.ask(ShareAcknowledgeApi, 2, next(types))
    return errorCode || responses[0]!.partitions[0]!.errorCode
  }
  return { heartbeat, fetch, acquire, acknowledge }
}
