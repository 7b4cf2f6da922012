/** A member of the share group `g` that speaks the wire protocol, with one session for one partition. */
import { errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { ShareGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/76_ShareGroupHeartbeat.ts"
import { ShareFetchApi, type ShareFetchRequest } from "@chronik-effect/core/protocol/messages/78_ShareFetch.ts"
import { ShareAcknowledgeApi } from "@chronik-effect/core/protocol/messages/79_ShareAcknowledge.ts"
import { expect, onTestFinished } from "vitest"
import { Peer } from "../support/raw/Peer.ts"
import type { Topic } from "../support/raw/Requests.ts"

export const connect = async (port: number) => {
  const peer = await Peer.connect(port)
  onTestFinished(() => peer[Symbol.dispose]())
  return peer
}

export async function configureGroup(peer: Peer, values: Record<string, string>) {
  const configs = Object.entries(values).map(([name, value]) => ({ name, value }))
  const resources = [{ resourceType: 32, resourceName: "g", configs }]
  expect((await peer.call(IncrementalAlterConfigsApi, 1, { resources })).responses[0]).toMatchObject({ errorCode: 0 })
}

/** Gives the group state for the topic, and leaves the group empty. A leader does not check membership. */
export async function subscribe(peer: Peer, { name }: Topic) {
  const assigned = async () => {
    const { port } = await peer.call(FindCoordinatorApi, 3, { key: "g" })
    using coordinator = await Peer.connect(port)
    const member = { groupId: "g", memberId: "first" }
    const { assignment } = await coordinator.call(ShareGroupHeartbeatApi, 1, {
      ...member,
      subscribedTopicNames: [name]
    })
    await coordinator.call(ShareGroupHeartbeatApi, 1, { ...member, memberEpoch: -1 })
    return assignment?.topicPartitions.length
  }
  await expect.poll(assigned).toBe(1)
}

export async function memberAt(port: number, { topicId }: Topic, memberId = "a", partitionIndex = 0) {
  const peer = await connect(port)
  let epoch = 0
  const request = (...acknowledgementBatches: Array<object>) => ({
    groupId: "g",
    memberId,
    shareSessionEpoch: epoch++,
    topics: [{ topicId, partitions: [{ partitionIndex, acknowledgementBatches }] }]
  })
  const fetchResponse = (options: Partially<ShareFetchRequest> = {}) =>
    peer.call(ShareFetchApi, 2, { ...request(), maxWaitMs: 100_000, maxRecords: 500, batchSize: 500, ...options })
  return {
    peer,
    fetchResponse,
    /** Returns an error's name, or the acquired ranges with their delivery counts. */
    fetch: async (options?: Partially<ShareFetchRequest>) => {
      const response = await fetchResponse(options)
      const result = response.responses[0]?.partitions[0]
      const errorCode = response.errorCode || result?.errorCode
      const ranges = result?.acquiredRecords.map((one) => `${one.firstOffset}-${one.lastOffset}#${one.deliveryCount}`)
      return errorCode ? errorName(errorCode) : (ranges ?? []).join(" ")
    },
    ack: async (firstOffset: number, lastOffset: number, ...acknowledgeTypes: Array<number>) => {
      const response = await peer.call(ShareAcknowledgeApi, 1, request({ firstOffset, lastOffset, acknowledgeTypes }))
      return errorName(response.errorCode || response.responses[0]!.partitions[0]!.errorCode)
    }
  }
}
