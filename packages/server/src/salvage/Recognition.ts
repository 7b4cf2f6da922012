/** Recognizes the group offsets and the schemas by their records, if the metadata that named their logs is lost. */

import { utf8Text } from "@chronik-effect/core/base/Bytes.ts"
import { coordinatorPartition } from "@chronik-effect/core/coordinator/CoordinatorPartition.ts"
import { decodeGroupRecord, encodeGroupRecord } from "@chronik-effect/core/group/RecordCodec.ts"
import { OFFSETS_TOPIC, SCHEMAS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import { ProtocolError } from "@chronik-effect/core/protocol/codec/ProtocolError.ts"
import { CompressionFault } from "@chronik-effect/core/record/Compression.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { openRecords } from "@chronik-effect/core/record/Records.ts"
import { decompress } from "@chronik-effect/platform/compression/Compression.ts"
import type { PlannedBatch } from "./LogPlan.ts"

const DECOMPRESSED_BYTES_MAX = 64 << 20

interface Recognized {
  readonly topic: string
  readonly partition: number
}

/** Returns the partition that all records fit, if there is one. */
export const recognize = (batches: Iterable<PlannedBatch>, offsetsPartitions: number): Recognized | undefined => {
  let found: Recognized | undefined
  for (const { batch } of batches) {
    if (RecordBatch.isControl(batch, 0)) continue
    const records = openRecords(batch, 0, decompress, DECOMPRESSED_BYTES_MAX)
    if (records instanceof CompressionFault) return undefined
    while (records.next()) {
      const key = records.key()
      const one = key === null ? undefined : placeOf(key, records.value(), offsetsPartitions)
      found ??= one
      if (one === undefined || one.topic !== found?.topic || one.partition !== found.partition) return undefined
    }
  }
  return found
}

const placeOf = (key: Uint8Array, value: Uint8Array | null, offsetsPartitions: number): Recognized | undefined => {
  if (utf8Text(key).startsWith('{"keytype":')) return { topic: SCHEMAS_TOPIC, partition: 0 }
  try {
    const record = decodeGroupRecord(key, value)
    if (record === undefined || Buffer.compare(encodeGroupRecord(record).key, key) !== 0) return undefined
    return { topic: OFFSETS_TOPIC, partition: coordinatorPartition(record.groupId, offsetsPartitions) }
  } catch (error) {
    if (error instanceof ProtocolError) return undefined
    throw error
  }
}
