/** The plans for deleting a topic, deleting records and adding partitions. */

import { ifAllowed } from "@chronik-effect/client/admin/Permitted.ts"
import * as Admin from "@chronik-effect/client/admin/TopicAdmin.ts"
import { brokerError, type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "@chronik-effect/client/connection/KafkaClient.ts"
import { isBehind } from "@chronik-effect/client/health/ArchiveHealth.ts"
import { archiveStatus } from "@chronik-effect/client/health/ClusterHealth.ts"
import { countWaiting, waitingIn } from "@chronik-effect/client/jobs/GroupTopics.ts"
import { retryTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { configsOf } from "@chronik-effect/client/jobs/TopicSetup.ts"
import type { ArchiveStatus } from "@chronik-effect/core/archive/Status.ts"
import { listElements } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { durationInWords } from "@chronik-effect/core/config/RetentionChange.ts"
import { forbidsDeleteRecords } from "@chronik-effect/core/config/TopicSettings.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Sentences } from "@chronik-effect/core/model/Reason.ts"
import { WAIT_PREFIX } from "@chronik-effect/core/model/TopicRoles.ts"
import { ageText } from "@chronik-effect/core/text/Units.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import { identity } from "effect/Function"
import {
  countOf,
  keyOf,
  logsOf,
  lookAtTopic,
  offsetsAt,
  placesOf,
  requirePartitions,
  type Span,
  spansBefore
} from "../engine/Logs.ts"
import {
  type ChangeOf,
  counted,
  idFact,
  type Kind,
  listed,
  noticesFrom,
  type PlanEffect,
  present,
  warningsFrom
} from "../engine/Plan.ts"
import { lookAtReaders, type Reader, unreadWarnings } from "../engine/Readers.ts"
import { upTo } from "../engine/Wording.ts"
import { roleWarnings, stateIn } from "./TopicRoles.ts"

const RECENT_MS = 600_000

type TopicReason = { readonly topic: string } & (
  | { readonly _tag: "topic-use-unknown" }
  | { readonly _tag: "active-readers"; readonly groups: ReadonlyArray<string> }
  | { readonly _tag: "recent-writes"; readonly records: number; readonly withinMs: number }
  | { readonly _tag: "topic-has-jobs"; readonly jobs: number }
  | { readonly _tag: "archive-lacks-records"; readonly lagMs: number | null }
  | { readonly _tag: "deletion-forbidden" }
  | { readonly _tag: "topic-emptied"; readonly records: number }
  | { readonly _tag: "internal-topic-grows" }
  | { readonly _tag: "keys-move"; readonly isCompacted: boolean }
)

const SENTENCES: Sentences<TopicReason> = {
  "topic-use-unknown": ({ topic }) => `It is unknown whether topic ${topic} is still in use.`,
  "active-readers": ({ topic, groups }) => `These groups are reading ${topic} now: ${listed(groups)}.`,
  "recent-writes": ({ topic, records, withinMs }) =>
    `Topic ${topic} received ${upTo(records, "record")} in the last ${durationInWords(withinMs)}.`,
  "topic-has-jobs": ({ topic, jobs }) =>
    `Topic ${topic} belongs to a queue with ${counted(jobs, "delayed or retrying job")}.`,
  "archive-lacks-records": ({ topic, lagMs }) =>
    `The archive is failing or behind, so it may lack ${lagMs === null ? "all records" : `the last ${ageText(lagMs)}`} of topic ${topic}. ` +
    'Those records could not be restored. Run "archive sync" first.',
  "deletion-forbidden": ({ topic }) =>
    `The broker will reject this change, because the cleanup.policy of ${topic} lacks "delete".`,
  "topic-emptied": ({ topic, records }) => `This change empties topic ${topic}, which has ${upTo(records, "record")}.`,
  "internal-topic-grows": ({ topic }) =>
    `The internal topic ${topic} depends on its partition count, so its records may no longer be found.`,
  "keys-move": ({ topic, isCompacted }) =>
    `Topic ${topic} has records. New records of a key can go to another partition, and be read before the older ones.` +
    (isCompacted ? " Compaction and tombstones will then no longer remove the older ones." : "")
}

interface TopicSeen {
  readonly metadata: TopicMetadata | undefined
  readonly logs: ReadonlyArray<Span> | undefined
}

interface TopicUse extends TopicSeen {
  readonly readers: ReadonlyArray<Reader>
  /** The records that are older than `RECENT_MS`. */
  readonly old: ReadonlyArray<Span> | undefined
  readonly waiting: number | undefined
  readonly archive: ArchiveStatus | undefined
}

function waitingFor(
  client: KafkaClient,
  topic: string,
  readers: ReadonlyArray<Reader>
): Effect.Effect<number, ClientError> {
  if (topic.startsWith(WAIT_PREFIX)) return Effect.map(waitingIn(client, topic), ({ count }) => count)
  const retries = readers.filter(({ isShare }) => isShare).map(({ group }) => retryTopicOf(group, topic))
  const count = countWaiting(client, [topic, ...retries])
  // Most topics are no queues, and their users may not describe the topics of one.
  return retries.length === 0 ? ifAllowed(count, 0) : count
}

export const deleteTopic: Kind<ChangeOf<"deleteTopic">, TopicUse> = {
  observe: Effect.fnUntraced(function* (client, { topic, topicId }, look) {
    const metadata = yield* lookAtTopic(client, topic, look)
    if (metadata && topicId !== undefined && topicId !== metadata.topicId)
      return yield* clientError(
        "stale",
        `Topic ${topic} was deleted and created again. Nothing was changed. Make a new plan.`
      )
    const logs = metadata && (yield* look({ _tag: "records", topic }, logsOf(client, placesOf(metadata))))
    const readers = yield* lookAtReaders(client, topic, look)
    const waiting = yield* look({ _tag: "topic-jobs", topic }, waitingFor(client, topic, readers))
    const sinceMs = Math.max(0, (yield* Clock.currentTimeMillis) - RECENT_MS)
    const filled = logs?.filter(({ start, end }) => start < end)
    const old = filled && (yield* look({ _tag: "recent-writes", topic }, spansBefore(client, filled, sinceMs)))
    const archive = filled?.length === 0 ? undefined : yield* look({ _tag: "archive" }, archiveStatus(client))
    return { metadata, logs, readers, old, waiting, archive }
  }),
  decide: ({ metadata, logs, readers, old, waiting, archive }, { call, topic, topicId = metadata?.topicId }) => {
    const count = logs && countOf(logs)
    const records = count === undefined ? "all of its records" : upTo(count, "record")
    const active = readers.filter(({ isActive }) => isActive).map(({ group }) => group)
    const recent = logs && old ? countOf(logs) - countOf(old) : 0
    const jobs = counted(waiting ?? 0, "delayed or retrying job")
    return {
      change: { call, topic, topicId },
      effects: present<PlanEffect>([
        {
          kind: "records",
          topic,
          count,
          text: `Topic ${topic} will be deleted with ${records}, and any that arrive until then.`
        },
        ...readers.map(
          ({ group, offsets: { size } }) =>
            size > 0 && {
              kind: "offsets",
              topic,
              group,
              count: size,
              text: `Group ${group} will lose its offsets in ${topic}.`
            }
        ),
        !!waiting && { kind: "jobs", topic, count: waiting, text: `${jobs} will end with the topic.` }
      ]),
      warnings: [
        ...roleWarnings(topic),
        ...warningsFrom(SENTENCES, [
          old === undefined && { _tag: "topic-use-unknown", topic },
          active.length > 0 && { _tag: "active-readers", topic, groups: active }
        ]),
        ...unreadWarnings(readers, logs ?? []),
        ...warningsFrom(SENTENCES, [
          recent > 0 && { _tag: "recent-writes", topic, records: recent, withinMs: RECENT_MS },
          !!waiting && { _tag: "topic-has-jobs", topic, jobs: waiting },
          archive !== undefined && isBehind(archive) && { _tag: "archive-lacks-records", topic, lagMs: archive.lagMs }
        ])
      ],
      deletes: count !== 0,
      basis: idFact(topic, metadata?.topicId)
    }
  },
  rehearsal: identity,
  perform: (client, { topic, topicId }) => Admin.deleteTopic(client, topic, topicId)
}

type Offsets = NonNullable<ChangeOf<"deleteRecords">["offsets"]>

function askedOffsets({ partition, offset, offsets }: ChangeOf<"deleteRecords">): Effect.Effect<Offsets, ClientError> {
  if (partition !== undefined && offsets === undefined)
    return Effect.succeed([{ partition, offset: offset ?? Admin.LATEST }])
  const isDistinct = new Set(offsets?.map((one) => one.partition)).size === offsets?.length
  if (isDistinct && partition === undefined && offset === undefined) return Effect.succeed(offsets)
  return Effect.fail(
    clientError("unsupported", 'Specify either one "partition", or "offsets" with each partition once.')
  )
}

const forbidsDeletion = (client: KafkaClient, topic: string): Effect.Effect<boolean, ClientError> =>
  Effect.map(configsOf(client, topic), (configs) => forbidsDeleteRecords((name) => configs.get(name) ?? ""))

/** Describes the deletion of the records below an offset, in a log that starts at `from`. */
export function deletionEffects(
  { topic, partition, offset: to }: Offsets[number] & { readonly topic: string },
  from: number | undefined
): ReadonlyArray<PlanEffect> {
  const count = from === undefined ? undefined : Math.max(0, to - from)
  const records = count === undefined ? "The records" : `Up to ${counted(count, "record")}`
  const text = `${records} of ${topic}-${partition} below offset ${to} will be deleted.`
  return count === 0 ? [] : [{ kind: "records", topic, partition, count, from, to, text }]
}

interface RecordsSeen extends TopicSeen {
  readonly isForbidden: boolean | undefined
  /** Whether the change leaves no record in any partition. */
  readonly empties: boolean
  readonly offsets: Offsets
  readonly readers: ReadonlyArray<Reader>
}

export const deleteRecords: Kind<ChangeOf<"deleteRecords">, RecordsSeen, { readonly startOffsets: Offsets }> = {
  observe: Effect.fnUntraced(function* (client, change, look) {
    const { topic } = change
    const asked = (yield* askedOffsets(change)).map((one) => ({ topic, ...one }))
    const metadata = yield* lookAtTopic(client, topic, look)
    if (metadata)
      yield* requirePartitions(
        metadata,
        asked.map(({ partition }) => partition)
      )
    const open = asked.filter(({ offset }) => offset === Admin.LATEST)
    const ends = new Map((yield* offsetsAt(client, open, Admin.LATEST)).map((end, at) => [open[at]!.partition, end]))
    const offsets = asked.map(({ partition, offset }) => ({ partition, offset: ends.get(partition) ?? offset }))
    const logs = yield* look({ _tag: "records", topic }, logsOf(client, asked))
    for (const [at, log] of (logs ?? []).entries()) {
      const { offset } = offsets[at]!
      if (offset >= 0 && offset <= log.end) continue
      const what = `Deleting records of ${keyOf(log)} below ${offset}`
      return yield* brokerError(ErrorCode.OFFSET_OUT_OF_RANGE, what, `Use an offset from ${log.start} to ${log.end}.`)
    }
    const isForbidden = yield* look({ _tag: "cleanup-policy", topic }, forbidsDeletion(client, topic))
    const named = new Set(asked.map(({ partition }) => partition))
    const emptiesNamed = logs?.every(({ start, end }, at) => start === end || offsets[at]!.offset === end)
    const others =
      metadata && emptiesNamed ? placesOf(metadata).filter(({ partition }) => !named.has(partition)) : undefined
    const rest = others && (yield* look({ _tag: "records", topic }, logsOf(client, others)))
    const empties = rest !== undefined && countOf(rest) === 0
    return { metadata, logs, offsets, isForbidden, empties, readers: yield* lookAtReaders(client, topic, look) }
  }),
  decide: ({ metadata, logs, offsets, isForbidden, empties, readers }, { call, topic }) => {
    const effects = offsets.flatMap((one, at) => deletionEffects({ topic, ...one }, logs?.[at]?.start))
    const deleted = (logs ?? []).map((log, at) => ({ ...log, end: offsets[at]!.offset }))
    const total = countOf(logs ?? [])
    return {
      change: { call, topic, offsets },
      effects,
      warnings: [
        ...(effects.length > 0 ? roleWarnings(topic) : []),
        ...warningsFrom(SENTENCES, [isForbidden && { _tag: "deletion-forbidden", topic }]),
        ...unreadWarnings(readers, deleted),
        ...warningsFrom(SENTENCES, [empties && total > 0 && { _tag: "topic-emptied", topic, records: total }])
      ],
      deletes: effects.length > 0,
      basis: idFact(topic, metadata?.topicId)
    }
  },
  rehearsal: identity,
  perform: Effect.fnUntraced(function* (client, change) {
    const offsets = yield* askedOffsets(change)
    const finished: Array<number> = []
    const deletion = Admin.deleteRecordsBelow(client, change.topic, offsets, (partition) => finished.push(partition))
    const starts = yield* Effect.mapError(deletion, (error) => {
      const done = listed(finished.sort((a, b) => a - b).map(String))
      return done ? error.with({ message: `${error.message} (finished partitions: ${done})` }) : error
    })
    return { startOffsets: offsets.map(({ partition }, at) => ({ partition, offset: starts[at]! })) }
  })
}

export const addPartitions: Kind<ChangeOf<"addPartitions">, TopicSeen & { readonly isCompacted: boolean }> = {
  validate: (client, { topic, partitions }) => Admin.addPartitions(client, topic, partitions, true),
  observe: Effect.fnUntraced(function* (client, { topic }, look) {
    const metadata = yield* lookAtTopic(client, topic, look)
    const logs = metadata && (yield* look({ _tag: "records", topic }, logsOf(client, placesOf(metadata))))
    const configs =
      countOf(logs ?? []) > 0 ? yield* look({ _tag: "cleanup-policy", topic }, configsOf(client, topic)) : undefined
    return { metadata, logs, isCompacted: listElements(configs?.get("cleanup.policy") ?? "").includes("compact") }
  }),
  decide: ({ metadata, logs, isCompacted }, change) => {
    const { topic, partitions: to } = change
    const from = metadata?.partitions.length
    const text = `Topic ${topic} will grow${from ? ` from ${from}` : ""} to ${counted(to, "partition")}, and cannot shrink again.`
    return {
      change,
      effects: [{ kind: "partitions", topic, from, to, text }],
      warnings: stateIn(topic)
        ? warningsFrom(SENTENCES, [{ _tag: "internal-topic-grows", topic }])
        : (isCompacted ? warningsFrom : noticesFrom)(SENTENCES, [
            countOf(logs ?? []) > 0 && { _tag: "keys-move", topic, isCompacted }
          ]),
      basis: { ...idFact(topic, metadata?.topicId), [`the partition count of ${topic}`]: from?.toString() }
    }
  },
  perform: (client, { topic, partitions }) => Admin.addPartitions(client, topic, partitions)
}
