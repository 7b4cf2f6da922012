/**
 * Whole nodes live through downtimes, wrong clocks and a damaged `clock.json`, in an order that a seed chooses. After
 * each step, nothing may have expired early, and everything else must be gone (docs/retention.md).
 */
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { NodeHealth } from "@chronik-effect/server/observe/NodeHealth.ts"
import { Context } from "effect"
import { SimObjectStore } from "../archive/SimObjectStore.ts"
import type { ServerNode } from "../ServerNode.ts"
import type { Play, Scene } from "../scenes/Scene.ts"
import { Application, BROKER, RETENTION_MS } from "./Application.ts"
import { Hosts } from "./Hosts.ts"
import { DAY_MS, HOUR_MS, Ledger } from "./Ledger.ts"

/** More than twice a run, so that no right timestamp falls into the later half of the jump. */
const WRONG_MS = 400 * DAY_MS
/** Long enough for a ping, and for a round of each kind after it. */
const ROUNDS_MS = 1_600
const WAITS_MAX = 30
const KINDS = 5

class ExpiryRun {
  readonly #scene: Scene
  readonly #random: Prng
  readonly #hosts: Hosts
  readonly #ledger: Ledger
  readonly #application: Application
  readonly #nodes: ReadonlyArray<ServerNode>
  readonly #story: Array<string> = []
  /** Whether peers with right clocks must end all doubt. */
  #isSettling: boolean

  constructor(scene: Scene, seed: number) {
    const store = new SimObjectStore(scene.kernel)
    this.#scene = scene
    this.#random = new Prng(seed)
    this.#nodes = scene.cluster.nodes
    this.#isSettling = !this.#isAlone
    this.#hosts = new Hosts(scene, store)
    this.#ledger = new Ledger(() => this.#hosts.trueMs)
    this.#application = new Application(scene, this.#hosts, this.#ledger)
    this.#application.watchArchive(store)
  }

  play(): void {
    this.#scene.begin()
    this.#application.createTopics()
    const episodes = [
      () => this.#downtime(this.#nodes),
      () => this.#downtime([this.#random.pick(this.#nodes)]),
      () => this.#wrongAtStart(),
      () => this.#wrongWhileRunning(),
      () => this.#damagedFile()
    ]
    while (episodes.length > 0) {
      this.#application.writeState()
      this.#work()
      episodes.splice(this.#random.below(episodes.length), 1)[0]!()
    }
    if (this.#isAlone) this.#accept()
    this.#application.finishJobs()
    this.#pass(2 * RETENTION_MS)
    this.#must("every kind of data has expired", this.#ledger.expired.size === KINDS)
    const problems = [...this.#scene.cluster.complaints, ...this.#scene.cluster.unexplained]
    this.#must(`no node reports an error, but ${problems}`, problems.length === 0)
  }

  /** The monotonic clocks stand still, as if a laptop with all nodes had slept. */
  playSuspension(): void {
    const ms = 2 * RETENTION_MS
    this.#scene.begin()
    this.#application.createTopics()
    this.#work()
    this.#hosts.leap(ms, { isSuspended: true })
    this.#ledger.doubt(() => ms)
    this.#isSettling = false
    this.#check("all nodes are suspended")
    this.#restart([this.#random.pick(this.#nodes)])
    this.#isSettling = true
    this.#accept()
    this.#must("records have expired", this.#ledger.expired.has("record"))
  }

  get #isAlone(): boolean {
    return this.#nodes.length === 1
  }

  #work(): void {
    this.#application.writeRecords()
    if (this.#random.chance(0.4)) this.#application.finishJobs()
    this.#pass(this.#random.between(4, 30) * HOUR_MS)
  }

  #pass(ms: number): void {
    this.#scene.pass(ROUNDS_MS)
    this.#hosts.leap(ms)
    this.#check(`${ms / HOUR_MS} h pass`)
  }

  #downtime(nodes: ReadonlyArray<ServerNode>): void {
    const ms = this.#random.between(25, 100) * HOUR_MS
    this.#hosts.stop(nodes)
    this.#hosts.leap(ms)
    if (this.#isAlone) this.#ledger.doubt((doubtedMs) => doubtedMs + ms)
    this.#hosts.start(nodes)
    this.#check(`${names(nodes)} off for ${ms / HOUR_MS} h`)
    if (!this.#isAlone) return
    this.#restart(nodes)
    this.#application.writeState()
    this.#work()
    if (this.#random.chance(0.5)) this.#accept()
  }

  /** One clock of a cluster stays right, because nothing could expose an error that all nodes start with. */
  #wrongAtStart(): void {
    const nodes = this.#some(Math.max(1, this.#nodes.length - 1))
    this.#restart(nodes, () => this.#hosts.step(nodes, WRONG_MS), "a wrong clock")
    this.#work()
    this.#restart(nodes, () => this.#hosts.step(nodes, -WRONG_MS), "a corrected clock")
  }

  #wrongWhileRunning(): void {
    const nodes = this.#random.chance(0.5) ? this.#nodes : this.#some(this.#nodes.length)
    this.#hosts.step(nodes, WRONG_MS)
    this.#check(`${names(nodes)} jump ahead`)
    this.#restart([this.#random.pick(nodes)])
    this.#work()
    this.#restart(nodes, () => this.#hosts.step(nodes, -WRONG_MS), "a corrected clock")
  }

  #damagedFile(): void {
    const node = this.#random.pick(this.#nodes)
    if (this.#isAlone) this.#ledger.doubt((_, ageMs) => ageMs)
    this.#restart([node], () => this.#hosts.damageClockFile(node), "a damaged clock.json")
    this.#work()
    if (this.#isAlone) this.#accept()
  }

  #some(countMax: number): ReadonlyArray<ServerNode> {
    const first = this.#random.below(this.#nodes.length)
    const length = this.#random.chance(0.5) ? countMax : 1
    return Array.from({ length }, (_, i) => this.#nodes[(first + i) % this.#nodes.length]!)
  }

  #restart(nodes: ReadonlyArray<ServerNode>, meanwhile: () => void = () => {}, what = "no change"): void {
    this.#hosts.stop(nodes)
    meanwhile()
    this.#hosts.start(nodes)
    this.#check(`${names(nodes)} restart with ${what}`)
  }

  #accept(): void {
    this.#hosts.accept(this.#nodes[0]!)
    this.#ledger.doubt(() => 0)
    this.#check("the operator accepts the time")
    this.#restart(this.#nodes)
  }

