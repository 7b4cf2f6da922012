/** The records of share groups, and their codec. A record has the fields of its key, and a null value is a tombstone. */
import type { Message } from "../../protocol/codec/Descriptor.ts"
import { decodeKey, decodeVersioned, encodeKey, encodeVersioned } from "../../protocol/records/CoordinatorRecord.ts"
import * as Stored from "../../protocol/records/ShareGroupRecords.ts"
import type { SharePartitionId } from "../../share/StateCommands.ts"

interface OfGroup<Tag, Value> {
  readonly _tag: Tag
  readonly groupId: string
  readonly value: Value | null
}

interface OfMember {
  readonly memberId: string
}

export type ShareRecord =
  | (OfGroup<"ShareMember", Stored.ShareGroupMemberMetadataValue> & OfMember)
  | OfGroup<"ShareEpoch", Stored.ShareGroupMetadataValue>
  | OfGroup<"ShareTargetEpoch", Stored.ShareGroupTargetAssignmentMetadataValue>
  | (OfGroup<"ShareTarget", Stored.ShareGroupTargetAssignmentMemberValue> & OfMember)
  | (OfGroup<"ShareAssignment", Stored.ShareGroupCurrentMemberAssignmentValue> & OfMember)
  | (OfGroup<"SharePartition", Stored.SharePartitionValue> & SharePartitionId)

type Layout = readonly [type: number, key: Message<object>, value: Message<object>]

const LAYOUTS: ReadonlyMap<string, Layout> = new Map<ShareRecord["_tag"], Layout>([
  ["ShareMember", [10, Stored.ShareGroupMemberMetadataKey, Stored.ShareGroupMemberMetadataValue]],
  ["ShareEpoch", [11, Stored.ShareGroupMetadataKey, Stored.ShareGroupMetadataValue]],
  [
    "ShareTargetEpoch",
    [12, Stored.ShareGroupTargetAssignmentMetadataKey, Stored.ShareGroupTargetAssignmentMetadataValue]
  ],
  ["ShareTarget", [13, Stored.ShareGroupTargetAssignmentMemberKey, Stored.ShareGroupTargetAssignmentMemberValue]],
  ["ShareAssignment", [14, Stored.ShareGroupCurrentMemberAssignmentKey, Stored.ShareGroupCurrentMemberAssignmentValue]],
  ["SharePartition", [30_000, Stored.SharePartitionKey, Stored.SharePartitionValue]]
])

const TAGS: ReadonlyMap<number, string> = new Map(Array.from(LAYOUTS, ([tag, [type]]) => [type, tag]))

export const isShareRecord = (record: { readonly _tag: string }): record is ShareRecord => LAYOUTS.has(record._tag)

export const encodeShareRecord = (record: ShareRecord): { key: Uint8Array; value: Uint8Array | null } => {
  const [type, key, value] = LAYOUTS.get(record._tag)!
  return { key: encodeKey(type, key, record), value: record.value && encodeVersioned(value, 0, record.value) }
}

/** Decodes a record, copying its bytes. Returns undefined if the type does not belong to share groups. */
export const decodeShareRecord = (type: number, key: Uint8Array, value: Uint8Array | null): ShareRecord | undefined => {
  const _tag = TAGS.get(type)
  if (_tag === undefined) return undefined
  const [, keyLayout, valueLayout] = LAYOUTS.get(_tag)!
  return {
    _tag,
    ...decodeKey(keyLayout, key),
    value: value && decodeVersioned(valueLayout, new Uint8Array(value))
  } as ShareRecord
}
