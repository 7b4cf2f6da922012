/**
 * Writes the source's group offsets here. An offset is lowered or deleted only if the mirror wrote it. To know that
 * after a crash, the state gets the old and the new offset before each commit.
 */

import type { CommittedOffset, TopicPartition } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { setShareOffsets } from "@chronik-effect/client/admin/ShareGroupAdmin.ts"
import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import { isRefusal } from "@chronik-effect/client/connection/Refusal.ts"
import type { MirrorPhase } from "@chronik-effect/core/config/MirrorSource.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { CommitMirrorOffsetsApi } from "@chronik-effect/core/protocol/private/CommitMirrorOffsets.ts"
import { onCluster, onGroup, onTopic } from "@chronik-effect/core/security/Denial.ts"
import * as Effect from "effect/Effect"
import * as Schema from "effect/Schema"
import type { Mirror, MirroredTopic } from "../state/Mirror.ts"
import type { MirrorReason } from "../state/MirrorReason.ts"
import { atGroup, type Group, isShare, listAtTarget, PIPELINED, withOffsets } from "./GroupList.ts"

export type CopiedEnd = (topic: string, partition: number) => number | undefined

export interface Round {
  readonly mirror: Mirror
  readonly phase: MirrorPhase
  readonly topics: ReadonlyMap<string, MirroredTopic>
  readonly copiedEnd: CopiedEnd
  /** Whether to commit unchanged offsets too, which restarts their retention. */
  readonly renews: boolean
}

interface Write extends CommittedOffset {
  readonly old: number
}

interface Change {
  readonly here: Group
  /** The offsets here that the mirror wrote. */
  readonly own: ReadonlyArray<CommittedOffset>
  readonly writes: ReadonlyArray<Write>
  readonly problem?: MirrorReason | undefined
}

const NONE = -1
/** The `PARTITION:OFFSET` pairs that the mirror may have written for one group and topic. */
const Marks = Schema.Array(Schema.String)
const markOf = ({ partition, offset }: CommittedOffset): string => `${partition}:${offset}`
const keyOf = ({ topics }: Round, { groupId }: Group, topic: string): string =>
  `offsets/${topics.get(topic)!.targetId}/${groupId}`

export const placeOf = ({ topic, partition }: TopicPartition): string => `${topic}-${partition}`
const byPlace = (offsets: ReadonlyArray<CommittedOffset>): Map<string, CommittedOffset> =>
  new Map(offsets.map((one) => [placeOf(one), one]))
const byTopic = <A extends TopicPartition>(all: ReadonlyArray<A>): Map<string, Array<A>> =>
  Map.groupBy(all, ({ topic }) => topic)

export const cannotCopy = (group: string, detail: string): MirrorReason => ({
  _tag: "group-offsets-rejected",
  group,
  detail
})

const savedMarks = (round: Round, here: Group, topic: string): ReadonlyArray<string> | undefined =>
  round.topics.has(topic) ? round.mirror.state.get(keyOf(round, here, topic), Marks) : undefined

const ownOffsets = (round: Round, here: Group): ReadonlyArray<CommittedOffset> =>
  [...byTopic(here.offsets)].flatMap(([topic, offsets]) => {
    const marks = new Set(savedMarks(round, here, topic))
    return offsets.filter((one) => marks.has(markOf(one)))
  })

const planChange = (round: Round, source: Group, here: Group): Change => {
  const { groupId } = here
  const own = ownOffsets(round, here)
  const isCopied = ({ topic, partition }: TopicPartition): boolean =>
    round.topics.has(topic) && round.copiedEnd(topic, partition) !== undefined
  const wanted = byPlace(source.offsets.filter(isCopied))
  const current = byPlace(here.offsets.filter(isCopied))
  const error = source.error ?? (wanted.size > 0 ? here.error : undefined)
  if (error !== undefined) return { here, own, writes: [], problem: cannotCopy(groupId, error) }
  const owned = new Set(own)
  // The source's offsets expire after the consumers have moved here, and idle partitions still need theirs.
  const hadMembers = here.protocolType !== "" && !isShare(here)
  const conflict = [...current].find(
    ([place, one]) =>
      one.offset > (wanted.get(place)?.offset ?? 0) && (!owned.has(one) || (hadMembers && !wanted.has(place)))
  )
  const writes: Array<Write> = []
  for (const [place, { topic, partition }] of new Map([...current, ...wanted])) {
    const { offset: committed = NONE, metadata = "" } = wanted.get(place) ?? {}
    const now = current.get(place)
    const old = now?.offset ?? NONE
    const offset = Math.min(committed, round.copiedEnd(topic, partition)!)
    const mayLower =
      conflict === undefined && (owned.has(now!) || round.phase === "cutover") && !(hadMembers && offset === NONE)
    if (offset < old ? mayLower : offset > old || metadata !== now?.metadata || round.renews)
      writes.push({ topic, partition, offset, metadata, old })
  }
  if (conflict === undefined) return { here, own, writes }
  const { topic } = conflict[1]
  const problem: MirrorReason = {
    _tag: "group-ahead",
    group: groupId,
    topic,
    hasOnlyCopies: here.offsets.every(isCopied)
  }
  return { here, own, writes, problem }
}

