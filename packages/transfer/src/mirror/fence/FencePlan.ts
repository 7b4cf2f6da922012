/** Chooses the commands that fence the selected topics in the source, and those that undo them. It runs none of them. */

import { listAcls } from "@chronik-effect/client/admin/AclAdmin.ts"
import { askingFirst } from "@chronik-effect/client/admin/AskingFirst.ts"
import { describeConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ifOffered, orRefusal } from "@chronik-effect/client/connection/Refusal.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import {
  type Acl,
  cliNameOf,
  EVERY_ACL,
  Operation,
  PatternType,
  WILDCARD_PRINCIPAL
} from "@chronik-effect/core/security/Acl.ts"
import { type Argument, command, type Flags } from "@chronik-effect/core/text/Command.ts"
import { chunksOf } from "effect/Array"
import * as Effect from "effect/Effect"
import { coveredBy, coversAny } from "../../import/Coverage.ts"
import { describeAt } from "../../import/TopicRequests.ts"
import { naming } from "../state/Entries.ts"
import { ALL_BUT_WRITE, APACHE_AUTHORIZER, deniesWrites, fenceGrants, isMsk, OPEN } from "./Fence.ts"
import { isForTopics } from "./Revocations.ts"

/** Each list of commands must run in its order. */
export interface FencePlan {
  readonly add: ReadonlyArray<string>
  /** Undoes exactly `add`. */
  readonly lift: ReadonlyArray<string>
  /** Lifts the fences that the source already has, which may be meant to stay. */
  readonly liftExisting: ReadonlyArray<string>
  readonly notes: ReadonlyArray<string>
}

export interface SourceAccess {
  /** The mirror's user in the source, if it is known. */
  readonly user: string | undefined
  /** Builds a command of this program that connects to the source. */
  readonly command: typeof command
}

export interface FenceFacts {
  /** `isRestricted`: the mirror's user lacks a permission, so the topic is not open to everyone. */
  readonly topics: ReadonlyArray<{ readonly name: string; readonly isRestricted: boolean }>
  readonly acls: ReadonlyArray<Acl>
  /** A broker's configs. Apache Kafka lists those of its authorizer only if they are set, and hides their values. */
  readonly configs: ReadonlyMap<string, string | null>
  readonly isMsk: boolean
}

const TOPICS_PER_COMMAND = 200
const GRANTED = ALL_BUT_WRITE.map((one) => cliNameOf(Operation, one)).join()
const DENIAL: ReadonlyArray<Argument> = [WILDCARD_PRINCIPAL, "write", { "--deny": true }]

/** Returns whether a topic without ACLs is open to everyone, given that the mirror has full access to one. */
function isOpen({ configs, isMsk }: FenceFacts, user: string | undefined): boolean | undefined {
  const value = configs.get(OPEN)
  if (value) return value.trim().toLowerCase() === "true"
  // The only super users of Amazon MSK are its brokers, but a token may belong to an IAM identity.
  if (isMsk) return user === undefined ? undefined : true
  if (!APACHE_AUTHORIZER.test(configs.get("authorizer.class.name") ?? "")) return undefined
  if (!configs.has(OPEN)) return false
  return configs.has("super.users") ? undefined : true
}

