import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ListOffsetsApi, type ListOffsetsRequest } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import * as Effect from "effect/Effect"
import { describe, expect, it } from "vitest"
import { boundsAt, everyBound } from "../../src/admin/LogBounds.ts"
import { readTopicLogs } from "../../src/admin/LogSpans.ts"
import { EARLIEST, LATEST, listOffset } from "../../src/admin/TopicAdmin.ts"
import type { ClientError } from "../../src/connection/ClientError.ts"
import { type KafkaClient, makeKafkaClient } from "../../src/connection/KafkaClient.ts"
import { RetryMsMax } from "../../src/connection/Retry.ts"
import { rangesOf } from "../../src/jobs/Pages.ts"
import { type Asked, startFakeBroker } from "../FakeBroker.ts"

/** What a broker believes about a partition that it leads. */
interface Log {
  readonly epoch: number
  readonly start: number
  readonly end: number
  readonly errorCode?: number
}

interface Scene {
  /** Each partition's leader and epoch in the metadata. The nodes are 1 and 2. */
  readonly leaders: () => ReadonlyArray<readonly [node: number, epoch: number]>
  /** Without a log, the broker never responds. */
  readonly log: (node: number, partition: number) => Log | undefined
  readonly metadataVersion?: number
}

function rowOf({ epoch, start, end, errorCode = 0 }: Log, timestamp: number, asked: number) {
  if (asked === -1 || asked === epoch) return { errorCode, offset: timestamp === EARLIEST ? start : end }
  return { errorCode: asked < epoch ? ErrorCode.FENCED_LEADER_EPOCH : ErrorCode.UNKNOWN_LEADER_EPOCH }
}

/** Runs a read against two brokers with the topic "t", and also returns the requests in the order of their arrival. */
async function play<A>(scene: Scene, read: (client: KafkaClient) => Effect.Effect<A, unknown>) {
  const requests: Array<string> = []
  const serve = (node: number) => (one: Asked) => {
    if (one.apiKey === MetadataApi.key) {
      requests.push("metadata")
      const partitions = scene
        .leaders()
        .map(([leaderId, leaderEpoch], partitionIndex) => ({ partitionIndex, leaderId, leaderEpoch }))
      return one.reply({ brokers, controllerId: 1, topics: [{ name: "t", partitions }] })
    }
    const asked = (one.value as ListOffsetsRequest).topics[0]!.partitions
    requests.push(asked[0]!.timestamp === EARLIEST ? "start" : "end")
    const partitions = asked.flatMap(({ partitionIndex, timestamp, currentLeaderEpoch }) => {
      const log = scene.log(node, partitionIndex)
      return log === undefined ? [] : { partitionIndex, ...rowOf(log, timestamp, currentLeaderEpoch) }
    })
    if (partitions.length > 0) one.reply({ topics: [{ name: "t", partitions }] })
  }
  const offered = [
    { api: MetadataApi, minVersion: 0, maxVersion: scene.metadataVersion ?? MetadataApi.maxVersion },
    { api: ListOffsetsApi, minVersion: 1, maxVersion: ListOffsetsApi.maxVersion }
  ]
  await using first = await startFakeBroker(offered, serve(1))
  await using second = await startFakeBroker(offered, serve(2))
  const brokers = [first, second].map(({ port }, at) => ({ nodeId: at + 1, host: "127.0.0.1", port }))
  const client = makeKafkaClient({ bootstrap: `127.0.0.1:${first.port}`, timeoutMs: 60_000 })
  return { result: await Effect.runPromise(Effect.scoped(Effect.flatMap(client, read))), requests }
}

const withoutRetries = Effect.provideService(RetryMsMax, 0)
const spansOf = (client: KafkaClient, timeoutMs = 60_000) =>
  Effect.map(readTopicLogs(client, ["t"], timeoutMs), ({ spans }) => spans.get("t")!)

const END_READERS: Record<string, (client: KafkaClient) => Effect.Effect<number | undefined, ClientError>> = {
  listOffset: (client) => listOffset(client, "t", 0, LATEST),
  rangesOf: (client) => Effect.map(rangesOf(client, "t"), ([range]) => range!.end),
  readTopicLogs: (client) => Effect.map(spansOf(client), ([log]) => log?.end),
  boundsAt: (client) =>
    Effect.map(everyBound(client, "t", boundsAt(client, "t", [0], LATEST)), (all) => all.get(0)!.offset)
}

