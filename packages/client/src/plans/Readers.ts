/** Finds the groups that read a topic, and the records that a deletion would take from them. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import * as Effect from "effect/Effect"
import type { ClientError } from "../ClientError.ts"
import { type GroupListing, listGroups, lookUpGroup } from "../GroupAdmin.ts"
import { storedOffsets } from "../GroupPositions.ts"
import { pace } from "../io/Slices.ts"
import type { KafkaClient } from "../KafkaClient.ts"
import { countOf, type Span } from "./Logs.ts"
import { counted, type Look, listed } from "./Plan.ts"

const GROUPS_MAX = 1_000
const CONCURRENCY = 16

export interface Reader {
  readonly group: string
  readonly isShare: boolean
  /** Whether a member reads the topic now. */
  readonly isActive: boolean
  /** The group's offsets in the topic, by partition. */
  readonly offsets: ReadonlyMap<number, number>
}

const readerOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  { groupId, groupType, groupState }: GroupListing,
  name: string
): Effect.fn.Return<Reader | undefined, ClientError> {
  yield* pace
  const isShare = groupType === "share"
  const stored = (yield* storedOffsets(client, { groupId, isShare })).filter(({ topic }) => topic === name)
  const { subscribed = [], members = [] } =
    (groupState === "Empty" ? undefined : yield* lookUpGroup(client, groupId)) ?? {}
  const isActive =
    subscribed.includes(name) || members.some((one) => one.assignment.some(({ topic }) => topic === name))
  if (!isActive && stored.length === 0) return undefined
  return { group: groupId, isShare, isActive, offsets: new Map(stored.map((one) => [one.partition, one.offset])) }
})

/** Returns the readers that it finds in time. A broker lists only the groups that the client may see. */
export const lookAtReaders = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string,
  look: Look
): Effect.fn.Return<ReadonlyArray<Reader>> {
  const what = `all groups that may read ${topic}`
  const groups = (yield* look(what, listGroups(client))) ?? []
  const readers: Array<Reader> = []
  let message = groups.length > GROUPS_MAX ? `A plan checks at most ${counted(GROUPS_MAX, "group")}.` : undefined
  const check = (group: GroupListing): Effect.Effect<void> =>
    Effect.match(readerOf(client, group, topic), {
      onSuccess: (reader) => void (reader && readers.push(reader)),
      onFailure: (error) => {
        if (error.code !== ErrorCode.GROUP_ID_NOT_FOUND) message ??= error.message
      }
    })
  yield* look(what, Effect.forEach(groups.slice(0, GROUPS_MAX), check, { concurrency: CONCURRENCY }))
  if (message !== undefined) yield* look(what, Effect.fail({ message }))
  return readers.sort((a, b) => (a.group < b.group ? -1 : 1))
})

/** A group has read nothing of a partition in which it has no offset. */
export const unreadBy = ({ offsets }: Reader, spans: ReadonlyArray<Span>): number =>
  countOf(spans.map((span) => ({ ...span, start: Math.max(span.start, offsets.get(span.partition) ?? 0) })))

export function unreadWarning(readers: ReadonlyArray<Reader>, deleted: ReadonlyArray<Span>): string | undefined {
  const behind = readers.flatMap((reader) => {
    const count = unreadBy(reader, deleted)
    return count === 0 ? [] : [`${reader.group} (${counted(count, "record")})`]
  })
  return behind.length === 0 ? undefined : `These groups will lose records that they have not read: ${listed(behind)}.`
}
