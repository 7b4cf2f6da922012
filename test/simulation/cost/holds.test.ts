/** Compares each load with and without the batch proposer's holds. All times are virtual. */
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { Sender, STREAMING_MICROS } from "@chronik-effect/core/proposer/Sender.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect } from "effect"
import { describe, expect, it, vi } from "vitest"
import type { Scene } from "../server/scenes/Scene.ts"
import { Producer, TOPIC, wallMs, withTopic } from "./Everyday.ts"

const range = (length: number) => Array.from({ length }, (_, i) => i)
const print = (counts: object) => process.env.PRINT_COST && console.log(JSON.stringify(counts))

const withoutHolds = <A>(measure: () => A): A => {
  const { requested } = Sender.prototype
  const spy = vi.spyOn(Sender.prototype, "requested").mockImplementation(function (this: Sender, ...args) {
    requested.apply(this, args)
    return false
  })
  try {
    return measure()
  } finally {
    spy.mockRestore()
  }
}

/** Offers requests at random times to the first nodes in turn, one per producer. The first fsync is slow. */
const stream = (scene: Scene, producers: ReadonlyArray<Producer>, { requests = 600, perMs = 2.4 } = {}) => {
  const { nodes } = scene.cluster
  const syncs = () => nodes.reduce((sum, { node }) => sum + scene.cluster.disk(node).synced, 0)
  const random = new Prng(1)
  const before = syncs()
  for (const i of range(requests)) {
    if (i === 0) for (const { node } of nodes) scene.cluster.disk(node).slowDown(5)
    if (i === 5 * producers.length) for (const { node } of nodes) scene.cluster.disk(node).slowDown(1)
    const leader = i % producers.length
    producers[leader]!.send(nodes.length * (i % 5) + leader)
    scene.pass(-Math.log(1 - random.fraction()) / perMs)
  }
  scene.until("all requests have ended", () => producers.every(({ inFlight }) => inFlight === 0))
  const sorted = producers.flatMap(({ latenciesMs }) => latenciesMs.splice(0)).sort((a, b) => a - b)
  const result = { syncs: syncs() - before, medianMs: sorted[sorted.length >> 1]!, longestMs: sorted.at(-1)! }
  print({ nodes: nodes.length, requests: sorted.length, ...result })
  return result
}

/** Sends records whose timestamps suggest a producer that lingers. */
const send = (scene: Scene, connection: Connection, index: number) => {
  const records = buildBatch([{ timestamp: wallMs(scene) - 50 }, { timestamp: wallMs(scene) }])
  const topicData = [{ name: TOPIC, partitionData: [{ index, records }] }]
  return connection.requestIn(ProduceApi, 9, { acks: -1, timeoutMs: 30_000, topicData })
}

/** Returns how many requests are completed during `pass` by senders that share a connection and wait for each response. */
const countSent = (scene: Scene, { node = 1, senders = 1, thinkMs = 0.5 }, pass: () => void): number => {
  const random = new Prng(2)
  const client = scene.cluster.makeClient()
  let sent = 0
  let isRunning = true
  const think = Effect.callback<void>(
    (go) => void client.process.timer(thinkMs * random.fraction(), () => go(Effect.void))
  )
  const loop = Effect.fnUntraced(function* (connection: Connection) {
    for (; isRunning; sent++) yield* Effect.andThen(send(scene, connection, node - 1), think)
  })
  const all = Effect.flatMap(scene.connection(node), (connection) =>
    Effect.forEach(range(senders), () => loop(connection), { concurrency: "unbounded" })
  )
  const begun = scene.start(all, client)
  pass()
  isRunning = false
  scene.ended("the senders", begun)
  return sent
}

