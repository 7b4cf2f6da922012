import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataApi, type MetadataResponse } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { describe, expect, it } from "@effect/vitest"
import { Deferred, Effect, Exit, Fiber } from "effect"
import { TestClock } from "effect/testing"
import { make } from "../../../src/handlers/topics/03_Metadata.ts"
import { Failovers } from "../../../src/metadata/ClientView.ts"
import { creation, registration, topicId } from "../../metadata/MetadataHarness.ts"
import { ask, onCluster, versionsOf } from "../ClusterHarness.ts"

const named = (...names: ReadonlyArray<string>) => ({ topics: names.map((name) => ({ name })) })
const BASE = [registration(1), creation("a", 1, 2), creation("b", 2)]
const FENCED_LEADER: ReadonlyArray<Command> = [
  registration(1),
  registration(2),
  { ...creation("t", 1), partitions: [{ replicas: [2, 1], isr: [2, 1], leader: 2 }] },
  { _tag: "FenceNode", nodeId: 2, incarnation: 1, fenced: true }
]

describe("Metadata", () => {
  it.effect("returns brokers, leaders and ids in every version that has them", () =>
    onCluster({ commands: BASE }, () =>
      Effect.gen(function* () {
        const handler = yield* make
        for (const version of versionsOf(MetadataApi)) {
          const response = yield* ask(handler, version, named("a"))
          expect(response.brokers, `v${version}`).toEqual([{ nodeId: 1, host: "127.0.0.1", port: 9092, rack: null }])
          const topic = response.topics[0]!
          expect(topic.partitions.map((p) => [p.partitionIndex, p.leaderId, p.isrNodes, p.errorCode])).toEqual([
            [0, 1, [1], 0],
            [1, 1, [1], 0]
          ])
          expect(topic.topicId).toBe(version >= 10 ? topicId(1) : ZERO_UUID)
          if (version >= 1) expect(response.controllerId).toBe(1)
          if (version >= 2) expect(response.clusterId).toBe("test-cluster")
        }
      })
    )
  )

  it.effect("rejects a topic that has neither a name nor, from 12 on, an id", () =>
    onCluster({ commands: BASE }, () =>
      Effect.gen(function* () {
        const handler = yield* make
        for (const [version, id] of [
          [10, topicId(1)],
          [11, ZERO_UUID],
          [12, ZERO_UUID],
          [13, ZERO_UUID]
        ] as const) {
          const response = yield* ask(handler, version, { topics: [{ name: null, topicId: id }, { name: "a" }] })
          expect(response.topics.map((t) => [t.name, t.errorCode])).toEqual([
            ["", ErrorCode.INVALID_REQUEST],
            ["a", 0]
          ])
          expect(response.brokers).toHaveLength(1)
        }
      })
    )
  )

  it.effect("lists all topics for an empty list in version 0 and for null later, none for an empty list", () =>
    onCluster({ commands: BASE }, () =>
      Effect.gen(function* () {
        const handler = yield* make
        const names = (topics: ReadonlyArray<{ name: string | null }>) => topics.map((t) => t.name).sort()
        expect(names((yield* ask(handler, 0, { topics: [] })).topics)).toEqual(["a", "b"])
        for (const version of versionsOf(MetadataApi).slice(1)) {
          expect(names((yield* ask(handler, version, { topics: null })).topics)).toEqual(["a", "b"])
          expect((yield* ask(handler, version, { topics: [] })).topics).toEqual([])
        }
      })
    )
  )

  it.effect("finds topics by id from version 12; an unknown id has no name", () =>
    onCluster({ commands: BASE }, () =>
      Effect.gen(function* () {
        const handler = yield* make
        const response = yield* ask(handler, 12, {
          topics: [
            { topicId: topicId(2), name: null },
            { topicId: topicId(9), name: null }
          ]
        })
        expect(response.topics.map((t) => [t.name, t.topicId, t.errorCode])).toEqual([
          ["b", topicId(2), ErrorCode.NONE],
          [null, topicId(9), ErrorCode.UNKNOWN_TOPIC_ID]
        ])
      })
    )
  )

  it.effect("returns authorized operations only on request, and the cluster's only in versions 8 to 10", () =>
    onCluster({ commands: BASE }, () =>
      Effect.gen(function* () {
        const handler = yield* make
        const asked = { ...named("a"), includeTopicAuthorizedOperations: true }
        expect(
          (yield* ask(handler, 9, { ...asked, includeClusterAuthorizedOperations: true })).clusterAuthorizedOperations
        ).toBe(8096)
        expect((yield* ask(handler, 12, asked)).topics[0]!.topicAuthorizedOperations).toBe(3576)
        expect((yield* ask(handler, 12, named("a"))).topics[0]!.topicAuthorizedOperations).toBe(-2147483648)
      })
    )
  )

  it.effect("keeps listing a broker that was just lost, but only with named topics and never as a leader", () =>
    onCluster({ commands: FENCED_LEADER }, () =>
      Effect.gen(function* () {
        const handler = yield* Effect.provideService(make, Failovers, {
          settled: Effect.void,
          isConnected: () => true,
          isJustLost: (node) => node === 2
        })
        const response = yield* ask(handler, 12, named("t"))
        expect(response.brokers.map((b) => b.nodeId)).toEqual([1, 2])
        expect(response.topics[0]!.partitions[0]).toMatchObject({ leaderId: -1, offlineReplicas: [2] })
        for (const topics of [null, []]) {
          expect((yield* ask(handler, 12, { topics })).brokers.map((b) => b.nodeId)).toEqual([1])
        }
      })
    )
  )

  it.effect("returns LEADER_NOT_AVAILABLE if the leader is fenced, and lists no fenced broker", () =>
    onCluster({ commands: FENCED_LEADER }, () =>
      Effect.gen(function* () {
        const response = yield* ask(yield* make, 12, named("t"))
        expect(response.brokers.map((b) => b.nodeId)).toEqual([1])
        expect(response.topics[0]!.partitions[0]).toMatchObject({
          errorCode: ErrorCode.LEADER_NOT_AVAILABLE,
          leaderId: -1,
          offlineReplicas: [2]
        })
      })
    )
  )

  it.effect("returns LISTENER_NOT_FOUND from version 6 on if the leader lacks the client's listener", () => {
    const endpoints = [{ listener: "INSIDE", host: "127.0.0.1", port: 9093, securityProtocol: "PLAINTEXT" }]
    const { LEADER_NOT_AVAILABLE, LISTENER_NOT_FOUND } = ErrorCode
    return onCluster(
      {
        commands: [
          registration(1),
          { _tag: "RegisterNode", nodeId: 2, incarnation: 1, directoryId: "other", endpoints, rack: null },
          { ...creation("t", 1), partitions: [{ replicas: [2, 1], isr: [2, 1], leader: 2 }] }
        ]
      },
      () =>
        Effect.gen(function* () {
          const handler = yield* make
          for (const version of versionsOf(MetadataApi)) {
            const { brokers, topics } = yield* ask(handler, version, named("t"))
            expect(brokers.map((b) => b.nodeId)).toEqual([1])
            expect(topics[0]!.partitions[0], `v${version}`).toMatchObject({
              errorCode: version < 6 ? LEADER_NOT_AVAILABLE : LISTENER_NOT_FOUND,
              leaderId: -1
            })
          }
        })
    )
  })
})

