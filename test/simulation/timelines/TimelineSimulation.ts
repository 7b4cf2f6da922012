/**
 * Real clusters share one archive (docs/internals/timelines.md). A phase with faults is followed by one without, in which
 * whatever must expire has to go, and whatever stays has to be reported.
 */
import { keyOf, packName } from "@chronik-effect/core/archive/Names.ts"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { choosePoint } from "@chronik-effect/transfer/archive/Points.ts"
import { Effect } from "effect"
import { Violation } from "../check/Checker.ts"
import { drawOptions } from "../kernel/DrawOptions.ts"
import { Kernel } from "../kernel/Kernel.ts"
import { overrideOptions } from "../kernel/Options.ts"
import type { RunResult, RunSimulation } from "../kernel/RunResult.ts"
import { endOf, type Point } from "../server/archive/ArchiveReader.ts"
import { ServerCluster } from "../server/ServerCluster.ts"
import { takeRan } from "../server/SimProcess.ts"
import { type Cluster, LAG_MS, LONG_MS, SHORT_MS, TOPICS } from "./Cluster.ts"
import { type History, YEAR_MS } from "./Ledger.ts"
import { EXPIRY_MS, SETS, TimelineClusters } from "./TimelineClusters.ts"

const FAULTS = 16
const CLUSTERS_MAX = 4
const DELETION_MS_MAX = 30_000
/** The requests between which the rules must allow any pause. */
const DECISIVE = [
  /^put timelines/,
  /^put .*journal/,
  /^put .*-progress-0-/,
  /^put .*notices/,
  /^remove/,
  /^get .*packs/
]

class Run {
  readonly #world: TimelineClusters
  readonly #random: Prng
  /** The point from which each cluster was restored. */
  readonly #sources = new Map<Cluster, Point>()
  /** The functions that end the current faults. */
  readonly #endings = new Set<() => void>()

  constructor(kernel: Kernel) {
    this.#world = new TimelineClusters(kernel)
    this.#random = kernel.stream("timelines")
  }

  play(): void {
    const world = this.#world
    const random = this.#random
    world.found({ retentionMs: this.#drawRetention() }, random.chance(0.75))
    for (let i = 0; i < FAULTS; i++) {
      this.#addFault(random.pick(world.clusters))
      for (const cluster of world.clusters) if (cluster.isServing && random.chance(0.4)) this.#work(cluster)
      world.scene.pass(random.below(2 * LAG_MS))
    }
    for (const end of this.#endings) end()
    world.scene.pass(3 * LAG_MS)
    this.#checkChoice()
    this.#checkExpiry()
    this.#checkDeletion()
    world.checkDefects()
  }

  #drawRetention(): number {
    return this.#random.pick([SHORT_MS, SHORT_MS, LONG_MS])
  }

  #work(cluster: Cluster): void {
    const history = this.#world.historyOf(cluster)
    const newest = history && cluster.isArchiving ? this.#world.pointsOf(history).at(-1) : undefined
    const end = endOf(newest?.logs.get(`${cluster.image.topic(TOPICS[0])!.topicId}/0`))
    if (this.#random.chance(0.25) && end > 0) cluster.trim(this.#random.between(1, end))
    else cluster.write(this.#random.chance(0.3) ? TOPICS : TOPICS.slice(0, 1))
  }

  #lasts(end: () => unknown): void {
    const once = (): void => void (this.#endings.delete(once) && end())
    this.#endings.add(once)
    this.#world.kernel.after(this.#random.pick([1, 4, 10]) * LAG_MS, "end of a fault", once)
  }

  #stall(cluster: Cluster): void {
    this.#lasts(this.#world.hold(cluster, this.#random.pick(DECISIVE)).release)
  }

  #stop(cluster: Cluster): void {
    const random = this.#random
    if (random.chance(0.5)) cluster.kill()
    else cluster.pause()
    if (random.chance(0.6)) this.#lasts(() => cluster.launch())
  }

  #branch(parent: Cluster, history: History, kind: "restore" | "copy" | "snapshot"): void {
    const world = this.#world
    const random = this.#random
    const points = world.pointsOf(history).filter(({ state }) => state.topics.length >= TOPICS.length)
    if (points.length === 0 || world.clusters.length >= CLUSTERS_MAX) return
    if (kind !== "restore" && !parent.isServing) return
    // A snapshot has the configs of its original, because both may write to one timeline.
    const options = { retentionMs: kind === "restore" ? this.#drawRetention() : parent.retentionMs }
    const point = random.pick([points[0]!, points.at(-1)!, points.at(-1)!])
    const child = kind === "restore" ? world.restoreOf(point, options) : world.add(options).copyFrom(parent, kind)
    if (kind === "restore") this.#sources.set(child, point)
    if (random.chance(0.7)) this.#stop(parent)
    if (random.chance(0.4)) this.#stall(child)
    child.launch()
    world.kernel.cover(`timelines.${kind}`)
  }

  #damage(history: History): void {
    const world = this.#world
    const root = world.ledger.restorable(history)[0]
    if (root === undefined) return
    const [page = "no page"] = [...world.ledger.keysOf(root)].flatMap((key) => /pages\/.*/.exec(key) ?? [])
    const part = this.#random.pick([`timelines/${history.id}`, root.key.split("/").at(-1)!, page])
    this.#lasts(world.damage(part === page ? "lost" : "truncated", (key) => key.endsWith(part)))
  }

