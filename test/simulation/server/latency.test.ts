/**
 * Latency promises in virtual time, where only the network, the disks and timers take time.
 *
 * An operation that finishes within `PROMPT_MS` has waited for no poll, backoff, session or election timeout.
 */

import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { Acks } from "@chronik-effect/client/produce/Produce.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { SPARE_MS } from "@chronik-effect/core/node/Pacing.ts"
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { JoinGroupApi } from "@chronik-effect/core/protocol/messages/11_JoinGroup.ts"
import { ConsumerGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/68_ConsumerGroupHeartbeat.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect, type Scope } from "effect"
import { describe, expect, it } from "vitest"
import { countCalls } from "../../support/CallCount.ts"
import { makeProducer } from "../../support/Producer.ts"
import { startOn } from "./PlantedDefects.ts"
import { playScene, type Scene } from "./scenes/Scene.ts"

const TOPIC = "t"
const PARTITIONS = [0, 1, 2]
/** A round trip takes about 1 ms here, and an fsync 0.5 ms. The shortest timer, the node heartbeat, takes 100 ms. */
const PROMPT_MS = 40
/** The defaults, which the simulator shortens. */
const ALONE = { "log.retention.check.interval.ms": "300000" }
const CLUSTER = { ...ALONE, "broker.heartbeat.interval.ms": "100", "broker.session.timeout.ms": "2000" }

const onNewCluster = (nodes: number, play: (scene: Scene) => void): void =>
  void playScene({ name: "latency", nodes, sets: ["fsyncJitterMs=0"], broker: nodes > 1 ? CLUSTER : ALONE, play })

/** Plays once all nodes have connected to each other. */
const onCluster = (nodes: number, play: (scene: Scene) => void): void =>
  onNewCluster(nodes, (scene) => {
    scene.pass(500)
    play(scene)
  })

/** Returns the virtual time that a new client needs for `call`, including its connections. */
const tookMs = (scene: Scene, call: (kafka: KafkaClient) => Effect.Effect<unknown, unknown, Scope.Scope>): number => {
  const since = scene.kernel.nowMs()
  scene.ask("the request", call)
  return scene.kernel.nowMs() - since
}

const create = (scene: Scene, name = TOPIC, partitions = PARTITIONS.length) => {
  const replicationFactor = scene.cluster.nodes.length
  return (kafka: KafkaClient) => createTopic(kafka, { name, partitions, replicationFactor })
}

const produce =
  (partition: number, acks: Acks = -1) =>
  (kafka: KafkaClient) =>
    Effect.flatMap(makeProducer(kafka, { acks }), (producer) =>
      producer.send(TOPIC, partition, [{ value: new Uint8Array(1) }])
    )

const slowDisks = (scene: Scene, nodes: ReadonlyArray<number>, times: number): void => {
  for (const node of nodes) scene.cluster.disk(node).slowDown(times)
}

const allNodes = (scene: Scene): ReadonlyArray<number> => scene.cluster.nodes.map(({ node }) => node)

