/** Reads what this node remembers about one offset, for its own admin port and for other nodes. */
import type { Bounds, GroupFacts, LogFacts, Served } from "@chronik-effect/core/admin/WayFacts.ts"
import type { PayloadOf, SuccessOf } from "@chronik-effect/core/peer/RequestRpcs.ts"
import { Clock, Effect } from "effect"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { GroupCoordinator } from "../../coordinator/GroupCoordinator.ts"
import { commitsKey, PHASES } from "../../coordinator/GroupPassages.ts"
import { monotonicMicros } from "../../io/process/EventLoopTick.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Passage } from "../../observe/OffsetHistory.ts"
import { OWN_DISK, type Passages, type Reader, Step } from "../../observe/Passages.ts"
import { FlightRecorder } from "../../observe/Recorder.ts"
import { PeerRpc } from "../../peer/PeerRpc.ts"
import type { Partition } from "../../replication/Partition.ts"
import { Partitions } from "../../replication/Partitions.ts"
import { boundsOf, type GroupQuery, groupFactsIn, type ToMs } from "./GroupFacts.ts"
import { throttledReaders } from "./ThrottledReaders.ts"

/** The limits of one node's response. */
const FETCHES_MAX = 500
export const GROUPS_MAX = 200
/** A smaller change between the wall clock and the monotonic one comes from reading them. */
const CLOCK_SLACK_MS = 20

type Row = Passage<Reader>

/** Returns the detail that a row had for the offset, or null if merged rows had different ones. */
const detailOf = (row: Row, offset: number): number | null =>
  offset < row.firstEnd || row.detailMin === row.detailMax ? row.detail : null

/** Returns each reader's first row that has the offset. */
function servedIn(rows: ReadonlyArray<Row>, offset: number, toMs: ToMs): ReadonlyArray<Served> {
  const earlier = new Map<number, number>()
  const first = new Map<number, Served>()
  for (const row of rows) {
    if (row.end <= offset) earlier.set(row.who, row.lastMicros)
    if (row.end <= offset || row.from > offset || first.has(row.who)) continue
    const { clientId, host, group = null } = row.subject!
    const isMerged = offset >= row.firstEnd
    const earlierMicros = isMerged ? row.firstMicros : earlier.get(row.who)
    const earlierMs = earlierMicros === undefined ? null : toMs(earlierMicros)
    const from = isMerged ? null : row.from
    first.set(row.who, { ...boundsOf(row, offset, toMs), clientId, host, shareGroup: group, from, earlierMs })
  }
  return [...first.values()]
}

const leaderFacts = (log: Partition, offset: number, followers: ReadonlyArray<number>): LogFacts["leader"] => ({
  startOffset: log.logStartOffset,
  stableOffset: log.lastStableOffset,
  highWatermark: log.highWatermark,
  endOffset: log.logEndOffset,
  replicas: log.replicas,
  leaderEpoch: log.epoch,
  lacking: followers.filter((node) => log.matchOffsetOf(node) <= offset),
  abortedProducers: log.store.producers.transactions.abortedBetween(offset, offset + 1).map((one) => one.producerId),
  isFromEarlierRun: offset < log.arrivals.endAt(Number.NEGATIVE_INFINITY),
  durableByMs: log.arrivals.timeOf(offset)
})

function historyOf(
  passages: Passages,
  { logId, offset, node }: Record<"logId" | "offset" | "node", number>,
  toMs: ToMs
) {
  const bounds = (row: Row): Bounds => boundsOf(row, offset, toMs)
  const newest = (step: Step): Row | undefined => passages.of(step, logId, offset).at(-1)
  const [throttled, durable, stable] = [newest(Step.throttled), newest(Step.durable), newest(Step.stable)]
  const fetchRows = passages.of(Step.fetched, logId)
  const fetches = servedIn(fetchRows, offset, toMs)
  const readable = stable ?? durable
  const query = readable && { fetches: fetchRows, offset, readableMs: bounds(readable).latestMs, toMs }
  const by = durable && detailOf(durable, offset)
  return {
    stored: passages.of(Step.stored, logId, offset).map((row) => {
      const heldMs = (detailOf(row, offset) ?? row.detailMax) / 1_000
      return { ...bounds(row), leaderEpoch: row.who, heldMs }
    }),
    throttled: throttled
      ? { fromMs: toMs(detailOf(throttled, offset) ?? throttled.detailMax), toMs: toMs(throttled.firstMicros) }
      : null,
    durable: durable ? { ...bounds(durable), by: by === OWN_DISK ? node : (by ?? null) } : null,
    stable: stable ? { ...bounds(stable), firstOffset: detailOf(stable, offset) } : null,
    fetches: fetches.slice(0, FETCHES_MAX),
    acknowledgments: servedIn(passages.of(Step.acknowledged, logId, offset), offset, toMs).slice(0, FETCHES_MAX),
    throttledReaders: query ? throttledReaders(passages, query).slice(0, FETCHES_MAX) : [],
    hasMoreFetches: fetches.length > FETCHES_MAX
  }
}

