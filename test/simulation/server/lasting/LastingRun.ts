/**
 * A run in which one node gets one fault that never ends, as in TigerBeetle's liveness mode. The nodes have their default
 * timeouts. No job of a `PlainClient` may pause for longer than `PAUSE_MS_MAX`, whether it started before or during the fault.
 *
 * Clients have Kafka's default request timeout, which is longer than that, so a node that holds a request fails the run.
 * Only if the node is silent do they get a short one, because nothing else can help them.
 */
import { electPreferred, reassign } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { Cause, Exit } from "effect"
import { Violation } from "../../check/Checker.ts"
import { uniform } from "../../kernel/Draw.ts"
import type { Kernel } from "../../kernel/Kernel.ts"
import type { Options } from "../../kernel/Options.ts"
import { diskProblemAt } from "../HealthyMajority.ts"
import { OperatedCluster } from "../operators/OperatedCluster.ts"
import { operatorOptions } from "../operators/OperatorRun.ts"
import type { ServerCluster } from "../ServerCluster.ts"
import { whyLeaderless } from "../ServerConvergence.ts"
import { controllerOf } from "../ServerWiping.ts"
import { administrator, committer, consumer, type Job, monitor, producer, runJob, transactor } from "./Jobs.ts"
import { type Generation, PlainClient, TOPIC } from "./PlainClient.ts"

const PAUSE_MS_MAX = 15_000
/** Longer than `replica.lag.time.max.ms`, after which a leader rejects writes for other reasons. */
const LASTS_MS = 36_000
const REQUEST_MS = 30_000
const SHORT_REQUEST_MS = 3_000
const LATE_MS = 15_000

export const lastingOptions = (options: Options): Options => ({ ...operatorOptions(options), clockDrift: 0 })

interface Scene {
  readonly cluster: ServerCluster
  readonly victim: number
  readonly others: ReadonlyArray<number>
  readonly random: Prng
}

interface Fault {
  readonly name: string
  readonly start: (scene: Scene) => void
  /** Whether the node does not respond to clients at all. */
  readonly isSilent?: true
  /** What the node must have noticed by the end, or the run would prove nothing. */
  readonly diskProblem?: "full" | "stalled"
}

const cut = ({ cluster: { network }, victim }: Scene, machines: ReadonlyArray<number>): void => {
  for (const machine of machines) {
    network.cut(victim, machine)
    network.cut(machine, victim)
  }
}

export const FAULTS: ReadonlyArray<Fault> = [
  { name: "cut from its peers", start: (scene) => cut(scene, scene.others) },
  { name: "cut from one peer", start: (scene) => cut(scene, [scene.random.pick(scene.others)]) },
  {
    name: "deaf to its peers",
    start: ({ cluster, victim, others }) => {
      for (const other of others) cluster.network.cut(other, victim)
    }
  },
  {
    name: "full disk",
    start: ({ cluster, victim }) => cluster.disk(victim).fill(cluster.node(victim).disk),
    diskProblem: "full"
  },
  { name: "stalled disk", start: ({ cluster, victim }) => cluster.disk(victim).stall(), diskProblem: "stalled" },
  {
    name: "slow disk",
    start: ({ cluster, victim, random }) => cluster.disk(victim).throttle(uniform(random, 200, 3_000))
  },
  { name: "frozen", start: ({ cluster, victim }) => cluster.node(victim).process!.pause(), isSilent: true },
  {
    name: "unreachable",
    start: (scene) => cut(scene, [...scene.others, ...scene.cluster.clientMachines]),
    isSilent: true
  },
  { name: "killed", start: ({ cluster, victim }) => cluster.node(victim).crash("killed") }
]

interface Watched {
  readonly name: string
  progressMs: number
  hasProgressed: boolean
  last: string
}

export class LastingRun {
  readonly #site: OperatedCluster
  readonly #random: Prng
  readonly #fault: Fault
  readonly #nodes: ReadonlyArray<number>
  readonly #watched: Array<Watched> = []

  constructor(kernel: Kernel) {
    const count = Math.max(3, kernel.options.voters)
    const broker = new Map([
      ["min.insync.replicas", String(kernel.stream("quorum").between(1, 2))],
      ["offsets.topic.num.partitions", String(count)],
      ["transaction.state.log.num.partitions", String(count)]
    ])
    this.#site = new OperatedCluster(kernel, count, broker)
    this.#site.cluster.onExit = (node, reason) =>
      this.#site.fail(new Violation("node-ended", `node ${node} exits: ${reason}`))
    this.#random = kernel.stream("lasting fault")
    // Consecutive seeds cover all faults.
    this.#fault = FAULTS[kernel.seed % FAULTS.length]!
    this.#nodes = this.#site.cluster.nodes.map(({ node }) => node)
  }