describe.each([1, 3])("on %i nodes", (nodes) => {
  it("a topic is created and accepts its first record promptly", () =>
    onCluster(nodes, (scene) => {
      expect(tookMs(scene, create(scene))).toBeLessThan(PROMPT_MS)
      for (const partition of PARTITIONS) expect(tookMs(scene, produce(partition))).toBeLessThan(PROMPT_MS)
    }))

  it("128 concurrent topic creations share their commits", () =>
    onCluster(nodes, (scene) => {
      slowDisks(scene, allNodes(scene), 20)
      const aloneMs = tookMs(scene, create(scene, "alone", 1))
      const names = Array.from({ length: 128 }, (_, i) => `together-${i}`)
      const togetherMs = tookMs(scene, (kafka) =>
        Effect.forEach(names, (name) => create(scene, name, 1)(kafka), { concurrency: "unbounded" })
      )
      expect(togetherMs).toBeLessThan(4 * aloneMs)
    }))

  it("every node serves Metadata without waiting for a disk", () =>
    onCluster(nodes, (scene) => {
      scene.ask("the topic", create(scene))
      slowDisks(scene, allNodes(scene), 1_000)
      for (const node of allNodes(scene)) {
        const query = Effect.flatMap(scene.connection(node), (to) => to.request(MetadataApi, { topics: null }))
        expect(tookMs(scene, () => query)).toBeLessThan(PROMPT_MS)
      }
    }))

  it("a node stops within a second although a fetch is waiting", () =>
    onCluster(nodes, (scene) => {
      scene.ask("the topic", create(scene))
      const { topicId } = scene.ask("its id", (kafka) => kafka.topic(TOPIC))
      const leader = scene.leaderOf(TOPIC)
      const topics = [{ topic: TOPIC, topicId, partitions: [{ partition: 0, partitionMaxBytes: 1_000 }] }]
      const request = { maxWaitMs: 600_000, minBytes: 1, topics }
      scene.start(Effect.flatMap(scene.connection(leader), (to) => to.request(FetchApi, request)))
      scene.until("the fetch waits", () => scene.partition(leader, TOPIC)!.waitingReaders === 1)
      let stopped = false
      scene.cluster.node(leader).stop(() => {
        stopped = true
      })
      scene.until("the node has stopped", () => stopped, 1_000)
    }))
})

// A cluster keeps Kafka's default for `group.initial.rebalance.delay.ms`.
it("on a single node the first member of a group joins promptly, with either group protocol", () =>
  onCluster(1, (scene) => {
    scene.ask("the topic", create(scene))
    const join = (groupId: string) => (kafka: KafkaClient) =>
      kafka.at(toGroup(groupId), (connection) =>
        connection.requestIn(JoinGroupApi, 3, {
          groupId,
          sessionTimeoutMs: 30_000,
          rebalanceTimeoutMs: 30_000,
          protocolType: "test",
          protocols: [{ name: "range", metadata: new Uint8Array(0) }]
        })
      )
    // The first request for a coordinator creates the offsets topic.
    scene.ask("the coordinator", join("earlier"))
    scene.pass(1_000)
    const since = scene.kernel.nowMs()
    expect(scene.ask("the join", join("classic"))).toMatchObject({ errorCode: ErrorCode.NONE, generationId: 1 })
    const member = { groupId: "consumer", memberId: "m", rebalanceTimeoutMs: 30_000, topicPartitions: [] }
    const { assignment } = scene.ask("the heartbeat", (kafka) =>
      kafka.at(toGroup(member.groupId), (connection) =>
        connection.request(ConsumerGroupHeartbeatApi, { ...member, subscribedTopicNames: [TOPIC] })
      )
    )
    expect(assignment?.topicPartitions).toMatchObject([{ partitions: PARTITIONS }])
    expect(scene.kernel.nowMs() - since).toBeLessThan(PROMPT_MS)
  }))

it("three nodes form a cluster within two seconds", () =>
  onNewCluster(3, (scene) => expect(scene.kernel.nowMs()).toBeLessThan(2_000)))

it("acks=0 waits for no disk, acks=1 not for the followers' disks, and acks=all for a quorum", () =>
  onCluster(3, (scene) => {
    scene.ask("the topic", create(scene))
    scene.ask("the first record", produce(0))
    const leader = scene.leaderOf(TOPIC)
    slowDisks(scene, scene.othersThan(leader), 400)
    expect(tookMs(scene, produce(0, 1))).toBeLessThan(PROMPT_MS)
    expect(tookMs(scene, produce(0, -1))).toBeGreaterThan(2 * PROMPT_MS)
    slowDisks(scene, [leader], 400)
    expect(tookMs(scene, produce(0, 0))).toBeLessThan(PROMPT_MS)
  }))

