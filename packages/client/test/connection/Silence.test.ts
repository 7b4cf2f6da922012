/** The client leaves a silent broker once the cluster has replaced it, and never leaves one that is only slow. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toAny, toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { JoinGroupApi } from "@chronik-effect/core/protocol/messages/11_JoinGroup.ts"
import { InitProducerIdApi } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import * as Batch from "@chronik-effect/core/record/RecordBatch.ts"
import { monotonicMs } from "@chronik-effect/platform/runtime/MonotonicTime.ts"
import { Effect, type Scope } from "effect"
import { describe, expect, it } from "vitest"
import { leaderAddress } from "../../../../test/support/OnePartition.ts"
import { makeProducer } from "../../../../test/support/Producer.ts"
import type { Connection } from "../../src/connection/Connection.ts"
import type { KafkaClient } from "../../src/connection/KafkaClient.ts"
import { asLeader, inRole } from "../../src/connection/Silence.ts"
import { BatchingProducer } from "../../src/produce/BatchingProducer.ts"
import { BROKERS, ledBy, NOW_MS, on, type Played, play, requestsOf } from "../MemoryCluster.ts"

const FROZEN = Number.POSITIVE_INFINITY
const RECORD = { value: null }

interface View {
  listed: Array<number>
  leaders: Array<number>
  leaderEpoch: number
  controllerId: number
  coordinator: number
}

/** Node 1 comes first in every list, leads the partitions 0 and 1, and is the coordinator. No request ever times out. */
class ThreeBrokers {
  readonly view: View = { listed: [1, 2, 3], leaders: [1, 1, 3], leaderEpoch: 7, controllerId: 2, coordinator: 1 }
  /** What node 1 says instead. */
  ownView: Partial<View> = {}
  readonly delaysMs = new Map<number, number>()

  #viewAt(node: number): View {
    return { ...this.view, ...(node === 1 && this.ownView) }
  }

  change(afterMs: number, changes: Partial<View>): Effect.Effect<unknown, never, Scope.Scope> {
    const apply = Effect.sync(() => Object.assign(this.view, changes, { leaderEpoch: this.view.leaderEpoch + 1 }))
    return Effect.forkScoped(Effect.delay(apply, afterMs))
  }

  play<A>(call: (client: KafkaClient) => Effect.Effect<A, unknown, Scope.Scope>, bootstrap = "node:1,node:2,node:3") {
    const handlers = [
      on(MetadataApi, (_, node) => {
        const { listed, leaders, leaderEpoch, controllerId } = this.#viewAt(node)
        const partitions = ledBy(...leaders).map((one) => ({ ...one, leaderEpoch }))
        const brokers = BROKERS.filter(({ nodeId }) => listed.includes(nodeId))
        return { brokers, controllerId, topics: [{ name: "t", partitions }] }
      }),
      on(FindCoordinatorApi, (_, node) => ({
        coordinators: [
          BROKERS[this.#viewAt(node).coordinator - 1] ?? { errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE }
        ]
      })),
      on(InitProducerIdApi, () => ({ producerId: 1 })),
      on(JoinGroupApi, (_, node) => ({ generationId: node })),
      on(ProduceApi, ({ topicData }, node) => ({
        responses: topicData.map(({ topicId, partitionData }) => ({
          topicId,
          partitionResponses: partitionData.map(({ index }) => ({ index, baseOffset: node }))
        }))
      }))
    ]
    return play(handlers, call, { bootstrap, timeoutMs: 3_600_000, delayMsOf: (node) => this.delaysMs.get(node) ?? 0 })
  }
}

const second = Effect.map(monotonicMs, (ms) => Math.floor((ms - NOW_MS) / 1_000))
const nodesOf = ({ asked }: Played<unknown>, api: { readonly name: string }): Array<number> =>
  asked.flatMap((one) => (one.api === api.name ? one.node : []))
const toNode1 = ({ connections }: Played<unknown>): number => connections.filter((node) => node === 1).length

/** Sends to the partitions 0 and 1 without a producer id, so that each repeated request would be a duplicate. */
function sendBoth(delayMs: number, changes: Partial<View>) {
  const world = new ThreeBrokers()
  return world.play(
    Effect.fnUntraced(function* (client) {
      const producer = yield* makeProducer(client, { acks: 1 })
      yield* client.placement("t")
      world.delaysMs.set(1, delayMs)
      yield* world.change(4_500, changes)
      const send = (partition: number) =>
        Effect.flatMap(producer.send("t", partition, [RECORD]), ({ baseOffset: node }) =>
          Effect.map(second, (at) => `node ${node} at ${at} s`)
        )
      return yield* Effect.forEach([0, 1], send, { concurrency: 2 })
    })
  )
}

