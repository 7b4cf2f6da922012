/** Scenarios that tell a slow node from a failed one, with the default timeouts (rules 16, 46 and 47). */

import type { ControllerInput } from "@chronik-effect/server/cluster/Controller.ts"
import type { RaftMessage } from "@chronik-effect/server/metadata/RaftNode.ts"
import { NodeHealth } from "@chronik-effect/server/observe/NodeHealth.ts"
import { Context } from "effect"
import { dropMessages } from "../NodeActors.ts"
import type { Play, Scene } from "./Scene.ts"
import { epochsOf, makeTopic, mustWrite, SHIPPED, storeOf, termOf } from "./slowHosts.ts"

const SESSION_MS = 2_000
const SESSION_MS_MAX = 10_000
/** Enough for a heartbeat interval and an election. */
const SLACK_MS = 200
/** The random part of an election timeout. */
const JITTER_MS = 500

type Choice = (scene: Scene) => number
const theController: Choice = (scene) => scene.controller
const anotherNode: Choice = (scene) => scene.othersThan(scene.controller)[0]!

const processOf = (scene: Scene, node: number) => scene.cluster.node(node).process!

/** Pauses a node. The other nodes must accept writes throughout. */
const pause = (scene: Scene, node: number, forMs: number): void => {
  processOf(scene, node).pause()
  for (let passedMs = 0; passedMs < forMs; passedMs += 10) {
    scene.pass(10)
    for (const other of scene.othersThan(node)) {
      const health = Context.get(scene.cluster.node(other).services!, NodeHealth)
      scene.must(`node ${other} is in contact with a controller`, !health.has("no-controller"))
    }
  }
  processOf(scene, node).resume()
}

const mustKeepPartitions = (scene: Scene, during: () => void): void => {
  const before = epochsOf(scene, 1)
  const { brokers } = storeOf(scene, 1).image()
  during()
  scene.pass(1_000)
  scene.must(`the leaders are still ${before}, not ${epochsOf(scene, 1)}`, epochsOf(scene, 1) === before)
  scene.must("no node was fenced", storeOf(scene, 1).image().brokers === brokers)
}

const mustKeepAllLeaders = (scene: Scene, during: () => void): void => {
  const before = termOf(scene, 1)
  mustKeepPartitions(scene, during)
  scene.must("the controller has not changed", termOf(scene, 1) === before)
}

const mustReplace = (scene: Scene, node: number, withinMs: number): void => {
  const leads = () => epochsOf(scene, scene.othersThan(node)[0]!).includes(`${node}@`)
  scene.must(`node ${node} leads a partition`, leads())
  scene.until(`node ${node} is replaced`, () => !leads(), withinMs)
}

/** Pauses a node, and waits until it has its partitions back. */
const falseAlarm = (scene: Scene, node: number, forMs: number): void => {
  pause(scene, node, forMs)
  scene.pass(7_000)
}

type Step = readonly [name: string, play: (scene: Scene) => void]

const stepsFor = (who: string, choose: Choice): ReadonlyArray<Step> => [
  [
    `a pause of ${who} just below the session timeout moves no partition`,
    (scene) => mustKeepPartitions(scene, () => pause(scene, choose(scene), SESSION_MS - 10))
  ],
  [
    `${who} is replaced after one session timeout if it freezes`,
    (scene) => {
      const node = choose(scene)
      processOf(scene, node).pause()
      mustReplace(scene, node, SESSION_MS + JITTER_MS + SLACK_MS)
    }
  ],
  [
    `a false alarm about ${who} lengthens all timeouts, but no failover after a crash`,
    (scene) => {
      falseAlarm(scene, choose(scene), 4_000)
      for (const next of [theController, anotherNode]) mustKeepAllLeaders(scene, () => pause(scene, next(scene), 5_000))
      const node = choose(scene)
      scene.cluster.node(node).crash("killed")
      mustReplace(scene, node, 60)
    }
  ],
  [
    `${who} is replaced if it can send but not receive`,
    (scene) => {
      const node = choose(scene)
      for (const other of scene.othersThan(node)) scene.cluster.network.cut(other, node)
      mustReplace(scene, node, 5_000)
      mustWrite(scene, 10_000)
    }
  ]
]

const allStall =
  (resumesFirst: (scene: Scene) => ReadonlyArray<number>) =>
  (scene: Scene): void =>
    mustKeepAllLeaders(scene, () => {
      const first = resumesFirst(scene)
      for (const node of [1, 2, 3]) processOf(scene, node).pause()
      scene.pass(20_000)
      for (const node of first) processOf(scene, node).resume()
      scene.pass(600)
      for (const node of [1, 2, 3]) if (!first.includes(node)) processOf(scene, node).resume()
    })

const frozenAfter =
  (pauseMs: number, calmMs: number, sessionMs: number) =>
  (scene: Scene): void => {
    const node = anotherNode(scene)
    falseAlarm(scene, node, pauseMs)
    scene.pass(calmMs)
    processOf(scene, node).pause()
    mustReplace(scene, node, sessionMs + SLACK_MS)
  }

const withoutHeartbeats = (scene: Scene): void => {
  const node = anotherNode(scene)
  dropMessages<ControllerInput>(
    scene.cluster.node(scene.controller),
    "controller",
    (one) => one._tag === "Control" && one.from === node
  )
  mustKeepAllLeaders(scene, () => scene.pass(SESSION_MS_MAX - 2_000))
  mustReplace(scene, node, 1_000 + SLACK_MS)
}

const withoutRaftMessages = (scene: Scene): void => {
  const { controller } = scene
  const others = scene.othersThan(controller)
  const term = termOf(scene, controller)
  for (const node of others)
    dropMessages<RaftMessage>(
      scene.cluster.node(node),
      "raft",
      (one) => one._tag === "Step" && one.message.from.node === controller
    )
  mustKeepAllLeaders(scene, () => scene.pass(SESSION_MS_MAX - 3_000))
  scene.until("another node is elected", () => termOf(scene, others[0]!) > term, 2_000)
}

const STEPS: ReadonlyArray<Step> = [
  ...stepsFor("the controller", theController),
  ...stepsFor("a node", anotherNode),
  ["followers do not count their own stall", allStall((scene) => scene.othersThan(scene.controller))],
  ["the controller does not count its own stall", allStall((scene) => [scene.controller])],
  ["false alarms lengthen a session only up to a limit", frozenAfter(9_000, 0, SESSION_MS_MAX)],
  ["a long outage is not a false alarm", frozenAfter(12_000, 0, SESSION_MS)],
  ["the session timeout recovers after a false alarm", frozenAfter(1_200, 120_000, SESSION_MS)],
  ["other traffic stands in for heartbeats, but not forever", withoutHeartbeats],
  ["other traffic stands in for Raft messages, but not forever", withoutRaftMessages]
]

export const PAUSE_SCENES: ReadonlyArray<Play> = STEPS.map(([name, play]) => ({
  name,
  nodes: 3,
  sets: ["fsyncJitterMs=0.1", "clockDrift=0"],
  broker: SHIPPED,
  play: (scene) => {
    makeTopic(scene)
    scene.pass(1_050)
    play(scene)
  }
}))
