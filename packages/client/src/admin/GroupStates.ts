/**
 * Gets the state of a group's partitions from its coordinator. Apache Kafka cannot tell it, so the
 * client then applies the same rule to the facts that Kafka's protocol has.
 */

import type { Rejection } from "@chronik-effect/core/group/RejectedMembers.ts"
import { positionIn } from "@chronik-effect/core/group/StateItems.ts"
import type { StatePosition } from "@chronik-effect/core/group/TopicLags.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { type GroupRebalance, rebalanceOf } from "@chronik-effect/core/model/GroupMembers.ts"
import {
  type GroupPartitionState,
  isRebalance,
  type LogFacts,
  partitionState,
  spanSince
} from "@chronik-effect/core/model/GroupPartitionState.ts"
import type { LagPosition } from "@chronik-effect/core/model/Lag.ts"
import { type Diagnosis, diagnosisOf, STATES } from "@chronik-effect/core/model/StateTexts.ts"
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { DescribeGroupStatesApi } from "@chronik-effect/core/protocol/private/DescribeGroupStates.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { isError } from "../connection/Leaders.ts"
import { byTopicPartition, type DescribedGroup, membersOf, type TopicPartition } from "./GroupAdmin.ts"
import { atCoordinators, type ByGroup, resultOf } from "./GroupRouting.ts"
import { END, PAGED, pollOffsets, STABLE, START } from "./LogOffsets.ts"
import { describeTransaction, listTransactions, openTransactions } from "./TransactionAdmin.ts"

/** Bounds the requests that name transactions. */
const NAMED_MAX = 20
const DETAILS_TIMEOUT_MS = 2_000
const CONCURRENT = { concurrency: 8 }

type Diagnosed<P> = P & { readonly diagnosis: Diagnosis }

const keyOf = ({ topic, partition }: TopicPartition): string => `${topic} ${partition}`

/** A state is worth showing without the details that the client may not see, or does not get in time. */
const optional = <A>(details: Effect.Effect<A, ClientError>): Effect.Effect<A | undefined> =>
  details.pipe(
    Effect.timeout(DETAILS_TIMEOUT_MS),
    Effect.catch((error) => Effect.as(Effect.logDebug("Cannot get the details of a group's state.", error), undefined))
  )

/** Returns a function that adds to a blocked state what the client may describe of its transaction. */
export const transactionNamer = Effect.fnUntraced(function* (
  client: KafkaClient,
  states: ReadonlyArray<GroupPartitionState>
) {
  const producers = new Set(states.flatMap((state) => (state._tag === "blocked" ? (state.producerId ?? []) : [])))
  const listed =
    producers.size === 0 ? [] : yield* optional(listTransactions(client, [...producers].slice(0, NAMED_MAX)))
  const described = yield* Effect.forEach(
    listed ?? [],
    ({ transactionalId }) => optional(describeTransaction(client, transactionalId)),
    CONCURRENT
  )
  const nowMs = yield* Clock.currentTimeMillis
  return (state: GroupPartitionState, { topic, partition }: TopicPartition): GroupPartitionState => {
    const found = state._tag === "blocked" && described.find((one) => one?.producerId === state.producerId)
    if (!found) return state
    const { transactionalId, transactionStartTimeMs: startMs, transactionTimeoutMs, topics } = found
    // Otherwise the transaction hangs, and the producer's current one is another.
    const takesPart = topics.some((one) => one.topic === topic && one.partitions.includes(partition))
    if (!takesPart) return { ...state, transactionalId }
    return { ...spanSince(startMs, nowMs), ...state, transactionalId, timesOutAtMs: startMs + transactionTimeoutMs }
  }
})

export interface RejectedMember extends Pick<Rejection, "clientId" | "attempts" | "ageMs"> {
  readonly host: string
  readonly error: string
  readonly message: string
}

