/**
 * Checks each change to the store against the rules in docs/internals/timelines.md. It reads the objects itself, and
 * takes neither a decision nor a stored claim from the product: it judges a timeline by the records that it really has.
 */
import { Violation } from "../check/Checker.ts"
import type { Kernel } from "../kernel/Kernel.ts"
import { ArchiveReader, type Point, packsOf } from "../server/archive/ArchiveReader.ts"
import type { SimObjectStore } from "../server/archive/SimObjectStore.ts"
import { EPOCH_MS, type SimProcess } from "../server/SimProcess.ts"
import { type Cluster, LAG_MS, SHORT_MS } from "./Cluster.ts"

export const YEAR_MS = 365 * 86_400_000

/** Clocks jump by exactly a year, and no operator accepts that time. */
const trusted = (wallMs: number): number => (wallMs - EPOCH_MS) % YEAR_MS

/** What the store has received for one timeline. Times without "wall" are the simulation's. */
export interface History {
  readonly id: string
  /** In the order of their arrival. */
  readonly entries: Array<Point>
  /** The cluster that wrote the newest entry. */
  cluster: Cluster
  readonly beganMs: number
  writtenMs: number
  /** When each notice first arrived, by its kind and sequence number. */
  readonly notices: Map<string, number>
  /** Whether an operator has given it up, and it has had no entry since. */
  isRetired: boolean
  /** The sequence number in its notice `expired`. */
  expiredAt?: number
}

const KEY = /^(\w+)\/(spare\/)?(journal|checkpoints|packs|pages|notices)\/(.+)$/
const isFence = (name: string): boolean => name.split("-")[3] === "0"
const lastSequence = ({ entries }: History): number => Math.max(0, ...entries.map(({ sequence }) => sequence))

export class Ledger {
  readonly histories = new Map<string, History>()
  readonly #kernel: Kernel
  readonly #store: SimObjectStore
  readonly #reader: ArchiveReader
  readonly #clusterOf: (process: SimProcess) => Cluster | undefined
  readonly #keys = new Map<Point, ReadonlySet<string>>()
  readonly #byName = new Map<string, Point>()
  readonly #checkpoints = new Set<Point>()
  readonly #removed = new Set<Point>()

