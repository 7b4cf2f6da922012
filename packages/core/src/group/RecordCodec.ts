/**
 * Encodes and decodes the group records in `__consumer_offsets`. The bytes match Kafka's exactly, because Burrow,
 * exporters and Kafka's own tools read this topic.
 *
 * ```text
 * offset  key int16 type 1 (0 in very old logs), group, topic, partition     value int16 version 4: offset, epoch, …
 * group   key int16 type 2, group                                           value int16 version 3: generation, members
 * …
 * others  `consumer/ConsumerRecordCodec.ts` and `model/ShareRecord.ts`
 * ```
 * Values are written in the same versions as in Kafka 4.3. An offset uses version 1 if it has its own expiration time
 * (later versions lack the field), and version 3 if its topic id is unknown. All older versions can be read.
 * Only an offset of a group that has lost records differs: its version 4 has three more tagged fields.
 */

import { ZERO_UUID } from "../base/Uuid.ts"
import type { BatchOrigin } from "../coordinator/Decision.ts"
import {
  decodeKey,
  decodeVersioned,
  encodeKey,
  encodeVersioned,
  keyType
} from "../protocol/records/CoordinatorRecord.ts"
import { GroupMetadataKey, GroupMetadataValue } from "../protocol/records/GroupMetadata.ts"
import { OffsetCommitKey, OffsetCommitValue, OffsetCommitValueWithLoss } from "../protocol/records/OffsetCommit.ts"
import { decodeMarker, markerRecord } from "../record/ControlRecord.ts"
import { decodeConsumerRecord, encodeConsumerRecord } from "./consumer/ConsumerRecordCodec.ts"
import type { CommittedOffset, GroupMetadata, GroupRecord, ProducerIdentity } from "./model/GroupRecord.ts"
import { decodeShareRecord, encodeShareRecord, isShareRecord } from "./model/ShareRecord.ts"

const LEGACY_OFFSET_KEY = 0
const OFFSET_KEY = 1
const GROUP_KEY = 2

const OFFSET_VERSION_WITH_EXPIRY = 1
const OFFSET_VERSION_WITHOUT_TOPIC_ID = 3
const OFFSET_VERSION = 4
const GROUP_VERSION = 3
/** The first data format in which an offset has its `loss`. */
const LOSS_FORMAT = 21

export interface EncodedRecord {
  readonly key: Uint8Array
  /** null for a tombstone. */
  readonly value: Uint8Array | null
}

export const encodeGroupRecord = (record: GroupRecord): EncodedRecord => {
  if (record._tag === "Offset") {
    const { groupId, topic, partition, value } = record
    const key = encodeKey(OFFSET_KEY, OffsetCommitKey, { group: groupId, topic, partition })
    return { key, value: value === null ? null : encodeOffset(value) }
  }
  if (record._tag === "TransactionEnd") return markerRecord(record.value.committed, record.value.coordinatorEpoch)
  if (isShareRecord(record)) return encodeShareRecord(record)
  if (record._tag !== "GroupMetadata") return encodeConsumerRecord(record)
  const key = encodeKey(GROUP_KEY, GroupMetadataKey, { group: record.groupId })
  return { key, value: record.value === null ? null : encodeGroup(record.value) }
}

const encodeOffset = (value: CommittedOffset): Uint8Array => {
  const version =
    value.expireTimestamp >= 0
      ? OFFSET_VERSION_WITH_EXPIRY
      : value.topicId === ZERO_UUID
        ? OFFSET_VERSION_WITHOUT_TOPIC_ID
        : OFFSET_VERSION
  if (value.loss === undefined) return encodeVersioned(OffsetCommitValue, version, value)
  const { records: lostRecords, endOffset: lostEndOffset, atMs: lostAtMs } = value.loss
  return encodeVersioned(OffsetCommitValueWithLoss, version, { ...value, lostRecords, lostEndOffset, lostAtMs })
}

