/** The plan for resetting the offsets of a group. */

import { lookUpGroup, type TopicPartition } from "@chronik-effect/client/admin/GroupAdmin.ts"
import {
  type GroupRef,
  planReset,
  type ResetTarget,
  resolveGroup,
  storeOffsets
} from "@chronik-effect/client/admin/GroupPositions.ts"
import { findTopics, timestampOf } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "@chronik-effect/client/connection/KafkaClient.ts"
import { skipRecords } from "@chronik-effect/client/consume/SkipRecords.ts"
import { withoutRetryTopics } from "@chronik-effect/client/jobs/GroupTopics.ts"
import type { Finding } from "@chronik-effect/core/model/Reason.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import { identity } from "effect/Function"
import { requireWhole } from "../engine/Lists.ts"
import { keyOf, logsOf, placesOf, requirePartitions, type Span } from "../engine/Logs.ts"
import {
  type ChangeOf,
  counted,
  idFact,
  type Kind,
  type Look,
  noticesFrom,
  type PlanEffect,
  sumOf,
  warningsFrom
} from "../engine/Plan.ts"
import { upTo } from "../engine/Wording.ts"
import { copiedOffsets } from "./CopiedOffsets.ts"
import { type GroupState, lookAtGroup, offsetsFact } from "./GroupState.ts"
import { GROUP_SENTENCES, type GroupReason, membersReason, moverReason } from "./GroupWarnings.ts"
import { lookAtReleases } from "./ReleasedRecords.ts"

type Change = ChangeOf<"resetGroup">

/** In milliseconds, such a time is before 1974. In seconds, it is after 1973. */
const SECONDS = { min: 1e8, max: 1e11 }
const CLOCK_SKEW_MS = 60_000

export interface Move extends TopicPartition {
  readonly from: number | null
  readonly to: number
  /** The number of records that the move skips, if they were counted. */
  readonly skipped?: number
}

interface Moves {
  readonly ref: GroupRef
  readonly moves: ReadonlyArray<Move>
  readonly target: ResetTarget
  /** The findings about the group whose offsets are copied. */
  readonly sourceFindings: ReadonlyArray<Finding>
}

const isExact = (to: Change["to"]) => typeof to === "object" && "offsets" in to
const isCopy = (to: Change["to"]) => typeof to === "object" && "copyFrom" in to

function targetOf(to: Exclude<Change["to"], { readonly copyFrom: string }>): ResetTarget {
  if (typeof to === "string") return { _tag: to === "earliest" ? "Earliest" : "Latest" }
  if ("offsets" in to) {
    const offsets = new Map(to.offsets.map((one) => [keyOf(one), one.offset]))
    return { _tag: "Each", offsetOf: (place) => offsets.get(keyOf(place))! }
  }
  if ("offset" in to) return { _tag: "Offset", offset: to.offset }
  if ("skip" in to) return { _tag: "Shift", by: 0 }
  return "shift" in to ? { _tag: "Shift", by: to.shift } : { _tag: "Time", timestampMs: timestampOf(to.timeMs) }
}

/** Returns the moves of a reset. Each stays within its log, also if retention has passed the offset of a plan. */
export const movesOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  { group, to, topics, share = false }: Omit<Change, "call">
): Effect.fn.Return<Moves, ClientError> {
  if (topics?.length === 0 || topics?.some(({ partitions }) => partitions?.length === 0))
    return yield* clientError(
      "unsupported",
      'A list of "topics" or "partitions" is empty. To reset all of them, leave out the list.'
    )
  if (isExact(to) && topics)
    return yield* clientError("unsupported", '"to.offsets" names its partitions. Leave out "topics".')
  const source = isCopy(to) ? yield* copiedOffsets(client, to.copyFrom, topics) : { to, findings: [] }
  const exact = isExact(source.to) ? source.to.offsets : undefined
  const scopes = exact
    ? Array.from(
        Map.groupBy(exact, ({ topic }) => topic),
        ([name, all]) => ({ name, partitions: all.map(({ partition }) => partition) })
      )
    : (topics ?? []).map(({ topic: name, partitions = [] }) => ({ name, partitions }))
  const partial = scopes.filter(({ partitions }) => partitions.length > 0)
  const metadata = yield* findTopics(
    client,
    partial.map(({ name }) => name)
  )
  for (const { name, partitions } of partial) yield* requirePartitions(metadata.get(name)!, partitions)
  const ref = yield* resolveGroup(client, group, share)
  const target = targetOf(source.to)
  const resets = exact?.length === 0 ? [] : yield* planReset(client, ref, scopes, target, withoutRetryTopics)
  const moves = resets.map(
    ({ topic, partition, from = null, offset }): Move => ({ topic, partition, from, to: offset })
  )
  const skip = typeof to === "object" && "skip" in to ? to.skip : 0
  const starts = moves.map(({ topic, partition, to: from }) => ({ topic, partition, from }))
  const skipped = skip ? yield* skipRecords(client, starts, skip) : []
  return { ref, target, sourceFindings: source.findings, moves: moves.map((move, at) => ({ ...move, ...skipped[at] })) }
})

