/**
 * One run of the server simulator: a cluster, clients, faults and checkers, derived from a seed and its options.
 * `Simulation.ts` does the same for the state machines alone.
 *
 * In the safety phase, faults occur while clients work. Then the faults heal, and every partition with a healthy
 * majority must become writable (`HealthyMajority`). Then the unhealthy node recovers too and the clients stop. Within
 * `livenessMs` the nodes must converge on byte-identical logs that contain every acknowledged record. Finally, a
 * graceful stop must leak nothing.
 *
 * With `archives`, an `ArchiveRun` adds to each phase. `kindOf` lists the other kinds of run.
 */

import type { Partition } from "@chronik-effect/server/replication/Partition.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Cause, Context, Effect, Exit, type Scope } from "effect"
import { Violation } from "../check/Checker.ts"
import { ElectionSafety } from "../check/ElectionSafety.ts"
import { Faults } from "../kernel/Faults.ts"
import { Kernel } from "../kernel/Kernel.ts"
import type { Options } from "../kernel/Options.ts"
import type { RunResult, RunSimulation } from "../kernel/RunResult.ts"
import { slowRecoveryMs, startSlowDisks } from "../kernel/SlowDisks.ts"
import { ArchiveRun, archiveBroker } from "./archive/ArchiveRun.ts"
import { Rot } from "./archive/Rot.ts"
import { BankHistory } from "./BankHistory.ts"
import { audit } from "./clients/Bank.ts"
import { ClientWorld, nameOf } from "./clients/ClientWorld.ts"
import { checkCommitted } from "./clients/Members.ts"
import { readAll } from "./clients/Readers.ts"
import { Removal } from "./clients/Removal.ts"
import { auditShares } from "./clients/ShareAudit.ts"
import { SHARE_BROKER } from "./clients/ShareWorld.ts"
import { type RunningWorkload, startWorkload } from "./clients/Workload.ts"
import { FORK_OPTIONS, ForkRun } from "./forks/ForkRun.ts"
import { LastingRun, lastingOptions } from "./lasting/LastingRun.ts"
import { CatchUpRun, catchUpOptions } from "./links/CatchUpRun.ts"
import { OffsetHistory } from "./OffsetHistory.ts"
import { checkOldLogs, growOld } from "./OldCluster.ts"
import { OperatorRun, operatorOptions } from "./operators/OperatorRun.ts"
import { RecordHistory } from "./RecordHistory.ts"
import { falseAlarm, RestoredSnapshots } from "./RestoredSnapshots.ts"
import { brokerOf, ServerCluster } from "./ServerCluster.ts"
import {
  compareLogs,
  compareProducers,
  estimatingAges,
  logOf,
  placesAt,
  producersIn,
  whyLeaderless,
  whyNotConverged
} from "./ServerConvergence.ts"
import { ServerDamage, scrubSettings } from "./ServerDamage.ts"
import { ServerFaults, STALL_MS } from "./ServerFaults.ts"
import type { Left } from "./ServerNode.ts"
import { ServerRoles } from "./ServerRoles.ts"
import { ServerWiping } from "./ServerWiping.ts"
import type { SimProcess } from "./SimProcess.ts"
import { StatusWatch } from "./StatusWatch.ts"
import { configure } from "./tier/TierClients.ts"
import { loseMajority } from "./tier/TierFaults.ts"
import { readTiered } from "./tier/TierReads.ts"
import { TierWatch } from "./tier/TierWatch.ts"
import { TimedRun, timedOptions } from "./timed/TimedRun.ts"

const REST_CHECK_MS = 50
const FORMATION_MS_MAX = 3_000
const READ_MS = 20_000
const STOP_MS = 5_000
/** How long a node that stops waits for its archive. */
const LAST_POINT_MS = 5_000
/**
 * A node with an empty disk is treated as a duplicate of its id until the connections of the host that lost power time
 * out.
 */
const TWIN_MS = 20_000
/** The maximum extension of the safety phase while a removed node has not rejoined. */
const REMOVAL_MS = 3_000

