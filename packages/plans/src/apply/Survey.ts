/**
 * Lists the extras that a run leaves. For that, it also reads what the run itself does not need, and what the caller
 * may have no permission for. So it never fails: a part that it cannot read is an unknown.
 */
import { authorizerOptions, listAcls } from "@chronik-effect/client/admin/AclAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ifOffered } from "@chronik-effect/client/connection/Refusal.ts"
import { RetryMsMax } from "@chronik-effect/client/connection/Retry.ts"
import { topicNameProblem } from "@chronik-effect/core/metadata/Decide.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Finding } from "@chronik-effect/core/model/Reason.ts"
import { EVERY_ACL, Permission, ResourceType, WILDCARD } from "@chronik-effect/core/security/Acl.ts"
import { describeAt } from "@chronik-effect/transfer/import/TopicRequests.ts"
import * as Effect from "effect/Effect"
import { type Extra, extrasOf, isPruned } from "./Extras.ts"
import { lacksAuthorizer, readLimits, readTopics, readUsers, type Target } from "./Observe.ts"
import { applyFinding } from "./Reasons.ts"
import type { Declared, Present, Prunable, Section } from "./State.ts"

export interface Survey {
  readonly extras: ReadonlyArray<Extra>
  /** The parts of the cluster that may have more extras. */
  readonly unknowns: ReadonlyArray<Finding>
}

/** A section that the run does not need must not delay it for the whole timeout. */
const RETRY_MS = 1_000

/**
 * A broker omits the topics that the caller may not describe from its list, without an error. It reports the denial
 * only for a name, so this asks about each name for which the ACLs can decide differently. The wildcard stands for
 * all other names.
 */
function hidesTopics(client: KafkaClient, { acls = [], authorizer }: Present): Effect.Effect<boolean, ClientError> {
  const grantsCanClose = authorizer === undefined || authorizer.allowUnlisted || authorizer.hidden.length > 0
  const names = acls
    .filter((acl) => acl.resourceType === ResourceType.TOPIC && (grantsCanClose || acl.permission === Permission.DENY))
    .map(({ resourceName }) => resourceName)
    .filter((name) => topicNameProblem(name) === undefined)
  return Effect.map(
    client.atAny((at) => describeAt(at, [...new Set([WILDCARD, ...names])])),
    (topics) => topics.some(({ errorCode }) => errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  )
}

/** `known` is what the review has read. */
export const survey = Effect.fnUntraced(
  function* (
    target: Target,
    declared: Declared,
    known: Present,
    prune: ReadonlySet<Prunable>
  ): Effect.fn.Return<Survey> {
    const { client, caller } = target
    const failures = new Map<Section, ClientError>()
    const read = <A>(section: Section, call: Effect.Effect<A, ClientError>): Effect.Effect<A | undefined> =>
      Effect.catch(call, (error) => Effect.sync(() => void failures.set(section, error)))
    const unlisted = readTopics(client, (name) => declared.topics?.has(name) !== true)
    const otherTopics = isPruned("topics", declared, prune) ? undefined : yield* read("topics", unlisted)
    const acls = known.acls ?? (yield* read("acls", listAcls(client, EVERY_ACL)))
    const present: Present = {
      topics: new Map([...(known.topics ?? []), ...(otherTopics ?? [])]),
      users: known.users ?? (yield* read("users", readUsers(target, {}))),
      acls,
      quotas: known.quotas ?? (yield* read("quotas", readLimits(client))),
      authorizer: known.acls ? known.authorizer : acls && (yield* read("users", ifOffered(authorizerOptions(client))))
    }
    const aclFailure = failures.get("acls")
    const isOpen = aclFailure !== undefined && lacksAuthorizer(aclFailure)
    if (isOpen) failures.delete("acls")
    // Without the ACLs, there is no way to tell which names they hide.
    const isPartial = !isOpen && (aclFailure !== undefined || (yield* read("topics", hidesTopics(client, present))))
    return {
      extras: extrasOf({ declared, present, caller }).filter(
        ({ section, kept }) => kept !== undefined || !isPruned(section, declared, prune)
      ),
      unknowns: [
        ...(isPartial ? [applyFinding("unknown", { _tag: "topics-hidden" })] : []),
        ...Array.from(failures, ([section, { reason, message }]) =>
          applyFinding("unknown", { _tag: "section-not-listed", section, cause: reason, detail: message })
        )
      ]
    }
  },
  Effect.provideService(RetryMsMax, RETRY_MS)
)