it("under load, no commit waits for followers that other partitions can spare", () =>
  onCluster(4, (scene) => {
    const topics = [
      { name: "spares-2", replicas: [1, 2, 4], minInSync: "2", writers: 10, pauseMs: 1 },
      { name: "spares-3", replicas: [1, 3, 4], minInSync: "2", writers: 10, pauseMs: 1 },
      { name: "needs-either", replicas: [1, 2, 3], minInSync: "2", writers: 1, pauseMs: 5 },
      { name: "needs-both", replicas: [1, 2, 3], minInSync: "3", writers: 1, pauseMs: 23 }
    ]
    for (const { name, replicas, minInSync } of topics) {
      const configs = new Map([["min.insync.replicas", minInSync]])
      scene.ask("the topic", (kafka) => createTopic(kafka, { name, assignments: [replicas], configs }))
    }
    scene.pass(500)
    slowDisks(scene, [2, 3], 2)
    const waitsMs: Array<number> = []
    for (const { name, writers, pauseMs } of topics) {
      const write = Effect.gen(function* () {
        const since = scene.kernel.nowMs()
        yield* scene.partition(1, name)!.appendBatch(buildBatch([{ timestamp: 1, value: null }], {}))
        waitsMs.push(scene.kernel.nowMs() - since)
        yield* Effect.sleep(pauseMs)
      })
      for (let i = 0; i < writers; i++) startOn(scene, scene.cluster.node(1), Effect.forever(write))
    }
    scene.until("the writes complete", () => waitsMs.length >= 2_000)
    expect(Math.max(...waitsMs)).toBeLessThan(SPARE_MS)
  }))

describe.each([
  ["the controller", true],
  ["another node", false]
])("when %s", (_, isController) => {
  /** Returns the node to take down, and the leader of each partition, which must not change without a fault. */
  const prepare = (scene: Scene) => {
    scene.ask("the topic", create(scene))
    scene.pass(5_000)
    const leaders = PARTITIONS.map((partition) => scene.leaderOf(TOPIC, partition))
    expect(PARTITIONS.map((one) => scene.partition(leaders[one]!, TOPIC, one)!.leaderEpoch)).toEqual([0, 0, 0])
    return { leaders, victim: isController ? scene.controller : scene.othersThan(scene.controller)[0]! }
  }

  it("is killed, the partitions of the other nodes accept records without a pause", () =>
    onCluster(3, (scene) => {
      const { leaders, victim } = prepare(scene)
      const others = PARTITIONS.filter((partition) => leaders[partition] !== victim)
      expect(others).toHaveLength(2)
      scene.cluster.node(victim).crash("killed")
      for (const end = scene.kernel.nowMs() + 2_500; scene.kernel.nowMs() < end; scene.pass(PROMPT_MS)) {
        for (const partition of others) expect(tookMs(scene, produce(partition))).toBeLessThan(PROMPT_MS)
      }
    }))

  it("stops gracefully, its partition is without a leader only briefly", () =>
    onCluster(3, (scene) => {
      const { leaders, victim } = prepare(scene)
      const partition = leaders.indexOf(victim)
      const old = scene.partition(victim, TOPIC, partition)!
      scene.cluster.node(victim).stop(() => {})
      scene.until("the old leader steps down", () => !old.leads)
      const since = scene.kernel.nowMs()
      scene.leaderOf(TOPIC, partition, victim)
      expect(scene.kernel.nowMs() - since).toBeLessThan(PROMPT_MS)
    }))
})

it("idle partitions cause no work", () => {
  const callsWhileIdle = (partitions: number): number => {
    let calls = 0
    onCluster(1, (scene) => {
      scene.ask("the topic", create(scene, TOPIC, partitions))
      scene.pass(5_000)
      calls = countCalls(() => scene.pass(5_000))
    })
    return calls
  }
  expect(callsWhileIdle(1_000)).toBeLessThan(2 * callsWhileIdle(1))
})