/** Returns the kind of run that the options ask for, and the options that it runs with. */
const kindOf = (options: Options): readonly [new (kernel: Kernel) => { play(): void }, Options] => {
  if (options.forks) return [ForkRun, { ...options, ...FORK_OPTIONS }]
  if (options.lasting) return [LastingRun, lastingOptions(options)]
  if (options.catchesUp) return [CatchUpRun, catchUpOptions(options)]
  if (options.operatorFaults && !options.archives) return [OperatorRun, operatorOptions(options)]
  if (options.timedFaults > 0 && !options.archives) return [TimedRun, timedOptions(options)]
  return [Run, options]
}

export const runSimulation: RunSimulation = (seed, drawn, { trace }) =>
  ServerCluster.simulated(() => {
    const [Kind, options] = kindOf(drawn)
    const kernel = new Kernel(seed, options, trace)
    const run = new Kind(kernel)
    let violation: RunResult["violation"]
    try {
      run.play()
    } catch (error) {
      const { name, message, stack } = error as Error
      const rule = error instanceof Violation ? error.rule : `defect: ${name}`
      violation = { rule, message: error instanceof Violation ? message : (stack ?? message), atMs: kernel.nowMs() }
    }
    return {
      seed,
      ok: violation === undefined,
      violation,
      events: kernel.events,
      virtualMs: kernel.nowMs(),
      coverage: kernel.coverage.counts,
      hash: kernel.hash
    }
  })

class Run {
  readonly #kernel: Kernel
  readonly #cluster: ServerCluster
  readonly #clients: ClientWorld
  readonly #faults: Faults
  readonly #serverFaults: ServerFaults
  readonly #roles: ServerRoles
  readonly #wiping: ServerWiping
  readonly #damage: ServerDamage
  readonly #removal: Removal
  readonly #status: StatusWatch
  readonly #workload: RunningWorkload
  readonly #rot: Rot | undefined
  readonly #archive: ArchiveRun | undefined
  #broken: unknown
  #endSlowDisks: () => void = () => {}

