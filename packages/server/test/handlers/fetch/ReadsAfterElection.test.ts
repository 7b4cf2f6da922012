/**
 * A new leader's responses to consumers while its high watermark is still below the previous leader's. No response may
 * make a consumer rewind or skip records.
 */

import { LeaderEpochs } from "@chronik-effect/core/log/LeaderEpochs.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { expect } from "@effect/vitest"
import { Context, Effect } from "effect"
import * as ListOffsets from "../../../src/handlers/fetch/02_ListOffsets.ts"
import * as OffsetForLeaderEpoch from "../../../src/handlers/fetch/23_OffsetForLeaderEpoch.ts"
import { FetchContext, KeptFetch } from "../../../src/handlers/fetch/FetchContext.ts"
import { readPartitions } from "../../../src/handlers/fetch/FetchRead.ts"
import { buildFetchResult } from "../../../src/handlers/fetch/FetchResult.ts"
import type { FetchTarget } from "../../../src/handlers/fetch/FetchTargets.ts"
import type { Partition } from "../../../src/replication/Partition.ts"
import { Partitions } from "../../../src/replication/Partitions.ts"
import { TieredLogs } from "../../../src/replication/TieredLogs.ts"
import { it, makeAmbient } from "../../Ambient.ts"
import { callerOf } from "../Caller.ts"

/** Consumers have reached offset 100 in epoch 5. The epoch start record of epoch 6 is waiting for space in the log. */
const partition = {
  partition: 0,
  leads: true,
  serves: true,
  standing: "leading",
  isEpochCommitted: false,
  closedWith: ErrorCode.NONE,
  epoch: 6,
  leaderEpoch: 6,
  logStartOffset: 0,
  localStartOffset: 0,
  settings: { importSource: "" },
  highWatermark: 90,
  lastStableOffset: 90,
  logEndOffset: 110,
  noteEndFetched: () => {},
  store: {
    epochs: LeaderEpochs.fromPairs([5, 0]),
    producers: { transactions: { cleanings: 0 } },
    offsetForTimestamp: (timestamp: number, end: number) =>
      Effect.succeed(timestamp < end ? { offset: timestamp, timestamp, leaderEpoch: 5 } : undefined),
    maxTimestamp: (end: number) => Effect.succeed({ offset: end - 1, timestamp: end - 1, leaderEpoch: 5 })
  }
}
/** The casts in this file are safe because the handlers use nothing else. */
const partitions = {
  readable: () => partition,
  serving: () => partition,
  find: () => partition
} as unknown as Partitions["Service"]

const lookFrom = (from: Partial<FetchTarget>, epochs = partition.store.epochs) => {
  const target = {
    topic: "t",
    topicId: "",
    partition: 0,
    fetchOffset: 100,
    maxBytes: 1,
    currentLeaderEpoch: 6,
    lastFetchedEpoch: 5,
    sentHighWatermark: -1,
    sentLogStartOffset: -1,
    sentError: false,
    ...from
  } as FetchTarget
  const read = () => ({ slices: [], bytes: 1, nextOffset: 90, cold: undefined })
  const found = { ...partition, read, store: { ...partition.store, epochs } }
  const all = { readable: () => found } as unknown as Partitions["Service"]
  const looking = { partitions: all, runFork: () => {}, byId: false, committedOnly: false }
  return readPartitions(
    { ...looking, closest: undefined, accessCheck: undefined, tiered: Context.get(makeAmbient(), TieredLogs) },
    [target],
    1
  )[0]
}

it("a fetch beyond its high watermark waits, and is not reported as diverging", () => {
  expect(lookFrom({})).toMatchObject({
    errorCode: ErrorCode.NONE,
    diverging: undefined,
    read: undefined,
    countedBytes: 0
  })
})

it("a consumer that names an epoch with no records here, and has read none of it, continues", () => {
  // Epoch 4 briefly had a leader, and epoch 5 started where epoch 3 ended.
  const epochs = LeaderEpochs.fromPairs([3, 0, 5, 80])
  expect(lookFrom({ lastFetchedEpoch: 4, fetchOffset: 80 }, epochs)).toMatchObject({
    diverging: undefined,
    read: { bytes: 1 }
  })
  // The consumer read records in epoch 4 that this log does not have.
  const parted = { diverging: { epoch: 3, endOffset: 80 }, read: undefined }
  expect(lookFrom({ lastFetchedEpoch: 4, fetchOffset: 81 }, epochs)).toMatchObject(parted)
  // After an unclean election, the old log may have diverged at any offset.
  const unclean = LeaderEpochs.fromPairs([3, 0])
  unclean.assign(5, 80, true)
  expect(lookFrom({ lastFetchedEpoch: 4, fetchOffset: 80 }, unclean)).toMatchObject(parted)
})

