/**
 * Writes the restored groups to `__consumer_offsets`, without members. The coordinators load it after the restore.
 * Topics get new ids, which makes running clients forget their leader epochs, so records that name an id are rewritten.
 */

import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { BatchingProducer } from "@chronik-effect/client/produce/BatchingProducer.ts"
import { type Outgoing, sendAll } from "@chronik-effect/client/produce/SendAll.ts"
import { endOffsetOf } from "@chronik-effect/core/archive/Catalog.ts"
import { utf8Bytes, utf8Text } from "@chronik-effect/core/base/Bytes.ts"
import { coordinatorPartition } from "@chronik-effect/core/coordinator/CoordinatorPartition.ts"
import type { GroupRecord } from "@chronik-effect/core/group/model/GroupRecord.ts"
import { type EncodedRecord, encodeGroupRecord } from "@chronik-effect/core/group/RecordCodec.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { OFFSETS_TOPIC, REDRIVE_PREFIX } from "@chronik-effect/core/model/TopicRoles.ts"
import { encodeDeliveryState } from "@chronik-effect/core/share/DeliveryState.ts"
import { forEachKeyedRecord, type GroupPosition } from "@chronik-effect/transfer/import/ArchivedGroups.ts"
import type { Losses } from "@chronik-effect/transfer/import/Losses.ts"
import type { Point } from "@chronik-effect/transfer/import/Point.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Clock, Effect } from "effect"
import { MetadataStore } from "../metadata/MetadataStore.ts"

const recordOf = (position: GroupPosition, image: MetadataImage, nowMs: number): GroupRecord => {
  const { group: groupId, topic, partition, offset, metadata } = position
  const { topicId } = image.topic(topic)!
  if (!position.isShare) {
    const value = { offset, metadata, topicId, leaderEpoch: -1, commitTimestamp: nowMs, expireTimestamp: -1 }
    return { _tag: "Offset", groupId, topic, partition, value }
  }
  const { initialPartitions } = position
  const state = encodeDeliveryState(position.state)
  const value = { metadataOffset: image.offset, initialPartitions, leaderEpoch: 0, owner: null, sequence: 0, state }
  return { _tag: "SharePartition", groupId, topicId, partition, value }
}

const append = (client: KafkaClient, topic: string, records: ReadonlyArray<Outgoing>) =>
  sendAll(new BatchingProducer(client, client.scope, { idempotent: false }), topic, records, () => 0)

export const restoreGroups = Effect.fnUntraced(function* (
  client: KafkaClient,
  positions: ReadonlyArray<GroupPosition>
) {
  const image = (yield* MetadataStore).image()
  const topic = image.topic(OFFSETS_TOPIC)!
  const nowMs = yield* Clock.currentTimeMillis
  // A running consumer of the new protocol stops for good if it finds that its group is a classic one.
  const groups = [...new Map(positions.map(({ group, groupEpoch }) => [group, groupEpoch]))].flatMap(
    ([groupId, epoch]): ReadonlyArray<GroupRecord> =>
      epoch === undefined ? [] : [{ _tag: "ConsumerGroupMetadata", groupId, value: { epoch, metadataHash: 0 } }]
  )
  const records = [...groups, ...positions.map((position) => recordOf(position, image, nowMs))]
  const placed = records.map((record) => ({
    ...encodeGroupRecord(record),
    partition: coordinatorPartition(record.groupId, topic.partitions.length)
  }))
  yield* append(client, OFFSETS_TOPIC, placed)
})

/** Without this, the job queue would offer dead letters again that were already redriven. */
export const restoreRedrives = Effect.fnUntraced(function* (
  client: KafkaClient,
  store: ObjectStore,
  { timeline, catalog }: Point,
  losses: Losses
) {
  const image = (yield* MetadataStore).image()
  const { topics } = catalog.state
  const newIds = new Map(topics.map(({ name, topicId }) => [topicId, image.topic(name)?.topicId]))
  for (const topic of topics.filter(({ name }) => name.startsWith(REDRIVE_PREFIX))) {
    const records = new Map<string, EncodedRecord>()
    const visit = (oldKey: Uint8Array, value: Uint8Array | null): void => {
      const [topicId = "", ...range] = utf8Text(oldKey).split(" ")
      const key = [newIds.get(topicId), ...range].join(" ")
      // If the dead letters are behind in this point, a mark beyond their end would hide future ones.
      const endOffset = endOffsetOf(catalog.log({ topicId, partition: Number(range[0]) }))
      const end = value && utf8Bytes(String(Math.min(Number(utf8Text(value)), endOffset)))
      if (newIds.has(topicId)) records.set(key, { key: utf8Bytes(key), value: end })
    }
    yield* forEachKeyedRecord(store, timeline, catalog, topic, visit, losses)
    yield* append(client, topic.name, [...records.values()])
  }
})
