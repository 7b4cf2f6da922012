/**
 * The plan for deleting all groups whose ID has a prefix.
 *
 * It must work for 100,000 groups on a node that is short of memory. So it reads the offsets only of a few groups, and
 * it deletes in batches. It deletes only the groups that it has seen without members. The coordinator rejects a group that
 * has gained one since.
 */

import * as GroupAdmin from "@chronik-effect/client/admin/GroupAdmin.ts"
import { type GroupFacts, lagsIn, readGroups } from "@chronik-effect/client/admin/GroupReader.ts"
import type { ByGroup } from "@chronik-effect/client/admin/GroupRouting.ts"
import { lackedAmong } from "@chronik-effect/client/admin/Permitted.ts"
import { denialFor } from "@chronik-effect/client/admin/QuietCalls.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { isError } from "@chronik-effect/client/connection/Leaders.ts"
import { mayHaveRetryTopic } from "@chronik-effect/client/jobs/JobTopics.ts"
import { deleteGroupAndRetries } from "@chronik-effect/client/letters/GroupDeletion.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Sentences } from "@chronik-effect/core/model/Reason.ts"
import { onGroup } from "@chronik-effect/core/security/Denial.ts"
import * as Effect from "effect/Effect"
import { requireWhole } from "../engine/Lists.ts"
import { counted, type Kind, listed, noticesFrom, type PlanEffect, present, warningsFrom } from "../engine/Plan.ts"
import { GROUP_SENTENCES, moverReason } from "./GroupWarnings.ts"

const GROUPS_PER_REQUEST = 500
const CHECKED_GROUPS_MAX = 1_000

/** A broker before Kafka 2.6 lists no state, and decides by itself when it gets the deletion. */
const STATES_WITHOUT_MEMBERS: ReadonlyArray<string> = ["Empty", "Dead", ""]

interface PrefixChange {
  /** Never empty. */
  readonly prefix: string
  /** The plan pins the groups, in the order of their coordinators. */
  readonly groups?: ReadonlyArray<string>
  /** The share groups whose finished retries may have to go with them. They are not in `groups`. */
  readonly withRetries?: ReadonlyArray<string>
  /** A rehearsal must fail with its error, so that the plan shows it. */
  readonly isRehearsal?: true
}

interface Seen {
  readonly idle: ReadonlyArray<GroupAdmin.GroupListing>
  readonly active: ReadonlyArray<string>
  readonly topics: ReadonlyArray<string>
  readonly isComplete: boolean
  /** Whether the idle groups are known to have no unread record. */
  readonly areCaughtUp: boolean
}

interface Deletions {
  deleted: number
  /** The groups that have gained a member since the plan. */
  readonly active: Array<string>
  /** Why other groups remain, if any do. */
  error: ClientError | undefined
  readonly warnings: Array<string>
}

type PrefixReason =
  | { readonly _tag: "offsets-unchecked"; readonly groups: number }
  | { readonly _tag: "share-groups-unchecked"; readonly groups: number }

const SENTENCES: Sentences<PrefixReason> = {
  "offsets-unchecked": () =>
    "A group without members may belong to an application that is only stopped. If it starts again, it will skip or repeat records.",
  "share-groups-unchecked": ({ groups }) =>
    `This includes ${counted(groups, "share group")}. Finished retries, and expired records that stay only for these groups, will be deleted too. Waiting jobs stay stored.`
}

const isShare = ({ groupType }: GroupAdmin.GroupListing): boolean => groupType.toLowerCase() === "share"

/** A share group may have waiting jobs besides its lag. */
const areCaughtUp = Effect.fnUntraced(function* (
  client: KafkaClient,
  groups: Seen["idle"]
): Effect.fn.Return<boolean, ClientError> {
  if (groups.length > CHECKED_GROUPS_MAX || groups.some(isShare)) return false
  const lacked = yield* lackedAmong(
    client,
    groups.map(({ groupId }) => onGroup("DESCRIBE", groupId))
  )
  if (lacked[0] !== undefined) return yield* denialFor(client, lacked[0])
  let isBehind = false
  const check = Effect.fnUntraced(function* (page: ByGroup<GroupFacts>) {
    for (const found of (yield* lagsIn(client, page)).values()) {
      if (isError(found)) return yield* found
      const { positions, hasHiddenTopics } = found.progress
      isBehind ||= hasHiddenTopics || positions.some(({ lag }) => lag !== 0)
    }
  })
  yield* readGroups(client, groups, check)
  return !isBehind
})