it.effect("the epoch before its own ends with the log", () =>
  Effect.gen(function* () {
    const { handle } = yield* OffsetForLeaderEpoch.make
    const ask = (leaderEpoch: number) => ({ partition: 0, currentLeaderEpoch: 6, leaderEpoch })
    const topics = [{ topic: "t", partitions: [ask(5), ask(6)] }]
    const response = yield* handle({ replicaId: -1, topics }, callerOf(4))
    expect(response.topics![0]!.partitions).toMatchObject([
      { leaderEpoch: 5, endOffset: 110 },
      { leaderEpoch: 6, endOffset: 110 }
    ])
  }).pipe(Effect.provideService(Partitions, partitions))
)

it.effect("a timestamp beyond its high watermark is not known yet, with each version's error", () =>
  Effect.gen(function* () {
    const { handle } = yield* ListOffsets.make
    const list = (apiVersion: number, timestamp: number) => {
      const asked = [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp }]
      const request = { replicaId: -1, isolationLevel: 0, topics: [{ name: "t", partitions: asked }], timeoutMs: 0 }
      return Effect.map(handle(request, callerOf(apiVersion)), ({ topics }) => topics![0]!.partitions![0]!)
    }
    const { NONE, OFFSET_NOT_AVAILABLE, LEADER_NOT_AVAILABLE } = ErrorCode
    expect(yield* list(7, 50)).toMatchObject({ errorCode: NONE, offset: 50 })
    for (const timestamp of [95, -1, -3]) {
      expect(yield* list(7, timestamp)).toMatchObject({ errorCode: OFFSET_NOT_AVAILABLE, offset: -1 })
    }
    for (const timestamp of [95, -1]) {
      expect(yield* list(4, timestamp)).toMatchObject({ errorCode: LEADER_NOT_AVAILABLE, offset: -1 })
    }
  }).pipe(Effect.provideService(Partitions, partitions))
)

it("its follower does not report the local start as the start of a tiered log", () => {
  const startWith = (tier?: object) => {
    const follower = { ...partition, leads: false, logStartOffset: 3, settings: { isTiered: true }, tier }
    const read = { ...lookFrom({})!, partition: follower as unknown as Partition }
    const context = new FetchContext(0, new KeptFetch(false), [read.target])
    return buildFetchResult([read], context, false).responses[0]!.partitions![0]!.logStartOffset
  }
  expect([startWith(), startWith({ startOffset: 1, endOffset: 1 })]).toEqual([-1, 1])
})

it.effect("its follower checks the epoch before the leadership, and lists offsets only for a debugging client", () => {
  const follower = { ...partition, leads: false, serves: false, standing: "following" }
  return Effect.gen(function* () {
    const { NONE, NOT_LEADER_OR_FOLLOWER, FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH } = ErrorCode
    const epochs = [5, 7, 6, -1].map((currentLeaderEpoch) => ({ partition: 0, currentLeaderEpoch, leaderEpoch: 5 }))
    const request = { replicaId: -1, topics: [{ topic: "t", partitions: epochs }] }
    const ends = yield* (yield* OffsetForLeaderEpoch.make).handle(request, callerOf(4))
    expect(ends.topics![0]!.partitions!.map(({ errorCode }) => errorCode)).toEqual([
      FENCED_LEADER_EPOCH,
      UNKNOWN_LEADER_EPOCH,
      NOT_LEADER_OR_FOLLOWER,
      NOT_LEADER_OR_FOLLOWER
    ])

    const { handle } = yield* ListOffsets.make
    const list = (replicaId: number, timestamp: number) => {
      const topics = [{ name: "t", partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp }] }]
      const response = handle({ replicaId, isolationLevel: 0, topics, timeoutMs: 0 }, callerOf(7))
      return Effect.map(response, (listed) => listed.topics![0]!.partitions![0]!)
    }
    for (const replicaId of [-1, 0])
      expect(yield* list(replicaId, -1)).toMatchObject({ errorCode: NOT_LEADER_OR_FOLLOWER })
    expect(yield* list(-2, -1)).toMatchObject({ errorCode: NONE, offset: 110 })
    expect(yield* list(-2, -2)).toMatchObject({ errorCode: NONE, offset: 0 })
    expect(yield* list(-2, 50)).toMatchObject({ errorCode: NONE, offset: 50 })
  }).pipe(Effect.provideService(Partitions, { ...partitions, readable: () => follower as unknown as Partition }))
})
