/** Clients that wait for each response, and whose throughput any pacing would lower. All times are virtual. */
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { hasLingered } from "@chronik-effect/server/storage/wal/CommitPacing.ts"
import { Effect } from "effect"
import { describe, expect, it } from "vitest"
import { EPOCH_MS } from "../server/SimProcess.ts"
import type { Scene } from "../server/scenes/Scene.ts"
import { Producer, TOPIC, wallMs, withTopic } from "./Everyday.ts"

const range = (length: number) => Array.from({ length }, (_, i) => i)
const twoRecords = (spanMs: number, lastMs = EPOCH_MS) => [{ timestamp: lastMs - spanMs }, { timestamp: lastMs }]

const send = (connection: Connection, index: number, spanMs: number, lastMs?: number) => {
  const topicData = [{ name: TOPIC, partitionData: [{ index, records: buildBatch(twoRecords(spanMs, lastMs)) }] }]
  return connection.requestIn(ProduceApi, 9, { acks: -1, timeoutMs: 30_000, topicData })
}

/** Returns how many requests one sender per partition completes in the second of two runs of `pass`. */
const countSent = (scene: Scene, indexes: ReadonlyArray<number>, spanMs: number, pass: () => void): number => {
  const random = new Prng(2)
  let [sent, isRunning] = [0, true]
  for (const index of indexes) {
    const client = scene.cluster.makeClient()
    const think = Effect.callback<void>((go) => void client.process.timer(random.fraction(), () => go(Effect.void)))
    const loop = Effect.gen(function* () {
      const connection = yield* scene.connection((index % scene.cluster.nodes.length) + 1)
      for (; isRunning; sent++) yield* Effect.andThen(send(connection, index, spanMs, wallMs(scene)), think)
    })
    scene.start(loop, client)
  }
  pass()
  sent = 0
  pass()
  isRunning = false
  return sent
}

describe.each([1, 3])("synchronous senders on %i nodes", (nodes) => {
  it("are as fast with event times that look like lingering", () =>
    withTopic(nodes, 6, (scene) => {
      const count = (spanMs: number) => countSent(scene, range(6), spanMs, () => scene.pass(50))
      const unpaced = count(0)
      expect(count(50) / unpaced).toBeGreaterThan(0.95)
    }))

  it("are as fast beside producers that linger", () =>
    withTopic(nodes, 15, (scene) => {
      const producers = range(nodes).map((i) => new Producer(scene, i + 1))
      const count = (lingerMs: number) =>
        countSent(scene, [0], 0, () => {
          const random = new Prng(1)
          for (const i of range(150)) {
            producers[i % nodes]!.send(i % 15, lingerMs)
            scene.pass(-Math.log(1 - random.fraction()) / 2.4)
          }
        })
      const unpaced = count(0)
      expect(count(5) / unpaced).toBeGreaterThan(0.95)
    }))
})

it("a producer that pipelines old events is not paced", () =>
  withTopic(1, 1, (scene) => {
    const durationMs = (spanMs: number) => {
      const random = new Prng(2)
      const think = Effect.suspend(() => Effect.sleep(random.fraction() < 0.5 ? 0 : 1))
      const sendAll = (connection: Connection) =>
        Effect.replicateEffect(Effect.andThen(send(connection, 0, spanMs, EPOCH_MS - 60_000), think), 1_000, {
          concurrency: 5
        })
      const startMs = scene.kernel.nowMs()
      scene.finish("the events", Effect.flatMap(scene.connection(1), sendAll))
      return scene.kernel.nowMs() - startMs
    }
    expect(durationMs(0) / durationMs(50)).toBeGreaterThan(0.95)
  }))

it("an append time does not count as lingering", () => {
  expect(hasLingered(buildBatch(twoRecords(0), { logAppendTime: EPOCH_MS + 5 }), EPOCH_MS)).toBe(false)
})