/** Only the offsets within the log have records to skip or repeat. Without `log`, their number is unknown. */
function effectOf(group: string, { skipped, ...move }: Move, log: Span | undefined): PlanEffect {
  const { from, to } = move
  const first = from === null || from === to ? to : log && Math.min(log.end, Math.max(log.start, from))
  const count = skipped ?? (first === undefined ? undefined : Math.abs(to - first))
  const records = skipped === undefined ? upTo(count ?? Math.abs(to - from!), "record") : counted(skipped, "record")
  const action =
    from === null || from === to
      ? `${from === null ? "start" : "stay"} at offset ${to}`
      : `move from offset ${from} to ${to}, and ${to > from ? "skip" : "repeat"} ${records}`
  return { kind: "offsets", group, ...move, count, text: `In ${keyOf(move)}, group ${group} will ${action}.` }
}

const isMoving = ({ from, to }: Move): boolean => from !== null && from !== to

function targetFindings(
  { group, to, topics }: Change,
  { moves, target, nowMs }: Seen,
  logOf: ReadonlyMap<string, Span>
): ReadonlyArray<Finding> {
  const moved = [...new Set(moves.filter(isMoving).map(({ topic }) => topic))]
  const where = (applies: (move: Move) => boolean): ReadonlyArray<TopicPartition> =>
    moves.filter(applies).map(({ topic, partition }) => ({ topic, partition }))
  const partitions = where((move) =>
    target._tag === "Each" ? target.offsetOf(move) !== move.to : target._tag === "Offset" && target.offset !== move.to
  )
  const limited = where(({ from, to }) => target._tag === "Shift" && from !== null && from + target.by !== to)
  const uncommitted = where(({ from }) => target._tag === "Shift" && from === null)
  const cut = where((move) => target._tag === "Time" && move.to > 0 && move.to === logOf.get(keyOf(move))?.start)
  const timeMs = target._tag === "Time" ? target.timestampMs : 0
  // An offset or a number of records is seldom meant for several topics, unlike a time or an end of the log.
  const isCounted = target._tag === "Offset" || target._tag === "Shift"
  return [
    ...(isCounted ? warningsFrom : noticesFrom)(GROUP_SENTENCES, [
      topics === undefined && !isExact(to) && moved.length > 1 && { _tag: "all-topics-reset", group, topics: moved }
    ]),
    ...noticesFrom(GROUP_SENTENCES, [
      limited.length > 0 && { _tag: "shift-limited", group, partitions: limited },
      uncommitted.length > 0 && { _tag: "shift-without-offset", group, partitions: uncommitted },
      cut.length > 0 && { _tag: "time-before-log", group, partitions: cut }
    ]),
    ...warningsFrom(GROUP_SENTENCES, [
      partitions.length > 0 && { _tag: "offset-outside-log", group, partitions },
      timeMs > SECONDS.min && timeMs < SECONDS.max && { _tag: "time-before-1974", group, timeMs },
      timeMs > nowMs + CLOCK_SKEW_MS && { _tag: "time-in-future", group, timeMs }
    ])
  ]
}

/** These records are gone already, and a reset is the remedy for such a group, so they do not stop it. */
function lossReasons(
  group: string,
  moves: ReadonlyArray<Move>,
  logOf: ReadonlyMap<string, Span>
): ReadonlyArray<GroupReason> {
  const deletedOf = (move: Move): number => (logOf.get(keyOf(move))?.start ?? 0) - (move.from ?? 0)
  const losing = moves.filter((move) => deletedOf(move) > 0)
  return Array.from(
    Map.groupBy(losing, ({ topic }) => topic),
    ([topic, own]) => ({
      _tag: "unread-records-deleted",
      group,
      topic,
      partitions: own.map(({ partition }) => partition),
      records: sumOf(own, deletedOf)
    })
  )
}

/** Without a topic, a reset covers only the partitions in which the group has an offset. */
const followsOffsets = ({ topics, to }: Change): boolean => topics === undefined && !isExact(to) && !isCopy(to)

