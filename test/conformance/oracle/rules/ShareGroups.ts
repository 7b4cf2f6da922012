/**
 * Differences in share groups.
 */
import { isDeepStrictEqual } from "node:util"
import { CONTROL_FLAG } from "@chronik-effect/core/record/RecordBatch.ts"
import { type BatchView, batchesOf } from "../Batches.ts"
import { OTHER_ID } from "../ClusterModel.ts"
import type { Difference, Value } from "../Compare.ts"
import { anyStruct, type Rule } from "../Rule.ts"

interface Acquired {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly deliveryCount: number
}

const STATE_TOPIC = "__share_group_state"
const ACQUIRED = "responses.partitions.acquiredRecords"

/** Lists each acquired offset with its delivery count. */
const deliveries = (ranges: unknown): ReadonlyArray<readonly [offset: number, count: number]> =>
  (ranges as ReadonlyArray<Acquired>).flatMap(({ firstOffset, lastOffset, deliveryCount }) =>
    Array.from({ length: lastOffset - firstOffset + 1 }, (_, i) => [firstOffset + i, deliveryCount] as const)
  )

/** Returns whether both brokers acquired the same records, and only divided them into different ranges. */
export const isRegrouped = ({ path, kafka, ours }: Difference): boolean =>
  path === ACQUIRED && deliveries(kafka).join() === deliveries(ours).join()

/** Returns the deliveries in Kafka's response that are not transaction markers. */
const withoutMarkers = ({ kafkaAround }: Difference): ReturnType<typeof deliveries> => {
  const { records, acquiredRecords } = kafkaAround.at(-1)!
  const markers = batchesOf(records as Uint8Array).filter(({ attributes }) => (attributes & CONTROL_FLAG) !== 0)
  return deliveries(acquiredRecords).filter(([offset]) => !markers.some(({ baseOffset }) => baseOffset === offset))
}

const omitsOnlyUnusedBatches = (difference: Difference): boolean => {
  const contents = (batches: ReadonlyArray<BatchView>): string =>
    batches.map(({ baseOffset, records, crcIsRight }) => [baseOffset, records, crcIsRight]).join()
  const used = (difference.kafka as ReadonlyArray<BatchView>).filter(({ baseOffset, lastOffsetDelta }) =>
    withoutMarkers(difference).some(([offset]) => offset >= baseOffset && offset <= baseOffset + lastOffsetDelta)
  )
  return contents(used) === contents(difference.ours as ReadonlyArray<BatchView>)
}

/** The difference is one element of an unordered list, or the whole of an ordered one. */
const lacksOnlyStateTopic = ({ place, kafka, ours }: Difference): boolean => {
  if (ours === undefined) return place.endsWith(`"${STATE_TOPIC}"]`)
  if (!Array.isArray(kafka) || !Array.isArray(ours)) return false
  const others = kafka.map(({ name }) => name).filter((name) => name !== STATE_TOPIC)
  return isDeepStrictEqual(
    others,
    ours.map(({ name }) => name)
  )
}

const hasBatch = (request: Value, wanted: (batch: Acquired, previous: Acquired | undefined) => boolean): boolean =>
  anyStruct(request, ({ acknowledgementBatches = [] }) =>
    (acknowledgementBatches as ReadonlyArray<Acquired>).some((batch, i, all) => wanted(batch, all[i - 1]))
  )

