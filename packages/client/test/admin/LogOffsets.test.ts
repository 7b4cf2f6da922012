import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import * as Effect from "effect/Effect"
import { describe, expect, it } from "vitest"
import { listOffset, offsetOn } from "../../../../test/support/Offsets.ts"
import { boundsAt, everyBound } from "../../src/admin/LogBounds.ts"
import { END, LOCAL_START, offsetsOn, START } from "../../src/admin/LogOffsets.ts"
import { readTopicLogs } from "../../src/admin/LogSpans.ts"
import { EARLIEST, LATEST } from "../../src/admin/TopicAdmin.ts"
import type { ClientError } from "../../src/connection/ClientError.ts"
import type { Connection } from "../../src/connection/Connection.ts"
import type { KafkaClient } from "../../src/connection/KafkaClient.ts"
import { RetryMsMax } from "../../src/connection/Retry.ts"
import { rangesOf } from "../../src/jobs/Pages.ts"
import { BROKERS, on, play as playIn, requestsOf } from "../MemoryCluster.ts"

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
  if (asked === -1 || asked === epoch)
    return { errorCode, offset: timestamp === EARLIEST ? start : end, leaderEpoch: epoch }
  return { errorCode: asked < epoch ? ErrorCode.FENCED_LEADER_EPOCH : ErrorCode.UNKNOWN_LEADER_EPOCH }
}

/** Runs a read against brokers with the topic "t", and also returns the requests in the order of their arrival. */
function play<A>(scene: Scene, read: (client: KafkaClient) => Effect.Effect<A, unknown>) {
  const requests: Array<string> = []
  const metadata = () => {
    requests.push("metadata")
    const partitions = scene
      .leaders()
      .map(([leaderId, leaderEpoch], partitionIndex) => ({ partitionIndex, leaderId, leaderEpoch }))
    return { brokers: BROKERS, controllerId: 1, topics: [{ name: "t", partitions }] }
  }
  const offsets = on(ListOffsetsApi, ({ topics }, node) => {
    const asked = topics[0]!.partitions
    requests.push(asked[0]!.timestamp === EARLIEST ? "start" : "end")
    const partitions = asked.flatMap(({ partitionIndex, timestamp, currentLeaderEpoch }) => {
      const log = scene.log(node, partitionIndex)
      return log === undefined ? [] : { partitionIndex, ...rowOf(log, timestamp, currentLeaderEpoch) }
    })
    return partitions.length > 0 ? { topics: [{ name: "t", partitions }] } : "silent"
  })
  const { result, asked } = playIn([on(MetadataApi, metadata, scene.metadataVersion), offsets], (client) =>
    read(client)
  )
  return { result, requests, sent: requestsOf({ asked }, ListOffsetsApi) }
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
  it("does not take the end from a leader that has missed an election", () => {
    // Node 1 led in epoch 1, missed epoch 2 and its records, and learns late that it leads again.
    let asked = 0
    const log = () => (asked++ < 2 ? { epoch: 1, start: 0, end: 5 } : { epoch: 3, start: 0, end: 9 })
    expect(play({ leaders: () => [[1, 3]], log, metadataVersion: 9 }, endOf).result).toBe(9)
  })

  it("does not take an unknown end for an offset", () => {
    let asked = 0
    const log = () => ({ epoch: 0, start: 0, end: asked++ < 2 ? -1 : 9 })
    expect(play({ leaders: () => [[1, 0]], log }, endOf).result).toBe(9)
  })

  it.each([7, 0])("needs no retry if the cache has epoch 3, and the same leader has epoch %i", (epoch) => {
    let listed = 0
    const scene: Scene = { leaders: () => [[1, listed++ === 0 ? 3 : epoch]], log: () => ({ epoch, start: 0, end: 9 }) }
    const read = (client: KafkaClient) => Effect.andThen(client.placement("t"), withoutRetries(endOf(client)))
    expect(play(scene, read).result).toBe(9)
  })

  it("sends no epoch to a broker whose metadata may have a wrong one", () => {
    const scene: Scene = { leaders: () => [[1, 3]], log: () => ({ epoch: 4, start: 0, end: 9 }), metadataVersion: 8 }
    expect(play(scene, (client) => withoutRetries(endOf(client))).result).toBe(9)
  })
})

const SPAN_READERS: Record<string, (client: KafkaClient) => Effect.Effect<unknown, ClientError>> = {
  rangesOf: (client) => Effect.map(rangesOf(client, "t"), (all) => all.map(({ from, end }) => ({ start: from, end }))),
  readTopicLogs: spansOf
}

describe.each(Object.entries(SPAN_READERS))("%s", (_, read) => {
  it("does not combine the start of a deleted topic with the end of its successor", () => {
    let asked = 0
    const log = () => (asked++ === 0 ? { epoch: 0, start: 100, end: 120 } : { epoch: 0, start: 0, end: 5 })
    expect(play({ leaders: () => [[1, 0]], log }, read).result).toEqual([{ start: 0, end: 5 }])
  })

  it("returns an empty range if the end stays below the start", () => {
    const { result } = play({ leaders: () => [[1, 0]], log: () => ({ epoch: 0, start: 7, end: 4 }) }, read)
    expect(result).toEqual([{ start: 7, end: 7 }])
  })

  it("does not take an unknown start for an offset", () => {
    let asked = 0
    const log = () => ({ epoch: 0, start: asked++ === 0 ? -1 : 2, end: 9 })
    expect(play({ leaders: () => [[1, 0]], log }, read).result).toEqual([{ start: 2, end: 9 }])
  })
})

