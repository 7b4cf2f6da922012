/**
 * This node's group coordinator. It manages the membership and committed offsets of all groups whose
 * `__consumer_offsets` partition this node leads.
 *
 * It connects the group state machine (`core/group`) to a `CoordinatorRuntime`, and supplies the broker configuration,
 * random member ids, the periodic offset expiration check, and the removal of offsets for deleted topics.
 */

import { shortened } from "@chronik-effect/core/base/Printable.ts"
import { uuidFromBytes } from "@chronik-effect/core/base/Uuid.ts"
import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import type { ConsumerGroupDescription } from "@chronik-effect/core/group/consumer/ConsumerViews.ts"
import { GroupMachine } from "@chronik-effect/core/group/GroupMachine.ts"
import {
  type GroupStanding,
  groupStanding,
  StandingSlice,
  surveyOrder
} from "@chronik-effect/core/group/GroupStandings.ts"
import {
  describeConsumerGroup,
  describeGroup,
  type FetchedTopic,
  fetchOffsets,
  type GroupDescription,
  type GroupListing,
  listGroups,
  notClassicGroupMessage,
  type OffsetsOfTopic,
  validateOffsetFetch
} from "@chronik-effect/core/group/GroupViews.ts"
import { rebalanceWaitedFor, rebalanceWaitsFor } from "@chronik-effect/core/group/GroupWaits.ts"
import { type MemberClient, memberClients } from "@chronik-effect/core/group/MemberClients.ts"
import {
  type EndTransactionCommand,
  type GroupCommand,
  type GroupResult,
  rejection
} from "@chronik-effect/core/group/model/Commands.ts"
import type { GroupConfig } from "@chronik-effect/core/group/model/GroupConfig.ts"
import type { Recommit } from "@chronik-effect/core/group/model/GroupObserver.ts"
import type { GroupRecord, ProducerIdentity } from "@chronik-effect/core/group/model/GroupRecord.ts"
import { memberUuid } from "@chronik-effect/core/group/model/MemberId.ts"
import type { Rebalance } from "@chronik-effect/core/group/model/Rebalances.ts"
import { continues, type LogStart, moveBetween } from "@chronik-effect/core/group/model/UnreadLoss.ts"
import type { OffsetRetention } from "@chronik-effect/core/group/offsets/Expiry.ts"
import { decodeGroupRecord, encodeGroupRecord, inFormat, originOf } from "@chronik-effect/core/group/RecordCodec.ts"
import {
  isJoinAttempt,
  type JoinAttempt,
  RejectedMembers,
  type Rejection
} from "@chronik-effect/core/group/RejectedMembers.ts"
import { describeShareGroup, type ShareGroupDescription } from "@chronik-effect/core/group/share/ShareViews.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { OFFSETS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import type { Authorizer } from "@chronik-effect/core/security/Authorizer.ts"
import { Context, Effect, Layer, Random } from "effect"
import { AccessControl } from "../access/AccessControl.ts"
import { Deadlines } from "../actor/Deadlines.ts"
import { SkippedTime } from "../actor/SkippedTime.ts"
import type { WallClock } from "../actor/WallClock.ts"
import { NodeConfig } from "../config/NodeConfig.ts"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import type { StoredState } from "../memory/StoredState.ts"
import { liveBrokerViews } from "../metadata/ClusterView.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { type EventLog, Events } from "../observe/EventLog.ts"
import type { Observability } from "../observe/Observability.ts"
import type { Passages } from "../observe/Passages.ts"
import { FlightRecorder } from "../observe/Recorder.ts"
import { makeSpans, type Spans } from "../observe/Spans.ts"
import { Partitions } from "../replication/Partitions.ts"
import type { CoordinatorKind } from "./CoordinatorKind.ts"
import { type ListResult, makeCoordinatorRuntime, type Serving } from "./CoordinatorRuntime.ts"
import type { CoordinatorShard } from "./CoordinatorShard.ts"
import { isEssential } from "./EssentialWrites.ts"
import { groupEnvironment } from "./GroupEnvironment.ts"
import { GroupNews, type UncheckedCommits } from "./GroupNews.ts"
import { watchPassages } from "./GroupPassages.ts"
import { watchRebalances } from "./RebalanceSpans.ts"
import { makeRegularExpressions, type RegularExpressions } from "./RegularExpressions.ts"

type EndOfTransaction = Omit<EndTransactionCommand, "_tag" | "producer"> & ProducerIdentity

/** The address of the coordinator for a key. */
export interface CoordinatorLocation {
  readonly errorCode: ErrorCode
  readonly nodeId: number
  readonly host: string
  readonly port: number
}

