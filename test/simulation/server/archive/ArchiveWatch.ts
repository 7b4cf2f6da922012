/** Gives a cluster an archive, and checks it after each change to the store (docs/internals/simulation.md). */
import { isDeepStrictEqual } from "node:util"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { ArchiveStatus } from "@chronik-effect/core/archive/Status.ts"
import { Archive } from "@chronik-effect/server/archive/service/Archive.ts"
import { Context, Effect } from "effect"
import { Violation } from "../../check/Checker.ts"
import type { Kernel } from "../../kernel/Kernel.ts"
import type { ServerCluster } from "../ServerCluster.ts"
import type { ServerNode } from "../ServerNode.ts"
import type { SimProcess } from "../SimProcess.ts"
import { ArchiveReader, checkpointOf, endOf, type Point, packsOf } from "./ArchiveReader.ts"
import { lastOf, PointChecks } from "./PointChecks.ts"
import { LOCATION, SimObjectStore, type StoreRequest } from "./SimObjectStore.ts"
import { chainOf, WrittenLogs } from "./WrittenLogs.ts"

export const TRANSACTIONS = "__transaction_state"
const LOOKS_PER_LAG = 20
/** The wall clock has whole milliseconds. */
const ROUNDING_MS = 3

/** Advances time until `missing` returns undefined. */
export type Until = (missing: () => string | undefined) => void

export const statusAt = ({ services }: ServerNode): ArchiveStatus | undefined =>
  services && Context.get(services, Archive)!.status()

export class ArchiveWatch {
  readonly store: SimObjectStore
  readonly written: WrittenLogs
  readonly reader: ArchiveReader
  /** All points that the store has ever had, by sequence number. */
  readonly points: Array<Point> = []
  /** The entries of all kinds, by the key that their checkpoint would have. */
  readonly entries = new Map<string, Point>()
  /** When the commit of each transaction was acknowledged. */
  readonly commits = new Map<string, number>()
  /** According to some node's lag, the archive has everything from before this time. */
  promisedMs = 0
  readonly #cluster: ServerCluster
  readonly #kernel: Kernel
  readonly #checks: PointChecks
  /** The promise that each point had to keep while it was the newest. */
  readonly #promises = new Map<Point, number>()
  readonly #firstClaims = new WeakMap<SimProcess, number>()
  /** The newest point that was older than the retention, by the clock of a node that was using the store. */
  #expiredSequence = 0
  #timeline: string | undefined
  #lastPutMs = 0

  constructor(cluster: ServerCluster) {
    const { kernel, nodes } = cluster
    const { packBytes, progressMs, mergeInterval, pageExtents, compactionWaitMs } = kernel.options
    this.#cluster = cluster
    this.#kernel = kernel
    this.store = new SimObjectStore(kernel)
    this.written = new WrittenLogs(nodes.length)
    this.reader = new ArchiveReader(this.store)
    this.#checks = new PointChecks(this.written, this.reader)
    this.store.onRequest = (request) => this.#requested(request)
    this.store.onChange = (request) => this.#changed(request)
    for (const node of nodes) {
      node.settings = { archive: LOCATION }
      node.sizes = { ...node.sizes, objectStore: () => this.store }
      node.hasTimeServer = true
      const sizes = { packBytes, readBytes: packBytes / 4, pageExtents }
      node.archiveTuning = {
        ...node.archiveTuning,
        ...sizes,
        progressMs,
        mergeInterval,
        compactionWaitMs,
        patienceMsMin: 0
      }
    }
    this.#look()
  }

  get newest(): Point | undefined {
    return this.points.findLast(({ kind }) => kind === "point")
  }

  /** Waits until every node reports that the archive has all that is committed now. */
  catchUp(until: Until): void {
    const fromMs = this.#kernel.nowMs()
    until(() => {
      const late = this.#cluster.nodes.find((node) => node.up && this.#claimOf(node) < fromMs)
      return late && `the archive is behind on node ${late.node}: ${JSON.stringify(statusAt(late))}`
    })
    this.#checkLag()
  }

