/**
 * Differences in producing and fetching records.
 */
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { type BatchView, batchesOf } from "../Batches.ts"
import { anyStruct, attributesOf, type Rule, sentBatches } from "../Rule.ts"

const isBeginningOf = (part: ReadonlyArray<BatchView>, whole: ReadonlyArray<BatchView>): boolean =>
  part.length > 0 &&
  part.length < whole.length &&
  part.every(({ baseOffset, records }, at) => whole[at]!.baseOffset === baseOffset && whole[at]!.records === records)

export const recordRules: ReadonlyArray<Rule> = [
  {
    api: "Produce",
    path: "responses.partitionResponses.logAppendTimeMs",
    what:
      "For a duplicate batch, Kafka returns the batch's timestamp as `logAppendTimeMs`. chronik-effect returns " +
      "-1, as it did for the original batch.",
    when: ({ ours, kafka, kafkaAround }) => ours === -1 && Number(kafka) > 0 && kafkaAround.at(-1)?.errorCode === 0,
    reason: "The field is -1 for a topic that uses `CreateTime`. Kafka copies the timestamp from its producer state."
  },
  {
    api: "Produce",
    path: /^responses\.partitionResponses\.(errorCode|baseOffset|logStartOffset|errorMessage)$/,
    what:
      "With a timeout of 0 or less, chronik-effect returns `REQUEST_TIMED_OUT`. A single Kafka broker returns no " +
      "error.",
    when: ({ kafkaAround }, request) => Number(request.timeoutMs) <= 0 && kafkaAround.at(-1)?.errorCode === 0,
    reason:
      "chronik-effect waits for an fsync, even with `acks=1`. Kafka also times out if it has to wait, which it " +
      "does with replicas and `acks=all`."
  },
  {
    api: "Produce",
    path: /^responses\.partitionResponses\.(errorCode|baseOffset|logStartOffset|errorMessage|recordErrors\[\])$/,
    what:
      "If a batch has the `LogAppendTime` flag and the topic uses `CreateTime`, Kafka clears the flag and stores " +
      "the batch. chronik-effect returns `INVALID_TIMESTAMP`.",
    when: (_, request) =>
      sentBatches(request).some((batch) => (attributesOf(batch) & RecordBatch.LOG_APPEND_TIME_FLAG) !== 0),
    reason: "No client sends such a batch. To clear the flag, the broker would have to rewrite the batch and its CRC."
  },
  {
    api: "Produce",
    path: /^responses\.partitionResponses\.(errorCode|baseOffset|logStartOffset|errorMessage)$/,
    what:
      "For some batches with a valid CRC whose records do not match the batch length, Kafka returns " +
      "`UNKNOWN_SERVER_ERROR`. chronik-effect returns `INVALID_RECORD`.",
    when: ({ kafkaAround }, request) =>
      kafkaAround.at(-1)?.errorCode === -1 &&
      sentBatches(request).some((batch) => batch.getUint8(RecordBatch.RECORDS_AT) === 0xff),
    reason:
      "Kafka's error comes from an exception while it reads the records. For other batches of this kind, it also " +
      "returns `INVALID_RECORD`."
  },
  {
    api: "Produce",
    path: /^responses\.partitionResponses\.(errorCode|baseOffset|logStartOffset|errorMessage)$/,
    what:
      "If a record's timestamp is below -1 and the broker recompresses the batch, Kafka returns " +
      "`UNKNOWN_SERVER_ERROR`. chronik-effect stores the record.",
    when: ({ kafkaAround }, request) =>
      kafkaAround.at(-1)?.errorCode === -1 &&
      sentBatches(request).some(
        (batch) =>
          batch.getBigInt64(RecordBatch.MAX_TIMESTAMP_AT) < -1n ||
          batch.getBigInt64(RecordBatch.BASE_TIMESTAMP_AT) < -1n
      ),
    reason:
      "Kafka's error comes from an exception in its batch builder. Without recompression, Kafka also stores the " +
      "record."
  },
  {
    api: "Produce",
    path: /^responses\.partitionResponses\.(errorCode|baseOffset|logStartOffset|errorMessage)$/,
    what:
      "For a negative epoch from a producer that is new to the partition, Kafka returns `UNKNOWN_SERVER_ERROR` " +
      "or no error. chronik-effect returns `INVALID_PRODUCER_EPOCH`.",
    when: ({ kafkaAround }, request) =>
      [-1, 0].includes(Number(kafkaAround.at(-1)?.errorCode)) &&
      sentBatches(request).some(
        (batch) =>
          batch.getBigInt64(RecordBatch.PRODUCER_ID_AT) >= 0n && batch.getInt16(RecordBatch.PRODUCER_EPOCH_AT) < 0
      ),
    reason:
      "No broker assigns a negative epoch. Kafka also returns `INVALID_PRODUCER_EPOCH` once it knows the producer."
  },
  {
    api: "Produce",
    path: "responses.partitionResponses.errorCode",
    what:
      "If `acks` is invalid and the request also has an unknown partition or a codec that its version does not " +
      "support, chronik-effect returns `INVALID_REQUIRED_ACKS`. Kafka returns the other error.",
    when: ({ kafka, ours }) => ours === 21 && [3, 76, 100].includes(Number(kafka)),
    reason: "The request has two errors, and the brokers check them in a different order."
  },
  {
    api: "OffsetForLeaderEpoch",
    path: /^topics\.partitions\.(leaderEpoch|endOffset)$/,
    what: "For an epoch below -1, Kafka returns that epoch and the first offset. chronik-effect returns -1.",
    when: (_, request) => anyStruct(request, ({ leaderEpoch }) => Number(leaderEpoch) < -1),
    reason: "No leader has such an epoch, so no client requests it."
  },
  {
    api: "ListOffsets",
    versions: [7, 11],
    path: /^topics\.partitions\.(timestamp|offset|leaderEpoch)$/,
    what:
      "After DeleteRecords, Kafka can return a deleted record for `MAX_TIMESTAMP`. chronik-effect returns the " +
      "remaining record with the largest timestamp, if there is one.",
    when: ({ path, kafka, ours }, request) =>
      (ours === -1 || (path.endsWith("offset") ? Number(kafka) < Number(ours) : Number(kafka) > Number(ours))) &&
      anyStruct(request, ({ timestamp }) => timestamp === -3),
    reason: "A deleted record is before the log start offset. A client that seeks to it gets `OFFSET_OUT_OF_RANGE`."
  },
  {
    api: "Fetch",
    path: "responses.partitions.abortedTransactions",
    what:
      "If a `read_committed` fetch returns no records because of a size limit, `abortedTransactions` is null in " +
      "Kafka and an empty list in chronik-effect.",
    when: ({ kafka, ours, kafkaAround }) =>
      kafka === null && (ours as []).length === 0 && batchesOf(kafkaAround.at(-1)!.records as Uint8Array).length === 0,
    reason: "Kafka has not read the log in this case. Clients treat both values the same."
  },
  {
    api: "Fetch",
    path: "responses.partitions.records[]",
    what: "Kafka stops reading a partition at the end of a segment. chronik-effect continues with the next segment.",
    when: ({ kafka, ours }) => isBeginningOf(kafka as ReadonlyArray<BatchView>, ours as ReadonlyArray<BatchView>),
    reason:
      "A response can hold any number of batches within its size limits, and each broker chooses its own segment " +
      "boundaries."
  },
  {
    api: "Fetch",
    path: /./,
    what:
      "For a negative size limit or an unknown isolation level, Kafka returns `UNKNOWN_SERVER_ERROR`. " +
      "chronik-effect treats the value as 0.",
    when: (_, request) =>
      Number(request.isolationLevel) > 1 ||
      Number(request.maxBytes) < 0 ||
      anyStruct(request, ({ partitionMaxBytes }) => Number(partitionMaxBytes) < 0),
    reason:
      "No client sends such values. In Kafka, they cause an exception, which fails the partition (size limit) " +
      "or the whole request (isolation level)."
  }
]
