/** The read-only view of a share group that ShareGroupDescribe returns. */
import { ErrorCode } from "../../model/ErrorCode.ts"
import type { ShareGroupDescribeResponse } from "../../protocol/messages/77_ShareGroupDescribe.ts"
import { withTopicNames } from "../consumer/ConsumerViews.ts"
import type { ShareTable } from "./ShareTable.ts"

export type ShareGroupDescription = Omit<ShareGroupDescribeResponse["groups"][number], "authorizedOperations">

const NO_GROUP = { groupState: "", groupEpoch: 0, assignmentEpoch: 0, assignorName: "", members: [] }

export const describeShareGroup = (table: ShareTable, groupId: string): ShareGroupDescription => {
  const [errorCode, errorMessage] = table.groupProblem(groupId, false) ?? [ErrorCode.NONE, null]
  const group = table.groups.get(groupId)
  if (group === undefined) return { errorCode, errorMessage, groupId, ...NO_GROUP }
  return {
    errorCode,
    errorMessage,
    groupId,
    groupState: group.state,
    groupEpoch: group.epoch,
    assignmentEpoch: group.targetEpoch,
    assignorName: "simple",
    members: Array.from(group.members, ([memberId, member]) => {
      const { memberEpoch = 0, assignedPartitions = [] } = group.assignments.get(memberId) ?? {}
      const topicPartitions = withTopicNames(assignedPartitions, table.environment.topics())
      return { memberId, memberEpoch, ...member, assignment: { topicPartitions } }
    })
  }
}