describe("auto-creation", () => {
  it.effect("returns the created topic immediately, with the broker's default partition count", () =>
    onCluster({ config: { defaultPartitions: 4 } }, ({ store, serving }) =>
      Effect.gen(function* () {
        const response = yield* ask(yield* make, 6, named("new"))
        expect(response.topics).toMatchObject([{ errorCode: 0, name: "new", partitions: [{}, {}, {}, {}] }])
        expect(response.topics[0]!.partitions.every((p) => p.leaderId === 1)).toBe(true)
        expect(store.image().topic("new")!.partitions).toHaveLength(4)
        expect(serving.waits).toBe(1)
      })
    )
  )

  it.effect("is skipped if the client or broker forbids it, for illegal names, and for ids", () =>
    onCluster({}, ({ store }) =>
      Effect.gen(function* () {
        const handler = yield* make
        const forbidden = yield* ask(handler, 4, { ...named("new"), allowAutoTopicCreation: false })
        expect(forbidden.topics[0]!.errorCode).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        const illegal = yield* ask(handler, 4, named("a b", "..", ""))
        expect(illegal.topics.map((t) => t.errorCode)).toEqual([17, 17, 17])
        yield* ask(handler, 12, { topics: [{ topicId: topicId(5), name: null }] })
        yield* ask(handler, 4, { topics: null })
        expect(store.image().topicCount).toBe(0)
      })
    )
  )

  it.effect("is off if the broker disables it, even for versions that cannot forbid it", () =>
    onCluster({ config: { broker: new Map([["auto.create.topics.enable", "false"]]) } }, ({ store }) =>
      Effect.gen(function* () {
        const response = yield* ask(yield* make, 0, named("new"))
        expect(response.topics[0]!.errorCode).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        expect(store.image().topicCount).toBe(0)
      })
    )
  )

  it.effect("creates 10,000 partitions per request, and the rest in later requests", () =>
    onCluster({ config: { defaultPartitions: 2500 } }, ({ store }) =>
      Effect.gen(function* () {
        const handler = yield* make
        const asked = named("a", "b c", "b", "c", "d", "e", "f")
        const codes = (response: MetadataResponse) => response.topics.map((t) => t.errorCode)
        // Neither an invalid name nor an existing topic counts against the limit.
        expect(codes(yield* ask(handler, 9, asked))).toEqual([0, 17, 0, 0, 0, 3, 3])
        expect(store.image().topicCount).toBe(4)
        expect(codes(yield* ask(handler, 9, asked))).toEqual([0, 17, 0, 0, 0, 0, 0])
      })
    )
  )

  it.effect("by 128 clients at once makes one command, and all get the topic", () =>
    onCluster({}, ({ log }) =>
      Effect.gen(function* () {
        const handler = yield* make
        const before = log.proposed.length
        const responses = yield* Effect.forEach(Array.from({ length: 128 }), () => ask(handler, 9, named("same")), {
          concurrency: "unbounded"
        })
        expect(responses.every((response) => response.topics[0]!.errorCode === 0)).toBe(true)
        expect(log.proposed.length - before).toBe(1)
      })
    )
  )

  it.effect("continues for the other clients if the first one disconnects", () =>
    onCluster({}, ({ log }) =>
      Effect.gen(function* () {
        const handler = yield* make
        log.auto = false
        const first = yield* Effect.forkChild(ask(handler, 9, named("t")), { startImmediately: true })
        const second = yield* Effect.forkChild(ask(handler, 9, named("t")), { startImmediately: true })
        yield* Effect.repeat(Effect.yieldNow, { times: 5 })
        yield* Fiber.interrupt(first)
        log.commit()
        expect((yield* Fiber.join(second)).topics[0]!.errorCode).toBe(0)
      })
    )
  )

  it.effect("responds as Kafka does if the log does not commit within 2 s, and leaks nothing", () =>
    onCluster({}, ({ store, log }) =>
      Effect.gen(function* () {
        const handler = yield* make
        log.auto = false
        const asking = yield* Effect.forkChild(ask(handler, 9, named("t")), { startImmediately: true })
        yield* TestClock.adjust("2 seconds")
        expect((yield* Fiber.join(asking)).topics[0]!.errorCode).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        expect(store.pending()).toBe(0)
      })
    )
  )
})

