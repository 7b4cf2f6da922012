/** Checks that the ACLs protect the copies of jobs as they protect the originals. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { type Finding, findingOf, type Sentences } from "@chronik-effect/core/model/Reason.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { type Acl, EVERY_ACL, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { onCluster } from "@chronik-effect/core/security/Denial.ts"
import { command } from "@chronik-effect/core/text/Command.ts"
import * as Effect from "effect/Effect"
import { authorizerOptions, listAcls } from "../admin/AclAdmin.ts"
import { askingFirst } from "../admin/AskingFirst.ts"
import { listReadableGroups } from "../admin/GroupAdmin.ts"
import { atCoordinators, type ByGroup } from "../admin/GroupRouting.ts"
import { merging } from "../admin/MergedRequests.ts"
import { ifAllowed, ifPermitted } from "../admin/Permitted.ts"
import { type ShareOffset, shareOffsetsAt } from "../admin/ShareGroupAdmin.ts"
import { listTopics } from "../admin/TopicAdmin.ts"
import { seesWhole } from "../admin/Visibility.ts"
import type { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { isError } from "../connection/Leaders.ts"
import { RetryMsMax } from "../connection/Retry.ts"
import type { Subscription } from "./Companions.ts"
import { type Exposure, exposuresOf } from "./Exposure.ts"
import { findDeadLetterTopic } from "./GroupTopics.ts"

type ExposureReason =
  | ({ readonly _tag: "jobs-exposed" } & Exposure)
  /** Without a cause, the user lacks a permission. */
  | { readonly _tag: "job-acls-unchecked"; readonly cause?: string }

function exposureSentence({ principal, topic, copy, operation, isDenied, acl }: Exposure): string {
  const fact = `${principal} may not read the topic ${topic}, but may ${operation} copies of its jobs in ${copy}`
  const grant = '"chronik-effect acl add USER send,work,redrive --topic TOPIC --group GROUP"'
  if (acl === undefined)
    return `${fact}, which has no ACL. To protect it, give the queue's owner its tasks with ${grant}.`
  const cause = `${fact}, because of an ACL for ${acl.principal} on ${acl.pattern}.`
  if (isDenied)
    return `${cause} To deny this copy too, run "${command("chronik-effect acl add", principal, operation, { "--topic": copy, "--deny": true })}".`
  if (acl.pattern === copy)
    return `${fact}, which also has the user's own jobs. Give each team its own group and dead-letter topic.`
  const removal = command("chronik-effect acl remove", acl.principal, {
    "--topic": acl.pattern,
    "--group": acl.pattern,
    "--transactional-id": acl.pattern
  })
  return `${cause} First grant the user's own queues with ${grant}, using full names or a prefix that only this user has. Then run "${removal}".`
}

const SENTENCES: Sentences<ExposureReason> = {
  "jobs-exposed": exposureSentence,
  "job-acls-unchecked": ({ cause = "This user cannot see all ACLs, configs, topics and groups." }) =>
    `The ACLs of job queues were not checked in full. ${cause}`
}

const UNCHECKED = findingOf("unknown", SENTENCES, { _tag: "job-acls-unchecked" })

/** Omits the groups that the user may not describe. */
const subscriptionsOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  groups: ReadonlyArray<string>
): Effect.fn.Return<ReadonlyArray<Subscription>, ClientError> {
  const found = new Map<string, ReadonlyArray<Subscription>>()
  const add = Effect.fnUntraced(function* (group: string, offsets: ReadonlyArray<ShareOffset> | ClientError) {
    const topics = new Set((isError(offsets) ? yield* offsets : offsets).map(({ topic }) => topic))
    const deadLetterTopic = yield* findDeadLetterTopic(client, group, undefined)
    found.set(
      group,
      Array.from(topics, (topic) => ({ group, topic, deadLetterTopic }))
    )
  })
  const visit = (page: ByGroup<ReadonlyArray<ShareOffset>>) =>
    merging(
      Effect.forEach(page, ([group, offsets]) => ifAllowed(askingFirst(add(group, offsets)), undefined), {
        concurrency: "unbounded"
      })
    )
  yield* atCoordinators(client, groups, { call: shareOffsetsAt, visit })
  return groups.flatMap((group) => found.get(group) ?? [])
})

const check = Effect.fnUntraced(function* (
  client: KafkaClient,
  added: ReadonlyArray<Acl>
): Effect.fn.Return<ReadonlyArray<Finding>, ClientError> {
  const filter = { ...EVERY_ACL, resourceType: ResourceType.TOPIC }
  const acls = yield* ifPermitted(client, onCluster("DESCRIBE"), listAcls(client, filter, toAny()), undefined)
  if (acls?.length === 0 && added.length === 0) return []
  const options =
    acls && (yield* ifPermitted(client, onCluster("DESCRIBE_CONFIGS"), authorizerOptions(client), undefined))
  if (acls === undefined || options === undefined) return [UNCHECKED]
  const topics = (yield* listTopics(client)).map(({ name }) => name!)
  const { groups, isComplete } = yield* listReadableGroups(client, { onlyDescribable: true })
  const shareIds = groups.flatMap(({ groupId, groupType }) => (groupType.toLowerCase() === "share" ? groupId : []))
  const subscriptions = yield* subscriptionsOf(client, shareIds)
  const found = exposuresOf({ topics, subscriptions }, [...acls, ...added], options)
  const isWhole = isComplete && (yield* seesWhole(client, "topics")) && (yield* seesWhole(client, "groups"))
  return [
    ...found.map((exposure) => findingOf("warning", SENTENCES, { _tag: "jobs-exposed", ...exposure })),
    ...(isWhole ? [] : [UNCHECKED])
  ]
})

/**
 * `added` are topic ACLs that are about to be created. The check gives up early, so that it does not
 * delay the diagnosis of an outage.
 */
export const checkExposure = (
  client: KafkaClient,
  added: ReadonlyArray<Acl> = []
): Effect.Effect<ReadonlyArray<Finding>> =>
  Effect.catch(Effect.provideService(check(client, added), RetryMsMax, 1_000), ({ code, message: cause }) =>
    Effect.succeed(
      code === ErrorCode.SECURITY_DISABLED
        ? []
        : [findingOf("unknown", SENTENCES, { _tag: "job-acls-unchecked", cause })]
    )
  )