const decodeOffset = (bytes: Uint8Array): CommittedOffset => {
  const stored = decodeVersioned(OffsetCommitValueWithLoss, bytes)
  const { offset, leaderEpoch, metadata, commitTimestamp, expireTimestamp, topicId } = stored
  const value = { offset, leaderEpoch, metadata, commitTimestamp, expireTimestamp, topicId }
  if (stored.lostRecords <= 0) return value
  return { ...value, loss: { records: stored.lostRecords, endOffset: stored.lostEndOffset, atMs: stored.lostAtMs } }
}

/** Returns the record as a data format allows it. */
export const inFormat = (record: GroupRecord, format: number): GroupRecord => {
  if (format >= LOSS_FORMAT || record._tag !== "Offset" || record.value?.loss === undefined) return record
  const { loss: _, ...value } = record.value
  return { ...record, value }
}

const encodeGroup = (value: GroupMetadata): Uint8Array =>
  encodeVersioned(GroupMetadataValue, GROUP_VERSION, {
    ...value,
    members: value.members.map(({ rebalanceTimeoutMs, sessionTimeoutMs, ...member }) => ({
      ...member,
      rebalanceTimeout: rebalanceTimeoutMs,
      sessionTimeout: sessionTimeoutMs
    }))
  })

/** Returns the producer of a transactional record. Such records go in a separate batch that carries the producer id. */
export const originOf = (record: GroupRecord): BatchOrigin | undefined => {
  if (record._tag !== "Offset" && record._tag !== "TransactionEnd") return undefined
  return record.producer === undefined ? undefined : { ...record.producer, control: record._tag === "TransactionEnd" }
}

const NO_VERSION = 0

/** Decodes a record from a transactional batch. */
const decodeInTransaction = (
  key: Uint8Array,
  value: Uint8Array | null,
  { producerId, producerEpoch, control }: BatchOrigin
): GroupRecord | undefined => {
  const producer: ProducerIdentity = { producerId, producerEpoch, transactionVersion: NO_VERSION }
  if (control) {
    const marker = decodeMarker(key, value)
    return marker && { _tag: "TransactionEnd", groupId: "", producer, value: marker }
  }
  const record = decodeGroupRecord(key, value)
  return record?._tag === "Offset" ? { ...record, producer } : record
}

/**
 * Decodes a record, copying its byte fields. Returns undefined for record types that this coordinator ignores (such as
 * those of streams groups). Throws `ProtocolError` if the bytes do not match their type.
 */
export const decodeGroupRecord = (
  key: Uint8Array,
  value: Uint8Array | null,
  origin?: BatchOrigin
): GroupRecord | undefined => {
  if (origin !== undefined) return decodeInTransaction(key, value, origin)
  const type = keyType(key)
  switch (type) {
    case LEGACY_OFFSET_KEY:
    case OFFSET_KEY: {
      const { group, topic, partition } = decodeKey(OffsetCommitKey, key)
      const decoded = value === null ? null : decodeOffset(value)
      return { _tag: "Offset", groupId: group, topic, partition, value: decoded }
    }
    case GROUP_KEY: {
      const { group } = decodeKey(GroupMetadataKey, key)
      return { _tag: "GroupMetadata", groupId: group, value: value === null ? null : decodeGroup(value) }
    }
    default:
      return decodeShareRecord(type, key, value) ?? decodeConsumerRecord(type, key, value)
  }
}

const decodeGroup = (bytes: Uint8Array): GroupMetadata => {
  const value = decodeVersioned(GroupMetadataValue, bytes)
  return {
    ...value,
    members: value.members.map(({ rebalanceTimeout, sessionTimeout, subscription, assignment, ...member }) => ({
      ...member,
      rebalanceTimeoutMs: rebalanceTimeout,
      sessionTimeoutMs: sessionTimeout,
      subscription: new Uint8Array(subscription),
      assignment: new Uint8Array(assignment)
    }))
  }
}
