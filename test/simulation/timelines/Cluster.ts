/** A model of a cluster's archiver, which follows rules 1 to 3, beside the real sweeper. */
import { type ArchivedLog, applyChange, endOffsetOf } from "@chronik-effect/core/archive/Catalog.ts"
import { mustObject } from "@chronik-effect/core/archive/Expiry.ts"
import { type Extent, PAGED_FORMAT, type Terms } from "@chronik-effect/core/archive/Format.ts"
import {
  type EntryKind,
  formatEntryName,
  keyOf,
  NO_PARENT,
  packName,
  spareOf
} from "@chronik-effect/core/archive/Names.ts"
import { ownedBy } from "@chronik-effect/core/archive/Pages.ts"
import { EMPTY_PLAN } from "@chronik-effect/core/archive/SweepPlan.ts"
import { plainTime } from "@chronik-effect/core/model/Expiry.ts"
import { Sweeper } from "@chronik-effect/server/archive/sweep/Sweeper.ts"
import { ifIntact } from "@chronik-effect/transfer/archive/Documents.ts"
import { listEntries, writeEntry } from "@chronik-effect/transfer/archive/Journal.ts"
import { writePage } from "@chronik-effect/transfer/archive/PageStore.ts"
import { writeTimeline } from "@chronik-effect/transfer/archive/TimelineDocuments.ts"
import { isRetained, readEnds, readNotices } from "@chronik-effect/transfer/archive/TimelineFacts.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Effect } from "effect"
import type { History, Ledger, Point } from "./Ledger.ts"
import { LATE_MS, type Process, type World } from "./World.ts"

const ROUND_MS = 200
const WRITER = "a"

type Steps<A = void> = Effect.fn.Return<A, unknown>

export class Cluster {
  readonly archiver: Process = { pausedUntilMs: 0, pauseChance: 0 }
  history: History | undefined
  isBusy = true
  clockAheadMs = 0
  readonly #world: World
  readonly #ledger: Ledger
  readonly #store: ObjectStore
  readonly #terms: Terms
  readonly #wallMs = (): number => this.#world.nowMs + this.clockAheadMs
  #sweeper: Process | undefined
  #plan = EMPTY_PLAN
  #runningSinceMs = Number.POSITIVE_INFINITY

