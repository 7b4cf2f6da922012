/** Clusters are copied, moved, recovered and crashed at random, and share one store. */
import type { Home } from "@chronik-effect/core/archive/Calls.ts"
import { type Homes, identityOf, updatedHomes } from "@chronik-effect/core/archive/Homes.ts"
import {
  type ForkOrigin,
  hasForeignEntries,
  type OpeningPlan,
  planOpening
} from "@chronik-effect/core/archive/OpeningPlan.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { expect, it } from "vitest"

interface Metadata {
  timeline: number
  head: number
  writers: Array<string>
  writtenMs?: number
  homes?: Homes
  forking?: ForkOrigin
  wasRecovered?: true
  wasReadOnly?: true
}

interface Cluster {
  metadata: Metadata
  disks: Array<Home>
  /** False while the timeline has archive format 2, which records no homes. */
  recordsHomes: boolean
  /** The truth, which the decision does not get: the timeline of another cluster, and the writers in this one's past. */
  forbidden: number | undefined
  past: Set<string>
}

class CopiedClusters {
  readonly plans = new Set<string>()
  readonly clusters: Array<Cluster>
  readonly #journals: Array<Array<{ sequence: number; writer: string }>> = [[]]
  readonly #random: Prng
  readonly #hasInodes: boolean
  #nowMs = 0

  constructor(random: Prng) {
    this.#random = random
    this.#hasInodes = random.chance(0.5)
    const disks = Array.from({ length: random.pick([1, 3, 5]) }, (_, node) => this.#newFiles(String(node)))
    const metadata = { timeline: 0, head: 0, writers: [] }
    this.clusters = [{ metadata, disks, recordsHomes: random.chance(0.5), forbidden: undefined, past: new Set() }]
    this.open(this.clusters[0]!, true)
  }

  step(): void {
    const random = this.#random
    const cluster = random.pick(this.clusters)
    const { disks } = cluster
    const node = random.below(disks.length)
    const act = random.pick(["open", "open", "open", "upgrade", "clone", "rename", "reboot", "move"])
    if (act === "open") this.open(cluster, false)
    else if (act === "upgrade") cluster.recordsHomes = true
    else if (act === "clone") this.#clone(cluster)
    else if (this.open(cluster, true)._tag === "Continue" && cluster.recordsHomes) {
      if (act === "rename") disks[node] = { ...disks[node]!, path: `/${++this.#nowMs}` }
      else if (act === "reboot") disks[node] = { ...disks[node]!, device: String(++this.#nowMs) }
      else if (disks.length > 1) disks[node] = this.#newFiles(disks[node]!.directoryId)
    }
  }

  /** Starts an archiver, which writes one entry. Unless it is calm, nodes are silent, and it may crash. */
  open(cluster: Cluster, isCalm: boolean): OpeningPlan {
    const { metadata, disks, recordsHomes } = cluster
    const all = this.#random.shuffle([...disks.entries()])
    const reported = new Map(isCalm ? all : all.slice(this.#random.below(all.length)))
    const end = this.#journals[metadata.timeline]!.filter(({ sequence }) => sequence >= metadata.head)
    const plan = planOpening({
      _tag: "Own",
      forking: metadata.forking,
      identity: identityOf({
        recorded: metadata.homes,
        writtenMs: metadata.writtenMs,
        reported,
        nodeCount: all.length
      }),
      isRelocated: this.#random.chance(0.1),
      wasReadOnly: metadata.wasReadOnly === true,
      wasRecovered: metadata.wasRecovered === true,
      hasForeignEntries: hasForeignEntries(end, metadata.head, metadata.writers)
    })
    this.plans.add(plan._tag === "Fork" ? plan.origin : plan._tag)
    if (plan._tag === "Wait") return plan
    const mustFork = cluster.forbidden === metadata.timeline || end.some(({ writer }) => !cluster.past.has(writer))
    expect(plan._tag).toBe(mustFork ? "Fork" : "Continue")
    const crashes = (): boolean => !isCalm && this.#random.chance(0.3)
    if (plan._tag === "Fork") {
      metadata.forking = plan.origin
      if (crashes()) return plan
      cluster.metadata = { timeline: this.#journals.push([]) - 1, head: 0, writers: [] }
    }
    const [own, writer] = [cluster.metadata, String(++this.#nowMs)]
    own.writers.push(writer)
    cluster.past.add(writer)
    if (recordsHomes) own.homes = updatedHomes(own.homes, reported, disks.keys())
    this.#journals[own.timeline]!.push({ sequence: own.head + 1, writer })
    if (plan._tag === "Fork" || !crashes()) Object.assign(own, { head: own.head + 1, writtenMs: this.#nowMs })
    return plan
  }

  #newFiles(directoryId: string): Home {
    const createdMs = ++this.#nowMs
    return { directoryId, path: "/data", device: "1", createdMs, ...(this.#hasInodes && { inode: String(createdMs) }) }
  }

  #clone(original: Cluster): void {
    const clone = structuredClone(original)
    const kind = this.#random.pick(["copy", "snapshot", ...(clone.recordsHomes ? ["recovery", "rehearsal"] : [])])
    if (kind === "copy") clone.disks = clone.disks.map(({ directoryId }) => this.#newFiles(directoryId))
    if (kind === "recovery") [clone.disks.length, clone.metadata.wasRecovered] = [1, true]
    if (kind === "rehearsal") clone.metadata.wasReadOnly = true
    if (kind !== "snapshot") clone.forbidden = clone.metadata.timeline
    this.clusters.push(clone)
  }
}

it("forks exactly if another cluster may use the timeline, and leaves each cluster its own", () => {
  const plans = new Set<string>()
  for (let seed = 1; seed <= 500; seed++) {
    const world = new CopiedClusters(new Prng(seed))
    for (let step = 0; step < 40; step++) world.step()
    for (const cluster of world.clusters) world.open(Object.assign(cluster, { recordsHomes: true }), true)
    expect(new Set(world.clusters.map(({ metadata }) => metadata.timeline)).size).toBe(world.clusters.length)
    for (const plan of world.plans) plans.add(plan)
  }
  expect([...plans].sort()).toEqual(["Continue", "Wait", "conflict", "copy", "move", "recovery"])
})

it.each([
  ["empty", { _tag: "Create" }],
  ["source", { _tag: "Create" }],
  ["abandoned", { _tag: "Create" }],
  ["unmounted", { _tag: "Reject", reason: "unmounted" }],
  ["foreign", { _tag: "Reject", reason: "foreign" }]
] as const)("a cluster without a timeline finds a store that is %s", (store, plan) => {
  expect(planOpening({ _tag: "None", hasTiers: false, store })).toEqual(plan)
  expect(planOpening({ _tag: "None", hasTiers: true, store })).toEqual({ _tag: "Reject", reason: "tiers" })
})

it.each([
  ["a snapshot beside its volume", { inode: "7" }, { path: "/snapshot", device: "2" }, "copy"],
  ["a new mount without file identity", {}, { device: "2" }, "original"],
  ["another path without file identity", {}, { path: "/copy" }, "copy"],
  ["a kernel that begins to report creation times", { inode: "7" }, { createdMs: 5 }, "original"]
])("identifies %s", (_, known, change, expected) => {
  const home = { directoryId: "d", path: "/data", device: "1", ...known }
  const reported = new Map([[1, { ...home, ...change }]])
  expect(identityOf({ recorded: { 1: home }, writtenMs: 0, reported, nodeCount: 1 })).toBe(expected)
})