  constructor(kernel: Kernel, store: SimObjectStore, clusterOf: (process: SimProcess) => Cluster | undefined) {
    this.#kernel = kernel
    this.#store = store
    this.#reader = new ArchiveReader(store)
    this.#clusterOf = clusterOf
    store.onChange = ({ call, key, process }) => void (call === "put" && this.#stored(key, process))
    store.onRemove = (key, process) => this.#checkRemoval(key, process)
  }

  /** Returns the entries that a restore can load. */
  restorable(history: History): ReadonlyArray<Point> {
    return history.entries.filter((entry) => history.expiredAt === undefined && this.#isLoadable(entry))
  }

  /** Returns the keys of the packs and pages that an entry uses, without the spare copies. */
  keysOf(entry: Point): ReadonlySet<string> {
    return this.#keys.get(entry)!
  }

  recordsOf(entry: Point | undefined): ReadonlySet<string> {
    const records = entry && [...entry.logs.values()].flatMap((log) => this.#reader.committedRecords(entry, log))
    return new Set(records?.map(({ value }) => value!))
  }

  /** Returns the first points of the restores that began after the last entry of `old`, and got all its records. */
  #successorsOf(old: History): ReadonlyArray<Point> {
    const records = this.recordsOf(old.entries.findLast(({ kind }) => kind === "point"))
    return [...this.histories.values()]
      .filter(({ cluster: { restored } }) => restored !== undefined && restored !== old.cluster.restored)
      .filter(({ beganMs }) => beganMs > old.writtenMs)
      .flatMap(({ entries }) => entries.find(({ kind }) => kind === "point") ?? [])
      .filter((first) => {
        const restored = this.recordsOf(first)
        return [...records].every((record) => restored.has(record))
      })
  }

  #isLoadable(entry: Point): boolean {
    if (this.#removed.has(entry)) return false
    return this.#checkpoints.has(entry) || entry.parent === undefined || this.#isLoadable(entry.parent)
  }

  #stored(key: string, process: SimProcess): void {
    const cluster = this.#clusterOf(process)
    const [, id = "", spare, folder, name = ""] = KEY.exec(key) ?? []
    const claimed = /^timelines\/(\w+)/.exec(key)?.[1]
    if (claimed !== undefined && !this.histories.has(claimed)) {
      const times = { beganMs: this.#kernel.nowMs(), writtenMs: this.#kernel.nowMs() }
      const history = { id: claimed, cluster: cluster!, entries: [], notices: new Map(), isRetired: false, ...times }
      this.histories.set(claimed, history)
    }
    const history = this.histories.get(id)!
    if (folder === "notices") this.#checkNotice(history, name, process)
    else if (folder === "checkpoints") this.#checkpoints.add(this.#byName.get(name)!)
    else if (folder !== "journal" || spare !== undefined) return
    else if (isFence(name)) this.#checkFence(history, Number.parseInt(name, 10) - 1)
    else if (!this.#byName.has(name)) this.#checkEntry(history, this.#reader.read(key), process)
  }

  #checkEntry(history: History, entry: Point, process: SimProcess): void {
    this.#byName.set(entry.key.split("/").at(-1)!, entry)
    this.#keys.set(entry, new Set(packsOf(entry)))
    if (entry.sequence > lastSequence(history)) {
      history.cluster = this.#clusterOf(process)!
      history.writtenMs = this.#kernel.nowMs()
      history.isRetired = false
    }
    history.entries.push(entry)
    if (history.expiredAt !== undefined) return this.#checkEnded(history)
    const lost = packsOf(entry).find((key) => !this.#store.objects.has(key))
    if (lost !== undefined && this.#isLoadable(entry))
      throw new Violation("used-after-deletion", `${entry.key} uses ${lost}`)
  }

  /** A fence already makes a running cluster leave its timeline. */
  #checkFence(old: History, sequence: number): void {
    const { id, cluster, notices } = old
    const noticedMs = Math.min(...["retired", "replaced"].flatMap((kind) => notices.get(`${kind} ${sequence}`) ?? []))
    if (sequence < lastSequence(old)) return
    // Without a readable entry, a sweeper does not know the timeline's terms.
    const isReadable = old.entries.length > 0 && this.#store.rotten.size === 0
    const objectionMs = 2 * ((isReadable ? cluster.retentionMs : SHORT_MS) / 8 + LAG_MS)
    if (this.#kernel.nowMs() - noticedMs < objectionMs) throw new Violation("fenced-early", id)
    const isCalm = isReadable && cluster.heldRequests === 0 && cluster.disturbedUntilMs <= noticedMs
    if (isCalm && cluster.isArchiving && cluster.status!.timeline === id)
      throw new Violation("running-timeline-fenced", id)
  }

  #checkNotice(old: History, name: string, process: SimProcess): void {
    const [kind, sequence] = name.split("-")
    if (old.notices.has(`${kind} ${sequence}`)) return
    old.notices.set(`${kind} ${sequence}`, this.#kernel.nowMs())
    // A later entry has already canceled such a notice.
    if (kind !== "expired" && Number(sequence) < lastSequence(old)) return
    if (kind === "retired") old.isRetired = true
    if (kind === "replaced" && this.#successorsOf(old).length === 0)
      throw new Violation("replaced-without-successor", `no finished restore has all records of ${old.id}`)
    if (kind !== "expired" || old.expiredAt !== undefined) return
    old.expiredAt = Number(sequence)
    this.#checkEnded(old)
    // The entry that was on its way when the fence was written comes too late to object.
    if (lastSequence(old) > old.expiredAt) return
    this.#kernel.cover(old.isRetired ? "timelines.retired" : "timelines.replaced")
    if (old.isRetired) return
    const keptMs = Math.max(old.cluster.retentionMs, this.#clusterOf(process)!.retentionMs)
    if (!this.#successorsOf(old).some(({ timeMs }) => trusted(timeMs) + keptMs <= trusted(process.wallMs())))
      throw new Violation("expired-without-cause", `no restore has had all records of ${old.id} for ${keptMs} ms`)
  }

  /** One entry may have been on its way when the fence was written. */
  #checkEnded(old: History): void {
    if (lastSequence(old) > old.expiredAt! + 1) throw new Violation("expired-timeline-continued", old.id)
  }

  #checkRemoval(key: string, process: SimProcess): void {
    const [, id = "", spare = "", folder, name = ""] = KEY.exec(key) ?? []
    const owner = this.histories.get(id)
    if (owner === undefined) return
    if (folder === "notices") owner.isRetired = false
    else if (folder === "packs" || folder === "pages") this.#checkUnused(owner, key.replace(spare, ""))
    else if (owner.expiredAt === undefined && !isFence(name)) {
      const limitMs = trusted(process.wallMs()) - this.#clusterOf(process)!.retentionMs
      const isRoot = (one: Point): boolean =>
        one.sequence > Number.parseInt(name, 10) && one.kind === "point" && trusted(one.timeMs) <= limitMs
      if (!owner.entries.some((one) => this.#checkpoints.has(one) && isRoot(one)))
        throw new Violation("point-expired-early", key)
      this.#removed.add(this.#byName.get(name)!)
    }
  }

  #checkUnused(owner: History, key: string): void {
    for (const history of this.histories.values()) {
      const user = history.entries.find((entry) => this.keysOf(entry).has(key) && this.#isLoadable(entry))
      if (user !== undefined && history.expiredAt === undefined)
        throw new Violation("deleted-in-use", `${user.key} uses ${key}`)
    }
    this.#kernel.cover(owner.expiredAt === undefined ? "timelines.own object" : "timelines.object of an expired one")
  }
}
