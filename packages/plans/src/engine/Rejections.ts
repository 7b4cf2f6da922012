/** The findings for a change that the broker is certain to reject. It is pure. */
import { isForbidden } from "@chronik-effect/client/admin/Permitted.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { type Finding, findingOf, type Sentences } from "@chronik-effect/core/model/Reason.ts"
import { endSentence } from "@chronik-effect/core/text/Sentence.ts"
import { type Check, type Failure, withoutGrant } from "./Checks.ts"

type RejectionReason =
  | { readonly _tag: "change-rejected"; readonly error: Failure }
  | { readonly _tag: "not-permitted"; readonly error: Failure }

const SENTENCES: Sentences<RejectionReason> = {
  "change-rejected": ({ error }) => `This change will fail. ${endSentence(error.message)}`,
  "not-permitted": ({ error }) => `You may preview this change, but not make it. ${endSentence(error.message)}`
}

/** The warnings that say on any broker why a change will fail, and what to do first. */
const EXPLAINED: ReadonlyArray<string> = ["deletion-forbidden", "active-members"]

export const isRejection = ({ reason }: Finding): boolean =>
  reason._tag === "change-rejected" || EXPLAINED.includes(reason._tag)

/** Whether a finding says that the broker will reject the change, or that this could not be checked. */
export const mayFail = (finding: Finding): boolean =>
  isRejection(finding) ||
  finding.reason._tag === "not-permitted" ||
  (finding.reason.check as Check | undefined)?._tag === "acceptance"

export const changeRejected = (message: string): Finding =>
  findingOf("warning", SENTENCES, { _tag: "change-rejected", error: { message } })

export function rejectionFindings(error: ClientError, warnings: ReadonlyArray<Finding>): ReadonlyArray<Finding> {
  const _tag = isForbidden(error) ? "not-permitted" : "change-rejected"
  if (_tag === "change-rejected" && warnings.some(({ reason }) => EXPLAINED.includes(reason._tag))) return []
  // A user may preview a change for another user to make.
  const level = _tag === "not-permitted" ? "notice" : "warning"
  return [findingOf(level, SENTENCES, { _tag, error: { message: withoutGrant(error), reason: error.reason } })]
}
