/** Routes the commands that concern a share group. */
import { ErrorCode } from "../../model/ErrorCode.ts"
import type { GroupDecisionBuilder } from "../classic/Rebalance.ts"
import { consumerHeartbeatError, type GroupCommand, type GroupResult, joinError, rejection } from "../model/Commands.ts"
import type { ShareCommand, ShareResult } from "../model/ShareCommands.ts"
import { alterOffsets, deleteOffsets } from "./Administration.ts"
import { shareHeartbeat } from "./ShareHeartbeat.ts"
import type { ShareTable } from "./ShareTable.ts"
import { claimState, readState, writeState } from "./StoredState.ts"

export const decideShare = (table: ShareTable, builder: GroupDecisionBuilder, command: ShareCommand): ShareResult => {
  builder.divisible = true
  switch (command._tag) {
    case "WriteShareState":
      return writeState(table, builder, command)
    case "ClaimShareState":
      return claimState(table, builder, command)
    case "ReadShareState":
      return readState(table, command)
    case "ShareHeartbeat":
      return shareHeartbeat(table, builder, command)
    case "AlterShareOffsets":
      return alterOffsets(table, builder, command)
    case "DeleteShareOffsets":
      return deleteOffsets(table, builder, command)
  }
}

/** Rejects a command that would create another kind of group under a share group's id. */
export const rejectOtherProtocol = (command: GroupCommand): GroupResult | undefined => {
  switch (command._tag) {
    case "Join":
      return joinError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL, "")
    case "ConsumerHeartbeat":
      return consumerHeartbeatError(ErrorCode.GROUP_ID_NOT_FOUND, `Group ${command.groupId} is not a consumer group.`)
    case "Commit":
      return rejection(command, ErrorCode.GROUP_ID_NOT_FOUND)
    default:
      return undefined
  }
}