const commit = Effect.fnUntraced(function* (
  { mirror, phase, copiedEnd }: Round,
  { here: { groupId }, writes }: Change,
  connection: Connection
): Effect.fn.Return<void, ClientError> {
  const response = yield* connection.request(CommitMirrorOffsetsApi, {
    groupId,
    phase,
    sourceClusterId: mirror.clusterId,
    topics: Array.from(byTopic(writes), ([name, partitions]) => ({
      name,
      partitions: partitions.map(({ partition, offset, metadata, old }) => ({
        partitionIndex: partition,
        offset,
        expectedOffset: old,
        metadata
      }))
    }))
  })
  // Consumers that wait here at the end, where the source's have stopped, can neither skip nor repeat a record.
  const finished = byPlace(
    writes.filter((one) => one.old === one.offset && one.old === copiedEnd(one.topic, one.partition))
  )
  for (const { name: topic, partitions } of response.topics) {
    for (const { partitionIndex: partition, errorCode } of partitions) {
      // If the offset has changed here, the next round decides again.
      if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.STALE_MEMBER_EPOCH) continue
      if (errorCode === ErrorCode.INVALID_TOPIC_EXCEPTION && phase === "mirror") continue
      const isInUse = errorCode === ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC
      if (isInUse && finished.has(placeOf({ topic, partition }))) continue
      const detail = isInUse ? "the group's consumers already run here, and must stop first" : undefined
      const needs = [onCluster("ALTER"), onGroup("READ", groupId), onTopic("READ", topic)]
      return yield* brokerError(errorCode, `Committing them for topic ${topic}`, detail, needs)
    }
  }
})

/** Returns the problem, if the offsets are rejected. */
const write = (round: Round, change: Change): Effect.Effect<MirrorReason | undefined, ClientError> =>
  (isShare(change.here)
    ? setShareOffsets(round.mirror.target, change.here.groupId, change.writes)
    : atGroup(round.mirror.target, change.here, (connection) => commit(round, change, connection))
  ).pipe(
    Effect.as(undefined),
    Effect.catchIf(isRefusal, ({ message }) => Effect.succeed(cannotCopy(change.here.groupId, message)))
  )

const marksOf = (round: Round, { here, own, writes }: Change): Array<[string, Array<string> | undefined]> =>
  Array.from(byTopic([...own, ...writes]), ([topic, offsets]) => {
    const marks = [...new Set(offsets.filter(({ offset }) => offset !== NONE).map(markOf))]
    return [keyOf(round, here, topic), marks.length > 0 ? marks : undefined]
  })

/** Compares both sides once, and writes the differences. `changed` has the groups whose offsets differed. */
export const copyOffsets = Effect.fnUntraced(function* (
  round: Round,
  listed: ReadonlyArray<Group>,
  isListComplete: boolean = true
): Effect.fn.Return<{ changed: ReadonlyArray<string>; problems: ReadonlyArray<MirrorReason> }, ClientError> {
  const { source, target, state, wantsGroup } = round.mirror
  const ids = new Set(listed.map(({ groupId }) => groupId))
  const local = (yield* listAtTarget(target)).filter(
    (one) => wantsGroup(one.groupId) && (!isShare(one) || ids.has(one.groupId))
  )
  const groups = new Map((yield* withOffsets(target, local)).map((group) => [group.groupId, group]))
  yield* state.refresh
  // Only its coordinator can confirm that a group is deleted.
  const missing = [...groups.values()].filter(
    (here) =>
      isListComplete &&
      !ids.has(here.groupId) &&
      [...byTopic(here.offsets).keys()].some((topic) => savedMarks(round, here, topic))
  )
  const unlisted = yield* withOffsets(
    source,
    missing.map(({ connection: _, ...group }) => group)
  )
  const changes = [...listed, ...unlisted].map((group) => {
    const { groupId } = group
    const empty: Group = {
      groupId,
      protocolType: isShare(group) ? "share" : "",
      groupState: "",
      groupType: "",
      offsets: []
    }
    const here = groups.get(groupId) ?? empty
    const error = "A group of another type has its id here"
    return planChange(round, group, isShare(here) === isShare(group) ? here : { ...empty, error })
  })
  yield* state.set(changes.flatMap((change) => marksOf(round, change)))
  const due = changes.filter(({ writes }) => writes.length > 0)
  const rejections = yield* Effect.forEach(due, (change) => write(round, change), PIPELINED)
  // Forget a lowered offset at once, because a consumer here may reach it again.
  const lowered = due.filter(({ writes }) => writes.some(({ offset, old }) => offset < old))
  const after = yield* withOffsets(
    target,
    lowered.map(({ here }) => here)
  )
  yield* state.set(after.flatMap((here, i) => marksOf(round, { ...lowered[i]!, own: ownOffsets(round, here) })))
  return {
    changed: due
      .filter(({ writes }) => writes.some(({ offset, old }) => offset !== old))
      .map(({ here }) => here.groupId),
    problems: [...changes.map(({ problem }) => problem), ...rejections].filter((problem) => problem !== undefined)
  }
})
