/** Differences in transactions. */
import { codeAround, type Rule } from "../Rule.ts"

const INVALID_REQUEST = 42
const INVALID_PRODUCER_ID_MAPPING = 49
const INVALID_PRODUCER_EPOCH = 47
const ILLEGAL_GENERATION = 22
const UNKNOWN_MEMBER_ID = 25
const GROUP_ID_NOT_FOUND = 69

export const transactionRules: ReadonlyArray<Rule> = [
  {
    api: "TxnOffsetCommit",
    versions: [5, 5],
    path: "topics.partitions.errorCode",
    what:
      "If the group is already part of the transaction and the producer sends an id that is not its own, Kafka " +
      "accepts the offsets. chronik-effect returns `INVALID_REQUEST` or `INVALID_PRODUCER_ID_MAPPING`.",
    when: ({ kafka, ours }) => kafka === 0 && (ours === INVALID_REQUEST || ours === INVALID_PRODUCER_ID_MAPPING),
    reason:
      "Kafka does not check with the transaction coordinator again once the group is part of the transaction. No " +
      "client changes its id."
  },
  {
    api: "TxnOffsetCommit",
    path: "topics.partitions.errorCode",
    what:
      "For an unknown member of a group whose only offsets were aborted, Kafka returns `UNKNOWN_MEMBER_ID`. " +
      "chronik-effect returns `ILLEGAL_GENERATION`, or `GROUP_ID_NOT_FOUND` from v6 on.",
    when: ({ kafka, ours }) =>
      kafka === UNKNOWN_MEMBER_ID && (ours === ILLEGAL_GENERATION || ours === GROUP_ID_NOT_FOUND),
    reason:
      "Kafka keeps the empty group until its next check for expired offsets, and chronik-effect does not. " +
      "Clients abort the transaction after either error."
  },
  {
    api: "ListGroups",
    path: "groups[]",
    what: "Kafka lists a group whose only offsets were aborted. chronik-effect does not.",
    when: ({ kafka }) => /-teller-\d+-group$/.test((kafka as { groupId?: string } | undefined)?.groupId ?? ""),
    reason: "Kafka keeps the empty group until its next check for expired offsets."
  },
  {
    api: "Produce",
    path: "responses.partitionResponses.logStartOffset",
    what:
      "If the first batch of a transaction is rejected for a stale producer epoch, Kafka returns -1 as " +
      "`logStartOffset`. chronik-effect returns the actual log start offset.",
    when: (difference, request) =>
      request.transactionalId !== null && codeAround(difference) === INVALID_PRODUCER_EPOCH,
    reason: "Kafka checks the epoch before it accesses the log. Clients ignore the field after this error."
  }
]
