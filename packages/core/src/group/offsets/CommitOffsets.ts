/**
 * OffsetCommit: validates a commit and builds its records.
 *
 * An empty group accepts commits without a generation from any client ("simple" groups: admin tools, and consumers that
 * assign partitions manually). A non-empty group accepts commits only from members of the current generation. It
 * accepts them while a rebalance is being prepared, but not between join and sync, when no member owns any partition.
 *
 * A transactional commit (TxnOffsetCommit) is also accepted without a member id, because older producers do not send
 * one, and between join and sync. In these cases, only the outcome of the transaction matters.
 */
import { ErrorCode } from "../../model/ErrorCode.ts"
import type { ClassicGroup } from "../classic/ClassicGroup.ts"
import { validateMember } from "../classic/Membership.ts"
import type { CommitCommand, OffsetToCommit } from "../model/Commands.ts"
import type { GroupConfig } from "../model/GroupConfig.ts"
import type { GroupRecord } from "../model/GroupRecord.ts"

export const validateCommit = (group: ClassicGroup | undefined, command: CommitCommand): ErrorCode => {
  const { generationId, memberId, groupInstanceId } = command
  const inTransaction = command.producer !== undefined
  if (group === undefined) {
    if (generationId < 0) return ErrorCode.NONE
    return command.beforeMemberEpochs ? ErrorCode.ILLEGAL_GENERATION : ErrorCode.GROUP_ID_NOT_FOUND
  }
  if (generationId < 0 && group.state === "Empty") return ErrorCode.NONE
  if (generationId < 0 && memberId === "" && groupInstanceId === null) {
    return inTransaction ? ErrorCode.NONE : ErrorCode.UNKNOWN_MEMBER_ID
  }
  const error = validateMember(group, memberId, groupInstanceId)
  if (error !== ErrorCode.NONE) return error
  if (generationId !== group.generation) return ErrorCode.ILLEGAL_GENERATION
  return group.state === "CompletingRebalance" && !inTransaction ? ErrorCode.REBALANCE_IN_PROGRESS : ErrorCode.NONE
}

/**
 * Returns the records for a valid commit and an error code for each offset. A rejected offset does not affect the
 * others.
 */
export const planCommit = (
  config: GroupConfig,
  command: CommitCommand,
  stampMs: number,
  check: (offset: OffsetToCommit, index: number) => ErrorCode = () => ErrorCode.NONE
): { readonly records: ReadonlyArray<GroupRecord>; readonly errorCodes: ReadonlyArray<ErrorCode> } => {
  const records: Array<GroupRecord> = []
  const expireTimestamp = command.retentionTimeMs < 0 ? -1 : stampMs + command.retentionTimeMs
  const errorCodes = command.offsets.map((asked, index) => {
    const { topic, partition, topicId, offset, leaderEpoch, metadata } = asked
    const rejected = check(asked, index)
    if (rejected !== ErrorCode.NONE) return rejected
    if (isLongerThan(metadata, config.offsetMetadataBytesMax)) return ErrorCode.OFFSET_METADATA_TOO_LARGE
    const value = { offset, leaderEpoch, metadata, commitTimestamp: stampMs, expireTimestamp, topicId }
    const record = { _tag: "Offset", groupId: command.groupId, topic, partition, value } as const
    records.push(command.producer === undefined ? record : { ...record, producer: command.producer })
    return ErrorCode.NONE
  })
  return { records, errorCodes }
}

/**
 * Although the config name says bytes, Kafka counts the characters of a Java string. These are UTF-16 code units, as in
 * JavaScript.
 */
const isLongerThan = (metadata: string, max: number): boolean => metadata.length > max