function count(deletions: Deletions, group: string, error: ClientError | undefined): void {
  // After a lost response, the retry finds nothing to delete.
  if (error === undefined || error.code === ErrorCode.GROUP_ID_NOT_FOUND) deletions.deleted++
  else if (error.code === ErrorCode.NON_EMPTY_GROUP) deletions.active.push(group)
  else deletions.error ??= error
}

const deleteAll = Effect.fnUntraced(function* (
  client: KafkaClient,
  { groups = [], withRetries = [] }: PrefixChange,
  deletions: Deletions
): Effect.fn.Return<void, ClientError> {
  // A group that is moving can be listed by two brokers.
  const waiting = [...new Set(groups)]
  while (waiting.length > 0) {
    const batch = waiting.slice(0, GROUPS_PER_REQUEST)
    // A user who may describe the cluster lists every group, but may lack the permission to find its coordinator.
    const results = yield* Effect.catchIf(
      GroupAdmin.deleteGroups(client, batch),
      ({ code }) => code === ErrorCode.GROUP_AUTHORIZATION_FAILED,
      (error) => Effect.succeed(new Map([[batch[0]!, error]]))
    )
    waiting.splice(0, results.size)
    // The first group of a request never comes back, so the loop ends.
    for (const [group, error] of results) {
      if (error?.retriable) waiting.push(group)
      else count(deletions, group, error)
    }
  }
  for (const group of withRetries) {
    const result = yield* Effect.result(deleteGroupAndRetries(client, group))
    if (result._tag === "Failure" && result.failure.retriable) return yield* result.failure
    count(deletions, group, result._tag === "Failure" ? result.failure : undefined)
    if (result._tag === "Success" && result.success !== undefined) deletions.warnings.push(result.success)
  }
})

export const deleteGroupsByPrefix: Kind<PrefixChange, Seen, Deletions> = {
  observe: Effect.fnUntraced(function* (client, { prefix }, look) {
    assert(prefix !== "", "an empty prefix would select every group")
    const { groups, isComplete } = yield* GroupAdmin.listGroupsByCoordinator(client)
    const chosen = groups.filter(({ groupId }) => groupId.startsWith(prefix))
    const idle = chosen.filter(({ groupState }) => STATES_WITHOUT_MEMBERS.includes(groupState))
    const active = chosen.filter(({ groupState }) => !STATES_WITHOUT_MEMBERS.includes(groupState))
    const topics = idle.some(isShare) ? (yield* client.retry(() => client.metadata(null))).topics : []
    const missing = { message: GroupAdmin.GROUPS_MISSING }
    yield* look({ _tag: "groups" }, isComplete ? requireWhole(client, "group-ids") : Effect.fail(missing))
    return {
      idle,
      active: active.map(({ groupId }) => groupId).sort(),
      topics: topics.flatMap(({ name }) => name ?? []),
      isComplete,
      areCaughtUp: (yield* look({ _tag: "all-offsets" }, areCaughtUp(client, idle))) === true
    }
  }),
  decide: ({ idle, topics, areCaughtUp }, { prefix }) => {
    const mayHaveRetries = mayHaveRetryTopic(topics)
    const { groups = [], withRetries = [] } = Object.groupBy(idle, (one) =>
      isShare(one) && mayHaveRetries(one.groupId) ? "withRetries" : "groups"
    )
    const idsOf = (some: Seen["idle"]): Array<string> => some.map(({ groupId }) => groupId)
    const ids = idsOf(idle).sort()
    const shareGroups = idle.filter(isShare).length
    const text = `${counted(ids.length, "group")} will be deleted, with all offsets: ${listed(ids)}.`
    return {
      change: { prefix, groups: idsOf(groups), withRetries: idsOf(withRetries) },
      shown: { prefix },
      effects: present<PlanEffect>([ids.length > 0 && { kind: "offsets", count: ids.length, text }]),
      warnings: [
        ...warningsFrom(SENTENCES, [!areCaughtUp && { _tag: "offsets-unchecked", groups: ids.length }]),
        ...noticesFrom(SENTENCES, [shareGroups > 0 && { _tag: "share-groups-unchecked", groups: shareGroups }]),
        ...warningsFrom(GROUP_SENTENCES, [ids.map(moverReason).find(Boolean)])
      ],
      basis: {}
    }
  },
  rehearsal: (change) => ({ ...change, isRehearsal: true }),
  perform: Effect.fnUntraced(function* (client, change) {
    const deletions: Deletions = { deleted: 0, active: [], error: undefined, warnings: [] }
    yield* Effect.catch(deleteAll(client, change, deletions), (error) => Effect.sync(() => (deletions.error = error)))
    return change.isRehearsal && deletions.error !== undefined ? yield* deletions.error : deletions
  })
}
