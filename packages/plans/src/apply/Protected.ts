/** What pruning never removes: the topics that programs create for themselves, and the caller's own access. It is pure. */

import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import { isDeadLetterTopic } from "@chronik-effect/core/metadata/WantedReplicas.ts"
import { DEAD_LETTER_PREFIX, roleOf } from "@chronik-effect/core/model/TopicRoles.ts"
import {
  type Acl,
  CLUSTER_NAME,
  cliNameOf,
  Operation,
  Permission,
  ResourceType,
  WILDCARD
} from "@chronik-effect/core/security/Acl.ts"
import { Authorizer } from "@chronik-effect/core/security/Authorizer.ts"
import { userPrincipal } from "@chronik-effect/core/security/Principal.ts"
import type { KeptReason, LostPermission } from "./Reasons.ts"
import type { Caller, Declared, Present, PresentTopic } from "./State.ts"

/** The configs that a mirror, a restore or a reassignment sets while it runs. */
export const SYSTEM_CONFIG = /^import\.source$|\.throttled\.replicas$/

/** Whether the broker, the schema registry, the mirror or the job queue owns the topic. */
export const isSystemTopic = (name: string): boolean => name.startsWith("__") || roleOf(name) !== undefined

/** The usual names of the state of Kafka Streams, Kafka Connect, MirrorMaker, Debezium and similar tools. */
const TOOL_TOPICS = [
  /^_|-(changelog|repartition)$|\.internal$/,
  /-subscription-(registration|response)(-\d+)?-topic$/i,
  /(connect|mirrormaker2)(-cluster)?[-_.](configs?|offsets?|status(es)?)$/,
  /^(schema-changes|schema-?history|dbhistory)\./
]

/** Returns the reason why neither the topic nor its configs are pruned. */
export function topicProtection(name: string, { configs }: PresentTopic): KeptReason | undefined {
  if (isSystemTopic(name) || TOOL_TOPICS.some((pattern) => pattern.test(name))) return { _tag: "internal-name" }
  if (typeof configs === "string") return { _tag: "configs-unreadable" }
  if (configs.get(IMPORT_SOURCE)) return { _tag: "importing" }
  return name.startsWith(DEAD_LETTER_PREFIX) || isDeadLetterTopic({ configs })
    ? { _tag: "dead-letter-topic" }
    : undefined
}

const { ALL, ALTER, CLUSTER_ACTION, DESCRIBE, DESCRIBE_CONFIGS } = Operation

/**
 * Returns the principals of the caller and of the brokers. Only a broker knows the user of a token or a certificate, so
 * without a `caller`, every principal that may change ACLs counts.
 */
export function protectedPrincipals({ acls = [] }: Present, caller: Caller | undefined): ReadonlySet<string> {
  const operations: ReadonlyArray<number> = caller === undefined ? [CLUSTER_ACTION, ALTER, ALL] : [CLUSTER_ACTION]
  const grants = acls.filter(
    (acl) =>
      acl.resourceType === ResourceType.CLUSTER &&
      acl.permission === Permission.ALLOW &&
      operations.includes(acl.operation)
  )
  return new Set([...grants.map(({ principal }) => principal), ...(caller ? [`User:${caller.user}`] : [])])
}

/** Returns a permission that the caller needs for the next run, and would lose if the cluster had the ACLs `after`. */
export function lostPermission(
  declared: Declared,
  present: Present,
  after: ReadonlyArray<Acl>,
  caller: Caller | undefined
): LostPermission | undefined {
  if (caller === undefined) return undefined
  // The caller does not know the address that the broker sees.
  const authorizerOf = (acls: ReadonlyArray<Acl>) =>
    new Authorizer(
      present.authorizer ?? { superUsers: new Set(), allowUnlisted: false },
      acls.map((acl) => (acl.permission === Permission.ALLOW ? { ...acl, host: WILDCARD } : acl))
    )
  const [old, next] = [authorizerOf(present.acls ?? []), authorizerOf(after)]
  const requester = { principal: userPrincipal(caller.user), host: "" }
  const lost = (type: ResourceType, name: string, needed: ReadonlyArray<Operation>) =>
    needed
      .filter((one) => old.authorize(requester, one, type, name) && !next.authorize(requester, one, type, name))
      .map((one) => ({
        operation: cliNameOf(Operation, one),
        resourceType: cliNameOf(ResourceType, type),
        resourceName: name
      }))
  return [
    ...lost(ResourceType.CLUSTER, CLUSTER_NAME, [ALTER, DESCRIBE, ...(declared.quotas ? [DESCRIBE_CONFIGS] : [])]),
    ...[...(declared.topics?.keys() ?? [])].flatMap((name) =>
      lost(ResourceType.TOPIC, name, [DESCRIBE, DESCRIBE_CONFIGS])
    )
  ][0]
}
