/** Keeps the mirror from opening a topic to every client, if the source protects it. */

import { askingFirst } from "@chronik-effect/client/admin/AskingFirst.ts"
import { describeConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ifOffered, orRefusal } from "@chronik-effect/client/connection/Refusal.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import * as Effect from "effect/Effect"
import { coveredBy } from "../../import/Coverage.ts"
import { listTopicAcls, type OpenTopics, openAmong } from "../../import/OpenTopics.ts"
import { APACHE_AUTHORIZER, deniesWrites, fenceGrants, OPEN } from "../fence/Fence.ts"
import { type Review, reviewing } from "../state/Entries.ts"
import type { Follower, Mirror, Topics } from "../state/Mirror.ts"
import { isPortable, topicNames } from "./Acls.ts"

/** Returns whether a topic without ACLs is open, if that is known. Apache Kafka lists the config only if it is set. */
const opensUnlisted = Effect.fnUntraced(function* (
  source: KafkaClient
): Effect.fn.Return<boolean | undefined, ClientError> {
  const name = String(yield* source.anyNodeId())
  const configs = (yield* ifOffered(askingFirst(describeConfigs(source, { kind: "broker", name })))) ?? []
  const values = new Map(configs.map(({ name, value }) => [name, value]))
  if (!values.has(OPEN)) return APACHE_AUTHORIZER.test(values.get("authorizer.class.name") ?? "") ? false : undefined
  const value = values.get(OPEN)
  return value ? value.toLowerCase() === "true" : undefined
})

/** Returns the open topics that the source may protect, and that copying its ACLs would leave open. */
const exposedAmong = Effect.fnUntraced(function* (
  source: KafkaClient,
  { hasAuthorizer, names }: OpenTopics,
  sourceUser: string | undefined
): Effect.fn.Return<ReadonlyArray<string>, ClientError> {
  const all = yield* orRefusal(listTopicAcls(source))
  if ("code" in all) return all.code === ErrorCode.SECURITY_DISABLED ? [] : names
  const grants = new Set(fenceGrants(all, sourceUser))
  const acls = all.filter((acl) => !grants.has(acl) && !deniesWrites(acl))
  const [covered, copied] = [coveredBy(acls, names), coveredBy(hasAuthorizer ? acls.filter(isPortable) : [], names)]
  // If both clusters have an authorizer, an operator who has opened the target has probably followed the source.
  const isOpen = (yield* opensUnlisted(source)) ?? hasAuthorizer
  return names.filter((name) => !copied.has(name) && (covered.has(name) || !isOpen))
})

const review = Effect.fnUntraced(function* (
  mirror: Mirror,
  sourceUser: string | undefined,
  topics: Topics | undefined
): Effect.fn.Return<Review, ClientError> {
  const open = yield* openAmong(mirror.target, (yield* topicNames(mirror, topics)).mirrored)
  const names = open.names.length === 0 ? [] : yield* exposedAmong(mirror.source, open, sourceUser)
  return { problems: names.length === 0 ? [] : [{ _tag: "topics-exposed", ...open, names }] }
})

/** `sourceUser` is the mirror's user in the source, if it is known. */
export const exposureFollower = (mirror: Mirror, sourceUser?: string): Follower => ({
  ...reviewing(mirror, (topics) => review(mirror, sourceUser, topics)),
  protectsRecords: true
})