describe.each([1, 3])("on %i nodes", (nodes) => {
  it("a streaming producer needs far fewer syncs, and its next lone requests are not delayed", () =>
    withTopic(nodes, 15, (scene) => {
      const producer = new Producer(scene, 1)
      const prompt = withoutHolds(() => stream(scene, [producer]))
      const held = stream(scene, [producer])
      expect(held.syncs).toBeLessThan(0.5 * prompt.syncs)
      expect(held.medianMs).toBeLessThan(prompt.medianMs + 1)
      expect(held.longestMs).toBeLessThan(4)
      scene.pass(STREAMING_MICROS / 1_000)
      for (const _ of range(20)) {
        producer.send(0)
        scene.until("the response arrives", () => producer.inFlight === 0)
      }
      expect(Math.max(...producer.latenciesMs)).toBeLessThan(1)
    }))

  it("senders that wait for each response are not delayed, even if they share a connection", () =>
    withTopic(nodes, 15, (scene) => {
      for (const senders of [1, 3, 4, 8]) {
        const count = () => countSent(scene, { senders }, () => scene.pass(40))
        expect(count() / withoutHolds(count), `${senders} senders`).toBeGreaterThan(0.95)
      }
    }))

  it("neither are they beside a streaming producer, on its leader or on a follower", () =>
    withTopic(nodes, 15, (scene) => {
      const producer = new Producer(scene, 1)
      for (const node of new Set([1, nodes])) {
        const count = () => countSent(scene, { node, thinkMs: 4 }, () => stream(scene, [producer], { requests: 300 }))
        expect(count() / withoutHolds(count), `node ${node}`).toBeGreaterThan(0.95)
      }
    }))
})

describe("with a leader and a producer on each of three nodes", () => {
  const play = (measure: (scene: Scene, producers: ReadonlyArray<Producer>) => void) =>
    withTopic(3, 15, (scene) =>
      measure(
        scene,
        range(3).map((i) => new Producer(scene, i + 1))
      )
    )

  it.each([
    // At this rate, no connection fills most of a window during a hold, so the rule saves nothing.
    { perMs: 2.4, syncsMax: 1.01 },
    { perMs: 7.2, syncsMax: 0.5 }
  ])("$perMs requests per ms need at most $syncsMax times the syncs", ({ perMs, syncsMax }) =>
    play((scene, producers) => {
      const load = () => stream(scene, producers, { requests: 900, perMs })
      const [prompt, held] = [withoutHolds(load), load()]
      expect(held.syncs).toBeLessThanOrEqual(syncsMax * prompt.syncs)
      expect(held.medianMs).toBeLessThan(prompt.medianMs + 1)
      expect(held.longestMs).toBeLessThan(5)
    })
  )

  it("a sender that waits for each response is not delayed", () =>
    play((scene, producers) => {
      const count = () => countSent(scene, {}, () => stream(scene, producers, { requests: 450, perMs: 7.2 }))
      expect(count() / withoutHolds(count)).toBeGreaterThan(0.95)
    }))
})

it("a burst right after a response is no stream, however long that response took", () =>
  withTopic(1, 1, (scene) => {
    const producer = new Producer(scene, 1)
    scene.cluster.disk(1).slowDown(10)
    producer.send(0)
    scene.pass(2)
    producer.send(0)
    scene.until("the first response arrives", () => producer.inFlight === 1)
    scene.cluster.disk(1).slowDown(1)
    for (const _ of range(3)) producer.send(0)
    scene.until("all requests have ended", () => producer.inFlight === 0)
    producer.send(0)
    scene.until("the response arrives", () => producer.inFlight === 0)
    expect(producer.latenciesMs.at(-1)).toBeLessThan(1)
  }))

it("a burst is no stream, although the node pauses the connection after its first request", () =>
  withTopic(3, 3, (scene) => {
    const node = scene.othersThan(scene.controller)[0]!
    const controller = scene.cluster.node(scene.controller).process!
    const partitionData = [{ index: node - 1, records: buildBatch([{ timestamp: wallMs(scene) }]) }]
    // An unknown topic makes the request wait for the controller.
    const topicData = [TOPIC, "unknown"].map((name) => ({ name, partitionData }))
    const burst = Effect.flatMap(scene.connection(node), (to) => {
      const first = to.requestIn(ProduceApi, 9, { acks: -1, timeoutMs: 30_000, topicData })
      return Effect.all([first, ...range(3).map(() => send(scene, to, node - 1))], { concurrency: "unbounded" })
    })
    using requested = vi.spyOn(Sender.prototype, "requested")
    controller.pause()
    const begun = scene.start(burst)
    scene.pass(10)
    expect(requested).toHaveBeenCalledOnce()
    controller.resume()
    scene.ended("the burst", begun)
    expect(requested.mock.results.map(({ value }) => value)).toEqual([false, false, false, false])
  }))