/** Returns the other partitions of the reset's topics, unless they are known to be empty. */
const lookAtLeftOut = Effect.fnUntraced(function* (
  client: KafkaClient,
  topics: ReadonlyArray<TopicMetadata>,
  { ref, moves }: Moves,
  look: Look
): Effect.fn.Return<ReadonlyArray<TopicPartition>> {
  const covered = new Set(moves.map(keyOf))
  const others = topics.flatMap(placesOf).filter((place) => !covered.has(keyOf(place)))
  const logs = others.length === 0 ? [] : yield* look({ _tag: "lag", group: ref.groupId }, logsOf(client, others))
  return others.filter((_, at) => logs === undefined || logs[at]!.start < logs[at]!.end)
})

interface Seen extends Moves {
  readonly leftOut: ReadonlyArray<TopicPartition>
  readonly state: GroupState
  readonly nowMs: number
  /** The logs in which an offset moves, or is found by its time. */
  readonly logs: ReadonlyArray<Span> | undefined
  readonly released: ReadonlyArray<PlanEffect>
  readonly ids: ReadonlyArray<readonly [topic: string, id: string]>
}

export const resetGroup: Kind<Change, Seen, ReadonlyArray<Move>> = {
  observe: Effect.fnUntraced(function* (client, change, look) {
    const planned = yield* movesOf(client, change)
    const { ref, moves } = planned
    if (change.topics === undefined && !isExact(change.to))
      yield* look(
        { _tag: "other-offsets", group: isCopy(change.to) ? change.to.copyFrom : change.group },
        requireWhole(client, "topics")
      )
    const { topics } = yield* client.retry(() => client.metadata([...new Set(moves.map(({ topic }) => topic))]))
    const ids = topics.map(({ name, topicId }) => [name ?? "", topicId] as const)
    const nowMs = yield* Clock.currentTimeMillis
    const state = yield* lookAtGroup(client, change.group, look)
    const checked = moves.filter((move) => isMoving(move) || (planned.target._tag === "Time" && move.to > 0))
    const logs = yield* look({ _tag: "lag", group: change.group }, logsOf(client, checked))
    const ahead = moves.flatMap(({ from, ...move }) => (from !== null && move.to > from ? { ...move, from } : []))
    const released = yield* lookAtReleases(client, ref.isShare ? ahead : [], look)
    const leftOut = followsOffsets(change) ? yield* lookAtLeftOut(client, topics, planned, look) : []
    return { ...planned, leftOut, ids, nowMs, state, logs, released }
  }),
  decide: (seen, change) => {
    const { ref, moves, ids, state, logs, released } = seen
    const { call, group } = change
    const offsets = moves.map(({ topic, partition, to }) => ({ topic, partition, offset: to }))
    const logOf = new Map(logs?.map((log) => [keyOf(log), log]))
    return {
      change: { call, group, to: { offsets }, share: ref.isShare },
      effects: [...moves.map((move) => effectOf(group, move, logOf.get(keyOf(move)))), ...released],
      warnings: [
        ...noticesFrom(GROUP_SENTENCES, [
          state.type === "none" && moves.length > 0 && { _tag: "group-created", group },
          followsOffsets(change) && moves.length === 0 && { _tag: "no-offsets-to-reset", group },
          seen.leftOut.length > 0 && { _tag: "partitions-left-out", group, partitions: seen.leftOut }
        ]),
        ...warningsFrom(GROUP_SENTENCES, [membersReason(group, state), moverReason(group)]),
        ...seen.sourceFindings,
        ...targetFindings(change, seen, logOf),
        ...noticesFrom(GROUP_SENTENCES, [
          ...lossReasons(group, moves.filter(isMoving), logOf),
          !!state.waiting && { _tag: "jobs-outlive-reset", group, jobs: state.waiting }
        ])
      ],
      basis: {
        ...Object.fromEntries(ids.flatMap(([topic, id]) => Object.entries(idFact(topic, id)))),
        [`the type of group ${group}`]: ref.isShare ? "share" : "consumer",
        ...offsetsFact(group, moves)
      }
    }
  },
  rehearsal: identity,
  perform: Effect.fnUntraced(function* (client, change) {
    const { ref, moves } = yield* movesOf(client, change)
    if (moves.length === 0) return moves
    // The broker would return UNKNOWN_MEMBER_ID, which does not tell the user what to do.
    const members = (yield* lookUpGroup(client, change.group))?.members.length ?? 0
    if (members > 0) {
      const reason = `it has ${counted(members, "active member")}. Stop its consumers first.`
      return yield* clientError("unsupported", `Cannot reset the offsets of group "${change.group}": ${reason}`)
    }
    yield* storeOffsets(
      client,
      ref,
      moves.map(({ topic, partition, to }) => ({ topic, partition, offset: to }))
    )
    return moves
  })
}