const HEALTHY: Log = { epoch: 0, start: 2, end: 9 }
const alternating = (length: number) => () => Array.from({ length }, (_, at) => [1 + (at % 2), 0] as const)

it("reads the starts at all leaders before any end, with two requests per leader", () => {
  const { requests } = play({ leaders: alternating(1_200), log: () => HEALTHY }, (client) => rangesOf(client, "t"))
  expect(requests).toEqual(["metadata", "start", "start", "end", "end"])
})

it("repeats only the request of the leader that has failed", () => {
  let failures = 1
  const log = (node: number) =>
    node === 2 && failures-- > 0 ? { ...HEALTHY, errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER } : HEALTHY
  const { requests } = play({ leaders: alternating(2), log }, (client) => rangesOf(client, "t"))
  expect(requests).toEqual(["metadata", "start", "start", "metadata", "start", "end", "end"])
})

it("fails at once for a forbidden partition, although another one is worth a retry", () => {
  const codes = [ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.TOPIC_AUTHORIZATION_FAILED]
  const scene: Scene = { leaders: alternating(2), log: (_, at) => ({ ...HEALTHY, errorCode: codes[at]! }) }
  const { result, requests } = play(scene, (client) => Effect.flip(rangesOf(client, "t")))
  expect(result.code).toBe(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  expect(requests).toEqual(["metadata", "start", "start"])
})

describe("a partial result", () => {
  const leaders: Scene["leaders"] = () => [...alternating(2)(), [-1, 0]]

  it("does not wait for a partition without a leader", () => {
    const { result, requests } = play({ leaders, log: () => HEALTHY }, spansOf)
    expect(result).toEqual([{ start: 2, end: 9 }, { start: 2, end: 9 }, undefined])
    expect(requests.toSorted()).toEqual(["end", "end", "metadata", "start", "start"])
  })

  it("has the reason for each partition that it lacks, without a retry", () => {
    const log = (node: number) => ({ ...HEALTHY, errorCode: node === 2 ? ErrorCode.TOPIC_AUTHORIZATION_FAILED : 0 })
    const { result, requests } = play({ leaders, log }, (client) => boundsAt(client, "t", [0, 1, 2, 3], LATEST))
    expect([...result.values()]).toMatchObject([
      { offset: 9 },
      { code: ErrorCode.TOPIC_AUTHORIZATION_FAILED },
      { code: ErrorCode.LEADER_NOT_AVAILABLE },
      { code: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }
    ])
    expect(requests).toEqual(["metadata", "end", "end"])
  })

  it("keeps what a leader has returned before it fell silent", () => {
    const scene: Scene = { leaders: alternating(1_002), log: (_, at) => (at === 1_001 ? undefined : HEALTHY) }
    const { result } = play(scene, (client) => spansOf(client, 5_000))
    expect(result.flatMap((log, at) => (log === undefined ? at : []))).toEqual([1_001])
  })
})

describe("at one broker", () => {
  const places = (...partitions: ReadonlyArray<number>) => partitions.map((partition) => ({ topic: "t", partition }))
  const askOne = <A>(log: Scene["log"], read: (connection: Connection) => Effect.Effect<A, ClientError>) =>
    play({ leaders: alternating(2), log }, (client) => Effect.flatMap(client.any, read))

  it("a partition that the response lacks is an error, and one that is asked twice is sent once", () => {
    const { result, sent } = askOne(
      (_, partition) => (partition === 0 ? { ...HEALTHY, epoch: 4, start: 0 } : undefined),
      (connection) => offsetsOn(connection, places(0, 1, 0), { start: START, end: END })
    )
    const found = { start: 0, end: 9, leaderEpoch: 4 }
    expect(result).toMatchObject([found, { code: ErrorCode.UNKNOWN_SERVER_ERROR }, found])
    expect(sent.map(({ topics }) => topics[0]!.partitions.length)).toEqual([2, 1])
    expect(sent[0]).toMatchObject({ replicaId: -1, isolationLevel: 0 })
  })

  it("a time after the last record, or a local start that the broker does not know, has the offset -1", () => {
    for (const query of [{ timestamp: 5 }, LOCAL_START]) {
      const { result } = askOne(
        () => ({ ...HEALTHY, end: -1 }),
        (connection) => offsetsOn(connection, places(0), { query })
      )
      expect(result).toMatchObject([{ query: -1 }])
    }
  })

  it("a single offset is a number or a failure, and a storage error points to the doctor", () => {
    const read = (errorCode: number) =>
      askOne(
        () => ({ ...HEALTHY, errorCode }),
        (connection) => offsetOn(connection, places(0)[0]!, END)
      ).result
    expect(read(ErrorCode.NONE)).toBe(9)
    expect(() => read(ErrorCode.KAFKA_STORAGE_ERROR)).toThrow(/t-0.*doctor/)
    expect(() => read(ErrorCode.NOT_LEADER_OR_FOLLOWER)).toThrow(/^(?!.*doctor).*t-0/)
  })

  it("no further query follows once every partition has failed", () => {
    const failing = () => ({ ...HEALTHY, errorCode: ErrorCode.KAFKA_STORAGE_ERROR })
    expect(
      askOne(failing, (connection) => offsetsOn(connection, places(0), { start: START, end: END })).sent
    ).toHaveLength(1)
  })
})