  constructor(kernel: Kernel) {
    this.#kernel = kernel
    const count = kernel.options.voters + kernel.options.observers
    const broker = new Map([...brokerOf(kernel.options, count), ...scrubSettings(kernel.options)])
    if (kernel.options.stallsDisk && kernel.options.slowFsyncMs === 0)
      broker.set("disk.stall.timeout.ms", String(STALL_MS))
    if (kernel.options.shareWorkers > 0) for (const entry of Object.entries(SHARE_BROKER)) broker.set(...entry)
    if (kernel.options.archives) for (const entry of Object.entries(archiveBroker(kernel.options))) broker.set(...entry)
    const cluster = new ServerCluster(kernel, count, broker)
    this.#cluster = cluster
    const safety = new ElectionSafety()
    kernel.addObserver((observation) => safety.observe(observation))
    this.#roles = new ServerRoles(kernel, cluster.nodes, (node) => cluster.disk(node))
    this.#faults = new Faults(kernel, {
      nodes: cluster.nodes.map(({ node }) => node),
      isUp: (node) => cluster.node(node).up,
      isPaused: (node) => cluster.node(node).paused,
      crash: (node) => cluster.crash(node),
      start: (node) => cluster.node(node).start(),
      pause: (node) => cluster.node(node).process!.pause(),
      resume: (node) => cluster.node(node).process!.resume(),
      wipe: (node) => this.#wiping.wipe(node),
      disk: (node) => cluster.disk(node),
      network: cluster.network,
      mayWipe: () => this.#wiping.mayWipeAtRest()
    })
    this.#serverFaults = new ServerFaults(cluster, this.#faults)
    this.#wiping = new ServerWiping(cluster, this.#faults, this.#roles)
    this.#damage = new ServerDamage(cluster, this.#faults, this.#serverFaults.sickness)
    this.#clients = new ClientWorld(cluster, new RecordHistory(), new OffsetHistory(), new BankHistory())
    this.#clients.isGrowingOld = kernel.options.aged && !kernel.options.archives
    const broken = (cause: unknown): void => {
      this.#broken = Cause.squash(cause as Cause.Cause<unknown>)
    }
    this.#workload = startWorkload(this.#clients, broken)
    this.#status = new StatusWatch(this.#clients)
    this.#status.start(broken)
    this.#removal = new Removal(this.#clients, this.#faults, this.#wiping, broken)
    this.#archive = kernel.options.archives ? new ArchiveRun(this.#clients, this.#faults) : undefined
    if (kernel.options.tiers) this.#clients.tiers = new TierWatch(cluster, this.#archive!.watch, this.#clients.records)
    if (this.#archive && kernel.options.rotEveryMs > 0)
      this.#rot = new Rot(cluster, this.#archive.watch, this.#clients.tiers)
  }

  play(): void {
    const phases = (): void => {
      this.#safety()
      this.#rot?.stop()
      this.#archive?.saveStore()
      this.#liveness()
      this.#rot?.finish((missing) => this.#until(this.#kernel.nowMs() + READ_MS, missing))
      if (this.#clients.tiers) this.#finishTiers(this.#clients.tiers)
      this.#archive?.watch.finish((missing) => this.#until(this.#kernel.nowMs() + READ_MS, missing))
      this.#stop()
    }
    if (this.#archive === undefined) phases()
    else this.#archive.play(phases)
  }

  #safety(): void {
    this.#cluster.start()
    if (this.#clients.isGrowingOld) {
      growOld(this.#clients, {
        until: (missing) => this.#until(this.#kernel.nowMs() + READ_MS, missing),
        finish: (what, effect, on) => this.#finish(what, effect, on)
      })
    }
    const formedMs = this.#kernel.nowMs() + FORMATION_MS_MAX
    this.#faults.start()
    this.#serverFaults.start()
    this.#archive?.startFaults()
    // With severe faults the topics may never be created, which is a valid run too.
    while (!this.#workload.topicsMade() && this.#kernel.nowMs() < formedMs) {
      this.#run(this.#kernel.nowMs() + REST_CHECK_MS)
    }
    const nodes = this.#cluster.nodes.map(({ node }) => node)
    this.#endSlowDisks = startSlowDisks(this.#kernel, { nodes, disk: (node) => this.#cluster.disk(node) })
    this.#wiping.start()
    this.#damage.start()
    this.#rot?.start(this.#faults)
    if (this.#clients.tiers) loseMajority(this.#clients.tiers, this.#faults)
    new RestoredSnapshots(this.#cluster, this.#faults, this.#roles, this.#wiping).start()
    this.#wiping.startLaggingMove(this.#clients)
    if (this.#workload.topicsMade()) this.#serverFaults.startSickness()
    if (this.#workload.topicsMade()) this.#removal.start()
    this.#run(this.#kernel.nowMs() + this.#kernel.options.safetyMs)
    const endMs = this.#kernel.nowMs() + REMOVAL_MS
    while (this.#removal.awaited !== undefined && this.#kernel.nowMs() < endMs) {
      this.#run(this.#kernel.nowMs() + REST_CHECK_MS)
    }
  }

  #liveness(): void {
    const { livenessMs } = this.#kernel.options
    this.#faults.heal()
    this.#kernel.trace(-1, () => "healed")
    const twinMs = this.#cluster.wiped ? TWIN_MS : 0
    const { sickness } = this.#serverFaults
    if (this.#kernel.options.slowFsyncMs > 0) this.#recoverOnSlowDisks(twinMs)
    sickness.check(this.#clients, twinMs, (untilMs) => this.#run(untilMs))
    sickness.cureAll()
    const deadline = this.#kernel.nowMs() + livenessMs + twinMs
    this.#until(deadline, () => (this.#workload.topicsMade() ? undefined : "the topics cannot be created"))
    this.#workload.stop()
    this.#until(deadline, () => this.#removal.awaited ?? this.#damage.lacking())
    this.#status.stopOneNode((missing) => this.#until(deadline, missing))
    this.#until(deadline, () => whyNotConverged(this.#cluster.nodes) ?? this.#removal.lacking())
    if (this.#kernel.options.shareWorkers > 0) this.#finishShares()
    this.#finish("all records", readAll(this.#clients))
    if (this.#clients.oldPlaces.length > 0) this.#finish("the old logs", checkOldLogs(this.#clients))
    if (this.#clients.offsets.acknowledged > 0) this.#finish("committed offsets", checkCommitted(this.#clients))
    if (this.#kernel.options.tellers > 0) this.#finish("the bank", audit(this.#clients))
    this.#kernel.coverage.count("client.transactions", this.#clients.bank.committed)
    this.#kernel.coverage.count("client.acknowledged", this.#clients.records.acknowledged)
    this.#kernel.coverage.count("client.sent", this.#clients.records.sent)
    this.#kernel.coverage.count("client.committed", this.#clients.offsets.acknowledged)
    for (const place of placesAt(this.#cluster.nodes[0]!.services!)) {
      const replicas = this.#cluster.nodes.flatMap(({ node, services, process }) => {
        const partition = Context.get(services!, Partitions).find(place.topic, place.partition)
        return partition === undefined ? [] : [{ node, partition, process: process! }]
      })
      // Coordinators keep writing, so compare only the records that all replicas had when the first was read.
      const end = Math.min(...replicas.map(({ partition }) => partition.highWatermark))
      const logs = new Map<number, Uint8Array>()
      for (const { node, partition, process } of replicas) {
        // A replica added by a late reassignment may have records that are still waiting for WAL space.
        this.#until(this.#kernel.nowMs() + READ_MS, () =>
          partition.store.deleted || partition.store.logEndOffset >= end ? undefined : `node ${node} stores too little`
        )
        const log = this.#finish(`the log of node ${node}`, logOf(partition, end), process)
        // A late reassignment may remove a replica while the logs are being read.
        if (!partition.store.deleted) logs.set(node, log)
      }
      // The start of a tiered log moves even without clients.
      const comparableFrom = (partition: Partition): number =>
        this.#clients.tiers?.logs.has(nameOf(place))
          ? partition.localStartOffset
          : this.#roles.cleanedOffsetOf(partition)
      compareLogs(place, logs, Math.max(...replicas.map(({ partition }) => comparableFrom(partition))))
      const held = replicas.filter(({ partition }) => !partition.store.deleted)
      const isUnsaved = this.#cluster.unsavedProducers.has(`${place.topic}-${place.partition}`)
      const only = isUnsaved ? producersIn([...logs.values()][0]!) : undefined
      const byNode = new Map(held.map(({ node, partition }) => [node, partition]))
      this.#until(this.#kernel.nowMs() + READ_MS, () => estimatingAges(place, byNode))
      compareProducers(place, byNode, only)
    }
  }

  /** Checks that the cluster finds its leaders while the disks are still slow, and then ends that fault. */
  #recoverOnSlowDisks(graceMs: number): void {
    const { options } = this.#kernel
    this.#serverFaults.sickness.cureAll()
    const deadline = this.#kernel.nowMs() + options.livenessMs + slowRecoveryMs(options) + graceMs
    const members = () => this.#cluster.nodes.filter(({ retired, node }) => !retired && node !== this.#cluster.leaving)
    this.#until(deadline, () => whyLeaderless(members()))
    this.#endSlowDisks()
    // A sync in progress is still slow.
    this.#run(this.#kernel.nowMs() + options.slowFsyncMs)
  }

  /** The audit writes delivery state and dead letters, so the cluster must converge again. */
  #finishShares(): void {
    const clients = this.#clients
    this.#finish(
      "the share group",
      Effect.flatMap(clients.kafka(READ_MS), (kafka) => auditShares(clients.shares, kafka))
    )
    this.#until(this.#kernel.nowMs() + this.#kernel.options.livenessMs, () => whyNotConverged(this.#cluster.nodes))
  }

  /** Ends the retention, so that the cluster becomes idle. The archive alone must then serve all tiered records. */
  #finishTiers(tiers: TierWatch): void {
    const connect = this.#clients.kafka(READ_MS)
    const configs = { "local.retention.bytes": 0, "retention.ms": -1, "retention.bytes": -1 }
    for (const topic of new Set([...tiers.logs.values()].map(({ written }) => written.topic)))
      this.#finish(
        "the configs",
        Effect.flatMap(connect, (kafka) => configure(kafka, topic, configs))
      )
    this.#until(this.#kernel.nowMs() + READ_MS, tiers.whyNotOffloaded)
    this.#finish(
      "the tiers",
      Effect.flatMap(connect, (kafka) => readTiered(tiers, kafka))
    )
  }

  /** Advances time until `missing` returns undefined. */
  #until(deadline: number, missing: () => string | undefined): void {
    let what = missing()
    while (what !== undefined && this.#kernel.nowMs() < deadline) {
      this.#run(this.#kernel.nowMs() + REST_CHECK_MS)
      what = missing()
    }
    if (what === undefined) return
    throw new Violation("liveness", `${this.#kernel.options.livenessMs} ms after everything was healed: ${what}`)
  }

  /** Runs an effect that must succeed, on a node or on a new client, and returns its result. */
  #finish<A, E>(what: string, effect: Effect.Effect<A, E, Scope.Scope>, on?: SimProcess): A {
    const { nodes, network } = this.#cluster
    const process = on ?? this.#cluster.makeClient().process
    let end: Exit.Exit<A, E> | undefined
    process.call(() =>
      network.run(process, Effect.scoped(effect)).addObserver((exit) => {
        end = exit
      })
    )
    this.#until(this.#kernel.nowMs() + READ_MS, () => (end === undefined ? `${what} cannot be read` : undefined))
    if (Exit.isSuccess(end!)) return end.value
    const cause = Cause.squash(end!.cause)
    if (cause instanceof Violation) throw cause
    throw new Violation("unreadable", `${what}: ${cause} (${nodes.length} nodes)`)
  }

  /** Stops the nodes one after another, as an operator would. */
  #stop(): void {
    for (const node of this.#cluster.nodes) {
      let left: Left | undefined
      node.stop((found) => {
        left = found
      })
      const { fibers: running } = node.process!
      this.#until(this.#kernel.nowMs() + STOP_MS + (this.#archive ? LAST_POINT_MS : 0), () =>
        left === undefined ? `node ${node.node} does not stop: ${[...running.values()].join("; ")}` : undefined
      )
      const { fibers, owed, sockets } = left!
      if (fibers.length + owed + sockets.length === 0) continue
      const text = `${fibers.length} fibers (${fibers.join("; ")}), ${owed} timers, sockets ${sockets.join(", ")}`
      throw new Violation("left-behind", `node ${node.node} has stopped, but leaks ${text}`)
    }
  }

  #run(untilMs: number): void {
    const { eventsMax } = this.#kernel.options
    const { unexplained, complaints } = this.#cluster
    const end = this.#kernel.run(untilMs, eventsMax, () => {
      this.#roles.look()
      return this.#broken === undefined && unexplained.length + complaints.length === 0 ? undefined : "stop"
    })
    if (this.#broken !== undefined) throw this.#broken
    if (unexplained.length > 0) throw new Violation("node-ended", unexplained[0]!)
    const alarm = falseAlarm(this.#cluster)
    if (alarm !== undefined) throw new Violation("false-alarm", alarm)
    if (complaints.length > 0) throw new Violation("error-logged", complaints[0]!)
    if (end === "events")
      throw new Violation("busy loop", `${eventsMax} events did not advance the simulation to ${untilMs} ms`)
  }
}
