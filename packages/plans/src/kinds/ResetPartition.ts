/**
 * The plan for resetting a partition without an intact replica. New records reuse the lost offsets, so the reset also
 * moves back the groups that would otherwise skip those records. A repair keeps all offsets, and moves no group.
 */

import { listGroups } from "@chronik-effect/client/admin/GroupAdmin.ts"
import type { StoredOffset } from "@chronik-effect/client/admin/GroupPositions.ts"
import {
  type GroupRef,
  resolveGroup,
  storedOffsets,
  storeOffsets
} from "@chronik-effect/client/admin/GroupPositions.ts"
import { type GroupFacts, type ListedGroup, readGroups } from "@chronik-effect/client/admin/GroupReader.ts"
import { lackedAmong } from "@chronik-effect/client/admin/Permitted.ts"
import { denialFor } from "@chronik-effect/client/admin/QuietCalls.ts"
import * as ResetAdmin from "@chronik-effect/client/admin/ResetAdmin.ts"
import { EARLIEST, findTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { isError } from "@chronik-effect/client/connection/Leaders.ts"
import { type Finding, messagesOf, type Sentences } from "@chronik-effect/core/model/Reason.ts"
import { onGroup } from "@chronik-effect/core/security/Denial.ts"
import { command, nameOr } from "@chronik-effect/core/text/Command.ts"
import { forEachInSlices } from "@chronik-effect/platform/runtime/Slices.ts"
import * as Effect from "effect/Effect"
import type { Failure } from "../engine/Checks.ts"
import { requireWhole } from "../engine/Lists.ts"
import { offsetsAt } from "../engine/Logs.ts"
import { type ChangeOf, fingerprint, type Kind, type Look, type PlanEffect, warningsFrom } from "../engine/Plan.ts"

type Reset = ChangeOf<"resetPartition">

interface Reader {
  readonly group: string
  readonly offset: number
  readonly isActive: boolean
}

interface Seen extends ResetAdmin.ResetOutcome {
  readonly topicId: string | undefined
  readonly readers: ReadonlyArray<Reader>
  /** Whether the offsets of all groups could be read. */
  readonly isComplete: boolean
}

export interface ResetResult {
  readonly message: string
  /** One sentence for each group that could not be moved. */
  readonly warnings: ReadonlyArray<string>
  readonly findings: ReadonlyArray<Finding>
}

export class ResetRejected extends ClientError {
  /** The cluster's explanation. */
  readonly detail: string
  constructor({ topic, partition }: Reset, detail: string) {
    super({ kind: "unsupported", code: 0, retriable: false, message: `Cannot reset ${topic}-${partition}. ${detail}` })
    this.detail = detail
  }
}

/** The fact in a plan's basis that holds the cluster's description of the loss. */
export const LOSS = "the loss"

const GROUPS_AT_ONCE = { concurrency: 16 }

const INTERNAL: ReadonlyMap<string, string> = new Map([
  ["__consumer_offsets", "The groups that are stored in this partition lose their committed offsets."],
  [
    "__transaction_state",
    'The transactional producers that are stored in this partition must restart. Their open transactions block read_committed consumers until you abort them: see "transaction find-hanging".'
  ]
])
const LOST_DISK =
  'If a lost disk returns after the reset, the partition does not use its records. "salvage" can read them.'

type Place = Pick<Reset, "topic" | "partition">

type RewindReason = Place &
  (
    | { readonly _tag: "group-not-movable"; readonly group: string }
    | { readonly _tag: "groups-not-listed" }
    | { readonly _tag: "group-not-moved"; readonly group: string; readonly error: Failure }
  )

const SENTENCES: Sentences<RewindReason> = {
  "group-not-movable": ({ group }) => `Group ${group} cannot be moved while it has members. Stop them first.`,
  "groups-not-listed": (place) =>
    `A group that is not listed may skip new records. Afterward, ${remedy(place, "GROUP")}.`,
  "group-not-moved": ({ group, error, ...place }) =>
    `Group ${group} was not moved, and may skip new records (${error.message}). Stop it, and ${remedy(place, group)}.`
}

const remedy = ({ topic, partition }: Place, group: string): string =>
  `run "${command("group reset", nameOr(group, "GROUP"), { "--topic": `${topic}:${partition}`, "--to-earliest": true, "--execute": true })}"`

const request = (
  client: KafkaClient,
  change: Reset,
  execute: boolean
): Effect.Effect<ResetAdmin.ResetOutcome, ClientError> =>
  Effect.flatMap(ResetAdmin.resetPartition(client, change.topic, change.partition, execute), (outcome) =>
    outcome.accepted ? Effect.succeed(outcome) : Effect.fail(new ResetRejected(change, outcome.message))
  )

const offsetIn = (all: ReadonlyArray<StoredOffset>, change: Reset): number =>
  all.find(({ topic, partition }) => topic === change.topic && partition === change.partition)?.offset ?? -1

const offsetOf = (client: KafkaClient, group: GroupRef, change: Reset): Effect.Effect<number, ClientError> =>
  Effect.map(storedOffsets(client, group), (all) => offsetIn(all, change))

/** Finds the groups whose offset is beyond `restart`. */
const readersOf = Effect.fnUntraced(function* (client: KafkaClient, change: Reset, restart: number, look: Look) {
  const groups = yield* look({ _tag: "groups" }, listGroups(client))
  if (groups) yield* look({ _tag: "groups" }, requireWhole(client, "group-ids"))
  const readers: Array<{ readonly group: string; readonly offset: number; readonly isActive: boolean }> = []
  let failure: ClientError | undefined
  const add = (facts: GroupFacts | ClientError): void => {
    if (isError(facts)) failure ??= facts
    else {
      const offset = offsetIn(facts.offsets, change)
      if (offset > restart)
        readers.push({ group: facts.group.groupId, offset, isActive: facts.group.members.length > 0 })
    }
  }
  const read = Effect.fnUntraced(function* (all: ReadonlyArray<ListedGroup>) {
    const lacked = yield* lackedAmong(
      client,
      all.map(({ groupId }) => onGroup("DESCRIBE", groupId))
    )
    const closed = new Set(lacked.map(({ name }) => name))
    failure = lacked[0] && denialFor(client, lacked[0])
    yield* readGroups(
      client,
      all.filter(({ groupId }) => !closed.has(groupId)),
      (page) => forEachInSlices(page.values(), add)
    )
    return failure ? yield* failure : true
  })
  const isComplete = groups !== undefined && (yield* look({ _tag: "all-offsets" }, read(groups))) === true
  return { readers: readers.toSorted((a, b) => (a.group < b.group ? -1 : 1)), isComplete }
})

const rewind = Effect.fnUntraced(function* (
  client: KafkaClient,
  change: Reset,
  restartOffset: number | undefined,
  groupId: string
) {
  const { topic, partition } = change
  const offset = restartOffset ?? (yield* offsetsAt(client, [{ topic, partition }], EARLIEST))[0]!
  const group = yield* resolveGroup(client, groupId, false)
  if ((yield* offsetOf(client, group, change)) > offset)
    yield* storeOffsets(client, group, [{ topic, partition, offset }])
})

export const resetPartition: Kind<Reset, Seen, ResetResult> = {
  observe: Effect.fnUntraced(function* (client, change, look) {
    const topicId = (yield* look({ _tag: "topic", topic: change.topic }, findTopic(client, change.topic)))?.topicId
    const outcome = yield* request(client, change, false)
    if (outcome.isRepair || INTERNAL.has(change.topic)) return { ...outcome, topicId, readers: [], isComplete: true }
    return { ...outcome, topicId, ...(yield* readersOf(client, change, outcome.restartOffset ?? 0, look)) }
  }),
  decide: ({ message, isRepair, restartOffset: to, topicId, readers, isComplete }, change) => {
    const { topic, partition } = change
    const notes = isRepair ? [] : [INTERNAL.get(topic) ?? [], LOST_DISK].flat()
    const moves = readers.map(({ group, offset: from }): PlanEffect => {
      const text = `Group ${group} will move from offset ${from} to ${to ?? "the start"}, so that it skips no new records.`
      return { kind: "offsets", topic, partition, group, from, to, text }
    })
    const groups = readers.map(({ group }) => group)
    const active = readers.filter(({ isActive }) => isActive)
    return {
      change: { ...change, execute: true, groups },
      effects: [
        { kind: "records", topic, partition, text: [`${topic}-${partition}:`, message, ...notes].join(" ") },
        ...moves
      ],
      warnings: warningsFrom(SENTENCES, [
        ...active.map(({ group }) => ({ _tag: "group-not-movable", topic, partition, group }) as const),
        !isComplete && { _tag: "groups-not-listed", topic, partition }
      ]),
      basis: {
        [`the id of topic ${topic}`]: topicId,
        [LOSS]: message,
        "the set of groups to move": isComplete ? fingerprint(groups) : undefined
      }
    }
  },
  perform: Effect.fnUntraced(function* (client, change) {
    const { message, isRepair, restartOffset } = yield* request(client, change, true)
    const { topic, partition } = change
    const failures = yield* Effect.forEach(
      isRepair ? [] : (change.groups ?? []),
      (group) =>
        Effect.match(rewind(client, change, restartOffset, group), {
          onSuccess: () => [],
          onFailure: ({ message, reason }: Failure) =>
            warningsFrom(SENTENCES, [{ _tag: "group-not-moved", topic, partition, group, error: { message, reason } }])
        }),
      GROUPS_AT_ONCE
    )
    const findings = failures.flat()
    return { message, warnings: messagesOf(findings, "warning"), findings }
  })
}
