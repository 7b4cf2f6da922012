/** Scenarios for a node that stays unreliable or slow, while a producer keeps writing. */
import { reassign } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { Effect } from "effect"
import { makeProducer } from "../../../support/Producer.ts"
import { EPOCH_MS } from "../SimProcess.ts"
import type { Play, Scene } from "./Scene.ts"
import { SHIPPED } from "./slowHosts.ts"
import { TOPIC, Volumes } from "./Volumes.ts"

/** Longer than a leadership transfer pauses appends, and than a follower normally lags when it counts as caught up. */
const SLOW_FSYNC_MS = 600

/** Writes five batches per second from now on. The returned list collects the latency of each. */
const keepWriting = (scene: Scene, recordsPerBatch = 1): ReadonlyArray<number> => {
  const latenciesMs: Array<number> = []
  const records = Array.from({ length: recordsPerBatch }, () => ({ timestamp: EPOCH_MS }))
  scene.start(
    Effect.gen(function* () {
      const producer = yield* makeProducer(yield* scene.kafka, { idempotent: true })
      while (true) {
        const startMs = scene.kernel.nowMs()
        yield* producer.send(TOPIC, 0, records)
        latenciesMs.push(scene.kernel.nowMs() - startMs)
        yield* Effect.sleep(200)
      }
    })
  )
  scene.until("the producer writes", () => latenciesMs.length > 0)
  return latenciesMs
}

/** The preferred replica is not on the controller. */
const begin = (scene: Scene) => {
  const [preferred, second] = scene.othersThan(scene.controller) as [number, number]
  return { preferred, second, volumes: new Volumes(scene, [preferred, second, scene.controller]) }
}

/** Each outage is longer than the longest session timeout. */
const flaps = (scene: Scene): void => {
  const { preferred, volumes } = begin(scene)
  scene.pass(500)
  for (const isFirst of [true, false, false]) {
    scene.part(preferred, scene.othersThan(preferred))
    scene.pass(3_500)
    scene.part(preferred, scene.othersThan(preferred), false)
    scene.until("the node is in sync", () => volumes.placed.isr.includes(preferred))
    scene.pass(2_500)
    scene.must("it leads again only after its first outage", (volumes.placed.leader === preferred) === isFirst)
  }
  scene.until("it leads once it stays up", () => volumes.placed.leader === preferred, 15_000)
}

const unreachableTarget = (scene: Scene): void => {
  const { preferred, second, volumes } = begin(scene)
  volumes.stop(preferred)
  scene.until("the second replica leads", () => volumes.placed.leader === second)
  const latenciesMs = keepWriting(scene)
  volumes.swap(preferred, volumes.stop(preferred))
  scene.until("the node is in sync", () => volumes.placed.isr.includes(preferred))
  scene.part(preferred, [second])
  scene.pass(18_000)
  const pauses = latenciesMs.filter((ms) => ms > 200).length
  scene.must(`the attempts pause the writes 4 times, not ${pauses}`, pauses === 4)
  scene.part(preferred, [second], false)
  scene.until("a later attempt succeeds", () => volumes.placed.leader === preferred, 20_000)
}

const slowFollower = (scene: Scene): void => {
  const { second, volumes } = begin(scene)
  const latenciesMs = keepWriting(scene)
  const volume = volumes.stop(second)
  scene.pass(1_000)
  scene.cluster.disk(second).throttle(SLOW_FSYNC_MS)
  volumes.swap(second, volume)
  volumes.mustCatchUp(second)
  scene.must("the load has lasted", latenciesMs.length > 20)
}

/** One batch has more offsets than a learner may lack. */
const slowLearner = (scene: Scene): void => {
  const { controller, cluster } = scene
  const slow = scene.othersThan(controller)[0]!
  const volumes = new Volumes(scene, [controller])
  keepWriting(scene, 1_001)
  cluster.disk(slow).throttle(SLOW_FSYNC_MS)
  scene.ask("the reassignment", (kafka) => reassign(kafka, TOPIC, [0], [controller, slow]))
  scene.until("the new replica is in sync", () => volumes.placed.isr.includes(slow), 30_000)
}

const broker = { ...SHIPPED, "leader.imbalance.check.interval.seconds": "1" }

export const FLAPPING_SCENES: ReadonlyArray<Play> = [
  {
    name: "a flapping node gets its partitions back only once it stays up",
    broker: { ...broker, "broker.session.timeout.ms": "500" },
    play: flaps
  },
  { name: "failed transfers to a preferred replica become rarer", broker, play: unreachableTarget },
  { name: "a follower with a slow disk gets in sync under load", broker, play: slowFollower },
  { name: "a reassignment to a slow node ends under load", broker, play: slowLearner }
].map((play) => ({ ...play, nodes: 3, sets: ["fsyncJitterMs=0.1", "clockDrift=0"] }))
