/**
 * Compaction of a single record batch.
 *
 * A record is kept unless its key has a newer record or it is an expired tombstone. Records of aborted transactions are
 * removed. So are records without a key, which a topic may hold from before it was compacted. The last batch of a
 * producer is kept even if it ends up empty, so that a retry is still recognized.
 *
 * **Tombstones.** The first pass that sees a tombstone below the cleaned end writes its expiry time into the batch, as
 * `baseTimestamp` with the delete-horizon flag, like Kafka (KIP-534). The retention period therefore starts when the
 * tombstone is cleaned, not when it was written, and survives restarts and copies of the log. An expired tombstone is
 * removed only once every replica has it.
 *
 * **Transactions.** All transactions below the end of a pass have ended. Their markers are removed last; see
 * `CleanTransactions`.
 *
 * The code is pure: time is an argument, and compression is delegated to the caller (`CleanSteps`), so a batch of any
 * size is cleaned in short steps. The bytes come from disk, so a malformed batch is a normal result, not an exception.
 */
import { assert } from "../base/Assert.ts"
import { writeInt16, writeInt32, writeInt64 } from "../base/Bytes.ts"
import { type DoubtedMs, mayExpireAt } from "../model/Expiry.ts"
import { CompressionFault } from "../record/Compression.ts"
import { readMarker } from "../record/ControlRecord.ts"
import * as RecordBatch from "../record/RecordBatch.ts"
import { openRecords, type RecordReader } from "../record/Records.ts"
import { type CompressionLevel, RetainedRecords, rewriteBatch, writeHeader } from "./CleanRewrite.ts"
import { RECORDS_PER_STEP, type Steps } from "./CleanSteps.ts"
import type { CleanTransactions } from "./CleanTransactions.ts"
import type { OffsetMap } from "./OffsetMap.ts"

export interface CleanRules {
  readonly nowMillis: number
  readonly doubtedMs: DoubtedMs
  readonly deleteRetentionMs: number
  /**
   * The offset up to which every replica has the log. Later tombstones are kept, because a replica that missed them
   * would keep the deleted records.
   */
  readonly heldByAll: number
  /** The latest offset of each key in the dirty section. */
  readonly keys: OffsetMap
  /** The offset at which this pass stops cleaning. */
  readonly endOffset: number
  /** Returns whether the batch at `baseOffset` is its producer's last batch. */
  readonly isLastOfProducer: (producerId: number, baseOffset: number) => boolean
  readonly transactions: CleanTransactions
  readonly compressionLevel: CompressionLevel
  readonly decompressedBytesMax: number
}

export type CleanedBatch =
  /** The batch is unchanged. */
  | { readonly _tag: "Kept"; readonly deleteHorizonMillis: number }
  | { readonly _tag: "Rewritten"; readonly bytes: Uint8Array; readonly deleteHorizonMillis: number }
  | { readonly _tag: "Gone" }
  | { readonly _tag: "Broken"; readonly problem: string }

/** The delete horizon when no tombstone is waiting to expire. */
export const NO_HORIZON = Number.POSITIVE_INFINITY

const GONE: CleanedBatch = { _tag: "Gone" }
const KEPT: CleanedBatch = { _tag: "Kept", deleteHorizonMillis: NO_HORIZON }

const isAborted = (bytes: Uint8Array, pos: number, transactions: CleanTransactions): boolean =>
  RecordBatch.isTransactional(bytes, pos) &&
  transactions.isAborted(RecordBatch.producerId(bytes, pos), RecordBatch.baseOffset(bytes, pos))

/**
 * Adds the keys of the batch at `pos` to the map. Returns `full` if they did not all fit, in which case the pass ends
 * before this batch. Returns a problem if the batch is malformed.
 */
export function* gatherKeys(
  bytes: Uint8Array,
  pos: number,
  keys: OffsetMap,
  transactions: CleanTransactions,
  decompressedBytesMax: number
): Steps<"gathered" | "full" | { readonly problem: string }> {
  if (RecordBatch.isControl(bytes, pos) || RecordBatch.recordsCount(bytes, pos) === 0) return "gathered"
  if (isAborted(bytes, pos, transactions)) return "gathered"
  const reader = yield* openDecompressed(bytes, pos, decompressedBytesMax)
  if (reader instanceof CompressionFault) return { problem: reader.message }
  while (reader.next()) {
    if (reader.index % RECORDS_PER_STEP === RECORDS_PER_STEP - 1) yield undefined
    if (reader.keyLength < 0) continue
    if (!keys.put(reader.bytes, reader.keyStart, reader.keyLength, reader.offset)) return "full"
  }
  return reader.malformed ? { problem: reader.problem } : "gathered"
}

