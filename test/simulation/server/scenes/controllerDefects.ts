/** Scenarios for a defect that every controller meets, because it is caused by the code and not by one node. */

import { Controller } from "@chronik-effect/core/controller/Controller.ts"
import { NodeHealth } from "@chronik-effect/server/observe/NodeHealth.ts"
import { Context } from "effect"
import type { Play, Scene } from "./Scene.ts"
import { makeTopic, mustWrite, SHIPPED } from "./slowHosts.ts"

type Method = "activate" | "heartbeat" | "applied" | "ready"

/** Makes a method throw in every active controller while `body` runs. Returns how often it has thrown. */
const withDefect = (method: Method, body: () => void): number => {
  const original = Controller.prototype[method]
  let thrown = 0
  Reflect.set(Controller.prototype, method, function (this: Controller, ...inputs: Array<unknown>) {
    if (!this.active && method !== "activate") return Reflect.apply(original, this, inputs)
    thrown++
    throw new Error(`planted in ${method}`)
  })
  try {
    body()
  } finally {
    Reflect.set(Controller.prototype, method, original)
  }
  return thrown
}

const survives =
  (method: Method) =>
  (scene: Scene): void => {
    const { cluster } = scene
    makeTopic(scene)
    const reportsIt = (node: number) => Context.get(cluster.node(node).services!, NodeHealth).has("controller-failed")
    const thrown = withDefect(method, () => {
      // Only a new controller is activated. It cannot fence the old one, which therefore keeps its partitions.
      if (method === "activate") {
        const { process } = cluster.node(scene.controller)
        process!.pause()
        scene.pass(1_700)
        process!.resume()
      }
      for (let round = 0; round < 4; round++) {
        scene.pass(2_500)
        mustWrite(scene, 500)
      }
      scene.must(`no node exits: ${cluster.unexplained}`, cluster.unexplained.length === 0)
      scene.must("the controller's node reports the problem", reportsIt(scene.controller))
      const { errors } = cluster.node(scene.controller)
      scene.must("its log has the cause", errors.at(-1)?.includes(`planted in ${method}`) === true)
    })
    scene.must(`the retries back off, but there were ${thrown}`, thrown >= 1 && thrown <= 6)
    if (method !== "heartbeat") return

    scene.until("the problem has ended", () => !reportsIt(scene.controller), 45_000)
    cluster.node(scene.othersThan(scene.controller)[0]!).crash("killed")
    mustWrite(scene, 500)
  }

export const CONTROLLER_DEFECT_SCENES: ReadonlyArray<Play> = (
  ["activate", "heartbeat", "applied", "ready"] as const
).map((method) => ({
  name: `partitions keep serving while every controller fails in ${method}`,
  play: survives(method),
  nodes: 3,
  sets: ["fsyncJitterMs=0.1", "clockDrift=0"],
  broker: SHIPPED
}))