/** The result of a read: a value or an error code. */
export type ReadResult<A> =
  | { readonly errorCode: typeof ErrorCode.NONE; readonly value: A }
  | { readonly errorCode: Exclude<ErrorCode, typeof ErrorCode.NONE>; readonly value?: undefined }

/** The member that fetches offsets (OffsetFetch v9+). A non-member sends null and -1. */
export interface OffsetReader {
  readonly memberId: string | null
  readonly memberEpoch: number
}

type VisitStandings = (groups: ReadonlyArray<GroupStanding>) => Effect.Effect<void>

export class GroupCoordinator extends Context.Service<
  GroupCoordinator,
  {
    /** Finds the group's coordinator address for clients of `listener`. The first call creates `__consumer_offsets`. */
    readonly find: (groupId: string, listener?: string) => Effect.Effect<CoordinatorLocation>
    /**
     * Sends a command to the group's state machine. Completes when its records are committed or, for a waiting
     * JoinGroup or SyncGroup, when the rebalance reaches that point. Errors such as NOT_COORDINATOR and
     * COORDINATOR_LOAD_IN_PROGRESS are returned in the result.
     */
    readonly ask: <C extends GroupCommand & { readonly groupId: string }>(
      command: C
    ) => Effect.Effect<Extract<GroupResult, { readonly _tag: C["_tag"] }>>
    /**
     * Ends a producer's transaction in one `__consumer_offsets` partition. Returns NONE once the marker is committed.
     */
    readonly endTransaction: (partition: number, end: EndOfTransaction) => Effect.Effect<ErrorCode>
    /** Describes a classic group, or returns the reason why there is no such group. */
    readonly describe: (groupId: string) => Effect.Effect<ReadResult<GroupDescription | { readonly missing: string }>>
    /** Describes a consumer group. If there is no such group, the description carries the error. */
    readonly describeConsumer: (groupId: string) => Effect.Effect<ReadResult<ConsumerGroupDescription>>
    /** Describes a share group. If there is no such group, the description carries the error. */
    readonly describeShare: (groupId: string) => Effect.Effect<ReadResult<ShareGroupDescription>>
    /** Returns the node that coordinates the group, or -1 if there is none. */
    readonly leaderOf: (groupId: string) => number
    readonly list: (
      states: ReadonlyArray<string>,
      types: ReadonlyArray<string>
    ) => Effect.Effect<ListResult<GroupListing>>
    readonly standing: (groupId: string) => Effect.Effect<ReadResult<GroupStanding | undefined>>
    /** Returns the clients that the group has recently refused to admit on this node. */
    readonly rejections: (groupId: string) => ReadonlyArray<Rejection>
    /** Returns the group's last rebalances on this node, the newest first. */
    readonly rebalances: (groupId: string) => ReadonlyArray<Rebalance>
    readonly clients: (groupId: string) => Effect.Effect<ReadResult<ReadonlyArray<MemberClient>>>
    readonly unchecked: UncheckedCommits
    /** Counts what one of the `unchecked` commits has passed. The group's next commit stores the total. */
    readonly countLoss: (commit: Recommit, log: LogStart) => Effect.Effect<unknown>
    /**
     * Passes this node's groups to `visit`, one slice at a time, and those with members first. `isPartial` says that
     * those of a `__consumer_offsets` partition could not be read.
     */
    readonly visitStandings: (visit: VisitStandings) => Effect.Effect<{ readonly isPartial: boolean }>
    /**
     * Returns the committed offsets for `topics`, or for all topics if it is null. A consumer group member identifies
     * itself in `reader`.
     */
    readonly fetchOffsets: (
      groupId: string,
      topics: ReadonlyArray<OffsetsOfTopic> | null,
      requireStable: boolean,
      reader?: OffsetReader
    ) => Effect.Effect<ReadResult<ReadonlyArray<FetchedTopic>>>
    /** Generates the unique part of a new classic member's id. */
    readonly uuid: () => string
    /** Generates a UUID in Kafka's text form, which is the whole id of a consumer group member. */
    readonly kafkaUuid: () => string
    /** Returns the number of requests waiting for a response, which is zero when idle. */
    readonly waiting: () => number
    /** Returns this node's shards, for work that concerns all groups. */
    readonly shards: () => ReadonlyArray<Shard>
    /** Returns the shard of a `__consumer_offsets` partition, or the reason why this node does not serve it. */
    readonly shardAt: (partition: number) => Shard | ErrorCode
  }
