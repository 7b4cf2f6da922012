/** Several clusters share one archive (docs/internals/timelines.md). A phase with faults is followed by one without. */

import { formatEntryName, keyOf, packName } from "@chronik-effect/core/archive/Names.ts"
import { NO_WRITER } from "@chronik-effect/core/archive/Notices.ts"
import { SliceQueue } from "@chronik-effect/core/base/SliceQueue.ts"
import { installRuntime, runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import { timelineKeys } from "@chronik-effect/transfer/archive/TimelineDocuments.ts"
import { readEnds, writeNotice } from "@chronik-effect/transfer/archive/TimelineFacts.ts"
import { Effect } from "effect"
import { Violation } from "../check/Checker.ts"
import type { RunResult } from "../kernel/RunResult.ts"
import { hashText } from "../kernel/Streams.ts"
import { Cluster } from "./Cluster.ts"
import { Ledger } from "./Ledger.ts"
import { World } from "./World.ts"

const FAULTS = 24
const CLUSTERS_MAX = 5
const LIVENESS_SECONDS = 40
const FOREVER = Number.POSITIVE_INFINITY

const retire = (world: World, id: string): void => {
  const store = world.storeOf({ pausedUntilMs: 0, pauseChance: 0 })
  const notice = { kind: "retired", timeMs: 0, by: NO_WRITER } as const
  world.start(
    Effect.flatMap(readEnds(store, id), ({ head }) =>
      writeNotice(store, id, { ...notice, sequence: head?.sequence ?? 0 })
    )
  )
}

const addFault = (world: World, ledger: Ledger, clusters: Array<Cluster>): void => {
  const { random } = world
  const cluster = random.pick(clusters)
  if (cluster.history === undefined) return
  const { id } = cluster.history.timeline
  const points = ledger.restorable(cluster.history)
  const downMs = random.pick([500, 1_500, 4_000, FOREVER])
  const branch = (origin: "restore" | "copy", stops: boolean): void => {
    if (points.length === 0 || clusters.length >= CLUSTERS_MAX) return
    if (stops) cluster.stopFor(downMs)
    clusters.push(new Cluster(world, ledger, origin, random.pick([points[0]!, random.pick(points)])))
  }
  const damage = (kind: "damaged" | "lost", ends: ReadonlyArray<string>): void => {
    for (const end of ends) {
      world.damage.set(end, kind)
      world.after(1_500, () => world.damage.delete(end))
    }
  }
  const pages = [...(points[0]?.keys ?? [])].flatMap((key) => /pages\/.*/.exec(key) ?? [])
  random.pick<() => unknown>([
    () => branch("restore", true),
    () => branch("restore", false),
    () => branch("copy", random.chance(0.3)),
    () => cluster.stopFor(Math.min(downMs, 1_500)),
    () => cluster.isRunning && cluster.replaceSweeper(downMs),
    () => Object.assign(cluster, { isBusy: random.chance(0.5) }),
    () => Object.assign(cluster, { clockAheadMs: cluster.clockAheadMs + random.pick([0, 100, 5_000]) }),
    () => retire(world, id),
    () => [cluster.stopFor(2_000), retire(world, id)],
    // A claim that has no other object yet cannot survive the loss of both copies.
    () => damage(cluster.isRunning ? "lost" : "damaged", timelineKeys(id).slice(0, random.between(1, 2))),
    () => points[0] && damage("damaged", [formatEntryName(points[0].name)]),
    () => damage("lost", pages.slice(0, 2))
  ])()
}

/** Retires all but two timelines, and waits until the store has only their newest points. */
const awaitDeletion = (world: World, ledger: Ledger, clusters: ReadonlyArray<Cluster>): void => {
  world.hasFaults = false
  for (const isBusy of [false, true]) {
    for (const cluster of clusters) cluster.isBusy = isBusy
    world.runFor(isBusy ? 600 : 2_000)
  }
  const kept = world.random.shuffle(clusters.filter(({ isRunning }) => isRunning)).slice(0, world.random.between(1, 2))
  for (const cluster of clusters.filter((one) => !kept.includes(one))) cluster.stopFor(FOREVER)
  world.runFor(600)
  for (const cluster of kept) cluster.isBusy = false
  world.runFor(3_000)
  // Only the full pass finds the late upload of a deposed leader.
  for (const { history, newest } of kept) {
    const key = keyOf(history!.timeline.id, "packs", packName(newest?.name.sequence ?? 0, world.id()))
    world.start(world.storeOf({ pausedUntilMs: 0, pauseChance: 0 }).put(key, []))
  }
  world.runFor(100)
  for (let seconds = 0; kept.some(({ isRunning }) => isRunning); seconds++) {
    const points = kept.flatMap(({ isRunning, newest }) => (isRunning ? [newest!] : []))
    for (const [id, one] of ledger.histories)
      if (one.expiredAt === undefined && !points.some(({ history }) => history === one)) retire(world, id)
    const left = [...world.objects.keys()]
      .filter((key) => !/timeline|notices|-progress-0-/.test(key))
      .find((key) => !points.some(({ keys, name }) => keys.has(key) || key.endsWith(formatEntryName(name))))
    if (left === undefined) return void world.cover("all deleted")
    if (seconds === LIVENESS_SECONDS) throw new Violation("never-deleted", left)
    world.runFor(1_000)
  }
}

export const runSimulation = (seed: number): RunResult => {
  const world = new World(seed)
  const endless = new SliceQueue(
    () => 0,
    () => {}
  )
  const before = installRuntime({ ...runtime, slices: () => endless })
  let violation: RunResult["violation"]
  try {
    const ledger = new Ledger(world)
    const clusters = [new Cluster(world, ledger, "restore")]
    world.runFor(1_000)
    for (let i = 0; i < FAULTS; i++) {
      addFault(world, ledger, clusters)
      world.runFor(world.random.below(600))
    }
    awaitDeletion(world, ledger, clusters)
  } catch (error) {
    violation = { rule: error instanceof Violation ? error.rule : "defect", message: String(error), atMs: world.nowMs }
  } finally {
    installRuntime(before)
  }
  const { events, nowMs: virtualMs, coverage, objects } = world
  return { seed, ok: !violation, violation, events, virtualMs, coverage, hash: hashText([...objects.keys()].join()) }
}
