/**
 * Deletes what only expired points and timelines need (docs/internals/timelines.md). A sweeper may pause or stop between
 * any two requests, and several may run at once: what no root uses is never used again.
 */

import type { ArchivedLog } from "@chronik-effect/core/archive/Catalog.ts"
import {
  hasExpired,
  lastSequence,
  nextNotice,
  oldestNeeded,
  sweepIntervalMs,
  type TimelineFacts
} from "@chronik-effect/core/archive/Expiry.ts"
import type { Extent, Terms, Timeline } from "@chronik-effect/core/archive/Format.ts"
import {
  coversAll,
  LAST_SEQUENCE,
  mayInherit,
  openClaimOn,
  PackUse,
  sweptRanges,
  usersOf,
  Window
} from "@chronik-effect/core/archive/Garbage.ts"
import type { EntryName } from "@chronik-effect/core/archive/Names.ts"
import { type Notice, noticeKeys } from "@chronik-effect/core/archive/Notices.ts"
import type { ObjectRange } from "@chronik-effect/core/archive/Pages.ts"
import {
  afterPassWindow,
  afterWindow,
  joinRanges,
  type SweepPlan,
  withChanges,
  within
} from "@chronik-effect/core/archive/SweepPlan.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { KeptPoints } from "@chronik-effect/core/conditions/ClockConditions.ts"
import { type ExpiryTime, plainTime } from "@chronik-effect/core/model/Expiry.ts"
import { localCommand } from "@chronik-effect/platform/terminal/LocalCommand.ts"
import { type ArchiveError, ifIntact } from "@chronik-effect/transfer/archive/Documents.ts"
import { readTimelines } from "@chronik-effect/transfer/archive/Journal.ts"
import { withUnlisted } from "@chronik-effect/transfer/archive/TimelineDocuments.ts"
import { readFacts, retireAdvice, writeNotice } from "@chronik-effect/transfer/archive/TimelineFacts.ts"
import { type ObjectStore, StoreError } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Effect } from "effect"
import { changesBetween } from "./Changes.ts"
import { fenceOff, removeBefore, removeJournal } from "./Entries.ts"
import { freePacks, listWindow, markLogs, packBytesIn, readRoot } from "./Marking.ts"

/** A sweep starts no further window after this many, or after this many reads beyond one per deleted object. */
const WINDOWS_MAX = 64
const READS_MAX = 20_000

type Step<A> = Effect.fn.Return<A, ArchiveError | StoreError>
type Timelines = ReadonlyArray<TimelineFacts>

/** `Swept` has the part of the wanted range that is done. With `Held`, nothing in its timeline may be deleted yet. */
type WindowResult = { readonly _tag: "Swept"; readonly range: ObjectRange } | { readonly _tag: "Held" }

const HELD: WindowResult = { _tag: "Held" }

export interface SweeperParts {
  readonly store: ObjectStore
  readonly terms: Terms
  readonly windowObjects: number
  readonly nowMs: () => number
  readonly wallMs: () => number
  /** Reads the wall clock together with its doubt. */
  readonly time: () => ExpiryTime
  /** Waits until listings show what was written before. */
  readonly settle: Effect.Effect<void>
  /** Keeps this node's audits from running beside an effect. */
  readonly withoutAudits: <A, E>(effect: Effect.Effect<A, E>) => Effect.Effect<A, E>
  readonly plan: SweepPlan
  readonly savePlan: (plan: SweepPlan) => Effect.Effect<void>
}

/** The cluster's own timeline, after an audit without losses or foreign entries. */
export interface Swept {
  readonly timeline: Timeline
  readonly head: EntryName
  readonly hasPoint: boolean
  readonly hasSkipped: boolean
  readonly checkpoints: ReadonlyArray<EntryName>
  readonly logs: () => ReadonlyArray<ArchivedLog>
  /** Asks the archiver to move an extent out of a sparse pack. Returns false if too many are waiting. */
  readonly free: (log: ArchivedLog, extent: Extent) => boolean
}

export interface SweepResult {
  /** The checkpoint before which all points are deleted. */
  readonly oldest: EntryName | undefined
  /** Why some objects stay although they may be unused. */
  readonly problem: string | undefined
}

/** The state of one sweep. */
interface Sweep {
  readonly own: Swept
  readonly all: Timelines
  /** Lists the timelines again, at most once, and returns whether `all` has every root. */
  readonly isConfirmed: Effect.Effect<boolean, ArchiveError | StoreError>
  /** The windows with sparse packs that the archiver had no room for. */
  readonly postponed: Array<ObjectRange>
  problem?: string | undefined
}

export class Sweeper {
  readonly #parts: SweeperParts
  readonly #store: ObjectStore
  /** When this process first saw each notice. */
  readonly #noticedMs = new Map<string, number>()
  #seenTimelines: ReadonlyArray<string> = []
  #plan: SweepPlan
  #oldest: { readonly name: EntryName; readonly packsFrom: number } | undefined
  #passedMs = Number.NEGATIVE_INFINITY
  #readsLeft = 0
  /** The restore points that the last sweep has kept only because the clock is in doubt. */
  keptPoints: KeptPoints | undefined