>()("chronik/GroupCoordinator") {
  static readonly layer: Layer.Layer<
    GroupCoordinator,
    never,
    MetadataStore | Partitions | Deadlines | NodeConfig | AccessControl | Observability | StoredState | WallClock
  > = Layer.effect(
    GroupCoordinator,
    Effect.suspend(() => make)
  )
}

/** Extracts the group settings from the broker configuration. */
export const groupConfig = (broker: BrokerConfig): GroupConfig => ({
  initialRebalanceDelayMs: broker.integer("group.initial.rebalance.delay.ms"),
  sessionTimeoutMsMin: broker.integer("group.min.session.timeout.ms"),
  sessionTimeoutMsMax: broker.integer("group.max.session.timeout.ms"),
  membersMax: broker.integer("group.max.size"),
  offsetMetadataBytesMax: broker.integer("offset.metadata.max.bytes"),
  offsetsRetentionMs: broker.integer("offsets.retention.minutes") * 60_000
})

/** Returns the functions that take the result of each attempt to join, and that list a group's rejections. */
function watchRejections(events: EventLog) {
  const rejected = new RejectedMembers()
  const nowMs = (): number => monotonicMicros() / 1_000
  const noteAttempt = (attempt: JoinAttempt, result: GroupResult): void => {
    const found = "errorCode" in result ? rejected.note(attempt, result, nowMs()) : undefined
    if (found === undefined) return
    const { clientId, clientHost, errorCode, reason } = found
    const group = shortened(attempt.groupId)
    const text = `Group ${group} rejected the client ${clientId} ${clientHost} with ${errorName(errorCode)}. ${reason}`
    events.add("member-rejected", text, { group })
  }
  return { noteAttempt, rejections: (groupId: string) => rejected.of(groupId, nowMs()) }
}

const groupKind = (
  metadata: MetadataStore["Service"],
  expressions: RegularExpressions,
  authorizer: Authorizer | undefined,
  news: GroupNews,
  { spans, passages }: { readonly spans: Spans; readonly passages: Passages },
  ages: Omit<OffsetRetention, "offsetsRetentionMs">
): CoordinatorKind<GroupMachine, GroupCommand, GroupRecord, GroupResult> => ({
  makeMachine: (room) =>
    new GroupMachine(
      { ...groupConfig(metadata.brokerConfig()), ...ages },
      groupEnvironment(metadata, expressions, authorizer),
      room,
      news
    ),
  prepare: (machine) => (usesRegularExpressions(machine) ? expressions.load : Effect.void),
  keyOf: (command) => ("groupId" in command ? command.groupId : undefined),
  encode: (record) => encodeGroupRecord(inFormat(record, metadata.image().format)),
  originOf,
  hasOwnLimit: ({ _tag }) => _tag === "SharePartition",
  isEssential,
  decode: decodeGroupRecord,
  committed: (record) => news.committed(record),
  rejection,
  watch: (machine) => [watchRebalances(spans, machine), watchPassages(passages, machine), news.watcher],
  waitsFor: rebalanceWaitsFor,
  waitedFor: (machine, command) =>
    rebalanceWaitedFor(machine, command, "groupId" in command ? news.rebalances.causeOf(command.groupId) : "")
})

/** Tells the shards when to expire offsets, and when topics change. */
const startHousekeeping = Effect.fnUntraced(function* (shards: () => ReadonlyArray<Shard>) {
  const metadata = yield* MetadataStore
  const deadlines = yield* Deadlines
  const sendToAllShards = (command: GroupCommand) => {
    for (const shard of shards()) shard.tell(command)
  }
  yield* periodically(
    deadlines,
    () => metadata.brokerConfig().integer("offsets.retention.check.interval.ms"),
    () => sendToAllShards({ _tag: "ExpireOffsets" })
  )
  const unsubscribe = metadata.subscribe(({ topicsCreated, topicsDeleted, partitionsAdded }) => {
    if (topicsDeleted.length > 0)
      sendToAllShards({ _tag: "TopicsDeleted", topics: topicsDeleted.map(({ name }) => name) })
    if (topicsCreated.length + topicsDeleted.length + partitionsAdded.length > 0)
      sendToAllShards({ _tag: "TopicsChanged" })
  })
  yield* Effect.addFinalizer(() => Effect.sync(unsubscribe))
})