const rejectedMember = ({ clientId, clientHost, errorCode, reason, attempts, ageMs }: Rejection): RejectedMember => ({
  clientId,
  host: clientHost.replace(/^\//, ""),
  error: errorName(errorCode),
  attempts,
  ageMs,
  message: reason
})

/** What a coordinator tells of a group. Apache Kafka tells nothing. */
export interface Told {
  readonly positions: ReadonlyArray<StatePosition>
  /** Only the first group of a request has them. */
  readonly rejections: ReadonlyArray<Rejection>
  readonly members?: ToldMembers
}

export interface ToldMembers {
  readonly rebalances: ReadonlyArray<GroupRebalance>
  /** By member id, the quota that throttles it. */
  readonly quotas: ReadonlyMap<string, string>
  /** Whether it is known that no other member is throttled. */
  readonly listsAllThrottled: boolean
}

const UNTOLD: Told = { positions: [], rejections: [] }

/**
 * Asks until each group has a result. A node leaves out the groups that would make its response too large, and one of
 * 0.2.0 all but the first. `told` gets each result at once, so that it outlasts a timeout.
 */
const toldAt = Effect.fnUntraced(function* (
  connection: Connection,
  groupIds: ReadonlyArray<string>,
  told: Map<string, Told | ClientError> = new Map()
): Effect.fn.Return<ByGroup<Told>, ClientError> {
  const found = new Map<string, Told | ClientError>()
  for (let open = groupIds; open.length > 0; open = open.filter((id) => !found.has(id))) {
    const [groupId, moreGroupIds] = [open[0]!, open.slice(1)]
    const response = yield* connection.requestIfOffered(DescribeGroupStatesApi, {
      groupId,
      moreGroupIds,
      includeMembers: groupIds.length === 1
    })
    if (response === undefined) return new Map(groupIds.map((id) => [id, UNTOLD]))
    const { errorCode, items, rejections, moreGroups, rebalances, throttled, listsAllThrottled } = response
    const quotas = new Map(throttled.map(({ memberId, quota }) => [memberId, quota]))
    const members = { rebalances: rebalances.map(rebalanceOf), quotas, listsAllThrottled }
    const itemsOf = Map.groupBy(items, (item) => (moreGroups.length === 0 ? groupId : item.groupId))
    for (const { groupId: id, errorCode: code } of [{ groupId, errorCode }, ...moreGroups]) {
      yield* pace
      const positions = itemsOf.get(id)?.flatMap(({ json }) => positionIn(json) ?? []) ?? []
      const result = id === groupId ? { positions, rejections, members } : { positions, rejections: [] }
      found.set(id, code === ErrorCode.NONE ? result : brokerError(code, `Group ${id}`))
      told.set(id, found.get(id)!)
    }
  }
  return found
})

const askCoordinator = (client: KafkaClient, groupId: string): Effect.Effect<Told, ClientError> =>
  client.at(toGroup(groupId), (connection) => Effect.flatMap(toldAt(connection, [groupId]), resultOf(groupId)))

/** Returns what the coordinators tell in time. It omits a group that is late, denied or failing. */
export const toldOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  groupIds: ReadonlyArray<string>,
  timeoutMs: number = DETAILS_TIMEOUT_MS
): Effect.fn.Return<ReadonlyMap<string, Told>> {
  const all = new Map<string, Told | ClientError>()
  const call = (connection: Connection, ids: ReadonlyArray<string>) => toldAt(connection, ids, all)
  yield* Effect.timeoutOption(atCoordinators(client, groupIds, { call, visit: () => Effect.void }), timeoutMs)
  const told = new Map<string, Told>()
  for (const [id, one] of all) {
    if (isError(one)) yield* Effect.logDebug("Cannot get the states of a group.", one)
    else told.set(id, one)
  }
  return told
})

/** Also answers for a group that does not exist, for example because it has rejected its first member. */
export const rejectedMembersOf = (client: KafkaClient, groupId: string): Effect.Effect<ReadonlyArray<RejectedMember>> =>
  Effect.map(optional(askCoordinator(client, groupId)), (told) => told?.rejections.map(rejectedMember) ?? [])

/** A newer node may know more states. */
const known = (state: GroupPartitionState): GroupPartitionState =>
  state._tag in STATES ? state : { _tag: "unknown", cause: "no-history" }

/** `read` is the leader's response, if the client has asked for it and got one in time. */
function logOf(
  { type }: DescribedGroup,
  { lag, end }: LagPosition,
  read: LogFacts | ClientError | undefined
): LogFacts | undefined {
  // A group without a lag has caught up, whatever the log's other offsets are.
  if (lag === 0 && end !== undefined) return { start: end, stable: end, end }
  if (read === undefined || isError(read)) return undefined
  // A share group reads uncommitted records by default.
  return type === "share" ? { ...read, stable: read.end } : read
}

interface Untold {
  readonly group: DescribedGroup
  readonly positions: ReadonlyArray<LagPosition>
}