describe("the first response about a new topic", () => {
  it.effect("waits until its partitions are ready, and later responses do not", () =>
    onCluster({}, ({ store, serving }) =>
      Effect.gen(function* () {
        const handler = yield* make
        const ready = yield* Deferred.make<void>()
        serving.until = () => Deferred.await(ready)
        yield* store.propose(creation("t", 1))
        const asking = yield* Effect.forkChild(ask(handler, 9, named("t")), { startImmediately: true })
        yield* TestClock.adjust("1 second")
        expect(asking.pollUnsafe()).toBe(undefined)
        Deferred.doneUnsafe(ready, Exit.void)
        expect((yield* Fiber.join(asking)).topics[0]!.errorCode).toBe(ErrorCode.NONE)
        yield* ask(handler, 9, named("t"))
        expect(serving.waits).toBe(1)
      })
    )
  )

  it.effect("returns INVALID_REPLICATION_FACTOR if the broker's default cannot be met", () =>
    onCluster({ config: { broker: new Map([["default.replication.factor", "3"]]) } }, ({ store }) =>
      Effect.gen(function* () {
        const response = yield* ask(yield* make, 12, { ...named("fresh"), allowAutoTopicCreation: true })
        expect(response.topics[0]!.errorCode).toBe(ErrorCode.INVALID_REPLICATION_FACTOR)
        expect(store.image().topicCount).toBe(0)
      })
    )
  )

  it.effect("returns LEADER_NOT_AVAILABLE after 2 s", () =>
    onCluster({}, ({ store, serving }) =>
      Effect.gen(function* () {
        const handler = yield* make
        serving.until = () => Effect.never
        yield* store.propose(creation("t", 1))
        const asking = yield* Effect.forkChild(ask(handler, 9, named("t")), { startImmediately: true })
        yield* TestClock.adjust("2 seconds")
        expect((yield* Fiber.join(asking)).topics[0]!.errorCode).toBe(ErrorCode.LEADER_NOT_AVAILABLE)
      })
    )
  )
})