  constructor(parts: SweeperParts) {
    const { store, plan } = parts
    const count = Effect.sync(() => this.#readsLeft--)
    this.#parts = parts
    this.#plan = plan
    this.#store = { ...store, get: (key, range) => Effect.andThen(count, store.get(key, range)) }
  }

  *run(own: Swept): Step<SweepResult> {
    const { store, settle } = this.#parts
    const { id } = own.timeline
    assert(
      own.checkpoints.every(({ sequence }) => sequence <= own.head.sequence),
      "only a committed checkpoint may become the root"
    )
    const found = yield* this.#readFacts(own, false)
    assert(found[0]?.id === id, "the cluster's own timeline must come first")
    if (hasExpired(found[0]!)) return { oldest: undefined, problem: `Timeline ${id} has expired.` }
    const others: Array<TimelineFacts> = []
    for (const old of found.slice(1)) others.push(yield* this.#judge(own, found, old))
    for (const old of others.filter(hasExpired)) yield* removeJournal(store, old)
    const problem = this.#claimProblem([found[0]!, ...others], id)
    const oldest = problem === undefined ? yield* this.#expirePoints(own) : undefined
    const root = oldest === undefined ? found[0]!.root : ({ folder: "checkpoints", name: oldest.name } as const)
    const all = [{ ...found[0]!, root }, ...others]
    const read = Effect.gen(() => this.#readFacts(own, true))
    const confirm = Effect.map(Effect.andThen(settle, read), (again) => coversAll(others, again.slice(1)))
    const sweep: Sweep = { own, all, isConfirmed: yield* Effect.cached(confirm), postponed: [], problem }
    yield* this.#sweepRanges(sweep, sweptRanges(all, id, oldest?.packsFrom ?? 0))
    this.keptPoints = yield* this.#measureKept(own, oldest?.name ?? own.checkpoints[0])
    return { oldest: oldest?.name, problem: sweep.problem }
  }

  /** Only marking can tell which packs later points still use, so the size includes them. */
  *#measureKept({ timeline: { id }, checkpoints }: Swept, oldest: EntryName | undefined): Step<KeptPoints | undefined> {
    const { store, terms } = this.#parts
    const time = this.#parts.time()
    const needed = oldestNeeded(checkpoints, terms.retentionMs, time) ?? oldest
    const undoubted = oldestNeeded(checkpoints, terms.retentionMs, plainTime(time.nowMs))
    if (needed === undefined || undoubted === undefined || undoubted.sequence <= needed.sequence) return undefined
    const { changed } = yield* changesBetween(store, id, needed, undoubted)
    return { beforeMs: undoubted.timeMs, bytesMax: yield* packBytesIn(store, joinRanges(changed)) }
  }

  /** A timeline that is not listed keeps nothing, so a settled listing must at least have the cluster's own. */
  *#readFacts({ timeline, head, hasSkipped }: Swept, isSettled: boolean): Step<Timelines> {
    const { store } = this.#parts
    const listed = yield* readTimelines(store)
    if (isSettled && !listed.some(({ id }) => id === timeline.id)) {
      const message = `${store.location} does not list this cluster's timeline, so it may hide others. Check the store.`
      return yield* new StoreError({ reason: "unavailable", message })
    }
    const timelines = yield* withUnlisted(store, listed, this.#seenTimelines)
    this.#seenTimelines = timelines.map(({ id }) => id)
    return yield* readFacts(store, { id: timeline.id, document: timeline, head, hasSkipped }, timelines)
  }

  /** Gives another timeline the notice that is due, if any. */
  *#judge({ timeline: { id }, hasPoint }: Swept, all: Timelines, old: TimelineFacts): Step<TimelineFacts> {
    const { store, terms, time, nowMs, wallMs, settle } = this.#parts
    const watchedMs = (timeline: string, notice: Notice): number => {
      const key = noticeKeys(timeline, notice)[0]!
      const noticedMs = this.#noticedMs.getOrInsertComputed(key, nowMs)
      return nowMs() - noticedMs
    }
    const kind = nextNotice(all, { timeline: id, terms, hasPoint, time: time(), watchedMs }, old)
    if (kind === undefined) return old
    if (kind === "expired" && !(yield* fenceOff(store, old, settle))) return old
    const notice = { kind, sequence: lastSequence(old), timeMs: wallMs(), by: id }
    yield* writeNotice(store, old.id, notice)
    if (kind === "expired") {
      yield* Effect.logInfo(`Timeline ${old.id} in the archive ${store.location} has expired.`)
      const released = all.filter((owner) => mayInherit(all, old.id, owner.id))
      const ranges = released.map((owner) => ({ timeline: owner.id, first: 0, last: LAST_SEQUENCE }))
      yield* this.#replan(withChanges(this.#plan, ranges))
    }
    return { ...old, notices: [...old.notices, notice] }
  }

  /** Entries go before packs, so that no point that can still be found lacks one. */
  *#expirePoints({ timeline: { id }, checkpoints }: Swept): Step<{ name: EntryName; packsFrom: number } | undefined> {
    const { store, terms, time, withoutAudits } = this.#parts
    const name = oldestNeeded(checkpoints, terms.retentionMs, time())
    if (name === undefined) return undefined
    if (this.#oldest?.name.id !== name.id || name !== checkpoints[0]) {
      const { packsFrom, changed } = yield* changesBetween(store, id, checkpoints[0]!, name)
      yield* this.#replan(withChanges(this.#plan, changed))
      this.#oldest = { name, packsFrom }
    }
    yield* withoutAudits(removeBefore(store, id, name))
    return this.#oldest
  }

