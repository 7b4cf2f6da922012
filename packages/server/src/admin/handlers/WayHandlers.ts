/**
 * The admin handlers for a record's way. They ask all nodes, because an earlier leader may have stored the record, a
 * follower may have served it, and every node coordinates groups.
 */
import { listTransactions } from "@chronik-effect/client/admin/TransactionAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { ConnectionPurpose, type KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { RetryMsMax } from "@chronik-effect/client/connection/Retry.ts"
import { InvalidInput, NotFound } from "@chronik-effect/core/admin/AdminErrors.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { assembleWay, holdingOffset, leaderIn, readableOf } from "@chronik-effect/core/admin/Way.ts"
import type { Way } from "@chronik-effect/core/admin/WayRpcs.ts"
import { TRACE_ID_RULE, traceIdIn } from "@chronik-effect/core/admin/WayText.ts"
import { didYouMean } from "@chronik-effect/core/base/Suggest.ts"
import type { PayloadOf, SuccessOf } from "@chronik-effect/core/peer/RequestRpcs.ts"
import { onGroup, onTopic } from "@chronik-effect/core/security/Denial.ts"
import { Clock, Effect } from "effect"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { type InternalClient, partitionsOf } from "../caller/InternalClient.ts"
import type { Allows } from "../caller/Permissions.ts"
import { type CallNode, FOLLOWER_TIMEOUT_MS, makeCallNode, type NoResponse } from "../traces/OtherNodes.ts"
import { GROUPS_MAX, makeOwnWay } from "../way/OwnWay.ts"
import { type RecordPlace, readStored } from "../way/StoredRecords.ts"
import { type AskNodes, makeAskNodes } from "./AllNodes.ts"
import type { streamLimit } from "./RecordHandlers.ts"
import { TraceSearch } from "./TraceSearch.ts"

const SINCE_MS = 3_600_000
const LIMIT = 10
const LIMIT_MAX = 50
const RETRY_MS = 1_000
const READ_TIMEOUT_MS = 3_000
const WAY_FORMAT = 21

type WayTag = "WayInLog" | "WayInGroups"

/** The nodes as one call sees them. A node that has not responded is not asked again. */
class Nodes {
  readonly problems = new Map<number, string>()
  readonly #failures = new Map<number, NoResponse>()
  readonly #nodeId: number
  readonly #askNodes: AskNodes
  readonly #callNode: CallNode

  constructor(nodeId: number, askNodes: AskNodes, callNode: CallNode) {
    this.#nodeId = nodeId
    this.#askNodes = askNodes
    this.#callNode = callNode
  }

