/** Finds the cases in which `acl remove` would revoke only a part of what it names. */

import { listAcls } from "@chronik-effect/client/admin/AclAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { patternOf } from "@chronik-effect/client/jobs/Exposure.ts"
import { waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { type Finding, findingOf, type Sentences } from "@chronik-effect/core/model/Reason.ts"
import { WAIT_PREFIX } from "@chronik-effect/core/model/TopicRoles.ts"
import {
  type Acl,
  aclKey,
  EVERY_ACL,
  Operation,
  PatternType,
  Permission,
  ResourceType
} from "@chronik-effect/core/security/Acl.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { wordsOf } from "./Arguments.ts"

type RemovalReason =
  | { readonly _tag: "acls-unmatched"; readonly principal: string; readonly topic: string | undefined }
  | { readonly _tag: "copies-kept"; readonly principal: string; readonly copy: string }

const SENTENCES: Sentences<RemovalReason> = {
  "acls-unmatched": ({ principal, topic }) =>
    `${topic === undefined ? "Some ACLs of these tasks do not exist" : `No ACL for the topic ${topic} matches`}, and ${principal} keeps other ACLs. ` +
    'If the access was granted with other names, "acl list" shows what remains. Otherwise, add --if-exists.',
  "copies-kept": ({ principal, copy }) =>
    `${principal} can still read copies of these topics' jobs, such as those in ${copy}. ` +
    "To remove that too, repeat the command with the operations and tasks that were granted, such as all,send,work,redrive."
}

const reads = ({ resourceType, permission, operation }: Acl): boolean =>
  resourceType === ResourceType.TOPIC &&
  permission === Permission.ALLOW &&
  (operation === Operation.READ || operation === Operation.ALL)

/** Returns a copy of a topic that the user stops reading. Each task that reads copies reads the wait topic. */
function keptCopy(lost: ReadonlyArray<Acl>, kept: ReadonlyArray<Acl>): string | undefined {
  const patterns = new Set(kept.filter(reads).map(patternOf))
  return lost
    .filter((acl) => reads(acl) && !patterns.has(patternOf(acl)))
    .map((acl) =>
      acl.patternType === PatternType.PREFIXED ? WAIT_PREFIX + patternOf(acl) : waitTopicOf(acl.resourceName)
    )
    .find((pattern) => patterns.has(pattern))
}

/** `matches` has the ACLs of each of the command's filters. They belong to one principal. */
export const removalFindings = Effect.fnUntraced(function* (
  parsed: Parsed,
  client: KafkaClient,
  matches: ReadonlyArray<ReadonlyArray<Acl>>
): Effect.fn.Return<ReadonlyArray<Finding>, ClientError> {
  const lost = matches.flat()
  const principal = lost[0]?.principal
  if (principal === undefined) return []
  const keys = new Set(lost.map(aclKey))
  const granted = yield* listAcls(client, { ...EVERY_ACL, principal, permission: Permission.ALLOW })
  const kept = granted.filter((acl) => !keys.has(aclKey(acl)))
  const lostTopics = lost.filter(({ resourceType }) => resourceType === ResourceType.TOPIC).map(patternOf)
  // The advice of "doctor" names prefixes that a user may lack.
  const topic = parsed.flags.get("topic")?.find((name) => !name.endsWith("*") && !lostTopics.includes(name))
  const isPartial =
    topic !== undefined || (wordsOf(parsed).tasks.length > 0 && matches.some((acls) => acls.length === 0))
  const copy = keptCopy(lost, kept)
  const reasons: Array<RemovalReason> = []
  if (isPartial && kept.length > 0 && !isSet(parsed, "if-exists"))
    reasons.push({ _tag: "acls-unmatched", principal, topic })
  if (copy !== undefined) reasons.push({ _tag: "copies-kept", principal, copy })
  return reasons.map((reason) => findingOf("warning", SENTENCES, reason))
})
