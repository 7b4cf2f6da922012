/** The states in which records are written or delivered, but not finished. */
import { uuidFromBytes } from "@chronik-effect/core/base/Uuid.ts"
import { InitProducerIdApi } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import { AddPartitionsToTxnApi } from "@chronik-effect/core/protocol/messages/24_AddPartitionsToTxn.ts"
import { AddOffsetsToTxnApi } from "@chronik-effect/core/protocol/messages/25_AddOffsetsToTxn.ts"
import { TxnOffsetCommitApi } from "@chronik-effect/core/protocol/messages/28_TxnOffsetCommit.ts"
import { DescribeProducersApi } from "@chronik-effect/core/protocol/messages/61_DescribeProducers.ts"
import { ShareGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/76_ShareGroupHeartbeat.ts"
import { ShareFetchApi } from "@chronik-effect/core/protocol/messages/78_ShareFetch.ts"
import { ShareAcknowledgeApi } from "@chronik-effect/core/protocol/messages/79_ShareAcknowledge.ts"
import { AlterShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/91_AlterShareGroupOffsets.ts"
import { ACCEPT, RELEASE, range, WAIT } from "../steps/ShareScenario.ts"
import { holdGroup } from "./GroupStates.ts"
import { commit, SESSION_MS } from "./Members.ts"
import { compareTopicViews } from "./OwnViews.ts"
import type { Stage } from "./Stage.ts"
import { surveyApis } from "./Survey.ts"

/** A transaction has written records after some committed ones, and an offset over a committed one. */
export const openTransaction = async (stage: Stage): Promise<void> => {
  await stage.open(2, stage.nodes)
  const { run, name, partitions, atGroup, atTransaction: on } = stage
  await stage.produce(2)
  await commit({ stage, memberId: "", epoch: -1 }, 1)
  // This also uses up Kafka's first producer id, 0, which responses use to mean "none".
  const anew = { transactionalId: null, transactionTimeoutMs: SESSION_MS }
  await run.waitUntil("producer ids are available", InitProducerIdApi, anew, ({ errorCode }) => errorCode === 0, 4, on)
  const { producerId, producerEpoch } = await stage.ask(InitProducerIdApi, { ...anew, transactionalId: name }, { on })
  const producer = { transactionalId: name, producerId, producerEpoch }
  const added = {
    v3AndBelowTransactionalId: name,
    v3AndBelowProducerId: producerId,
    v3AndBelowProducerEpoch: producerEpoch,
    v3AndBelowTopics: [{ name, partitions }]
  }
  await stage.ask(AddPartitionsToTxnApi, added, { on, version: 3 })
  await surveyApis(stage, [])
  await stage.produce(3, 3, { producerId, producerEpoch, baseSequence: 0, transactional: true })
  await stage.ask(AddOffsetsToTxnApi, { ...producer, groupId: name }, { on })
  const topics = [{ name, partitions: partitions.map((partitionIndex) => ({ partitionIndex, committedOffset: 2 })) }]
  await stage.ask(TxnOffsetCommitApi, { ...producer, groupId: name, topics }, { on: atGroup, version: 4 })
  for (const node of stage.nodes) {
    await run.waitUntil(
      `node ${node} has the transaction's records`,
      DescribeProducersApi,
      { topics: [{ name, partitionIndexes: partitions }] },
      ({ topics: [topic] }) => topic!.partitions.every(({ activeProducers }) => activeProducers.length > 0),
      0,
      `settle@${node}`
    )
  }
  await holdGroup(stage)
  await compareTopicViews(stage)
}

/** A member holds six records, and then finishes two in the middle and releases one. */
export const lockedRecords = async (stage: Stage): Promise<void> => {
  await stage.open(1, stage.nodes)
  const { run, name, topicId, atGroup: on } = stage
  await stage.produce(6)
  const start = [{ topicName: name, partitions: [{ partitionIndex: 0, startOffset: 0 }] }]
  await stage.ask(AlterShareGroupOffsetsApi, { groupId: name, topics: start }, { on })
  const member = { groupId: name, memberId: uuidFromBytes(run.random.bytes(16), 0) }
  await stage.ask(ShareGroupHeartbeatApi, { ...member, memberEpoch: 0, subscribedTopicNames: [name] }, { on })
  const limits = { ...WAIT, minBytes: 1, maxBytes: 1_000_000, maxRecords: 500, batchSize: 500 }
  const topics = [{ topicId, partitions: [{ partitionIndex: 0 }] }]
  await stage.ask(ShareFetchApi, { ...member, ...limits, shareSessionEpoch: 0, topics }, { on: "session" })
  await surveyApis(stage, [])
  const partitions = [{ partitionIndex: 0, acknowledgementBatches: [range(2, 3, ACCEPT), range(4, 4, RELEASE)] }]
  const request = { ...member, shareSessionEpoch: 1, topics: [{ topicId, partitions }] }
  await stage.ask(ShareAcknowledgeApi, request, { on: "session" })
  await holdGroup(stage)
}