/** The wall clock has whole milliseconds. A new distance to it for each call would reorder times that are closer. */
function makeClocks(clock: Clock.Clock): () => { readonly nowMs: number; readonly toMs: ToMs } {
  let keptMs = 0
  return () => {
    const monotonicMs = monotonicMicros() / 1_000
    const measuredMs = clock.currentTimeMillisUnsafe() - monotonicMs
    if (Math.abs(measuredMs - keptMs) > CLOCK_SLACK_MS) keptMs = measuredMs
    const distanceMs = keptMs
    return { nowMs: distanceMs + monotonicMs, toMs: (micros) => distanceMs + micros / 1_000 }
  }
}

export const makeOwnWay = Effect.gen(function* () {
  const { nodeId: node } = yield* NodeConfig
  const { image } = yield* MetadataStore
  const { passages } = yield* FlightRecorder
  const [partitions, coordinator, clock] = [yield* Partitions, yield* GroupCoordinator, yield* Clock.Clock]
  const clocks = makeClocks(clock)
  const logFacts = ({ topicId, partition, offset }: PayloadOf<"WayInLog">): LogFacts => {
    const { nowMs, toMs } = clocks()
    const { logId = -1, replicas = [] } = image().topicById(topicId)?.partitions[partition] ?? {}
    const log = partitions.findById(topicId, partition)
    const forgottenMicros = passages.readsForgottenMicros
    const followers = replicas.filter((other) => other !== node)
    return {
      node,
      nowMs,
      ...historyOf(passages, { logId, offset, node }, toMs),
      fetchesSinceMs: Math.max(log?.arrivals.startMs ?? 0, forgottenMicros === 0 ? 0 : toMs(forgottenMicros)),
      leader: log?.leads ? leaderFacts(log, offset, followers) : null
    }
  }
  const groupFacts = Effect.fnUntraced(function* (
    asked: PayloadOf<"WayInGroups">
  ): Effect.fn.Return<SuccessOf<"WayInGroups">> {
    const history = passages.groups
    const { toMs } = clocks()
    let known: { readonly additions: number; readonly query: GroupQuery } | undefined
    // Groups commit between the steps of a scan, and a group's rows must not be older than its state.
    const query = (): GroupQuery => {
      const { additions, forgottenMicros } = history
      if (known?.additions === additions) return known.query
      const commits = Map.groupBy(history.of(commitsKey(asked.topicId, asked.partition)), ({ who }) => who)
      const phases = Map.groupBy(history.of(PHASES), ({ who }) => who)
      const nowMs = toMs(monotonicMicros())
      known = { additions, query: { ...asked, node, nowMs, toMs, commits, phases, forgottenMicros } }
      return known.query
    }
    const groups: Array<GroupFacts> = []
    let [hasMore, isPartial] = [false, false]
    const add = (facts: GroupFacts): void => {
      if (groups.length < GROUPS_MAX || facts.group === asked.group) groups.push(facts)
      else hasMore = true
    }
    for (const shard of coordinator.shards())
      if (typeof (yield* shard.scan((machine) => groupFactsIn(machine, query, add))) === "number") isPartial = true
    return { groups, hasMore, isPartial }
  })
  return {
    WayInLog: (asked: PayloadOf<"WayInLog">) => Effect.sync(() => logFacts(asked)),
    WayInGroups: groupFacts
  }
})

export const serveWays = Effect.gen(function* () {
  const [{ serve }, own] = [yield* PeerRpc, yield* makeOwnWay]
  yield* serve("WayInLog", own.WayInLog)
  yield* serve("WayInGroups", own.WayInGroups)
})