  ask<Tag extends WayTag>(_tag: Tag, payload: PayloadOf<Tag>): Effect.Effect<ReadonlyArray<SuccessOf<Tag>>> {
    const other = (node: number, timeoutMs: number): Effect.Effect<object, NoResponse> =>
      this.#failures.get(node) ??
      Effect.tapError(
        this.#callNode(node, { _tag, payload }, timeoutMs) as Effect.Effect<object, NoResponse>,
        (failure) => Effect.sync(() => this.#failures.set(node, failure))
      )
    const own = Effect.orDie(other(this.#nodeId, FOLLOWER_TIMEOUT_MS))
    const asked = this.#askNodes({ own, other, timeoutMs: FOLLOWER_TIMEOUT_MS, sinceFormat: WAY_FORMAT })
    return Effect.map(asked, ({ nodes, missing }) => {
      for (const { node, problem } of missing)
        this.problems.set(node, `The times and groups of node ${node} are missing. ${problem}`)
      return nodes as never
    })
  }
}

/** Returns undefined, and adds the reason to `gaps`, if a read fails or takes too long. */
const orGap = <A>(
  read: Effect.Effect<A, ClientError>,
  lack: string,
  gaps: Array<string>
): Effect.Effect<A | undefined> =>
  Effect.catch(Effect.timeout(read, READ_TIMEOUT_MS), (error) => {
    const reason = error._tag === "ClientError" ? error.message : `No response within ${READ_TIMEOUT_MS / 1_000} s.`
    return Effect.sync(() => void gaps.push(`${lack} ${reason}`))
  })

/** The caller's ACLs may hide the transactional id. */
const transactionAt = Effect.fnUntraced(function* (client: KafkaClient, place: RecordPlace, gaps: Array<string>) {
  const lack = "The transaction's ID is unknown."
  const first = yield* orGap(readStored(client, place), lack, gaps)
  if (typeof first !== "object" || first.transactionalProducer < 0) return undefined
  const producerId = first.transactionalProducer
  const listed = yield* orGap(listTransactions(client, [producerId]), lack, gaps)
  return { producerId, transactionalId: listed?.[0]?.transactionalId ?? null }
})

interface Asking {
  readonly client: KafkaClient
  readonly nodes: Nodes
  readonly replicasOf: (place: RecordPlace) => ReadonlyArray<number>
  readonly allows: Allows
  readonly group: string | undefined
}

const wayOf = Effect.fnUntraced(function* (
  { client, nodes, replicasOf, allows, group }: Asking,
  place: RecordPlace
): Effect.fn.Return<Way, NotFound> {
  const { topic, topicId, partition, offset } = place
  const gaps: Array<string> = []
  const logs = yield* nodes.ask("WayInLog", { topicId, partition, offset })
  const leader = leaderIn(logs)?.leader ?? undefined
  if (leader !== undefined && offset >= leader.endOffset) {
    const message = `Partition ${topic}-${partition} has no offset ${offset}. Its next record gets offset ${leader.endOffset}.`
    return yield* new NotFound({ message, code: "OFFSET_OUT_OF_RANGE" })
  }
  const isInLog = leader === undefined || (offset >= leader.startOffset && offset < leader.highWatermark)
  const record = isInLog ? yield* orGap(readStored(client, place), "The record could not be read.", gaps) : undefined
  const silentNodes = replicasOf(place).filter((node) => nodes.problems.has(node))
  const sources = { offset, record, logs, silentNodes }
  const readableMs = readableOf(sources).earliestMs ?? 0
  const holding = holdingOffset(sources)
  const [transaction, coordinators] = yield* Effect.all(
    [
      holding === undefined ? Effect.undefined : transactionAt(client, { ...place, offset: holding }, gaps),
      nodes.ask("WayInGroups", { topic, topicId, partition, offset, readableMs, group: group ?? null })
    ],
    { concurrency: "unbounded" }
  )
  if (group === undefined && coordinators.some(({ hasMore }) => hasMore))
    gaps.push(`A node lists at most ${GROUPS_MAX} groups. To see another one, name it.`)
  if (coordinators.some(({ isPartial }) => isPartial))
    gaps.push("Groups may be missing, because a coordinator is loading.")
  const groups = coordinators.flatMap((one) => one.groups)
  const isVisible = (name: string): boolean => name === (group ?? name) && allows(onGroup("DESCRIBE", name))
  if (group !== undefined && !groups.some((one) => isVisible(one.group)))
    gaps.push(`No node reports an offset or a member of group ${group} in this partition.`)
  // A group may have fetched and committed the record since the logs were asked. Its commit must not lack that fetch.
  const later = groups.some(({ isDone }) => isDone) ? yield* nodes.ask("WayInLog", { topicId, partition, offset }) : []
  const current = logs.map((log) => {
    const { fetches, acknowledgments, throttledReaders } = later.find(({ node }) => node === log.node) ?? log
    return { ...log, fetches, acknowledgments, throttledReaders }
  })
  const allGaps = [...nodes.problems.values(), ...gaps]
  return assembleWay({ ...sources, logs: current, topic, partition, transaction, groups, isVisible, gaps: allGaps })
})

/** Separate connections keep a slow or throttled fetch from delaying other admin calls. */
const asScan = <A, E, R>(effect: Effect.Effect<A, E, R>) =>
  effect.pipe(
    Effect.scoped,
    Effect.provideService(ConnectionPurpose, "scan"),
    Effect.provideService(RetryMsMax, RETRY_MS)
  )

export const wayHandlers = Effect.fnUntraced(function* (
  kafka: InternalClient,
  allows: Allows,
  admit: ReturnType<typeof streamLimit>
) {
  const { nodeId } = yield* NodeConfig
  const { image } = yield* MetadataStore
  const [own, callOther, askNodes] = [yield* makeOwnWay, yield* makeCallNode, yield* makeAskNodes]
  const callNode: CallNode = (node, call, timeoutMs) =>
    node === nodeId ? (own[call._tag as WayTag](call.payload as never) as never) : callOther(node, call, timeoutMs)
  const replicasOf = ({ topicId, partition }: RecordPlace) =>
    image().topicById(topicId)?.partitions[partition]?.replicas ?? []
  const askingFor = (group: string | undefined) =>
    Effect.map(Effect.andThen(admit, kafka(Effect.succeed)), (client): Asking => {
      const nodes = new Nodes(nodeId, askNodes, callNode)
      return { client, nodes, replicasOf, allows, group }
    })
  const readableTopics = (): ReadonlyArray<string> =>
    [...image().topics()]
      .filter(({ name, internal }) => !internal && allows(onTopic("READ", name)))
      .map(({ name }) => name)
  const requireTopic = (topic: string, partitions?: ReadonlyArray<number>) =>
    Effect.mapError(partitionsOf(kafka, topic, partitions), (error) => {
      if (error._tag !== "NotFound" || image().topic(topic) !== undefined) return error
      const message = `Topic ${topic} does not exist.${didYouMean(topic, readableTopics()) || " Check its spelling."}`
      return new NotFound({ message, code: "UNKNOWN_TOPIC_OR_PARTITION", reason: error.reason })
    })
  return {
    RecordWay: Effect.fnUntraced(function* ({ topic, partition, offset, group }: Input<"RecordWay">) {
      if (offset < 0) return yield* new InvalidInput({ message: `The offset must not be negative, but is ${offset}.` })
      yield* requireTopic(topic, [partition])
      const { topicId } = yield* kafka((client) => client.placement(topic))
      return yield* wayOf(yield* askingFor(group), { topic, topicId, partition, offset })
    }, asScan),
    TraceWays: Effect.fnUntraced(function* (request: Input<"TraceWays">) {
      const { topic, group, sinceMs = SINCE_MS } = request
      const traceId = traceIdIn(request.traceId)
      if (traceId === undefined) return yield* new InvalidInput({ message: TRACE_ID_RULE })
      if (!(sinceMs >= 0)) return yield* new InvalidInput({ message: 'The field "sinceMs" must not be negative.' })
      if (topic !== undefined) yield* requireTopic(topic)
      const asking = yield* askingFor(group)
      const limit = Math.min(LIMIT_MAX, Math.max(1, request.limit ?? LIMIT))
      const topics = topic === undefined ? readableTopics() : [topic]
      const fromMs = Math.max(0, Math.floor((yield* Clock.currentTimeMillis) - sinceMs))
      const search = new TraceSearch(asking.client, { traceId, topics, fromMs, limit })
      const gaps = yield* search.run
      const places = search.found
        .toSorted((a, b) => a.timestampMs - b.timestampMs || a.offset - b.offset)
        .slice(0, limit)
      const ways = yield* Effect.forEach(places, (place) => wayOf(asking, place), { concurrency: LIMIT })
      return { traceId, ways, searched: { fromMs, topics: topics.length, bytes: search.bytes }, gaps }
    }, asScan)
  }
})
