/** The form in which the archive's status lists a condition. */
import type { ArchiveWarning } from "@chronik-effect/core/archive/Status.ts"
import type { ArchiveReason } from "@chronik-effect/core/conditions/ArchiveConditions.ts"
import { conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"

/** `kind` is the label of `chronik_archive_warnings`. Several kinds may share a code. */
export const warningOf = (kind: string, found: ArchiveReason): ArchiveWarning => {
  const { message, observation, advice, reason } = conditionOf(found)
  return { kind, message, observation, advice, reason }
}
