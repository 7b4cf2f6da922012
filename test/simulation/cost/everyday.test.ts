/**
 * Limits the work below saturation, summed over all nodes. All counts are exact, and `PRINT_COST=1` prints them. Lower a
 * ceiling when a change lowers its count.
 */
import { PeerSwitch } from "@chronik-effect/server/peer/PeerSwitch.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Context, Effect } from "effect"
import { describe, expect, it, vi } from "vitest"
import type { ServerNode } from "../server/ServerNode.ts"
import type { Scene } from "../server/scenes/Scene.ts"
import { Producer, startConsumer, TOPIC, withTopic } from "./Everyday.ts"

const range = (length: number) => Array.from({ length }, (_, i) => i)
const print = (counts: object) => process.env.PRINT_COST && console.log(JSON.stringify(counts))
const overNodes = (scene: Scene, count: (node: ServerNode) => number) =>
  scene.cluster.nodes.reduce((sum, node) => sum + count(node), 0)
const syncs = (scene: Scene) => overNodes(scene, ({ node }) => scene.cluster.disk(node).synced)

describe("a lone record, from its producer to a waiting consumer,", () => {
  const RECORDS = 100
  const GAP_MS = 10
  const CEILINGS = {
    wakeUps: [3.3, 9.8],
    loopIterations: [1.1, 3.5],
    timers: [0.1, 0.3],
    replicaMessages: [0, 4],
    socketCalls: [4.3, 12.7],
    fileWrites: [1, 3],
    syncs: [1, 3]
  }

  const watch = (scene: Scene): (() => Record<string, number>) => {
    let replicaMessages = 0
    for (const { services } of scene.cluster.nodes.length === 1 ? [] : scene.cluster.nodes) {
      const counted = Context.getUnsafe(services!, PeerSwitch).subscribe("replica", {
        tell: () => void replicaMessages++
      })
      scene.start(Effect.andThen(counted, Effect.never))
    }
    return () => ({
      wakeUps: overNodes(scene, ({ process }) => process!.events.all - process!.events.rounds),
      loopIterations: overNodes(scene, ({ process }) => process!.events.rounds),
      timers: overNodes(scene, ({ process }) => process!.events.timers),
      replicaMessages,
      socketCalls: overNodes(scene, ({ process }) => process!.sockets.reads + process!.sockets.writes),
      fileWrites: overNodes(scene, ({ disk }) => disk.counts.get("write") ?? 0),
      syncs: syncs(scene)
    })
  }

  it.each([1, 3])("costs no more than its ceilings on %i nodes, apart from what idle nodes do", (nodes) =>
    withTopic(nodes, 5 * nodes, (scene) => {
      const led = range(5).map((i) => i * nodes)
      const [producer, consumer, totals] = [new Producer(scene, 1), startConsumer(scene, led, false), watch(scene)]
      const start = totals()
      scene.pass(RECORDS * GAP_MS)
      const idle = totals()
      for (const i of range(RECORDS)) {
        producer.send(led[i % led.length]!)
        scene.pass(GAP_MS)
      }
      const end = totals()
      expect(consumer.records).toBe(RECORDS)
      for (const [name, ceilings] of Object.entries(CEILINGS)) {
        const count = (end[name]! - 2 * idle[name]! + start[name]!) / RECORDS
        const ceiling = ceilings[nodes === 1 ? 0 : 1]!
        print({ nodes, name, count })
        expect.soft(count, name).toBeLessThanOrEqual(ceiling)
        if (ceiling >= 1) expect.soft(count, `${name} is still counted`).toBeGreaterThan(0)
      }
    })
  )

  it.each([
    [40, { "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector" }],
    [270, {}]
  ])("is readable on a follower within %i ms with %j", (withinMs, configs) => {
    const play = (scene: Scene) => {
      new Producer(scene, 1).send(0)
      scene.pass(withinMs)
      expect(scene.partition(2, TOPIC)!.highWatermark).toBe(1)
    }
    withTopic(3, 1, play, configs)
  })
})

describe.each([
  ["with", true],
  ["without", false]
])("a consumer of 640 partitions %s a session", (_, usesSession) => {
  const play = (gapMs: number, check: (reads: number, responses: number, lateRecords: number) => void) =>
    withTopic(1, 640, (scene) => {
      const [producer, consumer] = [new Producer(scene, 1), startConsumer(scene, range(640), usesSession)]
      const partitions = Context.get(scene.cluster.node(1).services!, Partitions)
      const { mock } = vi.spyOn(partitions, "readable")
      let lateRecords = 0
      for (const i of range(50)) {
        producer.send((i * 37) % 640)
        scene.pass(1)
        if (consumer.records <= i) lateRecords++
        scene.pass(gapMs - 1)
      }
      scene.pass(20)
      expect(consumer.records).toBe(50)
      check(mock.calls.length, consumer.responses, lateRecords)
    })

  it("gets a lone record at once, for two reads", () =>
    play(15, (reads, _, lateRecords) => expect({ reads, lateRecords }).toEqual({ reads: 100, lateRecords: 0 })))
})
