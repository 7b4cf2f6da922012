/**
 * Chooses the group coordinator's writes that may use the reserve of a full disk (`storage/directory/Reserve`): those with
 * which an operator removes a group or its offsets, or resets a share group. A share group must be empty for that, so the
 * removal of its members counts too.
 *
 * Commits, acknowledgements and joins never count, because running clients would soon use up the reserve.
 */
import type { GroupCommand } from "@chronik-effect/core/group/model/Commands.ts"
import type { GroupRecord } from "@chronik-effect/core/group/model/GroupRecord.ts"

const OPERATOR_COMMANDS: ReadonlySet<GroupCommand["_tag"]> = new Set([
  "DeleteGroup",
  "DeleteOffsets",
  "DeleteShareOffsets",
  "AlterShareOffsets"
])

export const isEssential = (command: GroupCommand | undefined, records: ReadonlyArray<GroupRecord>): boolean =>
  (command !== undefined && OPERATOR_COMMANDS.has(command._tag)) ||
  records.some(({ _tag, value }) => _tag === "ShareMember" && value === null)
