/** Recognizes a fence: the ACLs with which an operator stops the source's producers (docs/internals/mirror.md). */
import { listAcls } from "@chronik-effect/client/admin/AclAdmin.ts"
import { askingFirst } from "@chronik-effect/client/admin/AskingFirst.ts"
import { describeConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { topicUnlessHidden } from "@chronik-effect/client/admin/QuietCalls.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ifOffered } from "@chronik-effect/client/connection/Refusal.ts"
import {
  type Acl,
  EVERY_ACL,
  Operation,
  operationsOf,
  Permission,
  ResourceType,
  WILDCARD,
  WILDCARD_PRINCIPAL
} from "@chronik-effect/core/security/Acl.ts"
import * as Effect from "effect/Effect"
import { coveredBy } from "../../import/Coverage.ts"
import { isForTopics, isWide } from "./Revocations.ts"

export interface Fences {
  /** The topics on which the source denies `write` to all users. */
  readonly topics: ReadonlySet<string>
  /** False only if the source is known to have none. */
  readonly mayHaveSuperUsers: boolean
}

export const OPEN = "allow.everyone.if.no.acl.found"
export const APACHE_AUTHORIZER = /^(org\.apache\.)?kafka\..*\.(Standard|Acl|SimpleAcl)Authorizer$/
const CONFIGS_MS_MAX = 5_000

/** What a fence allows on a topic that had no ACL. */
export const ALL_BUT_WRITE: ReadonlyArray<Operation> = operationsOf(ResourceType.TOPIC).filter(
  (one) => one !== Operation.WRITE
)

export const deniesWrites = (acl: Acl): boolean =>
  acl.permission === Permission.DENY &&
  isForTopics(acl) &&
  acl.operation === Operation.WRITE &&
  acl.principal === WILDCARD_PRINCIPAL &&
  acl.host === WILDCARD

/**
 * Returns the ACLs that keep a fenced topic readable for everyone, or for the mirror's `user` in the source. They are
 * recognized without the denial, which is added after them.
 */
export function fenceGrants<A extends Acl>(acls: ReadonlyArray<A>, user: string = WILDCARD): ReadonlyArray<A> {
  const others = acls.filter((acl) => isForTopics(acl) && !deniesWrites(acl))
  const byName = Map.groupBy(others, ({ resourceName }) => resourceName)
  const underWide = coveredBy(others.filter(isWide), [...byName.keys()].sort())
  return [...byName].flatMap(([name, own]) => {
    if (![WILDCARD_PRINCIPAL, `User:${user}`].includes(own[0]!.principal)) return []
    const isGranted = (operation: Operation): boolean =>
      own.some(
        (acl) =>
          acl.operation === operation &&
          acl.permission === Permission.ALLOW &&
          acl.host === WILDCARD &&
          acl.principal === own[0]!.principal
      )
    return own.length === ALL_BUT_WRITE.length && ALL_BUT_WRITE.every(isGranted) && !underWide.has(name) ? own : []
  })
}

/** Apache Kafka lists `super.users` only if it is set, and hides its value. */
export function lacksSuperUsers(configs: ReadonlyArray<{ name: string; value: string | null }>): boolean {
  const values = new Map(configs.map(({ name, value }) => [name, value]))
  if (values.has("super.users")) return values.get("super.users") === ""
  return APACHE_AUTHORIZER.test(values.get("authorizer.class.name") ?? "")
}

/** Each broker has its own list. One that does not show it may have some, which the cutover reports. */
const mayHaveSuperUsers = (source: KafkaClient): Effect.Effect<boolean> =>
  source
    .retry(() => source.metadata([]))
    .pipe(
      Effect.flatMap(({ brokers }) =>
        Effect.forEach(
          brokers,
          ({ nodeId }) => askingFirst(describeConfigs(source, { kind: "broker", name: `${nodeId}` })),
          {
            concurrency: "unbounded"
          }
        )
      ),
      Effect.timeout(CONFIGS_MS_MAX),
      Effect.match({ onSuccess: (all) => !all.every(lacksSuperUsers), onFailure: () => true })
    )

/** Returns undefined without a fence. Unreadable ACLs prove nothing. */
export const readFences = Effect.fnUntraced(function* (
  source: KafkaClient,
  topics: ReadonlyArray<{ readonly name: string }>
): Effect.fn.Return<Fences | undefined, ClientError> {
  const fences = (yield* ifOffered(
    askingFirst(listAcls(source, { ...EVERY_ACL, permission: Permission.DENY }))
  ))?.filter(deniesWrites)
  if (!fences?.length || (yield* isMsk(source))) return undefined
  const fenced = coveredBy(fences, topics.map(({ name }) => name).sort())
  return fenced.size === 0 ? undefined : { topics: fenced, mayHaveSuperUsers: yield* mayHaveSuperUsers(source) }
})

/** Amazon MSK lists ACLs, but does not apply them to IAM identities. */
export const isMsk = (source: KafkaClient): Effect.Effect<boolean, ClientError> =>
  Effect.zipWith(
    topicUnlessHidden(source, "__amazon_msk_canary"),
    source.retry(() => source.metadata([])),
    (canary, { brokers }) =>
      Boolean(canary?.partitions.length) ||
      brokers.some(({ host }) => /\.kafka[\w.-]*\.amazonaws\.com(\.cn)?$/.test(host))
  )
