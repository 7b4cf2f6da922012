/**
 * Control batches: the markers that end a transaction in a partition's log.
 *
 * A control batch holds one record, whose key gives its type. Consumers skip it, but it uses up an offset.
 * ```
 * key = version int16, type int16          end-of-transaction value = version int16, coordinatorEpoch int32
 * ```
 * Types other than ABORT and COMMIT belong to Kafka's metadata quorum and are not used here.
 */
import { readInt16, readInt32, writeInt16, writeInt32 } from "../base/Bytes.ts"
import { buildBatch } from "./BatchBuilder.ts"
import * as RecordBatch from "./RecordBatch.ts"
import { RecordReader } from "./Records.ts"

export const ControlType = {
  ABORT: 0,
  COMMIT: 1,
  LEADER_CHANGE: 2,
  SNAPSHOT_HEADER: 3,
  SNAPSHOT_FOOTER: 4,
  KRAFT_VERSION: 5,
  KRAFT_VOTERS: 6
} as const
export type ControlType = (typeof ControlType)[keyof typeof ControlType]

const KEY_BYTES = 4
const MARKER_BYTES = 6

export interface TransactionMarker {
  readonly producerId: number
  readonly producerEpoch: number
  readonly committed: boolean
  readonly coordinatorEpoch: number
  /** In milliseconds. */
  readonly timestamp: number
}

/** Encodes the key and value of a marker. */
export function markerRecord(committed: boolean, coordinatorEpoch: number): { key: Uint8Array; value: Uint8Array } {
  const key = new Uint8Array(KEY_BYTES)
  writeInt16(key, 2, committed ? ControlType.COMMIT : ControlType.ABORT)
  const value = new Uint8Array(MARKER_BYTES)
  writeInt32(value, 2, coordinatorEpoch)
  return { key, value }
}

/** Builds a batch with one marker. Its base offset is 0 until the partition assigns one. */
export function buildMarkerBatch(marker: TransactionMarker, partitionLeaderEpoch = -1): Uint8Array {
  const record = markerRecord(marker.committed, marker.coordinatorEpoch)
  return buildBatch([{ ...record, timestamp: marker.timestamp }], {
    partitionLeaderEpoch,
    producerId: marker.producerId,
    producerEpoch: marker.producerEpoch,
    transactional: true,
    control: true
  })
}

/** Returns the type in a control record's key, including unknown types. Returns undefined if the key is too short. */
export function controlType(key: Uint8Array | null): number | undefined {
  return key === null || key.length < KEY_BYTES ? undefined : readInt16(key, 2)
}

/** Decodes the key and value of a control record. Returns undefined if they are not a valid transaction marker. */
export function decodeMarker(
  key: Uint8Array | null,
  value: Uint8Array | null
): { readonly committed: boolean; readonly coordinatorEpoch: number } | undefined {
  const type = controlType(key)
  if ((type !== ControlType.ABORT && type !== ControlType.COMMIT) || value === null || value.length < MARKER_BYTES) {
    return undefined
  }
  return { committed: type === ControlType.COMMIT, coordinatorEpoch: readInt32(value, 2) }
}

/**
 * Reads the marker from the control batch at `bytes[pos]`. Returns undefined if it is not a valid transaction marker.
 */
export function readMarker(bytes: Uint8Array, pos: number): TransactionMarker | undefined {
  if (!RecordBatch.isControl(bytes, pos) || RecordBatch.codecId(bytes, pos) !== RecordBatch.Codec.NONE) return undefined
  const end = pos + RecordBatch.sizeInBytes(bytes, pos)
  const reader = new RecordReader(bytes, pos, bytes, pos + RecordBatch.RECORDS_AT, end)
  if (!reader.next()) return undefined
  const marker = decodeMarker(reader.key(), reader.value())
  if (marker === undefined) return undefined
  return {
    producerId: RecordBatch.producerId(bytes, pos),
    producerEpoch: RecordBatch.producerEpoch(bytes, pos),
    ...marker,
    timestamp: reader.timestamp
  }
}
