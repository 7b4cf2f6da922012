/** The one reader of many groups: their members, offsets, lags and states. Each request covers a page of groups. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { GroupProgress } from "@chronik-effect/core/model/Lag.ts"
import { onTopic } from "@chronik-effect/core/security/Denial.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import * as Effect from "effect/Effect"
import type { ClientError } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { isError } from "../connection/Leaders.ts"
import { type DescribedGroup, describeGroupsAt, type GroupListing, offsetsOfGroupsAt } from "./GroupAdmin.ts"
import { type GroupRef, logsOfPlaces, placesIn, progressIn, type StoredOffset } from "./GroupPositions.ts"
import { askAboutGroups, atCoordinators, type ByGroup, type GroupCall } from "./GroupRouting.ts"
import { lackedAmong } from "./Permitted.ts"
import { shareOffsetsAt } from "./ShareGroupAdmin.ts"

export type ListedGroup = Pick<GroupListing, "groupId" | "groupType" | "groupState">

export interface GroupFacts {
  /** A group that was listed as empty, or is gone, has no members. */
  readonly group: DescribedGroup
  /** A consumer group's offsets come without their metadata. */
  readonly offsets: ReadonlyArray<StoredOffset>
}

const withoutMembers = ({ groupId, groupType, groupState }: ListedGroup): DescribedGroup => ({
  groupId,
  type: groupType === "share" || groupType === "consumer" ? groupType : "classic",
  state: groupState,
  assignor: "",
  members: [],
  subscribed: []
})

const factsAt = Effect.fnUntraced(function* (
  connection: Connection,
  listed: ReadonlyArray<ListedGroup>
): Effect.fn.Return<ByGroup<GroupFacts>, ClientError> {
  const live = listed.flatMap(({ groupId, groupState }) => (groupState === "Empty" ? [] : groupId))
  const described = yield* describeGroupsAt(connection, live)
  const facts = new Map<string, GroupFacts | ClientError>()
  const groups: Array<DescribedGroup> = []
  for (const one of listed) {
    const found = described.get(one.groupId)
    if (!isError(found)) groups.push(found ?? withoutMembers(one))
    else if (found.code === ErrorCode.GROUP_ID_NOT_FOUND) groups.push(withoutMembers(one))
    else facts.set(one.groupId, found)
  }
  const idsOf = (isShare: boolean): Array<string> =>
    groups.flatMap(({ groupId, type }) => ((type === "share") === isShare ? groupId : []))
  const committed = yield* offsetsOfGroupsAt(connection, idsOf(false))
  const started = yield* shareOffsetsAt(connection, idsOf(true))
  for (const group of groups) {
    const offsets = (group.type === "share" ? started : committed).get(group.groupId)!
    facts.set(group.groupId, isError(offsets) ? offsets : { group, offsets })
  }
  return facts
})

/** Moves the groups with members to the front, so that abandoned groups cannot use up a caller's time. */
export const liveFirst = <G extends ListedGroup>(groups: ReadonlyArray<G>): ReadonlyArray<G> =>
  groups.toSorted((a, b) => Number(a.groupState === "Empty") - Number(b.groupState === "Empty"))

/** Passes the members and offsets of the groups to `visit`, a page at a time. */
export function readGroups<E>(
  client: KafkaClient,
  groups: ReadonlyArray<ListedGroup>,
  visit: GroupCall<GroupFacts, E>["visit"]
): Effect.Effect<void, E> {
  const byId = new Map(groups.map((one) => [one.groupId, one]))
  const call = (connection: Connection, ids: ReadonlyArray<string>) =>
    factsAt(
      connection,
      ids.map((id) => byId.get(id)!)
    )
  return atCoordinators(client, byId.keys(), { call, visit })
}

/** Like `storedOffsets`, for many groups. The offsets have their metadata. */
export function offsetsOfGroups(
  client: KafkaClient,
  groups: ReadonlyArray<GroupRef>
): Effect.Effect<ByGroup<ReadonlyArray<StoredOffset>>> {
  const shareIds = new Set(groups.flatMap(({ groupId, isShare }) => (isShare ? groupId : [])))
  const call = Effect.fnUntraced(function* (connection: Connection, ids: ReadonlyArray<string>) {
    const byType = Map.groupBy(ids, (id) => shareIds.has(id))
    return new Map<string, ReadonlyArray<StoredOffset> | ClientError>([
      ...(yield* offsetsOfGroupsAt(connection, byType.get(false) ?? [], { omitsMetadata: false })),
      ...(yield* shareOffsetsAt(connection, byType.get(true) ?? []))
    ])
  })
  return askAboutGroups(
    client,
    groups.map(({ groupId }) => groupId),
    call
  )
}

export interface LagScope {
  /** Counts only the lag in this topic. */
  readonly topic?: string | undefined
  /** Hides topics that the client itself may see. */
  readonly isVisible?: (topic: string) => boolean
  /** How long a leader may take. Default: half of the client's timeout. */
  readonly timeoutMs?: number
}

export interface GroupLag {
  readonly group: DescribedGroup
  readonly progress: GroupProgress
}

/** Reads each log once for all groups of a page. */
export const lagsIn = Effect.fnUntraced(function* (
  client: KafkaClient,
  page: ByGroup<GroupFacts>,
  { topic, isVisible = () => true, timeoutMs }: LagScope = {}
): Effect.fn.Return<ByGroup<GroupLag>> {
  const lags = new Map<string, GroupLag | ClientError>()
  const read: Array<GroupFacts> = []
  for (const [id, facts] of page) isError(facts) ? lags.set(id, facts) : read.push(facts)
  const places = read.map(({ group, offsets }) =>
    placesIn(group.members, offsets).filter((one) => topic === undefined || one.topic === topic)
  )
  const all = places.flat()
  // A broker omits the offsets in a hidden topic, but not its assignments. Asking for that topic would log a denial.
  const shown = new Set(all.flatMap((one) => (one.offset === undefined ? [] : one.topic)))
  const doubtful = new Set(all.map((one) => one.topic)).difference(shown)
  const logs = yield* lackedAmong(
    client,
    Array.from(doubtful, (name) => onTopic("DESCRIBE", name))
  ).pipe(
    Effect.map((lacked) => new Set(lacked.map(({ name }) => name))),
    Effect.flatMap((hidden) => logsOfPlaces(client, all, (name) => !hidden.has(name) && isVisible(name), timeoutMs)),
    Effect.catch(Effect.succeed)
  )
  for (const [at, { group }] of read.entries()) {
    yield* pace
    const isShare = group.type === "share"
    lags.set(group.groupId, isError(logs) ? logs : { group, progress: progressIn(logs, places[at]!, isShare) })
  }
  return lags
})