  constructor(world: World, ledger: Ledger, origin: "restore" | "copy", base?: Point) {
    this.#world = world
    this.#ledger = ledger
    this.#store = world.storeOf(this.archiver)
    this.#terms = { retentionMs: world.random.pick([400, 400, 2_000]), lagMaxMs: ROUND_MS }
    world.start(Effect.gen(() => this.#live(origin, base)))
  }

  get isRunning(): boolean {
    return Math.max(this.#runningSinceMs, this.archiver.pausedUntilMs) <= this.#world.nowMs
  }
  get newest(): Point | undefined {
    return this.history?.points.at(-1)
  }

  stopFor(ms: number): void {
    for (const process of [this.archiver, this.#sweeper])
      if (process) process.pausedUntilMs = Math.max(process.pausedUntilMs, this.#world.nowMs + ms)
  }

  /** The previous sweeper finishes its sweep after `pauseMs`. */
  replaceSweeper(pauseMs: number): void {
    if (this.#sweeper) this.#sweeper.pausedUntilMs = this.#world.nowMs + pauseMs
    const process = { pausedUntilMs: 0, pauseChance: this.#world.random.pick([0, 0.003, 0.02]) }
    this.#sweeper = process
    this.#world.start(Effect.gen(() => this.#sweep(process, this.history!)))
  }

  *#live(origin: "restore" | "copy", base: Point | undefined): Steps {
    for (let isOpen = yield* this.#begin(origin, base); isOpen; ) {
      yield* this.#world.sleep(this.archiver, ROUND_MS)
      const [{ timeline }, { name: head }] = [this.history!, this.newest!]
      const own = { id: timeline.id, document: timeline, head, notices: yield* readNotices(this.#store, timeline.id) }
      if (!this.isBusy && head.kind === "point" && !mustObject([own], own)) continue
      const logs = yield* this.#upload()
      const listed = yield* listEntries(this.#store, timeline.id, "journal", head)
      if (listed.every(({ writer }) => writer === WRITER)) yield* this.#append("point", logs)
      else isOpen = yield* this.#begin("conflict", this.newest)
    }
    this.#world.cover("base is gone")
    this.stopFor(Number.POSITIVE_INFINITY)
  }

  *#begin(origin: "restore" | "copy" | "conflict", base: Point | undefined): Steps<boolean> {
    const [store, world, parent] = [this.#store, this.#world, base?.history.timeline.id ?? ""]
    this.#runningSinceMs = Number.POSITIVE_INFINITY
    this.archiver.pauseChance = world.random.pick([0, 0.1])
    const succeeds = base && origin === "restore" ? (yield* readEnds(store, parent)).head?.sequence : undefined
    const claim = base && { parent, origin, base: formatEntryName(base.name), ...(succeeds && { succeeds }) }
    const timeline = { id: world.id(), clusterId: "", ...claim }
    this.history = {
      timeline,
      terms: this.#terms,
      isOldRelease: base === undefined && world.random.chance(0.2),
      points: [],
      notices: new Map(),
      wallMs: this.#wallMs,
      hasRunSince: (ms) =>
        this.history!.timeline === timeline && Math.max(this.#runningSinceMs, this.archiver.pausedUntilMs) <= ms
    }
    this.#ledger.histories.set(timeline.id, this.history)
    yield* writeTimeline(store, PAGED_FORMAT, timeline)
    if (base && !(yield* isRetained(store, parent, base.name))) return false
    const inherited = base?.logs.map((log) => ({ ...log, extents: ownedBy(parent, log.extents) }))
    const blank = [0, 1].map((partition) => ({ topicId: "t", partition, startOffset: 0, extents: [] }))
    yield* this.#append("progress", inherited ?? blank)
    this.archiver.pauseChance = 0
    this.#runningSinceMs = world.nowMs
    world.cover(origin)
    this.replaceSweeper(0)
    return true
  }

  /** Appends to the logs, and trims, seals, opens or rewrites them. */
  *#upload(): Steps<ReadonlyArray<ArchivedLog>> {
    const { random } = this.#world
    const [{ id }, { name: head, logs }] = [this.history!.timeline, this.newest!]
    const pack = packName(head.sequence + 1, this.#world.id())
    const place = { pack, packBytes: 2, position: 0, bytes: 1, crc32c: 0, epoch: 0, maxTimestamp: 0 }
    const extentAt = (baseOffset: number): Extent => ({ ...place, baseOffset, endOffset: baseOffset + 1 })
    yield* this.#store.put(keyOf(id, "packs", pack), [Uint8Array.of(1, 2)])
    const changed: Array<ArchivedLog> = []
    for (const log of logs) {
      const [end, some] = [endOffsetOf(log), log.extents.slice(random.below(log.extents.length + 1)).slice(0, 3)]
      const extents = random.chance(0.7) ? [extentAt(end)] : []
      if (some.length > 1 && random.chance(0.6)) {
        const page = { name: packName(head.sequence + 1, this.#world.id()), extents: some }
        this.#ledger.pages.set(page.name, some)
        const sealed = yield* ifIntact(writePage(this.#store, PAGED_FORMAT, id, page))
        if (sealed !== undefined) extents.unshift(sealed)
      } else if (some[0] !== undefined && random.chance(0.4))
        extents.unshift(...(some[0].page ? this.#ledger.opened(some[0]) : [extentAt(some[0].baseOffset)]))
      const startOffset = random.chance(0.2) ? random.between(log.startOffset, end) : log.startOffset
      changed.push(applyChange(log, { ...log, startOffset, extents }))
    }
    return changed
  }

  *#append(kind: EntryKind, logs: ReadonlyArray<ArchivedLog>): Steps {
    const history = this.history!
    const { timeline, points, terms, isOldRelease } = history
    const [sequence, parent] = [points.length + 1, this.newest?.name.id ?? NO_PARENT]
    const name = { sequence, timeMs: this.#wallMs(), kind, writer: WRITER, id: this.#world.id(), parent }
    const entry = { name: formatEntryName(name), logs, packsFrom: sequence + 1, ...(!isOldRelease && { terms }) }
    const copies = [spareOf(timeline.id), timeline.id]
    for (const copy of copies) yield* writeEntry(this.#store, PAGED_FORMAT, copy, "journal", entry)
    this.#ledger.commit(history, name, logs)
    if (sequence % 2 === 0 && this.#world.hasFaults) return
    for (const copy of copies) yield* writeEntry(this.#store, PAGED_FORMAT, copy, "checkpoints", entry)
  }

  *#sweep(process: Process, { timeline, points, terms }: History): Steps {
    const world = this.#world
    const store = world.storeOf(process)
    const sweeper = new Sweeper({
      store,
      terms,
      windowObjects: world.random.pick([3, 100]),
      nowMs: () => world.nowMs,
      wallMs: this.#wallMs,
      time: () => plainTime(this.#wallMs()),
      settle: world.sleep(process, 2 * LATE_MS),
      withoutAudits: (effect) => effect,
      plan: this.#plan,
      savePlan: (plan) =>
        Effect.sync(() => {
          this.#plan = plan
        })
    })
    while (this.#sweeper === process) {
      const { name: head } = points.at(-1)!
      const checkpoints = yield* listEntries(store, timeline.id, "checkpoints", 0, head.sequence)
      const own = { timeline, head, checkpoints, format: PAGED_FORMAT, hasPoint: head.kind === "point" }
      const result = yield* ifIntact(
        Effect.gen(() => sweeper.run({ ...own, logs: () => points.at(-1)!.logs, free: () => true }))
      )
      if (result?.problem !== undefined) world.cover(result.problem.includes("shares") ? "open claim" : "unreadable")
      yield* world.sleep(process, world.random.between(100, 800))
    }
  }
}