const deliveryRules: ReadonlyArray<Rule> = [
  {
    api: "DescribeShareGroupOffsets",
    path: "groups.topics.partitions.lag",
    what: "If the start offset was set beyond the end of the log, Kafka reports a negative lag. chronik-effect reports 0.",
    // The script does this only to an empty log.
    when: ({ kafka, ours, kafkaAround }) =>
      ours === 0 && Number(kafka) < 0 && kafkaAround.at(-1)!.startOffset === -Number(kafka),
    reason: "No record is waiting, and a lag of -1 would mean that it is unknown."
  },
  {
    api: "DescribeShareGroupOffsets",
    path: "groups.topics.partitions.startOffset",
    what: "After an acknowledgement, Kafka can report a lower start offset than chronik-effect. The lag is the same.",
    when: ({ kafka, ours }, request) =>
      Number(kafka) >= 0 &&
      Number(kafka) < Number(ours) &&
      anyStruct(request, ({ groupId }) => /share-((re)?delivery|limit|acknowledgements)/.test(String(groupId))),
    reason: "Kafka stores the start offset from before the acknowledgement, and chronik-effect the one after it."
  },
  {
    api: "ShareFetch",
    path: ACQUIRED,
    what: "For redelivered records, and in record-limit mode, the brokers may divide the same records into different ranges.",
    when: (difference, { shareAcquireMode }) =>
      isRegrouped(difference) &&
      (shareAcquireMode === 1 || deliveries(difference.kafka).some(([, count]) => count > 1)),
    reason: "chronik-effect merges adjacent ranges with the same delivery count, which makes the response smaller."
  },
  {
    api: "ShareFetch",
    path: ACQUIRED,
    what: "Kafka acquires transaction markers, which the client acknowledges as gaps. chronik-effect skips them.",
    when: (difference) =>
      !isRegrouped(difference) && withoutMarkers(difference).join() === deliveries(difference.ours).join(),
    reason: "A marker is not a record, so it needs no lock and no acknowledgement."
  },
  {
    api: "ShareFetch",
    path: "responses.partitions.records[]",
    what: "Kafka also sends the batches between the acquired ranges. chronik-effect sends only batches with acquired records.",
    when: omitsOnlyUnusedBatches,
    reason: "Clients discard the other batches."
  },
  {
    api: "ShareFetch",
    path: /^(errorCode|acquisitionLockTimeoutMs|responses\[\])$/,
    what:
      "For an unknown topic id, Kafka can fail the whole request with `UNKNOWN_SERVER_ERROR`. chronik-effect returns " +
      "`UNKNOWN_TOPIC_ID` for that topic.",
    when: ({ kafkaAround }, request) =>
      kafkaAround[0]!.errorCode === -1 && anyStruct(request, ({ topicId }) => topicId === OTHER_ID),
    reason: "The other topics of the share session can still be served."
  },
  {
    api: "*",
    path: /^responses\.partitions\.(acknowledgeE|e)rror(Code|Message)$/,
    what:
      "chronik-effect rejects an acknowledgement with `INVALID_REQUEST` if an offset is negative, or if two ranges " +
      "share one offset. Kafka ignores the first, and returns `INVALID_RECORD_STATE` for the second.",
    when: ({ ours }, request) =>
      (ours === 42 || typeof ours === "string") &&
      hasBatch(request, ({ firstOffset }, previous) => firstOffset < 0 || firstOffset === previous?.lastOffset),
    reason: "Such a request is invalid in any state of the records."
  },
  {
    api: "ShareFetch",
    path: "responses.partitions.acknowledgeErrorMessage",
    what: "chronik-effect adds a message to some acknowledgement errors for which Kafka returns only the code.",
    when: ({ kafka, kafkaAround }) => kafka === null && kafkaAround.at(-1)!.acknowledgeErrorCode !== 0,
    reason: "Clients put the message into their exceptions."
  },
  {
    api: "ShareFetch",
    path: "responses[]",
    what: "If `MaxBytes` or `MaxRecords` is 0, Kafka omits a partition that is new in the session. chronik-effect lists it without records.",
    when: ({ kafka, ours }, { maxBytes, maxRecords = 0, isRenewAck }) =>
      (maxBytes === 0 || maxRecords === 0) &&
      !isRenewAck &&
      kafka === undefined &&
      !anyStruct(ours as Value, (each) => "deliveryCount" in each),
    reason: "A new partition is always reported once."
  },
  {
    api: "ShareAcknowledge",
    path: "responses[]",
    what: "If a partition has no acknowledgements, Kafka omits it from the response. chronik-effect lists it.",
    when: ({ kafka }, request) => (kafka as ReadonlyArray<Value>).length === 0 && !hasBatch(request, () => true),
    reason: "Each partition in the request gets a result."
  }
]

const coordinatorRules: ReadonlyArray<Rule> = [
  {
    api: "*",
    path: /(topics|configResources|replicaElectionResults)\[\]$/,
    what: "chronik-effect has no topic `__share_group_state`.",
    when: lacksOnlyStateTopic,
    reason: "The group coordinator stores the delivery state in `__consumer_offsets`."
  },
  {
    api: "ShareGroupHeartbeat",
    path: "assignment",
    what: "If a member sends its previous epoch, chronik-effect repeats the assignment. Kafka does not.",
    when: ({ kafka, kafkaAround }, { memberEpoch }) =>
      kafka === null && Number(memberEpoch) < Number(kafkaAround[0]!.memberEpoch),
    reason: "The member has missed the response with that assignment."
  },
  {
    api: "ShareGroupHeartbeat",
    path: "assignment.topicPartitions[]",
    what: "The first member that subscribes to a topic gets its partitions at once. Kafka assigns them in a later heartbeat.",
    when: ({ kafka }, { groupId, memberEpoch }) =>
      memberEpoch === 0 && (kafka as ReadonlyArray<Value>).length === 0 && String(groupId).includes("share-new"),
    reason:
      "Kafka first initializes the partitions at its share coordinator. chronik-effect stores their state with the group."
  }
]

export const shareGroupRules: ReadonlyArray<Rule> = [...coordinatorRules, ...deliveryRules]
