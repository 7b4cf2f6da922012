/** Scenarios for topic creation through a node that is not the controller (rule 24). */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { DeleteTopicsApi } from "@chronik-effect/core/protocol/messages/20_DeleteTopics.ts"
import { Effect } from "effect"
import type { Play, Scene } from "./Scene.ts"

/** Slow enough that no sync completes during a scenario. */
const STUCK = 1_000_000
/** Many round trips and syncs, and less than any timeout. */
const AMPLE_MS = 50
/** Longer than a node waits before it forwards a write again. */
const RESEND_MS = 450
const HOP_MS = 5
const EVEN_DISKS = ["fsyncJitterMs=0"]
const PATIENT = { "broker.session.timeout.ms": "5000" }

const begun = (scene: Scene) => {
  scene.pass(500)
  const [creator, third] = scene.othersThan(scene.controller)
  return { controller: scene.controller, creator: creator!, third: third! }
}

/** Creates a topic through a node, and returns how long the request took. */
const create = (scene: Scene, node: number, name: string, numPartitions = 1) =>
  Effect.gen(function* () {
    const connection = yield* scene.connection(node)
    const sinceMs = scene.kernel.nowMs()
    const request = { topics: [{ name, numPartitions, replicationFactor: 3 }], timeoutMs: 5_000 }
    const { errorCode, errorMessage } = (yield* connection.request(CreateTopicsApi, request)).topics[0]!
    return errorCode === ErrorCode.NONE ? scene.kernel.nowMs() - sinceMs : yield* Effect.fail(errorMessage)
  })

const remove = (scene: Scene, name: string): unknown =>
  scene.finish(
    "the deletion",
    Effect.flatMap(scene.connection(scene.controller), (connection) =>
      connection.request(DeleteTopicsApi, { topics: [{ name }], timeoutMs: 5_000 })
    )
  )

/** Runs `before` and starts a creation while a node's disk is stuck. The creation must wait for that disk. */
const whileBehind = (
  scene: Scene,
  node: number,
  creation: ReturnType<typeof create>,
  before = (): unknown => 0
): void => {
  scene.cluster.disk(node).slowDown(STUCK)
  before()
  const asked = scene.start(creation)
  scene.pass(AMPLE_MS)
  scene.must("the creation waits for the node", asked.exit === undefined)
  scene.cluster.disk(node).slowDown(1)
  scene.until("the creation ends", () => asked.exit !== undefined, AMPLE_MS)
  scene.must(`the creation succeeds: ${asked.exit}`, asked.exit?._tag === "Success")
}

const behind = (scene: Scene): void => {
  const { controller, creator, third } = begun(scene)
  whileBehind(scene, third, create(scene, creator, "everywhere", 3))
  whileBehind(scene, creator, create(scene, creator, "second"), () => {
    scene.start(create(scene, controller, "first"))
    scene.pass(AMPLE_MS)
  })
  scene.must("the placement has seen the earlier topic", scene.leaderOf("first") !== scene.leaderOf("second"))
  whileBehind(scene, creator, create(scene, creator, "first"), () => remove(scene, "first"))
}

/** The controller rejects the second copy as stale, because the first copy has changed the metadata. */
const forwardedTwice = (scene: Scene): void => {
  const { creator } = begun(scene)
  const outcome = (name: string, meanwhile?: typeof remove) => {
    // A node that is behind forwards nothing.
    scene.pass(AMPLE_MS)
    scene.cluster.disk(creator).slowDown(STUCK)
    const asked = scene.start(create(scene, creator, name))
    scene.pass(RESEND_MS)
    scene.must("the first copy has created the topic", scene.partition(scene.controller, name) !== undefined)
    meanwhile?.(scene, name)
    scene.cluster.disk(creator).slowDown(1)
    return scene.ended("the creation", asked)
  }
  scene.must("the creation succeeds", outcome("kept")._tag === "Success")
  const deleted = String(outcome("deleted", remove))
  scene.must("a deleted topic does not return", scene.partition(scene.controller, "deleted") === undefined)
  scene.must(`the client learns of the deletion: ${deleted}`, deleted.includes("deleted while it was being created"))
}

const leaderLost = (scene: Scene): void => {
  const { creator, third } = begun(scene)
  scene.finish("the creation", create(scene, creator, "t", 3))
  scene.cluster.node(third).crash("lost")
  for (const partition of [0, 1, 2]) scene.leaderOf("t", partition, third)
}

/** The request, the forwarded write, the append, its acknowledgement, the commit, the notification and the response. */
const sevenHops = (scene: Scene): void => {
  const tookMs = scene.finish("the creation", create(scene, begun(scene).creator, "t", 3))
  scene.must(`${tookMs} ms is less than eight hops`, tookMs < 8 * HOP_MS)
}

export const CREATION_SCENES: ReadonlyArray<Play> = [
  {
    name: "a topic's creation waits for current metadata and for its leaders",
    nodes: 3,
    sets: EVEN_DISKS,
    broker: PATIENT,
    play: behind
  },
  {
    name: "a topic's creation that is forwarded twice is applied once",
    nodes: 3,
    sets: EVEN_DISKS,
    broker: PATIENT,
    play: forwardedTwice
  },
  { name: "a topic's creation survives a leader that crashes before its first probe", nodes: 3, play: leaderLost },
  {
    name: "a topic's creation takes seven hops",
    nodes: 3,
    sets: [...EVEN_DISKS, `delayMs=${HOP_MS}`],
    play: sevenHops
  }
]