const readerOf =
  (shardOf: (groupId: string) => Shard | ErrorCode) =>
  <A>(groupId: string, view: (machine: GroupMachine) => A): Effect.Effect<ReadResult<A>> =>
    Effect.suspend(() => {
      const shard = shardOf(groupId)
      if (typeof shard === "number") return Effect.succeed(readError(shard))
      return shard.read<ReadResult<A>>(
        (machine) => ({ errorCode: ErrorCode.NONE, value: view(machine) }),
        readError,
        groupId
      )
    })

const make = Effect.gen(function* () {
  const metadata = yield* MetadataStore
  const random = yield* Random.Random
  const expressions = makeRegularExpressions()
  const { authorizer } = yield* AccessControl
  const skipped = yield* SkippedTime
  const ages = { skippedSinceMs: (at: number): number => skipped.sinceMs(at, "offsets") }
  const events = yield* Events
  const { noteAttempt, rejections } = watchRejections(events)
  const news = new GroupNews({ nodeId: (yield* NodeConfig).nodeId, metadata, partitions: yield* Partitions, events })
  const observers = { spans: yield* makeSpans, passages: (yield* FlightRecorder).passages }
  const kind = groupKind(metadata, expressions, authorizer, news, observers, ages)
  const runtime = yield* makeCoordinatorRuntime(OFFSETS_TOPIC, kind)

  yield* startHousekeeping(runtime.shards)

  const bytes = () => Uint8Array.from({ length: 16 }, () => Math.floor(random.nextDoubleUnsafe() * 256))
  const read = readerOf(runtime.shardOf)

  return GroupCoordinator.of({
    find: (groupId, listener) =>
      Effect.map(runtime.ready, (errorCode) => locate(metadata, errorCode, runtime.leaderOf(groupId), listener)),
    ask: (command) =>
      Effect.suspend(() => {
        const shard = runtime.shardOf(command.groupId)
        if (typeof shard === "number") return Effect.succeed(rejection(command, shard))
        let ask = shard.ask(command)
        if (isJoinAttempt(command)) ask = Effect.tap(ask, (result) => Effect.sync(() => noteAttempt(command, result)))
        else if (command._tag === "DeleteGroup")
          ask = Effect.tap(ask, (result) => Effect.sync(() => news.deleted(command.groupId, result)))
        return hasRegularExpression(command) ? Effect.andThen(expressions.load, ask) : ask
      }) as Effect.Effect<never>,
    endTransaction: (partition, end) => Effect.suspend(() => endTransaction(runtime.shardAt(partition), end)),
    describe: (groupId) =>
      read(
        groupId,
        (machine) => describeGroup(machine, groupId) ?? { missing: notClassicGroupMessage(machine, groupId) }
      ),
    describeConsumer: (groupId) => read(groupId, (machine) => describeConsumerGroup(machine, groupId)),
    describeShare: (groupId) => read(groupId, (machine) => describeShareGroup(machine.shares, groupId)),
    leaderOf: runtime.leaderOf,
    list: (states, types) => Effect.suspend(() => listAll(runtime.servingShards(), states, types)),
    standing: (groupId) => read(groupId, (machine) => groupStanding(machine, groupId)),
    rejections,
    rebalances: (groupId) => news.rebalancesOf(groupId),
    clients: (groupId) => read(groupId, (machine) => memberClients(machine, groupId)),
    unchecked: news.unchecked,
    countLoss: (commit, log) => read(commit.groupId, (machine) => news.lost(commit, countLoss(machine, commit, log))),
    visitStandings: (visit) => Effect.suspend(() => visitStandings(runtime.shards(), visit)),
    fetchOffsets: (groupId, topics, requireStable, reader = NO_MEMBER) =>
      Effect.map(
        read(groupId, (machine) => {
          const rejected = validateOffsetFetch(machine, groupId, reader.memberId, reader.memberEpoch)
          return rejected === ErrorCode.NONE ? fetchOffsets(machine, groupId, topics, requireStable) : rejected
        }),
        (result) => (typeof result.value === "number" ? readError(result.value) : (result as ReadResult<never>))
      ),
    uuid: () => memberUuid(bytes()),
    kafkaUuid: () => uuidFromBytes(bytes(), 0),
    waiting: () => runtime.shards().reduce((sum, shard) => sum + shard.waiting, 0),
    shards: runtime.shards,
    shardAt: runtime.shardAt
  })
})

type Shard = CoordinatorShard<GroupMachine, GroupCommand, GroupRecord, GroupResult>

/** It changes no offset and writes no record, so it can run as a read. */
const countLoss = (
  machine: GroupMachine,
  { groupId, topic, partition, before, after }: Recommit,
  log: LogStart
): number => {
  const offsets = machine.groups.get(groupId)?.offsets
  const current = offsets?.get(topic, partition)
  if (offsets === undefined || current === undefined || !continues(after, current)) return 0
  return offsets.countLoss(topic, partition, moveBetween(before, after), log)
}