describe.each(Object.entries(END_READERS))("%s", (_, endOf) => {
  it("does not take the end from a leader that has missed an election", async () => {
    // Node 1 led in epoch 1, missed epoch 2 and its records, and learns late that it leads again.
    let asked = 0
    const log = () => (asked++ < 2 ? { epoch: 1, start: 0, end: 5 } : { epoch: 3, start: 0, end: 9 })
    expect((await play({ leaders: () => [[1, 3]], log }, endOf)).result).toBe(9)
  })

  it("does not take an unknown end for an offset", async () => {
    let asked = 0
    const log = () => ({ epoch: 0, start: 0, end: asked++ < 2 ? -1 : 9 })
    expect((await play({ leaders: () => [[1, 0]], log }, endOf)).result).toBe(9)
  })

  it.each([7, 0])("needs no retry if the cache has epoch 3, and the same leader has epoch %i", async (epoch) => {
    let listed = 0
    const scene: Scene = { leaders: () => [[1, listed++ === 0 ? 3 : epoch]], log: () => ({ epoch, start: 0, end: 9 }) }
    const read = (client: KafkaClient) => Effect.andThen(client.placement("t"), withoutRetries(endOf(client)))
    expect((await play(scene, read)).result).toBe(9)
  })

  it("sends no epoch to a broker whose metadata may have a wrong one", async () => {
    const scene: Scene = { leaders: () => [[1, 3]], log: () => ({ epoch: 4, start: 0, end: 9 }), metadataVersion: 7 }
    expect((await play(scene, (client) => withoutRetries(endOf(client)))).result).toBe(9)
  })
})

const SPAN_READERS: Record<string, (client: KafkaClient) => Effect.Effect<unknown, ClientError>> = {
  rangesOf: (client) => Effect.map(rangesOf(client, "t"), (all) => all.map(({ from, end }) => ({ start: from, end }))),
  readTopicLogs: spansOf
}

describe.each(Object.entries(SPAN_READERS))("%s", (_, read) => {
  it("does not combine the start of a deleted topic with the end of its successor", async () => {
    let asked = 0
    const log = () => (asked++ === 0 ? { epoch: 0, start: 100, end: 120 } : { epoch: 0, start: 0, end: 5 })
    expect((await play({ leaders: () => [[1, 0]], log }, read)).result).toEqual([{ start: 0, end: 5 }])
  })

  it("returns an empty range if the end stays below the start", async () => {
    const { result } = await play({ leaders: () => [[1, 0]], log: () => ({ epoch: 0, start: 7, end: 4 }) }, read)
    expect(result).toEqual([{ start: 7, end: 7 }])
  })

  it("does not take an unknown start for an offset", async () => {
    let asked = 0
    const log = () => ({ epoch: 0, start: asked++ === 0 ? -1 : 2, end: 9 })
    expect((await play({ leaders: () => [[1, 0]], log }, read)).result).toEqual([{ start: 2, end: 9 }])
  })
})

const HEALTHY: Log = { epoch: 0, start: 2, end: 9 }
const alternating = (length: number) => () => Array.from({ length }, (_, at) => [1 + (at % 2), 0] as const)

it("reads the starts at all leaders before any end, with two requests per leader", async () => {
  const { requests } = await play({ leaders: alternating(1_200), log: () => HEALTHY }, (client) =>
    rangesOf(client, "t")
  )
  expect(requests).toEqual(["metadata", "start", "start", "end", "end"])
})

it("repeats only the request of the leader that has failed", async () => {
  let failures = 1
  const log = (node: number) =>
    node === 2 && failures-- > 0 ? { ...HEALTHY, errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER } : HEALTHY
  const { requests } = await play({ leaders: alternating(2), log }, (client) => rangesOf(client, "t"))
  expect(requests).toEqual(["metadata", "start", "start", "metadata", "start", "end", "end"])
})

it("fails at once for a forbidden partition, although another one is worth a retry", async () => {
  const codes = [ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.TOPIC_AUTHORIZATION_FAILED]
  const scene: Scene = { leaders: alternating(2), log: (_, at) => ({ ...HEALTHY, errorCode: codes[at]! }) }
  const { result, requests } = await play(scene, (client) => Effect.flip(rangesOf(client, "t")))
  expect(result.code).toBe(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  expect(requests).toEqual(["metadata", "start", "start"])
})

describe("a partial result", () => {
  const leaders: Scene["leaders"] = () => [...alternating(2)(), [-1, 0]]

  it("does not wait for a partition without a leader", async () => {
    const { result, requests } = await play({ leaders, log: () => HEALTHY }, spansOf)
    expect(result).toEqual([{ start: 2, end: 9 }, { start: 2, end: 9 }, undefined])
    expect(requests.toSorted()).toEqual(["end", "end", "metadata", "start", "start"])
  })

  it("has the reason for each partition that it lacks, without a retry", async () => {
    const log = (node: number) => ({ ...HEALTHY, errorCode: node === 2 ? ErrorCode.TOPIC_AUTHORIZATION_FAILED : 0 })
    const { result, requests } = await play({ leaders, log }, (client) => boundsAt(client, "t", [0, 1, 2, 3], LATEST))
    expect([...result.values()]).toMatchObject([
      { offset: 9 },
      { code: ErrorCode.TOPIC_AUTHORIZATION_FAILED },
      { code: ErrorCode.LEADER_NOT_AVAILABLE },
      { code: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }
    ])
    expect(requests).toEqual(["metadata", "end", "end"])
  })

  it("keeps what a leader has returned before it fell silent", async () => {
    const scene: Scene = { leaders: alternating(1_002), log: (_, at) => (at === 1_001 ? undefined : HEALTHY) }
    const { result } = await play(scene, (client) => spansOf(client, 5_000))
    expect(result.flatMap((log, at) => (log === undefined ? at : []))).toEqual([1_001])
  })
})