describe("a leader that owes a response", () => {
  it.each<[string, Partial<View>]>([
    ["nothing changes", {}],
    ["its partitions have no leader", { leaders: [-1, -1, 3] }],
    ["only brokers without a controller omit it", { listed: [2, 3], leaders: [2, 2, 3], controllerId: -1 }]
  ])("gets no second request or connection if %s", (_, changes) => {
    const played = sendBoth(20_000, changes)
    expect(played.result).toEqual(["node 1 at 20 s", "node 1 at 20 s"])
    expect(nodesOf(played, ProduceApi)).toEqual([1])
    expect(toNode1(played)).toBe(1)
    expect(played.connections.length).toBeLessThanOrEqual(3)
    // At most one question per second to each of the others.
    expect(requestsOf(played, MetadataApi).length).toBeLessThan(40)
  })

  it("is left once it is unlisted", () => {
    const played = sendBoth(FROZEN, { listed: [2, 3], leaders: [2, 3, 3] })
    expect(played.result).toEqual(["node 2 at 5 s", "node 3 at 5 s"])
    expect(toNode1(played)).toBe(1)
  })

  it("loses only the batch whose partition has moved", () => {
    const played = sendBoth(20_000, { leaders: [2, 1, 3] })
    expect(played.result).toEqual(["node 2 at 5 s", "node 1 at 20 s"])
    expect(nodesOf(played, ProduceApi)).toEqual([1, 2])
    expect(toNode1(played)).toBe(1)
  })

  it("keeps a request about several partitions while one of them has stayed", () => {
    const world = new ThreeBrokers()
    const places = [0, 1].map((partition) => ({ topic: "t", partition }))
    const played = world.play(
      Effect.fnUntraced(function* (client) {
        const connection = yield* client.advertised(yield* leaderAddress(client, "t", 0))
        world.delaysMs.set(1, 20_000)
        yield* world.change(4_500, { leaders: [2, 1, 3] })
        yield* inRole(asLeader(connection.address, places), connection.request(ProduceApi, { acks: 1 }))
      })
    )
    expect(played.seconds).toBe(20)
  })
})

it("keeps a slow coordinator whose address was never listed, and may be another name of a broker", () => {
  const world = new ThreeBrokers()
  world.view.listed = [2, 3]
  world.delaysMs.set(1, 9_000)
  const played = world.play((client) => client.at(toGroup("g"), (at) => at.request(JoinGroupApi, {})), "node:2")
  expect([played.seconds, toNode1(played)]).toEqual([18, 1])
})

it.each([
  ["connection", false],
  ["response that may take a minute", true]
])("leaves a replaced coordinator that owes a %s", (_, isConnected) => {
  const world = new ThreeBrokers()
  const played = world.play(
    Effect.fnUntraced(function* (client) {
      if (isConnected) yield* client.advertised(BROKERS[0]!)
      world.delaysMs.set(1, FROZEN)
      yield* world.change(4_500, { coordinator: 3 })
      return yield* client.at(toGroup("g"), (connection) => connection.request(JoinGroupApi, {}, 60_000))
    }),
    "node:2"
  )
  expect([played.result.generationId, played.seconds]).toEqual([3, 5])
})

