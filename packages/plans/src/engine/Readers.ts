/** Finds the groups that read a topic, and the records that a deletion would take from them. */

import { missingLeader } from "@chronik-effect/client/admin/Coordinators.ts"
import {
  askCoordinators,
  BY_NAME_MAX,
  type CoordinatorGroups,
  type GroupListing,
  lookUpGroup,
  MANY_GROUPS_FROM,
  type TopicPartition
} from "@chronik-effect/client/admin/GroupAdmin.ts"
import { storedOffsets } from "@chronik-effect/client/admin/GroupPositions.ts"
import { seesWhole } from "@chronik-effect/client/admin/Visibility.ts"
import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Finding, Sentences } from "@chronik-effect/core/model/Reason.ts"
import { OffsetFetchApi } from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { chunksOf } from "effect/Array"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import type { Failure } from "./Checks.ts"
import { filteredList } from "./Lists.ts"
import { countOf, type Span } from "./Logs.ts"
import { type Look, listed, warningsFrom } from "./Plan.ts"
import { upTo } from "./Wording.ts"

const GROUPS_PER_REQUEST = 128
const BATCHES_AT_ONCE = { concurrency: 3 }
const GROUPS_AT_ONCE = { concurrency: 16 }

export interface Reader {
  readonly group: string
  readonly isShare: boolean
  /** Whether a member reads the topic now. */
  readonly isActive: boolean
  /** The group's offsets in the topic, by partition. */
  readonly offsets: ReadonlyMap<number, number>
}

type Offsets = ReadonlyArray<TopicPartition & { readonly offset: number }>

/** `run` fills `readers` by topic. If it fails or is interrupted, the readers that it has found remain. */
interface Survey {
  readonly readers: ReadonlyMap<string, ReadonlyArray<Reader>>
  readonly run: Effect.Effect<void, Failure>
}

const SharedSurvey = Context.Reference<Survey | undefined>("chronik/client/SharedSurvey", {
  defaultValue: () => undefined
})

/** Shortens a survey, for a caller that does not need all readers. */
export const GroupsMax: Context.Reference<number> = Context.Reference("chronik/client/GroupsMax", {
  defaultValue: () => Number.POSITIVE_INFINITY
})

/** Splits each broker's groups into batches of those with members and of those without. */
const batchesOf = (parts: ReadonlyArray<CoordinatorGroups>, wants: (groupId: string) => boolean) =>
  parts.flatMap(({ connection, groups }) => {
    const wanted = groups.filter(({ groupId }) => wants(groupId))
    return [...Map.groupBy(wanted, ({ groupState }) => groupState === "Empty")].flatMap(([isEmpty, alike]) =>
      chunksOf(alike, GROUPS_PER_REQUEST).map((batch) => ({ connection, isEmpty, batch }))
    )
  })

/** Omits the groups that need a request of their own, which follows a new coordinator or reports the error. */
const offsetsOfMany = Effect.fnUntraced(function* (
  connection: Connection,
  batch: ReadonlyArray<GroupListing>,
  wants: (topic: string) => boolean
): Effect.fn.Return<ReadonlyMap<string, Offsets>> {
  const found = new Map<string, Offsets>()
  const version = connection.versionOf(OffsetFetchApi)
  const groups = batch.flatMap(({ groupId, groupType }) => (groupType === "share" ? [] : { groupId, topics: null }))
  if (typeof version !== "number" || version < MANY_GROUPS_FROM || groups.length === 0) return found
  const request = { groups, omitsMetadata: true }
  const result = yield* Effect.result(connection.requestIn(OffsetFetchApi, Math.min(version, BY_NAME_MAX), request))
  for (const group of result._tag === "Success" ? result.success.groups : []) {
    const rows = group.topics
      .filter(({ name }) => wants(name))
      .flatMap(({ name: topic, partitions }) =>
        partitions.map(({ partitionIndex: partition, committedOffset: offset, errorCode }) => ({
          topic,
          partition,
          offset,
          errorCode
        }))
      )
    if ([group, ...rows].every(({ errorCode }) => errorCode === ErrorCode.NONE))
      found.set(
        group.groupId,
        rows.filter(({ offset }) => offset >= 0)
      )
  }
  return found
})

/** Returns one read for each batch of these consumer groups. It gives the offsets of all groups of its batch. */
export const offsetReads = Effect.fnUntraced(function* (
  client: KafkaClient,
  groupIds: ReadonlySet<string>
): Effect.fn.Return<ReadonlyArray<Effect.Effect<Offsets, ClientError>>, ClientError> {
  const batches = batchesOf(yield* askCoordinators(client, { onlyDescribable: true }), (id) => groupIds.has(id))
  const readEach = (ids: Iterable<string>, known?: ReadonlyMap<string, Offsets>) => {
    const read = (groupId: string): Effect.Effect<Offsets, ClientError> =>
      known?.has(groupId) ? Effect.succeed(known.get(groupId)!) : storedOffsets(client, { groupId, isShare: false })
    return Effect.map(Effect.forEach(ids, read, GROUPS_AT_ONCE), (all) => all.flat())
  }
  const idsOf = ({ batch }: (typeof batches)[number]): Array<string> => batch.map(({ groupId }) => groupId)
  const reads = batches.map((one) =>
    Effect.flatMap(
      offsetsOfMany(one.connection, one.batch, () => true),
      (known) => readEach(idsOf(one), known)
    )
  )
  // No broker lists a group whose coordinator is down.
  return [...reads, readEach(groupIds.difference(new Set(batches.flatMap(idsOf))))]
})