/** Reads the logs once for all groups. Returns the positions of each group with their states. */
const statesByProtocol = Effect.fnUntraced(function* (client: KafkaClient, groups: ReadonlyArray<Untold>) {
  const behind = groups.flatMap(({ positions }) => positions.filter(({ lag, end }) => lag !== 0 && end !== undefined))
  const places = [...new Map(behind.map((one) => [keyOf(one), one])).values()]
  const read = Effect.flatMap(client.metadata([...new Set(places.map(({ topic }) => topic))]), (metadata) =>
    pollOffsets(client, places, { start: START, stable: STABLE, end: END }, { metadata, ...PAGED })
  )
  const results = places.length === 0 ? [] : yield* optional(read)
  const logs = new Map(places.map((place, at) => [keyOf(place), results?.[at]]))
  const judged = groups.map(({ group, positions }) => {
    const membersAt = membersOf(group)
    return positions.map((position) => {
      const state = partitionState({
        nowMs: 0,
        committed: position.committed,
        hasMember: membersAt(position).length > 0,
        isRebalancing: isRebalance(group.state),
        log: logOf(group, position, position.end === undefined ? undefined : logs.get(keyOf(position)))
      })
      return { ...position, state }
    })
  })
  const blocked = judged.flat().filter(({ state }) => state._tag === "blocked")
  const named = [...Map.groupBy(blocked, keyOf).values()].slice(0, NAMED_MAX)
  const addProducer = Effect.fnUntraced(function* (alike: typeof blocked) {
    const open = yield* optional(openTransactions(client, alike.slice(0, 1)))
    for (const one of alike) {
      const { state } = one
      if (state._tag !== "blocked") continue
      const found = open?.find(({ producer }) => producer.currentTxnStartOffset === state.offset)
      if (found) one.state = { ...state, producerId: found.producer.producerId }
    }
  })
  yield* Effect.forEach(named, addProducer, { ...CONCURRENT, discard: true })
  return judged
})

export interface GroupStates<P> {
  readonly positions: ReadonlyArray<Diagnosed<P | LagPosition>>
  /** Absent if the coordinator tells of none. */
  readonly rejectedMembers?: ReadonlyArray<RejectedMember>
  readonly toldMembers?: ToldMembers
}

export interface GroupToDiagnose<P> {
  readonly group: DescribedGroup
  readonly positions: ReadonlyArray<P>
  readonly told: Told | undefined
}

/**
 * Adds a diagnosis to each position of each group. The coordinator's offsets replace those of a consumer group, so that
 * they fit its state. It may also know partitions that a member has left without a commit.
 */
export const diagnose = Effect.fnUntraced(function* <P extends LagPosition>(
  client: KafkaClient,
  groups: ReadonlyArray<GroupToDiagnose<P>>
): Effect.fn.Return<ReadonlyArray<GroupStates<P>>> {
  const toldBy = groups.map(({ told }) => new Map(told?.positions.map((one) => [keyOf(one), one])))
  const untold = yield* statesByProtocol(
    client,
    groups.map(({ group, positions }, at) => ({
      group,
      positions: positions.filter((one) => !toldBy[at]!.has(keyOf(one)))
    }))
  )
  const merged = groups.map(({ group, positions }, at) => {
    const told = toldBy[at]!
    const all = new Map<string, (P | LagPosition) & { readonly state: GroupPartitionState }>()
    for (const position of positions) {
      const own = told.get(keyOf(position))
      const isFresher = group.type !== "share" && own?.end !== undefined
      if (own) all.set(keyOf(own), isFresher ? own : { ...position, state: own.state })
    }
    for (const one of [...untold[at]!, ...told.values()]) all.getOrInsert(keyOf(one), one)
    return [...all.values()].sort(byTopicPartition)
  })
  const name = yield* transactionNamer(
    client,
    merged.flat().map(({ state }) => state)
  )
  return groups.map(({ group, told: { rejections, members } = UNTOLD }, at) => ({
    positions: merged[at]!.map((one) => ({
      ...one,
      diagnosis: diagnosisOf(name(known(one.state), one), { ...one, group: group.groupId })
    })),
    ...(rejections.length > 0 && { rejectedMembers: rejections.map(rejectedMember) }),
    ...(members && { toldMembers: members })
  }))
})

/** Like `diagnose`, for one group. It fails if the coordinator returns an error. */
export const withStates = Effect.fnUntraced(function* <P extends LagPosition>(
  client: KafkaClient,
  group: DescribedGroup,
  positions: ReadonlyArray<P>
): Effect.fn.Return<GroupStates<P>, ClientError> {
  const told = yield* askCoordinator(client, group.groupId)
  return (yield* diagnose(client, [{ group, positions, told }]))[0]!
})

/** Returns the states in each group whose coordinator tells them in time. It does not name transactions. */
export const statesOfGroups = (
  client: KafkaClient,
  groupIds: ReadonlyArray<string>
): Effect.Effect<ReadonlyMap<string, ReadonlyArray<Diagnosed<LagPosition>>>> =>
  Effect.map(toldOf(client, groupIds), (told) => {
    const diagnosed = (group: string, { state, ...position }: StatePosition): Diagnosed<LagPosition> => ({
      ...position,
      diagnosis: diagnosisOf(known(state), { ...position, group })
    })
    return new Map(Array.from(told, ([id, { positions }]) => [id, positions.map((one) => diagnosed(id, one))]))
  })