export function chooseFence(facts: FenceFacts, access: SourceAccess): FencePlan {
  const { user } = access
  const topicFlags = (names: ReadonlyArray<string>): ReadonlyArray<Flags> =>
    chunksOf(new Set(names), TOPICS_PER_COMMAND).map((some) => ({ "--topic": some }))
  const additions = (acl: ReadonlyArray<Argument>, names: ReadonlyArray<string>): ReadonlyArray<string> =>
    topicFlags(names).map((topics) => access.command("acl add", ...acl, topics))
  const removals = (acl: ReadonlyArray<Argument>, names: ReadonlyArray<string>): ReadonlyArray<string> =>
    topicFlags(names).map((topics) => access.command("acl remove", ...acl, { "--host": "*" }, topics))
  const sorted = facts.topics.map(({ name }) => name).sort()
  const isSelected = (acl: Acl): boolean => coversAny(acl, sorted)
  const patternOf = (acl: Acl): string => acl.resourceName + (acl.patternType === PatternType.PREFIXED ? "*" : "")
  const acls = facts.acls.filter(isForTopics)
  const denials = acls.filter(deniesWrites).filter(isSelected)
  const open = isOpen(facts, user)
  const withAcls = coveredBy(acls, sorted)
  const bare = facts.topics.flatMap(({ name, isRestricted }) =>
    open === false || isRestricted || withAcls.has(name) ? [] : name
  )
  // In doubt, only the mirror's user gets the permissions, because it is known to have them already.
  const grantee = open ? WILDCARD_PRINCIPAL : user && `User:${user}`
  const granted = grantee ? bare : []
  const leftOut = grantee ? [] : bare
  const skipped = new Set([...coveredBy(denials, sorted), ...leftOut])
  const denied = facts.topics.flatMap(({ name }) => (skipped.has(name) ? [] : name))
  const earlier = Map.groupBy(fenceGrants(acls, user).filter(isSelected), ({ principal }) => principal)
  const superUsers = facts.configs.get("super.users")
  return {
    add: [...additions([grantee, GRANTED], granted), ...additions(DENIAL, denied)],
    lift: [...removals(DENIAL, denied), ...removals([grantee, GRANTED], granted)],
    liftExisting: [
      ...removals(DENIAL, denials.map(patternOf)),
      ...[...earlier].flatMap(([principal, own]) => removals([principal, GRANTED], own.map(patternOf)))
    ],
    notes: [
      granted.length > 0 &&
        (open
          ? `The source has ${OPEN}=true, so topics without ACLs first get ACLs that keep them readable.`
          : `The source hides ${OPEN}. On topics without ACLs, the fence therefore also stops all consumers but the mirror.`),
      ...naming(
        `The source hides ${OPEN}, so the fence leaves out these topics without ACLs`,
        leftOut,
        `If that config is true, run "${command("acl add", WILDCARD_PRINCIPAL, GRANTED, { "--topic": "NAME" })}". ` +
          `In either case, then run "${command("acl add", ...DENIAL, { "--topic": "NAME" })}".`
      ),
      `The commands need a user with alter on the cluster. They stop neither replication nor super users${superUsers ? ` (${superUsers})` : ""}.`,
      facts.isMsk && "Amazon MSK ignores ACLs for IAM identities. Deny them kafka-cluster:WriteData in IAM."
    ].filter((note) => note !== false)
  }
}

export const planFence = Effect.fnUntraced(function* (
  source: KafkaClient,
  names: ReadonlyArray<string>,
  access: SourceAccess
): Effect.fn.Return<FencePlan, ClientError> {
  const acls = yield* orRefusal(askingFirst(listAcls(source, EVERY_ACL)))
  if ("code" in acls) {
    const note =
      acls.code === ErrorCode.SECURITY_DISABLED
        ? "The source has no authorizer, so no ACL can stop its producers. Check yourself that they have stopped."
        : `The source's ACLs cannot be read, so no safe fence is known. With ${OPEN}=true, a denial alone locks out the mirror.`
    return { add: [], lift: [], liftExisting: [], notes: [note] }
  }
  const all = yield* ifOffered(
    askingFirst(describeConfigs(source, { kind: "broker", name: `${yield* source.anyNodeId()}` }))
  )
  const topics = (yield* source.at(toAny(), (at) => describeAt(at, names)))
    .map(({ name, topicAuthorizedOperations: bits }) => ({
      name: name!,
      isRestricted: bits > 0 && ALL_BUT_WRITE.some((operation) => !(bits & (1 << operation)))
    }))
    .sort((a, b) => (a.name < b.name ? -1 : 1))
  const configs = new Map(all?.map(({ name, value }) => [name, value]))
  return chooseFence({ topics, acls, configs, isMsk: yield* isMsk(source) }, access)
})
