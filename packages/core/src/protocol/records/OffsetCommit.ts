/**
 * The record for a committed offset in `__consumer_offsets` (key type 1, or 0 before Kafka 0.9). Compaction keeps one
 * record per key.
 *
 * - Value v1: an expiration time, removed again in v2. v3: leader epoch (KIP-320).
 * - Value v4: flexible, with the topic id as a tagged field.
 *
 * The key starts with its type and the value with its version, both int16: see `CoordinatorRecord.ts`. Kafka 4.3.1
 * writes v4 values. A null value deletes the offset.
 */
import { int32, int64, message, string, type TypeOf, uuid } from "../codec/Descriptor.ts"

export const OffsetCommitKey = message(
  "OffsetCommitKey",
  { versions: "0", flexible: "none" },
  {
    group: string("0"),
    topic: string("0"),
    partition: int32("0")
  }
)
export type OffsetCommitKey = TypeOf<typeof OffsetCommitKey>

const VALUE_FIELDS = {
  offset: int64("0+"),
  leaderEpoch: int32("3+", { default: -1, ignorable: true }),
  metadata: string("0+"),
  commitTimestamp: int64("0+"),
  expireTimestamp: int64("1", { default: -1, ignorable: true }),
  topicId: uuid("4+", { tag: 0, ignorable: true })
}

export const OffsetCommitValue = message("OffsetCommitValue", { versions: "0-4", flexible: "4+" }, VALUE_FIELDS)
export type OffsetCommitValue = TypeOf<typeof OffsetCommitValue>

/** The value with our own tagged fields, for the records that were deleted unread. Other readers skip them. */
export const OffsetCommitValueWithLoss = message(
  "OffsetCommitValueWithLoss",
  { versions: "0-4", flexible: "4+" },
  {
    ...VALUE_FIELDS,
    lostRecords: int64("4+", { tag: 30_000, ignorable: true }),
    lostEndOffset: int64("4+", { tag: 30_001, ignorable: true }),
    lostAtMs: int64("4+", { tag: 30_002, ignorable: true })
  }
)
