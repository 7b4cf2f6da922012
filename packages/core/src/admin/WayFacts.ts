/** What one node remembers about one offset. Times are milliseconds since the Unix epoch, on that node's clock. */
import { Finite, Boolean as Flag, Int, Array as List, NullOr, Struct, String as Text } from "effect/Schema"

const bounds = { earliestMs: Finite, latestMs: Finite }
const Bounds = Struct(bounds)
export type Bounds = typeof Bounds.Type

const client = { clientId: Text, host: Text }
const Client = Struct(client)
export type Client = typeof Client.Type

/** A hash stands for the id of a share group, and is null for any other fetch. */
const Served = Struct({
  ...bounds,
  ...client,
  shareGroup: NullOr(Finite),
  /** The first offset of the response, or null if its row has merged with others. */
  from: NullOr(Finite),
  /** When the connection last got earlier records without this one. */
  earlierMs: NullOr(Finite)
})
export type Served = typeof Served.Type

/** How long a quota throttled a reader of the partition, from when the record was readable until the reader got it. */
const ThrottledReader = Struct({
  ...client,
  shareGroup: NullOr(Finite),
  /** When it got the record, or else when it last got earlier ones. */
  servedMs: Finite,
  hasRecord: Flag,
  /** A lower bound, if rows have merged. */
  durationMs: Finite,
  isOngoing: Flag
})
export type ThrottledReader = typeof ThrottledReader.Type

export const LogFacts = Struct({
  node: Int,
  nowMs: Finite,
  /** `heldMs` is at least the time from the request's arrival to the append. */
  stored: List(Struct({ ...bounds, leaderEpoch: Int, heldMs: Finite })),
  /** The producer's last throttle before the append. */
  throttled: NullOr(Struct({ fromMs: Finite, toMs: Finite })),
  /** `by` is the node whose write completed the quorum. */
  durable: NullOr(Struct({ ...bounds, by: NullOr(Int) })),
  /** Null unless a transaction held the record back. `firstOffset` is where that transaction began. */
  stable: NullOr(Struct({ ...bounds, firstOffset: NullOr(Finite) })),
  /** The first fetch of each connection. */
  fetches: List(Served),
  acknowledgments: List(Served),
  throttledReaders: List(ThrottledReader),
  /** Whether there were more of them than these lists hold. */
  hasMoreFetches: Flag,
  /** The node knows all fetches since then. */
  fetchesSinceMs: Finite,
  /** Null unless the node leads the partition. */
  leader: NullOr(
    Struct({
      startOffset: Finite,
      stableOffset: Finite,
      highWatermark: Finite,
      endOffset: Finite,
      replicas: Int,
      leaderEpoch: Int,
      /** The followers that lack the record. */
      lacking: List(Int),
      /** The producers whose aborted transactions span the offset. */
      abortedProducers: List(Finite),
      /** Whether the log had the record when the node opened it. */
      isFromEarlierRun: Flag,
      /** The record was durable by then. */
      durableByMs: Finite
    })
  )
})
export type LogFacts = typeof LogFacts.Type

/** `toMs` is null if it lasts. */
const Period = Struct({ isRebalance: Flag, fromMs: Finite, toMs: NullOr(Finite) })

export const GroupFacts = Struct({
  group: Text,
  node: Int,
  nowMs: Finite,
  shareGroup: NullOr(Finite),
  /** Whether the group has committed beyond the record, or has finished it. */
  isDone: Flag,
  /** The first such commit. `isFirst` says that the group had no offset before. */
  commit: NullOr(Struct({ ...bounds, isFirst: Flag })),
  /** The last commit of earlier records only. */
  earlierMs: NullOr(Finite),
  /** The first commit since the record became readable, whether or not it passed the record. */
  movedMs: NullOr(Finite),
  /** The committed offset when the record became readable, if there was one. */
  offsetThen: NullOr(Finite),
  /** The members, and the one that committed. */
  clients: List(Client),
  /** The times in which the partition was being reassigned, or in which the group had no member. */
  periods: List(Period),
  /** The node knows the group's commits and periods since then. */
  sinceMs: Finite
})
export type GroupFacts = typeof GroupFacts.Type