const endTransaction = (
  shard: Shard | ErrorCode,
  { committed, coordinatorEpoch, producerId, producerEpoch, transactionVersion }: EndOfTransaction
): Effect.Effect<ErrorCode> => {
  if (typeof shard === "number") return Effect.succeed(shard)
  const producer = { producerId, producerEpoch, transactionVersion }
  const command = { _tag: "EndTransaction", producer, committed, coordinatorEpoch } as const
  return Effect.map(shard.ask(command), (result) =>
    result._tag === "EndTransaction" ? result.errorCode : ErrorCode.UNKNOWN_SERVER_ERROR
  )
}

const listAll = Effect.fnUntraced(function* (
  serving: Serving<Shard> | ErrorCode,
  states: ReadonlyArray<string>,
  types: ReadonlyArray<string>
): Effect.fn.Return<ListResult<GroupListing>> {
  if (typeof serving === "number") return { errorCode: serving }
  const { shards, coverage } = serving
  const groups: Array<GroupListing> = []
  let errorCode: ErrorCode = ErrorCode.NONE
  for (const shard of shards) {
    // Waiting would not help, so list the other groups. The error code shows that the list is incomplete.
    if (shard.needsRepair) {
      errorCode = ErrorCode.KAFKA_STORAGE_ERROR
      continue
    }
    const listed = yield* shard.scan((machine) => listGroups(machine, states, types))
    // Fail the whole request, because a partial list would look as if groups had been deleted.
    if (typeof listed === "number") return { errorCode: listed }
    for (const group of listed) groups.push(group)
  }
  return { errorCode, value: groups, coverage }
})

const visitStandings = Effect.fnUntraced(function* (shards: ReadonlyArray<Shard>, visit: VisitStandings) {
  const orders = yield* Effect.forEach(shards, (shard) => shard.scan(surveyOrder), { concurrency: "unbounded" })
  let isPartial = orders.some((order) => typeof order === "number")
  let slice = new StandingSlice()
  for (const kind of ["withMembers", "others"] as const) {
    for (const [at, order] of orders.entries()) {
      const groupIds = typeof order === "number" ? [] : order[kind]
      for (let from = 0; from < groupIds.length;) {
        const filled = yield* shards[at]!.scan((machine) => slice.fill(machine, groupIds, from))
        isPartial ||= typeof filled === "number"
        from = typeof filled === "number" ? groupIds.length : filled.next
        if (!slice.isFull) continue
        yield* visit(slice.groups)
        slice = new StandingSlice()
      }
    }
  }
  yield* visit(slice.groups)
  return { isPartial }
})

const NO_MEMBER: OffsetReader = { memberId: null, memberEpoch: -1 }

const hasRegularExpression = (command: GroupCommand): boolean =>
  command._tag === "ConsumerHeartbeat" && command.subscribedTopicRegex !== null && command.subscribedTopicRegex !== ""

const usesRegularExpressions = (machine: GroupMachine): boolean => {
  for (const { group } of machine.groups.values()) {
    if (group.type === "consumer" && group.subscribedRegexes.size > 0) return true
  }
  return false
}

const readError = (errorCode: ErrorCode): ReadResult<never> => ({
  errorCode: errorCode === ErrorCode.NONE ? ErrorCode.UNKNOWN_SERVER_ERROR : errorCode
})

export const locate = (
  metadata: MetadataStore["Service"],
  errorCode: ErrorCode,
  leader: number,
  listener: string | undefined
): CoordinatorLocation => {
  const broker = liveBrokerViews(metadata.image(), listener).find(({ nodeId }) => nodeId === leader)
  if (errorCode !== ErrorCode.NONE || broker === undefined) {
    return { errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE, nodeId: -1, host: "", port: -1 }
  }
  return { errorCode, nodeId: broker.nodeId, host: broker.endpoint.host, port: broker.endpoint.port }
}

/**
 * Runs a task periodically with one deadline for the whole node. The interval is read again before each run is
 * scheduled.
 */
export const periodically = Effect.fnUntraced(function* (
  deadlines: Deadlines["Service"],
  interval: () => number,
  run: () => void
) {
  const round = () => {
    run()
    next = deadlines.add(interval(), round)
  }
  let next = deadlines.add(interval(), round)
  yield* Effect.addFinalizer(() => Effect.sync(() => deadlines.remove(next)))
})