  #addFault(cluster: Cluster): void {
    const world = this.#world
    const history = world.historyOf(cluster)
    if (history === undefined) return
    const jump = (): void => {
      if (!cluster.node.up || cluster.node.process!.wallOffsetMs > YEAR_MS / 2) return
      cluster.stepClock(YEAR_MS)
      world.kernel.cover("timelines.clock jump")
    }
    this.#random.pick<() => unknown>([
      () => this.#branch(cluster, history, "restore"),
      () => this.#branch(cluster, history, "restore"),
      () => this.#branch(cluster, history, "restore"),
      () => this.#branch(cluster, history, this.#random.pick(["copy", "snapshot"])),
      () => this.#stall(cluster),
      () => cluster.kill().launch(),
      () => world.retire(history),
      () => this.#damage(history),
      jump
    ])()
  }

  /** A restore without flags passes over an attempt that lacks records, and asks nothing if only one cluster has written. */
  #checkChoice(): void {
    const { ledger, store, scene, clusters, kernel } = this.#world
    const choice = scene.finish("the choice", Effect.result(choosePoint(store, {})))
    const all = [...ledger.histories.values()]
    const hasWritten = ({ entries, cluster }: History): boolean =>
      entries.some((entry) => [...ledger.recordsOf(entry)].some((record) => record.endsWith(cluster.name)))
    const isKept = ({ isRetired, expiredAt }: History): boolean => !isRetired && expiredAt === undefined
    if (choice._tag === "Failure") {
      const [first, ...attempts] = all
      const isAttempt = (one: History): boolean => this.#sources.has(one.cluster) && !hasWritten(one)
      if (isKept(first!) && first!.cluster === clusters[0] && attempts.every(isAttempt))
        throw new Violation("needless-question", choice.failure.message)
      return
    }
    const chosen = ledger.histories.get(choice.success.timeline)!
    const source = this.#sources.get(chosen.cluster)
    const parent = source && ledger.histories.get(source.timeline)!
    if (parent === undefined || !isKept(parent) || all.some((one) => one.cluster === chosen.cluster && hasWritten(one)))
      return
    const restored = ledger.recordsOf(source)
    const lacking = [...ledger.recordsOf(this.#world.pointsOf(parent).at(-1))].find((one) => !restored.has(one))
    if (lacking !== undefined) throw new Violation("attempt-chosen", `${chosen.id} lacks ${lacking}`)
    kernel.cover("timelines.attempt chosen")
  }

  /** Leaves one cluster running. What it has fully restored must expire, and it must report every other timeline. */
  #checkExpiry(): void {
    const world = this.#world
    const survivor = world.clusters.findLast(({ isArchiving }) => isArchiving)
    for (const cluster of world.clusters) if (cluster !== survivor) cluster.kill()
    if (survivor === undefined) return
    // Its clock is right again after a restart.
    survivor
      .kill()
      .start()
      .scene.pass(EXPIRY_MS + LAG_MS)
    if (!survivor.isArchiving) return
    const own = [...world.ledger.histories.values()].filter(({ cluster }) => cluster === survivor)
    const source = own.length === 1 ? this.#sources.get(survivor) : undefined
    const warnings = JSON.stringify(survivor.status!.warnings ?? [])
    for (const { id, entries, expiredAt } of world.ledger.histories.values()) {
      if (expiredAt !== undefined || id === survivor.status!.timeline) continue
      if (source !== undefined && source === entries.at(-1)) throw new Violation("never-expired", id)
      if (!warnings.includes(id) && !/"more":[1-9]/.test(warnings))
        throw new Violation("kept-silently", `${id} is not in ${warnings}`)
      world.kernel.cover("timelines.kept")
    }
  }

  /** Retires the other timelines, and waits until the store has only the survivor's newest point. */
  #checkDeletion(): void {
    const world = this.#world
    const { ledger, store, scene, kernel } = world
    const survivor = world.clusters.find(({ isArchiving }) => isArchiving)
    if (survivor === undefined) return
    const own = ledger.histories.get(survivor.status!.timeline!)!
    // Only the full pass finds the late upload of a deposed leader.
    scene.finish("an upload", store.put(keyOf(own.id, "packs", packName(own.entries.at(-1)!.sequence, "a")), []))
    survivor.write().sync()
    for (const one of ledger.histories.values()) if (one !== own && one.expiredAt === undefined) world.retire(one)
    const endMs = kernel.nowMs() + DELETION_MS_MAX
    while (world.leftoverBeside([own]) !== undefined) {
      if (kernel.nowMs() > endMs) throw new Violation("never-deleted", world.leftoverBeside([own])!)
      scene.pass(LAG_MS)
    }
    kernel.cover("timelines.all deleted")
  }
}

export const runSimulation = (seed: number, _options?: unknown, hooks?: Parameters<RunSimulation>[2]): RunResult => {
  const found = overrideOptions(drawOptions(1), SETS)
  if ("problem" in found) throw new Error(found.problem)
  const kernel = new Kernel(seed, found.options, hooks?.trace)
  let violation: RunResult["violation"]
  try {
    takeRan()
    ServerCluster.simulated(() => new Run(kernel).play())
  } catch (error) {
    const rule = error instanceof Violation ? error.rule : "defect"
    violation = { rule, message: rule === "defect" ? `${(error as Error).stack}` : `${error}`, atMs: kernel.nowMs() }
  }
  const { events, hash, coverage } = kernel
  return { seed, ok: !violation, violation, events, virtualMs: kernel.nowMs(), coverage: coverage.counts, hash }
}
