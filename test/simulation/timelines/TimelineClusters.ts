/** Several real clusters on one simulated store, whose listings are late. The ledger checks every change. */
import { ArchiveError } from "@chronik-effect/transfer/archive/Documents.ts"
import { cancelRetirement, retireTimeline } from "@chronik-effect/transfer/archive/Retire.ts"
import { Effect } from "effect"
import { Violation } from "../check/Checker.ts"
import type { Kernel } from "../kernel/Kernel.ts"
import type { Point } from "../server/archive/ArchiveReader.ts"
import { SimObjectStore, type StoreFault, type StoreRequest } from "../server/archive/SimObjectStore.ts"
import { FORK_OPTIONS } from "../server/forks/ForkRun.ts"
import type { SimProcess } from "../server/SimProcess.ts"
import type { Scene } from "../server/scenes/Scene.ts"
import { Cluster, type ClusterOptions, LAG_MS, LONG_MS } from "./Cluster.ts"
import { type History, Ledger } from "./Ledger.ts"

const OPTIONS = { ...FORK_OPTIONS, packBytes: 2_000, mergeInterval: 4, pageExtents: 2, storePageKeys: 1_000 }
export const SETS: ReadonlyArray<string> = Object.entries(OPTIONS).map(([key, value]) => `${key}=${value}`)

/** Half of the shortest time that a sweeper waits for a listing. */
const LISTING_LAG_MS = 12
/** A restore's first point, the longer retention, and the objection time. */
export const EXPIRY_MS = LONG_MS + 6 * LAG_MS

/** The requests that the store holds for one reason. */
export interface Hold {
  readonly isMet: () => boolean
  readonly release: () => void
}

export class TimelineClusters {
  readonly kernel: Kernel
  readonly store: SimObjectStore
  readonly ledger: Ledger
  readonly clusters: Array<Cluster> = []
  readonly #senders = new WeakMap<SimProcess, Cluster>()

  constructor(kernel: Kernel) {
    this.kernel = kernel
    this.store = new SimObjectStore(kernel)
    this.store.listingLagMs = LISTING_LAG_MS
    this.store.onRequest = ({ process }) => void this.clusterOf(process)
    this.ledger = new Ledger(kernel, this.store, (process) => this.clusterOf(process))
  }

  /** Lets time pass, and runs the operator's commands. */
  get scene(): Scene {
    return this.clusters[0]!.scene
  }

  /** A request may arrive after its process has died. */
  clusterOf(process: SimProcess): Cluster | undefined {
    const running = this.clusters.find(({ node }) => node.process === process)
    if (running !== undefined) this.#senders.set(process, running)
    return this.#senders.get(process)
  }

  /** Returns a cluster that has not started. */
  add(options: ClusterOptions = {}): Cluster {
    const cluster = new Cluster(this.kernel, this.store, `cluster ${this.clusters.length + 1}`, options)
    this.clusters.push(cluster)
    return cluster
  }

  /** Starts the first cluster, with pages if it has a tier. */
  found(options: ClusterOptions = {}, hasTier = true): Cluster {
    return this.add(options).start().createTopics(hasTier).grow(6).sync().sync()
  }

  /** Returns a cluster that has not started. */
  restoreOf({ timeline, timeMs }: Point, options: ClusterOptions = {}): Cluster {
    this.scene.pass(LISTING_LAG_MS)
    return this.add(options).restoreFrom({ timeline, atMs: timeMs })
  }

  /** Returns the newest timeline that the cluster has written. */
  historyOf(cluster: Cluster): History | undefined {
    return [...this.ledger.histories.values()].findLast((one) => one.cluster === cluster)
  }

  pointsOf(history: History): ReadonlyArray<Point> {
    return this.ledger.restorable(history).filter(({ kind }) => kind === "point")
  }

  /** Runs `archive retire`, and returns whether the command has succeeded. */
  retire({ id }: History, action: "retire" | "cancel" = "retire"): boolean {
    const command = action === "retire" ? retireTimeline(this.store, id) : cancelRetirement(this.store, id)
    const isRejection = (error: unknown): boolean => error instanceof ArchiveError
    return this.scene.finish(
      action,
      Effect.catchIf(Effect.as(command, true), isRejection, () => Effect.succeed(false))
    )
  }

  /** Holds the cluster's requests whose call and key match, such as `/^put .*journal/`. */
  hold(cluster: Cluster, pattern: RegExp): Hold {
    const { store } = this
    const sends: Array<() => void> = []
    const fault: StoreFault = ({ call, key, process }: StoreRequest) => {
      if (this.clusterOf(process) !== cluster || !pattern.test(`${call} ${key}`)) return undefined
      const index = store.held.length
      sends.push(() => store.held[index]!())
      cluster.heldRequests++
      return "held"
    }
    store.faults.add(fault)
    const release = (): void => {
      store.faults.delete(fault)
      if (sends.length > 0) cluster.disturbFor(LAG_MS)
      cluster.heldRequests -= sends.length
      for (const send of sends.splice(0)) send()
    }
    return { isMet: () => sends.length > 0, release }
  }

  /** Loses or truncates all copies of the matching objects, until the returned function is called. */
  damage(kind: "lost" | "truncated", matches: (key: string) => boolean): () => void {
    const { objects, rotten } = this.store
    const keys = [...objects.keys()].filter(matches)
    for (const key of keys) rotten.set(key, kind === "lost" ? undefined : objects.get(key)!.subarray(0, -1))
    return () => {
      for (const key of keys) rotten.delete(key)
      for (const cluster of this.clusters) cluster.disturbFor(LAG_MS)
    }
  }

  /** Returns a point, a pack or a page that the newest entries of these timelines do not need. */
  leftoverBeside(kept: ReadonlyArray<History>): string | undefined {
    const heads = kept.map(({ entries }) => entries.at(-1)!)
    const isNeeded = (key: string): boolean =>
      heads.some((head) => this.ledger.keysOf(head).has(key) || key.replace("checkpoints", "journal") === head.key)
    return [...this.store.objects.keys()]
      .filter((key) => /\/(journal|checkpoints|packs|pages)\//.test(key) && !key.includes("-progress-0-"))
      .find((key) => !isNeeded(key.replace("spare/", "")))
  }

  /** A supervisor restarts a fiber that fails, which would hide the bug. */
  checkDefects(): void {
    for (const { name, node, exit = "" } of this.clusters) {
      const defect = [...node.errors, exit].find((line) => /AssertionError|TypeError|The fiber/.test(line))
      if (defect !== undefined) throw new Violation("defect", `${name}: ${defect}`)
    }
  }
}