function* openDecompressed(bytes: Uint8Array, pos: number, bytesMax: number): Steps<RecordReader | CompressionFault> {
  const codec = RecordBatch.codecId(bytes, pos)
  if (codec === RecordBatch.Codec.NONE || !RecordBatch.isCodec(codec))
    return openRecords(bytes, pos, identity, bytesMax)
  const compressed = bytes.subarray(pos + RecordBatch.RECORDS_AT, pos + RecordBatch.sizeInBytes(bytes, pos))
  const records = (yield { kind: "decompress", codec, bytes: compressed, bytesMax })!
  return openRecords(bytes, pos, () => records, bytesMax)
}

const identity = (_: RecordBatch.Codec, bytes: Uint8Array) => bytes

/** Compacts the batch at `bytes[pos]`. `bytes` must contain the whole batch. */
export function* cleanBatch(bytes: Uint8Array, pos: number, rules: CleanRules): Steps<CleanedBatch> {
  if (RecordBatch.baseOffset(bytes, pos) >= rules.endOffset) return KEPT
  if (RecordBatch.isControl(bytes, pos)) return yield* cleanMarker(bytes, pos, rules)
  const { transactions } = rules
  const cleaned = isAborted(bytes, pos, transactions)
    ? cleanEmptyBatch(bytes, pos, rules)
    : yield* cleanRecords(bytes, pos, rules)
  if (cleaned._tag === "Rewritten") {
    assert(
      RecordBatch.baseOffset(cleaned.bytes, 0) === RecordBatch.baseOffset(bytes, pos) &&
        RecordBatch.endOffset(cleaned.bytes, 0) === RecordBatch.endOffset(bytes, pos),
      "a compacted batch must keep its offsets"
    )
  }
  const retained = cleaned._tag === "Rewritten" ? cleaned.bytes : bytes
  if (cleaned._tag !== "Gone" && RecordBatch.isTransactional(retained, retained === bytes ? pos : 0)) {
    transactions.retainBatch(RecordBatch.producerId(bytes, pos))
  }
  return cleaned
}

/**
 * Compacts a transaction marker. It expires like a tombstone, counting from when the last record of its transaction was
 * removed.
 */
function* cleanMarker(bytes: Uint8Array, pos: number, rules: CleanRules): Steps<CleanedBatch> {
  const marker = readMarker(bytes, pos)
  if (marker === undefined) return KEPT
  const isLast = rules.transactions.onMarker(marker.producerId)
  if (RecordBatch.hasDeleteHorizon(bytes, pos)) {
    const horizon = RecordBatch.baseTimestamp(bytes, pos)
    const offset = RecordBatch.baseOffset(bytes, pos)
    if (!hasExpired(rules, horizon, offset)) return { _tag: "Kept", deleteHorizonMillis: horizon }
    return rules.transactions.canRemove(marker, offset) ? GONE : KEPT
  }
  if (!isLast) return KEPT
  const reader = yield* openDecompressed(bytes, pos, rules.decompressedBytesMax)
  if (reader instanceof CompressionFault) return { _tag: "Broken", problem: reader.message }
  const allRecords = new RetainedRecords(reader)
  while (reader.next()) allRecords.add(true)
  const deleteHorizonMillis = horizonOf(rules)
  const rewrittenBytes = yield* rewriteBatch(bytes, pos, allRecords, deleteHorizonMillis, rules.compressionLevel)
  return { _tag: "Rewritten", bytes: rewrittenBytes, deleteHorizonMillis }
}

const hasExpired = (rules: CleanRules, horizon: number, offset: number): boolean => {
  const time = { nowMs: rules.nowMillis, doubtedMs: rules.doubtedMs }
  return mayExpireAt(time, rules.deleteRetentionMs, horizon, offset >= rules.heldByAll)
}

/** The limit is over 100,000 years away. It keeps the horizon, and each record's distance from it, exact. */
const horizonOf = ({ nowMillis, deleteRetentionMs }: CleanRules): number =>
  Math.min(nowMillis + deleteRetentionMs, 2 ** 52)

