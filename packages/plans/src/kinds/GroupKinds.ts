/** The plans for deleting a group, deleting its offsets and discarding its dead jobs. */

import * as GroupAdmin from "@chronik-effect/client/admin/GroupAdmin.ts"
import { byTopicPartition } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { resolveGroup, storedOffsets } from "@chronik-effect/client/admin/GroupPositions.ts"
import { deleteShareOffsets } from "@chronik-effect/client/admin/ShareGroupAdmin.ts"
import { findTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { brokerError, type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { redriveLogOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { scan } from "@chronik-effect/client/jobs/Pages.ts"
import { deleteGroupAndRetries, finishedRetries } from "@chronik-effect/client/letters/GroupDeletion.ts"
import { letterOf } from "@chronik-effect/client/letters/Letters.ts"
import * as Redrive from "@chronik-effect/client/letters/Redrive.ts"
import { loadMarks } from "@chronik-effect/client/letters/RedriveLog.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Finding } from "@chronik-effect/core/model/Reason.ts"
import { onTopic } from "@chronik-effect/core/security/Denial.ts"
import * as Effect from "effect/Effect"
import { identity } from "effect/Function"
import { requireWhole } from "../engine/Lists.ts"
import { countOf, keyOf, logsOf, placesOf, requirePartitions, type Span } from "../engine/Logs.ts"
import { lookAtPermissions } from "../engine/Permissions.ts"
import {
  type ChangeOf,
  counted,
  type Decision,
  idFact,
  type Kind,
  type Look,
  noticesFrom,
  type PlanEffect,
  warningsFrom
} from "../engine/Plan.ts"
import { type GroupState, lookAtGroup, offsetsFact } from "./GroupState.ts"
import { GROUP_SENTENCES, membersReason, moverReason } from "./GroupWarnings.ts"
import { lookAtReleases } from "./ReleasedRecords.ts"
import { deletionEffects } from "./TopicKinds.ts"

const SCAN_BYTES_MAX = 16 * 1024 * 1024

interface Offset extends GroupAdmin.TopicPartition {
  readonly from: number
  /** The broker reports it for a share group, which may have finished records after `from`. */
  readonly lag: number | undefined
}

interface Seen {
  readonly state: GroupState
  readonly offsets: ReadonlyArray<Offset> | undefined
  readonly logs: ReadonlyArray<Span> | undefined
  /** The records that go with the offsets of a share group. */
  readonly records: ReadonlyArray<PlanEffect>
}

const lookAtOffsets = Effect.fnUntraced(function* (
  client: KafkaClient,
  groupId: string,
  isChosen: (place: GroupAdmin.TopicPartition) => boolean,
  look: Look
): Effect.fn.Return<Seen, ClientError> {
  // A cluster that cannot be reached is an error, and no unknown.
  yield* client.retry(() => client.metadata([]))
  const state = yield* lookAtGroup(client, groupId, look)
  // Kafka has types of groups that this client can list and delete, but not describe.
  const all =
    state.type === "none" ? yield* look({ _tag: "group", group: groupId }, GroupAdmin.listGroups(client)) : undefined
  if (all?.every((one) => one.groupId !== groupId))
    return yield* brokerError(ErrorCode.GROUP_ID_NOT_FOUND, `Group ${groupId}`)
  if (state.type === undefined) return { state, offsets: undefined, logs: undefined, records: [] }
  const stored = yield* look(
    { _tag: "offsets", group: groupId },
    storedOffsets(client, { groupId, isShare: state.type === "share" })
  )
  const offsets = stored
    ?.filter(isChosen)
    .map(({ topic, partition, offset, lag }) => ({ topic, partition, from: offset, lag }))
    .sort(byTopicPartition)
  const logs = offsets && (yield* look({ _tag: "lag", group: groupId }, logsOf(client, offsets)))
  return {
    state,
    offsets,
    logs,
    records: yield* lookAtReleases(client, (state.type === "share" && offsets) || [], look)
  }
})

const unreadIn = (log: Span, { from, lag = Number.POSITIVE_INFINITY }: Offset): number =>
  Math.min(lag, countOf([{ ...log, start: Math.max(log.start, from) }]))

/** `hasMovedOn` says that the group runs without these topics, so their unread records are no sign of a mistake. */
function lossOfOffsets(
  { offsets, logs = [] }: Seen,
  group: string,
  hasMovedOn = false
): Omit<Decision<never>, "change"> {
  const unread = logs.reduce((sum, log, at) => sum + unreadIn(log, offsets![at]!), 0)
  return {
    effects: offsets?.map(({ lag: _, ...one }) => ({
      kind: "offsets",
      group,
      ...one,
      to: null,
      text: `In ${keyOf(one)}, group ${group} will lose its offset ${one.from}.`
    })) ?? [{ kind: "offsets", group, text: `Group ${group} will lose an unknown number of offsets.` }],
    warnings: [
      ...warningsFrom(GROUP_SENTENCES, [moverReason(group)]),
      ...(hasMovedOn ? noticesFrom : warningsFrom)(GROUP_SENTENCES, [
        unread > 0 && { _tag: "unread-records", group, records: unread }
      ])
    ],
    deletes: offsets?.length !== 0,
    basis: offsetsFact(group, offsets)
  }
}

export const deleteGroup: Kind<ChangeOf<"deleteGroup">, Seen, { readonly warning?: string }> = {
  observe: Effect.fnUntraced(function* (client, { group }, look) {
    const seen = yield* lookAtOffsets(client, group, () => true, look)
    yield* look({ _tag: "other-offsets", group }, requireWhole(client, "topics"))
    if (seen.state.type !== "share") return seen
    const ends = yield* look({ _tag: "group-jobs", group }, finishedRetries(client, group))
    const retries = [...(ends ?? [])].flatMap(([topic, offset]) =>
      deletionEffects({ topic, partition: 0, offset }, seen.logs?.find((log) => log.topic === topic)?.start)
    )
    return { ...seen, records: [...retries, ...seen.records] }
  }),
  decide: (seen, change) => {
    const [{ group }, { state }] = [change, seen]
    const { effects, warnings, deletes, basis } = lossOfOffsets(seen, group)
    const retries = state.type === "share" ? ", with any retries that it has finished" : ""
    return {
      change,
      effects: [
        { kind: "offsets", group, text: `Group ${group} will be deleted${retries}.` },
        ...effects,
        ...seen.records
      ],
      warnings: [
        ...warningsFrom(GROUP_SENTENCES, [membersReason(group, state)]),
        ...warnings,
        ...warningsFrom(GROUP_SENTENCES, [
          !!state.waiting && { _tag: "jobs-outlive-group", group, jobs: state.waiting }
        ])
      ],
      deletes,
      basis
    }
  },
  rehearsal: identity,
  perform: (client, { group }) =>
    Effect.map(deleteGroupAndRetries(client, group), (warning) => (warning ? { warning } : {}))
}

const scopeOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  { group, topic, partitions }: ChangeOf<"deleteOffsets">
) {
  const metadata = yield* findTopic(client, topic)
  const chosen = partitions ?? placesOf(metadata).map(({ partition }) => partition)
  yield* requirePartitions(metadata, chosen)
  const { isShare } = yield* resolveGroup(client, group, false)
  if (!isShare || partitions === undefined) return { topicId: metadata.topicId, chosen, isShare }
  const message = `The offsets of share group "${group}" can be deleted only for a whole topic. Leave out the partitions.`
  return yield* clientError("unsupported", message)
})

export const deleteOffsets: Kind<ChangeOf<"deleteOffsets">, Seen & Effect.Success<ReturnType<typeof scopeOf>>> = {
  observe: Effect.fnUntraced(function* (client, change, look) {
    const scope = yield* scopeOf(client, change)
    const chosen = new Set(scope.chosen.map((partition) => keyOf({ topic: change.topic, partition })))
    return { ...scope, ...(yield* lookAtOffsets(client, change.group, (place) => chosen.has(keyOf(place)), look)) }
  }),
  decide: (seen, change) => {
    const [{ group, topic }, { state, isShare }] = [change, seen]
    const isRead = isShare || state.subscribed.includes(topic)
    const { effects, warnings, deletes, basis } = lossOfOffsets(seen, group, state.members > 0 && !isRead)
    return {
      change: isShare ? change : { ...change, partitions: seen.chosen },
      effects: [...effects, ...seen.records],
      warnings: [...warningsFrom(GROUP_SENTENCES, [isRead && membersReason(group, state)]), ...warnings],
      deletes,
      basis: { ...idFact(topic, seen.topicId), ...basis }
    }
  },
  rehearsal: identity,
  perform: (client, change) =>
    Effect.flatMap(scopeOf(client, change), ({ chosen, isShare }) =>
      isShare
        ? deleteShareOffsets(client, change.group, change.topic)
        : GroupAdmin.deleteOffsets(client, change.group, change.topic, chosen)
    )
}

interface DeadJobs {
  readonly letters: Redrive.Letters
  readonly count: number
  readonly isComplete: boolean
  readonly denials: ReadonlyArray<Finding>
}

const requireSelection = (change: ChangeOf<"discard">): Effect.Effect<void, ClientError> =>
  Redrive.selectsOneOrAll(change)
    ? Effect.void
    : Effect.fail(clientError("unsupported", 'Specify either "id" for one dead job, or "all": true.'))

export const discard: Kind<ChangeOf<"discard">, DeadJobs, { readonly discarded: number }> = {
  observe: Effect.fnUntraced(function* (client, change, look) {
    yield* requireSelection(change)
    const letters = yield* Redrive.selectLetters(client, change.group, change)
    let count = 0
    const counting = Effect.flatMap(loadMarks(client, change.group, letters.topic), (marks) =>
      scan(
        client,
        letters.ranges.flatMap((range) => marks.remaining(range)),
        (record) => void (letterOf(letters.group, record) && count++),
        SCAN_BYTES_MAX
      )
    )
    const isComplete = (yield* look({ _tag: "dead-jobs" }, counting)) === true
    const log = redriveLogOf(change.group)
    const denials = yield* lookAtPermissions(client, [onTopic("READ", log), onTopic("WRITE", log)], look)
    return { letters, count, isComplete, denials }
  }),
  decide: ({ letters: { topic, topicId, endOffsets }, count, isComplete, denials }, change) => {
    const { group } = change
    const jobs = `${isComplete ? "" : "At least "}${counted(count, "dead job")}`
    const text = `${jobs} of group ${group} will be discarded, and can then no longer be redriven. Jobs that die later stay listed.`
    return {
      change: { ...change, deadLetter: topic, endOffsets },
      effects:
        isComplete && count === 0 ? [] : [{ kind: "jobs", group, topic, count: isComplete ? count : undefined, text }],
      warnings: denials,
      basis: idFact(topic, topicId)
    }
  },
  perform: (client, change) =>
    Effect.flatMap(requireSelection(change), () => Redrive.discard(client, change.group, change))
}