describe("a call that any broker can serve", () => {
  it.each([
    ["from the start", false],
    ["later", true]
  ])("waits only once for a first broker that is silent %s", (_, isConnected) => {
    const world = new ThreeBrokers()
    const played = world.play(
      Effect.fnUntraced(function* (client) {
        if (isConnected) yield* client.metadata([])
        world.delaysMs.set(1, FROZEN)
        for (let calls = 0; calls < 6; calls++) {
          yield* client.metadata([])
          client.askAnother()
        }
      })
    )
    expect([played.seconds, toNode1(played)]).toEqual([2, 1])
  })

  it("succeeds with one connection each if all brokers are slow", () => {
    const world = new ThreeBrokers()
    for (const { nodeId } of BROKERS) world.delaysMs.set(nodeId, 9_000)
    const played = world.play((client) => client.metadata([]))
    expect([played.seconds, played.connections]).toEqual([18, [1, 2, 3]])
  })

  it.each([[[1, 2]], [[1, 2, 3]]])("causes no endless questions if the brokers %j are slow", (slow) => {
    const world = new ThreeBrokers()
    const idleFor = (ms: number) =>
      world.play(
        Effect.fnUntraced(function* (client) {
          world.delaysMs.clear()
          yield* client.atEach(Effect.succeed)
          for (const node of slow) world.delaysMs.set(node, 12_000)
          yield* client.metadata([])
          yield* Effect.sleep(ms)
        })
      ).asked.length
    expect(idleFor(300_000)).toBe(idleFor(30_000))
  })

  it("stays with the next broker after a slow one has responded", () => {
    const world = new ThreeBrokers()
    const played = world.play(
      Effect.fnUntraced(function* (client) {
        yield* client.metadata([])
        world.delaysMs.set(1, 3_000)
        yield* Effect.replicateEffect(Effect.delay(client.metadata([]), 10_000), 3)
      })
    )
    expect(nodesOf(played, MetadataApi).filter((node) => node === 1)).toHaveLength(2)
  })

  it("goes to only one broker if it is a change", () => {
    const world = new ThreeBrokers()
    const played = world.play(
      Effect.fnUntraced(function* (client) {
        yield* client.metadata([])
        world.delaysMs.set(1, 9_000)
        yield* client.send(JoinGroupApi, { groupId: "g" }, undefined, { to: toAny() })
        // This call is slow only because of a call inside it.
        yield* client.at(toAny(), () => client.send(JoinGroupApi, { groupId: "g" }))
      })
    )
    expect(nodesOf(played, JoinGroupApi)).toEqual([1, 1])
  })

  it("goes to a second broker if it asks for a producer id, because a spare one is harmless", () => {
    const world = new ThreeBrokers()
    const played = world.play(
      Effect.fnUntraced(function* (client) {
        yield* client.metadata([])
        world.delaysMs.set(1, 9_000)
        yield* client.send(InitProducerIdApi, { transactionalId: null })
      })
    )
    expect(nodesOf(played, InitProducerIdApi)).toEqual([1, 2])
  })

  it("sends its change only once if it has gone to a second broker while it was reading", () => {
    const world = new ThreeBrokers()
    const played = world.play(
      Effect.fnUntraced(function* (client) {
        yield* client.metadata([])
        world.delaysMs.set(1, 5_000).set(2, 2_000).set(3, 60_000)
        const readThenChange = (at: Connection) =>
          Effect.andThen(at.request(FindCoordinatorApi, {}), at.request(JoinGroupApi, {}))
        return yield* client.at(toAny(), readThenChange)
      })
    )
    expect(nodesOf(played, FindCoordinatorApi).slice(0, 2)).toEqual([1, 2])
    expect(nodesOf(played, JoinGroupApi)).toEqual([played.result.generationId])
  })

  it.each<[string, Partial<View>]>([
    ["has no controller", { controllerId: -1, leaders: [1, 1, 3] }],
    ["names a deposed leader", { leaderEpoch: 6, leaders: [1, 1, 3] }],
    ["knows no leader", { leaders: [-1, -1, 3] }]
  ])("turns away from a broker that %s", (_, ownView) => {
    const world = new ThreeBrokers()
    world.view.leaders = [2, 2, 3]
    const played = world.play(
      Effect.fnUntraced(function* (client) {
        yield* client.placement("t")
        world.ownView = ownView
        const lookUp = client.retry(() => leaderAddress(client, "t", 0, true))
        return (yield* Effect.all([lookUp, lookUp, lookUp])).map(({ nodeId }) => nodeId)
      })
    )
    expect(played.result).toEqual([2, 2, 2])
    expect(nodesOf(played, MetadataApi)).toEqual([1, 1, 2, 2, 2])
  })

  it("turns away from a broker that knows no coordinator, however many calls retry together", () => {
    const world = new ThreeBrokers()
    world.ownView = { coordinator: -1 }
    world.view.coordinator = 2
    const played = world.play((client) =>
      Effect.replicateEffect(client.at(toGroup("g"), Effect.succeed), 3, { concurrency: 3 })
    )
    expect(nodesOf(played, FindCoordinatorApi).filter((node) => node === 1)).toHaveLength(3)
    expect(played.seconds).toBe(0)
  })

  it("accepts lower epochs if all brokers report them, as after a restore", () => {
    const world = new ThreeBrokers()
    const played = world.play(
      Effect.fnUntraced(function* (client) {
        yield* client.placement("t")
        Object.assign(world.view, { leaderEpoch: 0, leaders: [3, 3, 3] })
        return yield* leaderAddress(client, "t", 0, true)
      })
    )
    expect(played.result.nodeId).toBe(3)
  })
})

it("sends to other partitions beside a silent leader, and repeats its batch unchanged and first at the next one", () => {
  const world = new ThreeBrokers()
  const played = world.play(
    Effect.fnUntraced(function* (client) {
      const producer = new BatchingProducer(client, yield* Effect.scope, { jobs: true })
      yield* producer.send("t", RECORD, { partition: 2 })
      world.delaysMs.set(1, FROZEN)
      yield* world.change(4_500, { listed: [2, 3], leaders: [2, 2, 3] })
      const send = ([atMs, partition]: [number, number?]) =>
        Effect.andThen(Effect.delay(producer.send("t", { ...RECORD, timestamp: atMs }, { partition }), atMs), second)
      const sends: Array<[number, number?]> = [
        [0, 0],
        [0, 1],
        [100, 2],
        [200, 0],
        [1_000, 2],
        [3_000],
        [3_001],
        [3_002]
      ]
      return yield* Effect.forEach(sends, send, { concurrency: "unbounded" })
    })
  )
  expect(played.result).toEqual([5, 5, 0, 5, 1, 3, 3, 3])
  const batches = requestsOf(played, ProduceApi)
    .map(({ topicData }) => topicData[0]!.partitionData[0]!)
    .flatMap(({ index, records }) =>
      index === 0 ? [[Batch.baseSequence(records!, 0), Batch.maxTimestamp(records!, 0)]] : []
    )
  expect(batches).toEqual([
    [0, 0],
    [0, 0],
    [1, 200]
  ])
})