function* cleanRecords(bytes: Uint8Array, pos: number, rules: CleanRules): Steps<CleanedBatch> {
  if (RecordBatch.recordsCount(bytes, pos) === 0) return cleanEmptyBatch(bytes, pos, rules)
  const reader = yield* openDecompressed(bytes, pos, rules.decompressedBytesMax)
  if (reader instanceof CompressionFault) return { _tag: "Broken", problem: reader.message }
  const retained = new RetainedRecords(reader)
  const horizon = RecordBatch.hasDeleteHorizon(bytes, pos) ? RecordBatch.baseTimestamp(bytes, pos) : NO_HORIZON
  while (reader.next()) {
    retained.add(isRetained(reader, rules, horizon))
    if (reader.index % RECORDS_PER_STEP === RECORDS_PER_STEP - 1) yield undefined
  }
  if (reader.malformed) return { _tag: "Broken", problem: reader.problem }
  if (retained.count === 0) return cleanEmptyBatch(bytes, pos, rules)
  // A timestamp that is too far from a horizon cannot be written again, so its batch keeps its tombstones.
  const oldest = Math.min(retained.minTimestamp, RecordBatch.baseTimestamp(bytes, pos))
  const needsHorizon =
    retained.tombstones > 0 && horizon === NO_HORIZON && Number.isSafeInteger(oldest - horizonOf(rules))
  if (retained.whole && !needsHorizon) {
    return retained.tombstones === 0 ? KEPT : { _tag: "Kept", deleteHorizonMillis: horizon }
  }
  const newHorizon = needsHorizon ? horizonOf(rules) : horizon
  return {
    _tag: "Rewritten",
    bytes: yield* rewriteBatch(bytes, pos, retained, needsHorizon ? newHorizon : undefined, rules.compressionLevel),
    deleteHorizonMillis: retained.tombstones === 0 ? NO_HORIZON : newHorizon
  }
}

const isRetained = (record: RecordReader, rules: CleanRules, horizon: number): boolean => {
  if (record.keyLength < 0) return false
  if (rules.keys.get(record.bytes, record.keyStart, record.keyLength) > record.offset) return false
  return record.valueLength >= 0 || !hasExpired(rules, horizon, record.offset)
}

/** Handles a batch with no records left. It is kept only if it holds its producer's last sequence number. */
const cleanEmptyBatch = (bytes: Uint8Array, pos: number, rules: CleanRules): CleanedBatch => {
  const producerId = RecordBatch.producerId(bytes, pos)
  const isLast = producerId >= 0 && rules.isLastOfProducer(producerId, RecordBatch.baseOffset(bytes, pos))
  if (!isLast) return GONE
  if (RecordBatch.recordsCount(bytes, pos) === 0) return KEPT
  const empty = bytes.slice(pos, pos + RecordBatch.HEADER_BYTES)
  writeHeader(empty, 0, RecordBatch.NO_TIMESTAMP, RecordBatch.NO_TIMESTAMP)
  // Clear the codec too, because zero bytes are not a valid compressed payload.
  const attributes = RecordBatch.attributes(bytes, pos) & RecordBatch.LOG_APPEND_TIME_FLAG
  writeInt16(empty, RecordBatch.ATTRIBUTES_AT, attributes)
  RecordBatch.updateCrc(empty, 0)
  return { _tag: "Rewritten", bytes: empty, deleteHorizonMillis: NO_HORIZON }
}

/** The most offsets that one batch can cover, because its last offset is stored as a 32-bit delta. */
export const FILLER_OFFSETS_MAX = 2 ** 31

/**
 * Creates a filler batch: an empty batch, without a producer, that covers the offsets [baseOffset, endOffset) of
 * removed batches. Fillers keep the batches of a compacted log contiguous, which makes a flipped bit in a base offset
 * detectable although no CRC covers that field. A filler takes 61 bytes. `record/EmptyBatches.ts` decides
 * whether a consumer gets it.
 */
export const fillerBatch = (baseOffset: number, endOffset: number, leaderEpoch: number): Uint8Array => {
  assert(
    endOffset > baseOffset && endOffset - baseOffset <= FILLER_OFFSETS_MAX,
    "a filler batch must cover from 1 to 2^31 offsets"
  )
  const batch = new Uint8Array(RecordBatch.HEADER_BYTES)
  RecordBatch.setBaseOffset(batch, 0, baseOffset)
  RecordBatch.setPartitionLeaderEpoch(batch, 0, leaderEpoch)
  batch[RecordBatch.MAGIC_AT] = RecordBatch.MAGIC
  writeInt32(batch, RecordBatch.LAST_OFFSET_DELTA_AT, endOffset - baseOffset - 1)
  writeInt64(batch, RecordBatch.PRODUCER_ID_AT, RecordBatch.NO_PRODUCER_ID)
  writeInt16(batch, RecordBatch.PRODUCER_EPOCH_AT, RecordBatch.NO_PRODUCER_EPOCH)
  writeInt32(batch, RecordBatch.BASE_SEQUENCE_AT, RecordBatch.NO_SEQUENCE)
  writeHeader(batch, 0, RecordBatch.NO_TIMESTAMP, RecordBatch.NO_TIMESTAMP)
  RecordBatch.updateCrc(batch, 0)
  return batch
}
