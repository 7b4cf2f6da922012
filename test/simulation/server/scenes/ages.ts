/** Scenarios for the rule that a copy never resets an age, and never makes a live producer older either. */
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect } from "effect"
import type { Play, Scene } from "./Scene.ts"
import { TOPIC, Volumes } from "./Volumes.ts"

const EXPIRATION_MS = 20_000
/** Enough for a snapshot in a file of its own. */
const MANY = Array.from({ length: 250 }, (_, i) => 100 + i)
const LIVE = 1

/** The timestamps are from 1970, as if the producers were replaying old events. Returns the last base offset. */
const sending = (scene: Scene, node: number, batches: ReadonlyArray<readonly [number, number]>, acks = -1) =>
  Effect.gen(function* () {
    const connection = yield* scene.connection(node)
    let offset = -1
    for (const [producerId, baseSequence] of batches) {
      const records = buildBatch([{ timestamp: 1 }], { producerId, producerEpoch: 0, baseSequence })
      const topicData = [{ name: TOPIC, partitionData: [{ index: 0, records }] }]
      const { responses } = yield* connection.requestIn(ProduceApi, 9, { acks, timeoutMs: 5_000, topicData })
      offset = responses[0]!.partitionResponses[0]!.baseOffset
    }
    return offset
  })

const write = (scene: Scene, ids: ReadonlyArray<number>): number =>
  scene.finish(
    "the batches",
    sending(
      scene,
      scene.leaderOf(TOPIC),
      ids.map((id) => [id, 0])
    )
  )

/** Leaves many expired producers in the log, and one that is 5 s old. */
const age = (scene: Scene): void => {
  write(scene, MANY)
  scene.pass(EXPIRATION_MS - 3_000)
  write(scene, [LIVE])
  scene.pass(5_000)
}

const mustKnowOnlyLive = (scene: Scene, node: number, ageMsMin = 4_000): void => {
  const { producers, context } = scene.partition(node, TOPIC)!.store
  const ageMs = producers.ageOf(LIVE, context.nowMillis())
  scene.must(`node ${node} has 1 producer, not ${producers.size}`, producers.size === 1)
  scene.must(`the producer is at least ${ageMsMin} ms old, not ${ageMs}`, ageMs >= ageMsMin)
}

/** The clocks keep running across restarts, and are an hour apart. */
const begin = (scene: Scene, replicas: ReadonlyArray<number>): Volumes => {
  for (const node of scene.cluster.nodes) {
    node.hasTimeServer = true
    node.wallOffsetMs = node.node * 3_600_000
  }
  scene.begin()
  return new Volumes(scene, replicas)
}

const copy = (volume: "kept" | "empty") => (scene: Scene) => {
  const volumes = begin(scene, [1, 2, 3])
  const kept = volumes.stop(2)
  age(scene)
  volumes.swap(2, volume === "kept" ? kept : volume)
  volumes.mustCatchUp(2)
  scene.pass(1_000)
  mustKnowOnlyLive(scene, 2)
  volumes.swap(2, volumes.stop(2))
  volumes.mustServe(2)
  mustKnowOnlyLive(scene, 2)
  volumes.mustCatchUp(2)
  volumes.stop(1)
  scene.must("the copy leads", scene.leaderOf(TOPIC) === 2)
  scene.must("a retry is a duplicate", write(scene, [LIVE]) === MANY.length)
}

const interruptedCopy = (scene: Scene): void => {
  const volumes = begin(scene, [1, 2, 3])
  age(scene)
  volumes.swap(2, "empty")
  scene.until("the log is copied", () => scene.partition(2, TOPIC)?.store.logEndOffset === MANY.length + 1)
  const { store } = scene.partition(2, TOPIC)!
  scene.cluster.node(2).process!.call(() => store.storedProducers.save())
  scene.part(2, [1, 3])
  scene.pass(500)
  scene.must("a snapshot has the estimates", store.manifest.state.snapshot?.stored !== undefined)
  scene.part(2, [1, 3], false)
  volumes.swap(2, volumes.stop(2))
  volumes.mustCatchUp(2)
  scene.pass(1_000)
  mustKnowOnlyLive(scene, 2)
}

const unansweredCopy = (scene: Scene): void => {
  begin(scene, [1, 2, 3])
  scene.part(2, [1, 3])
  scene.pass(10_000)
  write(scene, [LIVE])
  const { producers } = scene.partition(2, TOPIC)!.store
  const askAges = producers.askAges.bind(producers)
  let questions = 0
  producers.askAges = (max) => {
    if (questions++ === 0) scene.part(2, [1, 3])
    return askAges(max)
  }
  scene.part(2, [1, 3], false)
  scene.until("it asks", () => questions > 0, 10_000)
  scene.pass(120_000)
  scene.must(`it asks at most 10 times, not ${questions}`, questions <= 10)
  scene.must("it warns", [...scene.cluster.node(2).warnings].join().includes("ages of the producers in t-0"))
  scene.part(2, [1, 3], false)
  scene.until("it gets the ages", () => producers.estimates === 0, 10_000)
}

const restart = (scene: Scene): void => {
  const volumes = begin(scene, [1])
  age(scene)
  volumes.swap(1, volumes.stop(1))
  volumes.mustServe(1)
  mustKnowOnlyLive(scene, 1)
  const kept = volumes.stop(1)
  scene.pass(EXPIRATION_MS)
  volumes.swap(1, kept)
  volumes.mustServe(1)
  scene.must("the downtime counts", scene.partition(1, TOPIC)!.store.producers.size === 0)
}

/** The truncation removes all remembered batches of a producer, so the state is rebuilt from the whole log. */
const truncation = (scene: Scene): void => {
  begin(scene, [1, 2, 3])
  age(scene)
  const { store } = scene.partition(1, TOPIC)!
  scene.part(1, [2, 3])
  scene.finish(
    "the lost batches",
    sending(
      scene,
      1,
      [1, 2, 3, 4, 5].map((sequence) => [LIVE, sequence]),
      1
    )
  )
  scene.must("the leader has stored them", store.logEndOffset === MANY.length + 6)
  scene.leaderOf(TOPIC, 0, 1)
  scene.part(1, [2, 3], false)
  scene.until("they are truncated", () => store.logEndOffset === MANY.length + 1)
  mustKnowOnlyLive(scene, 1, 0)
}

const broker = {
  "producer.id.expiration.ms": String(EXPIRATION_MS),
  "log.retention.check.interval.ms": "1000",
  "log.retention.ms": "-1"
}

export const AGE_SCENES: ReadonlyArray<Play> = [
  { name: "producers keep their ages on a replaced disk", nodes: 3, play: copy("empty") },
  { name: "producers keep their ages on a follower that was down", nodes: 3, play: copy("kept") },
  { name: "producers keep their ages if a copy is interrupted", nodes: 3, play: interruptedCopy },
  { name: "a follower that gets no ages asks less often, and warns", nodes: 3, play: unansweredCopy, broker: {} },
  { name: "producers keep their ages across a crash", nodes: 1, play: restart },
  { name: "producers keep their ages across a truncation", nodes: 3, play: truncation }
].map((play) => ({ broker, ...play, startsNodes: true }))