/** The groups with members come first, so that old groups cannot use up the time. */
function surveyOf(client: KafkaClient, wants: (topic: string) => boolean): Survey {
  const readers = new Map<string, Array<Reader>>()
  const add = Effect.fnUntraced(function* ({ groupId, groupType, groupState }: GroupListing, known?: Offsets) {
    yield* pace
    const isShare = groupType === "share"
    const stored = Map.groupBy(known ?? (yield* storedOffsets(client, { groupId, isShare })), ({ topic }) => topic)
    const { subscribed = [], members = [] } =
      (groupState === "Empty" ? undefined : yield* lookUpGroup(client, groupId)) ?? {}
    const active = new Set([...subscribed, ...members.flatMap((one) => one.assignment.map(({ topic }) => topic))])
    for (const topic of new Set([...active, ...stored.keys()].filter(wants))) {
      const offsets = new Map(stored.get(topic)?.map((one) => [one.partition, one.offset]))
      readers.getOrInsert(topic, []).push({ group: groupId, isShare, isActive: active.has(topic), offsets })
    }
  })
  const run = Effect.gen(function* () {
    let left = yield* GroupsMax
    if (left === 0) return
    const parts = yield* askCoordinators(client, { onlyDescribable: true })
    const batches = batchesOf(parts, () => true).sort((a, b) => Number(a.isEmpty) - Number(b.isEmpty))
    let failure = missingLeader("groups", parts)
    const note = (error: ClientError) =>
      Effect.sync(() => {
        if (error.code !== ErrorCode.GROUP_ID_NOT_FOUND) failure ??= error
      })
    const check = Effect.fnUntraced(function* ({ connection, isEmpty, batch }: (typeof batches)[number]) {
      if (left <= 0) return
      left -= batch.length
      yield* pace
      const known = yield* offsetsOfMany(connection, batch, wants)
      const open = batch.filter(({ groupId }) => !isEmpty || known.get(groupId)?.length !== 0)
      yield* Effect.forEach(open, (one) => Effect.catch(add(one, known.get(one.groupId)), note), GROUPS_AT_ONCE)
    })
    yield* Effect.forEach(batches, check, BATCHES_AT_ONCE)
    if (failure !== undefined) return yield* Effect.fail(failure)
    if (!(yield* seesWhole(client, "groups"))) return yield* Effect.fail(filteredList("groups"))
  })
  return { readers, run }
}

/** Lets many plans share one survey of the groups, which starts when the first plan needs it. */
export const withOneSurvey = <A, E>(client: KafkaClient, plans: Effect.Effect<A, E>): Effect.Effect<A, E> =>
  Effect.scopedWith(
    Effect.fnUntraced(function* (scope) {
      const { readers, run } = surveyOf(client, () => true)
      const orElse = () => Effect.fail(clientError("timeout", "The cluster did not respond in time."))
      const bounded = Effect.timeoutOrElse(run, { duration: client.timeoutMs, orElse })
      const start = Effect.uninterruptible(yield* Effect.cached(Effect.forkIn(bounded, scope)))
      return yield* Effect.provideService(plans, SharedSurvey, { readers, run: Effect.flatMap(start, Fiber.join) })
    })
  )

/** Returns the readers that it finds in time. The plan gets an unknown if there may be others. */
export const lookAtReaders = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string,
  look: Look
): Effect.fn.Return<ReadonlyArray<Reader>> {
  const { readers, run } = (yield* SharedSurvey) ?? surveyOf(client, (name) => name === topic)
  yield* look({ _tag: "readers", topic }, run)
  return readers.get(topic)?.toSorted((a, b) => (a.group < b.group ? -1 : 1)) ?? []
})

/** A group has read nothing of a partition in which it has no offset. */
export const unreadBy = ({ offsets }: Reader, spans: ReadonlyArray<Span>): number =>
  countOf(spans.map((span) => ({ ...span, start: Math.max(span.start, offsets.get(span.partition) ?? 0) })))

type UnreadReason = {
  readonly _tag: "unread-records-lost"
  readonly topic: string
  readonly groups: ReadonlyArray<{ readonly group: string; readonly records: number }>
}

const SENTENCES: Sentences<UnreadReason> = {
  "unread-records-lost": ({ topic, groups }) =>
    `These groups will lose records of ${topic} that they have not read: ` +
    `${listed(groups.map(({ group, records }) => `${group} (${upTo(records, "record")})`))}.`
}

export function unreadWarnings(readers: ReadonlyArray<Reader>, deleted: ReadonlyArray<Span>): ReadonlyArray<Finding> {
  const groups = readers
    .map((reader) => ({ group: reader.group, records: unreadBy(reader, deleted) }))
    .filter(({ records }) => records > 0)
  return warningsFrom(SENTENCES, [
    groups.length > 0 && { _tag: "unread-records-lost", topic: deleted[0]!.topic, groups }
  ])
}