  play(): void {
    const site = this.#site
    const { cluster, kernel } = site
    const random = this.#random
    cluster.start()
    site.until("liveness", () => (cluster.serves ? undefined : "the cluster has not formed"))
    const assignments = this.#nodes.map((_, partition) => this.#replicasFrom(partition))
    site.ask("the topic", (kafka) => createTopic(kafka, { name: TOPIC, assignments }))
    const victim = random.pick([controllerOf(cluster)!.node, ...this.#nodes])
    const others = this.#nodes.filter((node) => node !== victim)
    const startEarly = this.#prepareClients("early", [victim, ...others])
    const startLate = this.#prepareClients("late", [victim, ...others])
    startEarly()
    site.until("liveness", () => this.#watched.find((one) => !one.hasProgressed)?.name)
    if (random.chance(0.5)) this.#moveLeaders()
    site.pass(uniform(random, 1_000, 2_000))
    kernel.cover(`lasting.${this.#fault.name}`)
    kernel.trace(victim, () => `⚡ ${this.#fault.name}, for ever`)
    this.#fault.start({ cluster, victim, others, random })
    site.onLook = () => this.#check(victim)
    site.pass(LATE_MS)
    startLate()
    site.pass(LASTS_MS - LATE_MS)
    const { diskProblem } = this.#fault
    if (diskProblem !== undefined && diskProblemAt(cluster.node(victim)) !== diskProblem)
      throw new Violation("fault-missed", `the disk of node ${victim} is not ${diskProblem}`)
  }

  #replicasFrom(first: number): ReadonlyArray<number> {
    return [0, 1, 2].map((i) => this.#nodes[(first + i) % this.#nodes.length]!)
  }

  /** Gives each partition another leader. Consumers without an epoch then stay with the former one, as a follower. */
  #moveLeaders(): void {
    const site = this.#site
    for (const partition of this.#nodes.keys()) {
      const [first, ...rest] = this.#replicasFrom(partition)
      site.ask("the reassignment", (kafka) => reassign(kafka, TOPIC, [partition], [...rest, first!]))
    }
    site.ask("the preferred leaders", electPreferred)
    site.pass(500)
    site.until("liveness", () => whyLeaderless(site.cluster.nodes))
    site.kernel.cover("lasting.leaders moved")
  }

  #jobs(prefix: string): ReadonlyArray<Job> {
    const bytes = this.#fault.diskProblem === "full" ? 20_000 : 10
    const perNode = this.#nodes.flatMap((_, i) => [
      producer(i, this.#random.pick([1, -1]), bytes),
      consumer(i),
      monitor(i),
      // Consecutive names have consecutive partitions.
      committer(`${prefix}-${i}`),
      transactor(`${prefix}-${i}`)
    ])
    return [...perNode, administrator(prefix)]
  }

  /** Creates a host for clients now, so that a fault can cut it off. Returns the function that starts them. */
  #prepareClients(when: string, bootstrap: ReadonlyArray<number>): () => void {
    const { cluster, kernel } = this.#site
    const host = cluster.makeClient()
    const timeoutMs = this.#fault.isSilent ? SHORT_REQUEST_MS : REQUEST_MS
    const start = (job: Job, generation: Generation): void => {
      const watched = {
        name: `the ${when}, ${generation} ${job.name}`,
        progressMs: kernel.nowMs(),
        hasProgressed: false,
        last: "no response"
      }
      this.#watched.push(watched)
      const client = new PlainClient({ generation, bootstrap, timeoutMs, random: this.#random.fork() })
      const report = (event: string): void => {
        if (event !== watched.last) kernel.trace(-1, () => `${watched.name}: ${event}`)
        watched.last = event
        if (event === "progress")
          Object.assign(watched, { progressMs: kernel.nowMs() + job.everyMs, hasProgressed: true })
      }
      host.run(runJob(job, client, report), (exit) => {
        if (Exit.isFailure(exit)) this.#site.fail(Cause.squash(exit.cause))
      })
    }
    return () => {
      for (const generation of ["old", "new"] as const)
        for (const job of this.#jobs(`${when}-${generation}`)) start(job, generation)
    }
  }

  #check(victim: number): void {
    const nowMs = this.#site.kernel.nowMs()
    if (this.#watched.every(({ progressMs }) => nowMs - progressMs <= PAUSE_MS_MAX)) return
    const paused = this.#watched.filter(({ progressMs }) => nowMs - progressMs > PAUSE_MS_MAX / 2)
    const lines = paused.map(({ name, last }) => `\n  ${name}: ${last === "progress" ? "its request is held" : last}`)
    throw new Violation(
      "service",
      `node ${victim} (${this.#fault.name}) has stopped clients for ${PAUSE_MS_MAX} ms:${lines.join("")}`
    )
  }
}