  #check(step: string): void {
    this.#story.push(step)
    this.#scene.pass(ROUNDS_MS)
    // The archive is swept once an hour.
    this.#hosts.leap(HOUR_MS)
    for (let waits = 0; ; waits++) {
      this.#scene.pass(ROUNDS_MS / 2)
      const { early, late } = this.#ledger.audit()
      this.#must(`nothing expires early, but ${early}`, early.length === 0)
      const problems = late.length > 0 ? [`${late} stay`] : this.#unreported()
      if (problems.length === 0) return
      this.#must(`everything else expires on time or is reported, but ${problems}`, waits < WAITS_MAX)
    }
  }

  /** Returns what a condition fails to show, or shows without a reason. */
  #unreported(): ReadonlyArray<string> {
    const reasons = this.#nodes
      .flatMap(({ process, services }) => process!.call(() => Context.get(services!, NodeHealth).warnings))
      .filter((reason) => reason._tag === "clock-jumped" || reason._tag === "clock-file-damaged")
    const isAllRight = this.#nodes.every(({ process }) => Math.abs(process!.wallMs() - this.#hosts.trueMs) < DAY_MS)
    return [
      this.#ledger.isSpared("record") && !reasons.some(({ bytes }) => bytes > 0) && "no condition has the records",
      this.#ledger.isSpared("restore point") && !reasons.some(({ points }) => points) && "no condition has the points",
      this.#isSettling && isAllRight && reasons.length > 0 && "a cluster doubts its right clocks"
    ].filter((problem) => problem !== false)
  }

  #must(what: string, holds: boolean): void {
    this.#scene.must(`${what}\nafter: ${this.#story.join("; ")}`, holds)
  }
}

const names = (nodes: ReadonlyArray<ServerNode>): string => `nodes [${nodes.map(({ node }) => node)}]`

export const expiryRun = (nodes: number, seed: number): Play => ({
  name: `data expires by its true age on ${nodes === 1 ? "one node" : `${nodes} nodes`} with seed ${seed}`,
  nodes,
  startsNodes: true,
  sets: ["clockDrift=0", "storeDelayMs=0.5", "storePageKeys=1000", "nodeHeartbeatMs=200", "nodeSessionMs=800"],
  broker: BROKER,
  play: (scene) => new ExpiryRun(scene, seed).play()
})

export const EXPIRY_SCENES: ReadonlyArray<Play> = [
  expiryRun(1, 1),
  expiryRun(1, 2),
  expiryRun(3, 1),
  expiryRun(3, 2),
  {
    ...expiryRun(3, 1),
    name: "one accepted clock settles a cluster that was suspended",
    play: (scene) => new ExpiryRun(scene, 1).playSuspension()
  }
]