  /** Continues the full pass by one window in each timeline, and then sweeps where something has changed. */
  *#sweepRanges(sweep: Sweep, allowed: ReadonlyArray<ObjectRange>): Step<void> {
    const { nowMs, terms } = this.#parts
    const held = new Set<string>()
    const startMs = nowMs()
    const halfMs = sweepIntervalMs(terms) / 2
    const isPassDue = startMs - this.#passedMs >= halfMs
    if (isPassDue) this.#passedMs = startMs
    if (allowed[0]?.timeline === sweep.own.timeline.id) this.#plan = within(this.#plan, allowed)
    for (const { timeline, last } of allowed) {
      const first = this.#plan.cursors[timeline] ?? 0
      if (first > 0 && !isPassDue) continue
      const result = yield* this.#sweepWindow(sweep, { timeline, first, last })
      if (result._tag === "Held") held.add(timeline)
      else yield* this.#replan(afterPassWindow(this.#plan, result.range, last))
    }
    this.#readsLeft = READS_MAX
    for (let count = 0; count < WINDOWS_MAX && this.#readsLeft > 0; count++) {
      const next = within(this.#plan, allowed).changed.find(({ timeline }) => !held.has(timeline))
      // The next audit must not be late, because it may have to cancel a notice.
      if (next === undefined || (count > 0 && nowMs() - startMs >= halfMs)) break
      const result = yield* this.#sweepWindow(sweep, next)
      if (result._tag === "Held") held.add(next.timeline)
      else yield* this.#replan(afterWindow(this.#plan, result.range))
    }
    if (sweep.postponed.length > 0) yield* this.#replan(withChanges(this.#plan, sweep.postponed))
  }

  *#sweepWindow(sweep: Sweep, wanted: ObjectRange): Step<WindowResult> {
    const { own, all } = sweep
    assert(
      wanted.timeline === own.timeline.id || all.some((one) => one.id === wanted.timeline && hasExpired(one)),
      "a sweeper may delete only in its own timeline and in expired ones"
    )
    const store = this.#store
    const claimed = this.#claimProblem(all, wanted.timeline)
    sweep.problem ??= claimed
    if (claimed !== undefined) return HELD
    const { range, stored } = yield* listWindow(store, wanted, this.#parts.windowObjects)
    assert(range.last <= wanted.last, "a window must not reach beyond the wanted range")
    if (stored.length === 0) return { _tag: "Swept", range }
    const window = new Window(all, range, stored)
    const use = new PackUse()
    const logs = own.logs()
    // A catalog that was rebuilt from older entries may use packs that the checkpoint does not.
    const unreadable = yield* markLogs(store, window, own.timeline.id, logs, use)
    sweep.problem ??= unreadable?.message
    for (const user of usersOf(all, range.timeline)) {
      if (window.hasUnmarked && !(yield* this.#markRoot(sweep, window, user))) return HELD
      window.finish(user.id)
    }
    const garbage = window.garbage()
    if (garbage.length > 0) {
      if (!(yield* sweep.isConfirmed)) return HELD
      yield* store.remove(garbage)
      this.#readsLeft += garbage.length
    }
    const sparse = { range, packs: use.sparse() }
    if (unreadable === undefined && !(yield* freePacks(store, own.timeline.id, logs, sparse, own.free)))
      sweep.postponed.push(range)
    return { _tag: "Swept", range }
  }

  /** Returns false if it is unknown what the timeline uses. */
  *#markRoot(sweep: Sweep, window: Window, { id, root }: TimelineFacts): Step<boolean> {
    const store = this.#store
    const logs = root === undefined ? [] : yield* ifIntact(readRoot(store, id, root, window.range))
    if (logs === undefined || (yield* markLogs(store, window, id, logs)) !== undefined) {
      const advice = `Run "${localCommand("archive verify", store.location, { "--timeline": id })}".`
      sweep.problem ??= `The oldest point of timeline ${id} cannot be read, so what it may use stays. ${advice}`
    }
    return logs !== undefined
  }

  #claimProblem(all: Timelines, owner: string): string | undefined {
    const id = openClaimOn(all, owner)?.id
    return id && `Timeline ${id} has not recorded which objects it shares. ${retireAdvice(this.#store, id)}`
  }

  #replan(plan: SweepPlan): Effect.Effect<void> {
    this.#plan = plan
    return this.#parts.savePlan(plan)
  }
}
