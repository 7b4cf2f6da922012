/** Producers and consumers below saturation, on simulated nodes with a fast disk and a fast network. */
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect } from "effect"
import { EPOCH_MS } from "../server/SimProcess.ts"
import { playScene, type Scene } from "../server/scenes/Scene.ts"

export const TOPIC = "everyday"
const FAST = ["delayMs=0.05", "jitterMs=0", "fsyncMs=0.4", "fsyncJitterMs=0", "clockDrift=0"]

export const wallMs = ({ kernel }: Scene): number => EPOCH_MS + Math.floor(kernel.nowMs())

/** Partition `p` is led by node `p % nodes + 1`. */
export const withTopic = (nodes: number, partitions: number, play: (scene: Scene) => void, configs = {}): void => {
  const timers = nodes === 1 ? {} : { "broker.heartbeat.interval.ms": "100", "broker.session.timeout.ms": "2000" }
  const broker = { ...timers, "log.retention.check.interval.ms": "300000", ...configs }
  const assignments = Array.from({ length: partitions }, (_, p) =>
    Array.from({ length: nodes }, (_, i) => ((p + i) % nodes) + 1)
  )
  const begin = (scene: Scene): void => {
    for (const node of scene.cluster.nodes) node.sizes = { wal: { chunkBytes: 2 ** 22, blockBytesMax: 2 ** 20 } }
    for (const node of scene.cluster.nodes) node.hasTimeServer = true
    scene.begin()
    scene.pass(500)
    scene.ask("the topic", (kafka) => createTopic(kafka, { name: TOPIC, assignments }))
    scene.pass(1_000)
    play(scene)
  }
  playScene({ name: "everyday", nodes, sets: FAST, broker, startsNodes: true, play: begin })
}

/** Sends batches over one connection, with at most five requests in flight. */
export class Producer {
  readonly latenciesMs: Array<number> = []
  inFlight = 0
  readonly #scene: Scene
  readonly #client: ReturnType<Scene["cluster"]["makeClient"]>
  #connection: Connection | undefined

  constructor(scene: Scene, node: number) {
    this.#scene = scene
    this.#client = scene.cluster.makeClient()
    const keep = (connection: Connection) => {
      this.#connection = connection
      return Effect.never
    }
    scene.start(Effect.flatMap(scene.connection(node), keep), this.#client)
    scene.until("the producer is connected", () => this.#connection !== undefined)
  }

  /** Does nothing if the window is full. */
  send(index: number): void {
    if (this.inFlight === 5) return
    const { kernel, must } = this.#scene
    const records = buildBatch([{ timestamp: wallMs(this.#scene), value: null }])
    const request = { acks: -1, timeoutMs: 30_000, topicData: [{ name: TOPIC, partitionData: [{ index, records }] }] }
    const sentMs = kernel.nowMs()
    this.inFlight++
    const sent = Effect.map(this.#connection!.requestIn(ProduceApi, 9, request), ({ responses }) => {
      must("the batch is stored", responses[0]!.partitionResponses[0]!.errorCode === ErrorCode.NONE)
      this.latenciesMs.push(kernel.nowMs() - sentMs)
      this.inFlight--
    })
    this.#scene.start(sent, this.#client)
  }
}

/** Starts a consumer that follows the partitions on node 1, and returns its counters. */
export const startConsumer = (
  scene: Scene,
  indexes: ReadonlyArray<number>,
  usesSession: boolean,
  maxWaitMs = 3_000
) => {
  const seen = { records: 0, responses: 0 }
  const all = new Map(indexes.map((partition) => [partition, { partition, fetchOffset: 0, partitionMaxBytes: 1e6 }]))
  const follow = Effect.gen(function* () {
    const connection = yield* scene.connection(1)
    let [sessionId, partitions] = [0, [...all.values()]]
    while (true) {
      const session = { sessionId, sessionEpoch: usesSession ? seen.responses : -1 }
      const request = { ...session, maxWaitMs, minBytes: 1, topics: [{ topic: TOPIC, partitions }] }
      const response = yield* connection.requestIn(FetchApi, 11, request)
      seen.responses++
      sessionId = response.sessionId
      if (usesSession) partitions = []
      for (const { partitionIndex, records, highWatermark } of response.responses[0]?.partitions ?? []) {
        if (records!.length === 0) continue
        const position = all.get(partitionIndex)!
        seen.records += highWatermark - position.fetchOffset
        position.fetchOffset = highWatermark
        if (usesSession) partitions.push(position)
      }
    }
  })
  scene.start(follow)
  scene.pass(20)
  return seen
}
