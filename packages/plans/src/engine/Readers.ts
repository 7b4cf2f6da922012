/** Finds the groups that read a topic, and the records that a deletion would take from them. */

import { coordinatorFindings } from "@chronik-effect/client/admin/Coordinators.ts"
import { askCoordinators } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { type GroupFacts, liveFirst, readGroups } from "@chronik-effect/client/admin/GroupReader.ts"
import { seesWhole } from "@chronik-effect/client/admin/Visibility.ts"
import { brokerError, type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { isError } from "@chronik-effect/client/connection/Leaders.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Finding, Sentences } from "@chronik-effect/core/model/Reason.ts"
import { forEachInSlices } from "@chronik-effect/platform/runtime/Slices.ts"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import type { Failure } from "./Checks.ts"
import { filteredList } from "./Lists.ts"
import { countOf, type Span } from "./Logs.ts"
import { type Look, listed, warningsFrom } from "./Plan.ts"
import { upTo } from "./Wording.ts"

export interface Reader {
  readonly group: string
  readonly isShare: boolean
  /** Whether a member reads the topic now. */
  readonly isActive: boolean
  /** The group's offsets in the topic, by partition. */
  readonly offsets: ReadonlyMap<number, number>
}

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

function surveyOf(client: KafkaClient, wants: (topic: string) => boolean): Survey {
  const readers = new Map<string, Array<Reader>>()
  const add = ({ group: { groupId: group, type, subscribed, members }, offsets: all }: GroupFacts): void => {
    const stored = Map.groupBy(all, ({ topic }) => topic)
    const active = new Set([...subscribed, ...members.flatMap((one) => one.assignment.map(({ topic }) => topic))])
    for (const topic of new Set([...active, ...stored.keys()].filter(wants))) {
      const offsets = new Map(stored.get(topic)?.map((one) => [one.partition, one.offset]))
      readers.getOrInsert(topic, []).push({ group, isShare: type === "share", isActive: active.has(topic), offsets })
    }
  }
  const run = Effect.gen(function* () {
    const groupsMax = yield* GroupsMax
    if (groupsMax === 0) return
    const parts = yield* askCoordinators(client, { onlyDescribable: true })
    const groups = liveFirst(parts.flatMap((part) => part.groups)).slice(0, groupsMax)
    let failure: ClientError | undefined
    yield* readGroups(client, groups, (page) =>
      forEachInSlices(page.values(), (facts) => {
        if (!isError(facts)) add(facts)
        else if (facts.code !== ErrorCode.GROUP_ID_NOT_FOUND) failure ??= facts
      })
    )
    const [doubt] = yield* coordinatorFindings(client, "groups", { parts })
    if (doubt !== undefined) {
      const detail = `a partition of ${doubt.reason.topic} has no leader`
      return yield* brokerError(ErrorCode.COORDINATOR_NOT_AVAILABLE, "Listing groups", detail)
    }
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