  /** The last checks, on a healthy cluster without clients. */
  finish(until: Until): void {
    const { nodes, bootstrap } = this.#cluster
    const { archiveLagMs, archiveRetentionMs } = this.#kernel.options
    this.catchUp(until)
    until(() => (this.store.inFlight > 0 ? "the store is busy" : undefined))
    // An orphan is deleted only after a later entry.
    const creation = Effect.flatMap(makeKafkaClient({ bootstrap }), (kafka) =>
      createTopic(kafka, { name: "last", partitions: 1, replicationFactor: 1 })
    )
    this.#cluster.makeClient().run(Effect.retry(creation, { times: 3 }))
    until(() =>
      this.newest?.state.topics.some(({ name }) => name === "last") ? undefined : "no point has a new topic"
    )
    until(() => (this.#kernel.nowMs() - this.#lastPutMs > 3 * archiveLagMs ? undefined : "an idle cluster uploads"))
    this.#checkTransactions()
    if (archiveRetentionMs > this.#kernel.options.livenessMs) return
    const latestMs = Math.max(...[...this.entries.values()].map(({ timeMs }) => timeMs)) + archiveRetentionMs
    for (const { process } of nodes) process!.wallOffsetMs += Math.max(0, latestMs - process!.wallMs())
    until(() => {
      const last = this.points.filter(({ sequence }) => sequence === this.newest!.sequence)
      const used = new Set(last.flatMap((point) => [point.key, checkpointOf(point), ...packsOf(point)]))
      const orphan = [...this.store.objects.keys()].find(
        (key) =>
          !used.has(key.replace("/spare/", "/")) && !key.startsWith("timelines/") && !key.endsWith("/spare/timeline")
      )
      return orphan && `${orphan} is not deleted`
    })
  }

  #checkTransactions(): void {
    for (const [point, whole] of this.#checks.transactions(this.points))
      for (const [id, atMs] of this.commits) {
        if (whole.has(id) || atMs >= (this.#promises.get(point) ?? 0)) continue
        throw new Violation("archive-lag", `${point.key} lacks ${id}, whose commit was acknowledged at ${atMs} ms`)
      }
  }

  #requested({ call, process }: StoreRequest): void {
    if (call === "put") this.#lastPutMs = this.#kernel.nowMs()
    const limitMs = process.wallMs() - this.#kernel.options.archiveRetentionMs
    const expired = this.points.findLast(({ kind, timeMs }) => kind === "point" && timeMs <= limitMs)
    this.#expiredSequence = Math.max(this.#expiredSequence, expired?.sequence ?? 0)
  }

  #changed({ call, key }: StoreRequest): void {
    if (call === "remove") this.#checkRetained(this.points)
    else if (key.includes("/spare/")) return
    else if (key.includes("/journal/")) this.#added(this.reader.read(key))
    else if (key.includes("/checkpoints/")) {
      const [saved, entry] = [this.reader.read(key), this.entries.get(key)]
      if (!isDeepStrictEqual([saved.state, saved.logs], [entry?.state, entry?.logs]))
        throw new Violation("archive-checkpoint", `${key} differs from the journal`)
    } else if (key.startsWith("timelines/")) {
      this.#timeline ??= key
      if (key !== this.#timeline) throw new Violation("archive-restarted", `${key} is the cluster's second timeline`)
    }
  }

  #added(point: Point): void {
    this.entries.set(checkpointOf(point), point)
    this.#kernel.cover(`archive.${point.kind}`)
    for (const [key, { committing, behindSinceMs, extents, sealed }] of point.logs) {
      if (sealed.length > 0) this.#kernel.cover("archive.sealed")
      if (committing !== undefined) this.#kernel.cover("archive.committing")
      if (behindSinceMs !== undefined) this.#kernel.cover("archive.behind")
      const old = point.parent?.logs.get(key)?.extents[0]
      if (old?.pack !== extents[0]?.pack && old?.baseOffset === extents[0]?.baseOffset)
        this.#kernel.cover("archive.rewritten")
    }
    if (point.kind === "progress") return
    if (this.points.some(({ sequence }) => sequence >= point.sequence)) this.#kernel.cover("archive.fork")
    this.points.push(point)
    this.points.sort((a, b) => a.sequence - b.sequence)
    this.written.look(this.#kernel.nowMs())
    this.#checkRetained([point])
    this.#checks.check(point)
  }

  #checkRetained(points: ReadonlyArray<Point>): void {
    const oldest = this.#expiredSequence
    const hasOldest = this.points.some((point) => point.sequence === oldest && !this.reader.missingFor(point))
    for (const point of points) {
      const missing = point.sequence >= oldest + Number(hasOldest) && this.reader.missingFor(point)
      if (missing) throw new Violation("archive-unreadable", `${point.key} has not expired, but ${missing} is missing`)
    }
  }

  #look(): void {
    this.written.look(this.#kernel.nowMs())
    this.#checkLag()
    this.#kernel.after(this.#kernel.options.archiveLagMs / LOOKS_PER_LAG, "archive watch", () => this.#look())
  }

  /** Returns the time before which the archive has everything, according to a node. */
  #claimOf(node: ServerNode): number {
    const { clockDrift, clockSetWeight } = this.#kernel.options
    const { process } = node
    const lagMs = statusAt(node)?.lagMs ?? Number.POSITIVE_INFINITY
    if (node.services === undefined || process === undefined) return 0
    const ownMs = process.nowMicros() / 1_000 - lagMs
    if (!this.#firstClaims.has(process)) this.#firstClaims.set(process, ownMs)
    // Until its first round, a node compares its wall clock with that of an earlier archiver.
    if (clockDrift + clockSetWeight > 0 && Math.abs(ownMs - this.#firstClaims.get(process)!) < ROUNDING_MS) return 0
    return this.#kernel.nowMs() - lagMs / (1 - clockDrift) - ROUNDING_MS
  }

  #checkLag(): void {
    const claimedMs = Math.max(...this.#cluster.nodes.map((node) => this.#claimOf(node)))
    const { newest } = this
    if (claimedMs < this.promisedMs + 1 && (newest === undefined || this.#promises.has(newest))) return
    this.promisedMs = Math.max(this.promisedMs, claimedMs)
    // Of several entries with one number, a restore takes the one with the latest time.
    const point = this.points
      .filter(({ sequence, kind }) => sequence === newest?.sequence && kind === "point")
      .sort((a, b) => b.timeMs - a.timeMs)[0]
    if (point !== undefined) this.#promises.set(newest!, 0).set(point, this.promisedMs)
    for (const [key, log] of this.written.logs) {
      const needed = chainOf(log.last).findLast(({ committedMs }) => committedMs! < this.promisedMs)
      const archived = point?.logs.get(key)
      if (log.topic === TRANSACTIONS || needed === undefined || needed.endOffset <= (archived?.startOffset ?? 0))
        continue
      if (chainOf(lastOf(log, archived)).includes(needed) || (archived === undefined && log.isDropped)) continue
      const what = `${log.topic}/${log.partition} was committed up to ${needed.endOffset} at ${needed.committedMs} ms`
      throw new Violation(
        "archive-lag",
        `${what}, before ${this.promisedMs} ms, but ends at ${endOf(archived)} in ${point?.key}`
      )
    }
  }
}
