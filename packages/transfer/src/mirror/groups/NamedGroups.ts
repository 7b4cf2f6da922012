/** The groups of --group. Some sources list only running groups, although they keep the offsets of stopped ones. */

import { groupOffsetsAt, lookUpGroup } from "@chronik-effect/client/admin/GroupAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ifOffered } from "@chronik-effect/client/connection/Refusal.ts"
import * as Effect from "effect/Effect"
import type { Mirror, MirroredTopic } from "../state/Mirror.ts"
import type { MirrorReason } from "../state/MirrorReason.ts"
import { movedId } from "../state/State.ts"
import { atGroup, type Group, isShare, PIPELINED, withOffsets } from "./GroupList.ts"
import { cannotCopy, placeOf } from "./GroupOffsets.ts"

type Topics = ReadonlyArray<Pick<MirroredTopic, "name" | "partitions">>

const readGroup = Effect.fnUntraced(function* (
  client: KafkaClient,
  groupId: string,
  topics: Topics,
  wantsStable: boolean
): Effect.fn.Return<Group, ClientError> {
  const { type = "", state = "" } = (yield* ifOffered(lookUpGroup(client, groupId))) ?? {}
  const listing = { groupId, groupType: type, groupState: state, protocolType: type === "share" ? type : "consumer" }
  const group = (yield* withOffsets(client, [listing], wantsStable))[0]!
  if (group.offsets.length > 0 || isShare(group) || topics.length === 0) return group
  // Such a source may also return only the offsets that a request names.
  const asked = topics.map(({ name, partitions }) => ({ name, partitionIndexes: [...Array(partitions).keys()] }))
  const offsets = yield* ifOffered(atGroup(client, group, (at) => groupOffsetsAt(at, groupId, wantsStable, asked)))
  return offsets?.length ? { ...listing, offsets } : group
})

/** Adds the named groups of which `listed` has no offsets. */
export const withNamed = Effect.fnUntraced(function* (
  { source, namedGroups = [] }: Mirror,
  listed: ReadonlyArray<Group>,
  topics: Topics,
  wantsStable: boolean = false
): Effect.fn.Return<ReadonlyArray<Group>, ClientError> {
  const groups = new Map(listed.map((group) => [group.groupId, group]))
  const missing = namedGroups.filter((id) => !groups.get(id)?.offsets.length)
  for (const group of yield* Effect.forEach(missing, (id) => readGroup(source, id, topics, wantsStable), PIPELINED))
    if (group.offsets.length > 0 || !groups.has(group.groupId)) groups.set(group.groupId, group)
  return [...groups.values()]
})

/** Returns a problem for each named group whose offsets have not moved, and that no cutover would move. */
export const strandedGroups = Effect.fnUntraced(function* (
  { source, target, state, namedGroups = [] }: Mirror,
  topics: Topics
): Effect.fn.Return<ReadonlyArray<MirrorReason>, ClientError> {
  const check = Effect.fnUntraced(function* (id: string): Effect.fn.Return<MirrorReason | undefined, ClientError> {
    const { offsets, error } = yield* readGroup(source, id, topics, false)
    if (error !== undefined) return cannotCopy(id, error)
    const here = new Set((yield* readGroup(target, id, [], false)).offsets.map(placeOf))
    const names = [...new Set(offsets.map(({ topic }) => topic))]
    const copies = names.length === 0 ? [] : (yield* target.retry(() => target.metadata(names))).topics
    if (here.size === 0 && copies.every(({ partitions }) => partitions.length === 0))
      return { _tag: "named-group-without-offsets", group: id }
    const late = offsets.filter((one) => movedId(state, one.topic) !== undefined && !here.has(placeOf(one)))
    if (late.length === 0) return undefined
    return {
      _tag: "group-stranded",
      group: id,
      offsets: late.map(({ topic, partition, offset }) => ({ topic, partition, offset }))
    }
  })
  return (yield* Effect.forEach(namedGroups, check, PIPELINED)).filter((problem) => problem !== undefined)
})
