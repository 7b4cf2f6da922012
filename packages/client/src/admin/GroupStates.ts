/**
 * Gets the state of a group's partitions from its coordinator. Apache Kafka cannot tell it, so the
 * client then applies the same rule to the facts that Kafka's protocol has.
 */
import type { Rejection } from "@chronik-effect/core/group/RejectedMembers.ts"
import { positionIn } from "@chronik-effect/core/group/StateItems.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  type GroupPartitionState,
  isRebalance,
  type LogFacts,
  partitionState,
  spanSince
} from "@chronik-effect/core/model/GroupPartitionState.ts"
import type { LagPosition } from "@chronik-effect/core/model/Lag.ts"
import { type Diagnosis, diagnosisOf, STATES } from "@chronik-effect/core/model/StateTexts.ts"
import { DescribeGroupStatesApi } from "@chronik-effect/core/protocol/private/DescribeGroupStates.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { isError } from "../connection/Leaders.ts"
import { byTopicPartition, type DescribedGroup, membersOf, type TopicPartition } from "./GroupAdmin.ts"
import { END, PARTITIONS_PER_REQUEST, pollOffsets, STABLE, START } from "./LogOffsets.ts"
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

/** Returns undefined if the coordinator does not offer the call. */
const askCoordinator = (client: KafkaClient, groupId: string) =>
  client.atCoordinator(
    groupId,
    Effect.fnUntraced(function* (connection) {
      const response = yield* connection.requestIfOffered(DescribeGroupStatesApi, { groupId })
      if (response === undefined) return undefined
      const { errorCode, items, rejections } = response
      if (errorCode !== ErrorCode.NONE) return yield* brokerError(errorCode, `Group ${groupId}`)
      return { positions: items.flatMap(({ json }) => positionIn(json) ?? []), rejections }
    })
  )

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

const statesByProtocol = Effect.fnUntraced(function* (
  client: KafkaClient,
  group: DescribedGroup,
  positions: ReadonlyArray<LagPosition>
) {
  const behind = positions.filter(({ lag, end }) => lag !== 0 && end !== undefined)
  const read = Effect.flatMap(client.metadata([...new Set(behind.map(({ topic }) => topic))]), (metadata) =>
    pollOffsets(
      client,
      behind,
      { start: START, stable: STABLE, end: END },
      { metadata, partitionsMax: PARTITIONS_PER_REQUEST }
    )
  )
  const results = behind.length === 0 ? [] : yield* optional(read)
  const logs = new Map(behind.map((position, at) => [position, results?.[at]]))
  const membersAt = membersOf(group)
  let named = 0
  return yield* Effect.forEach(
    positions,
    Effect.fnUntraced(function* (position) {
      const { topic, partition, committed } = position
      const state = partitionState({
        nowMs: 0,
        committed,
        hasMember: membersAt(position).length > 0,
        isRebalancing: isRebalance(group.state),
        log: logOf(group, position, logs.get(position))
      })
      if (state._tag !== "blocked" || named++ >= NAMED_MAX) return { ...position, state }
      const open = yield* optional(openTransactions(client, [{ topic, partition }]))
      const producerId = open?.find(({ producer }) => producer.currentTxnStartOffset === state.offset)?.producer
        .producerId
      return { ...position, state: { ...state, ...(producerId !== undefined && { producerId }) } }
    }),
    CONCURRENT
  )
})

export interface GroupStates<P> {
  readonly positions: ReadonlyArray<Diagnosed<P | LagPosition>>
  /** Absent if the coordinator tells of none. */
  readonly rejectedMembers?: ReadonlyArray<RejectedMember>
}

/**
 * Adds a diagnosis to each position. The coordinator's offsets replace those of a consumer group, so that they fit its
 * state. It may also know partitions that a member has left without a commit.
 */
export const withStates = Effect.fnUntraced(function* <P extends LagPosition>(
  client: KafkaClient,
  group: DescribedGroup,
  positions: ReadonlyArray<P>
): Effect.fn.Return<GroupStates<P>, ClientError> {
  const { positions: states = [], rejections = [] } = (yield* askCoordinator(client, group.groupId)) ?? {}
  const told = new Map(states.map((one) => [keyOf(one), one]))
  const untold = yield* statesByProtocol(
    client,
    group,
    positions.filter((one) => !told.has(keyOf(one)))
  )
  const all = new Map<string, (P | LagPosition) & { readonly state: GroupPartitionState }>()
  for (const position of positions) {
    const own = told.get(keyOf(position))
    const isFresher = group.type !== "share" && own?.end !== undefined
    if (own) all.set(keyOf(own), isFresher ? own : { ...position, state: own.state })
  }
  for (const one of [...untold, ...told.values()]) all.getOrInsert(keyOf(one), one)
  const sorted = [...all.values()].sort(byTopicPartition)
  const name = yield* transactionNamer(
    client,
    sorted.map(({ state }) => state)
  )
  return {
    positions: sorted.map((one) => ({
      ...one,
      diagnosis: diagnosisOf(name(known(one.state), one), { ...one, group: group.groupId })
    })),
    ...(rejections.length > 0 && { rejectedMembers: rejections.map(rejectedMember) })
  }
})

/** Returns the states in each group whose coordinator tells them in time. It does not name transactions. */
export const statesOfGroups = Effect.fnUntraced(function* (client: KafkaClient, groupIds: ReadonlyArray<string>) {
  const found = new Map<string, ReadonlyArray<Diagnosed<LagPosition>>>()
  const ask = (groupId: string): Effect.Effect<unknown> =>
    Effect.map(optional(askCoordinator(client, groupId)), (told) =>
      found.set(
        groupId,
        (told?.positions ?? []).map(({ state, ...position }) => ({
          ...position,
          diagnosis: diagnosisOf(known(state), { ...position, group: groupId })
        }))
      )
    )
  yield* Effect.timeoutOption(Effect.forEach(groupIds, ask, { ...CONCURRENT, discard: true }), DETAILS_TIMEOUT_MS)
  return found
})
