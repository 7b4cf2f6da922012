/**
 * A registry of the node's long-lived fibers: which are running, what the others are waiting for and since when, and
 * why any failed.
 *
 * `actor/Supervisor` registers each fiber that it starts. An entry is the fiber's Effect supervisor, so the runtime
 * itself reports when the fiber blocks and on what. That costs two field writes and one clock read each time the fiber
 * blocks. Names, mailbox depths and wait descriptions are computed on demand.
 *
 * **Activity.** A fiber is *idle* if it has no work, *busy* if it has some, and *stuck* if that work has waited for
 * `STUCK_MICROS` or the fiber has failed. An actor, or a fiber with `waitsFor`, says itself whether it has work. Any
 * other fiber is idle while it waits on a queue or inside `asIdle`.
 *
 * **Bounds:** one entry per live fiber. The newest `GIVEN_UP_MAX` permanently failed fibers are also kept, so that the
 * cause of an offline partition stays visible. A listing returns at most the requested number of fibers, most urgent
 * first, and counts the rest.
 */
import { atOnce, sorting, visiting, type Work } from "@chronik-effect/core/base/Work.ts"
import {
  FIBER_FAILURE_RECENT_MINUTES,
  FIBER_RESTARTS_MAX,
  type NodeReason
} from "@chronik-effect/core/conditions/NodeConditions.ts"
import { Cause, Context, Deferred, Effect, Fiber, Latch, Queue, Semaphore, type Supervisor } from "effect"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"

const GIVEN_UP_MAX = 100
const CAUSE_CHARACTERS_MAX = 2_000
const STUCK_MICROS = 2_000_000
/** An idle actor that had an input this recently is listed before other idle fibers. */
const RECENT_MICROS = 5_000_000

/** What a fiber can wait on, as reported by the runtime. `time` covers timers, the disk and any other callback. */
export type WaitKind = "queue" | "deferred" | "latch" | "semaphore" | "fibers" | "time"

/** Descriptions of a fiber's waits, such as `{ queue: "appends", deferred: "space in the log" }`. */
export type WaitDescriptions = Partial<Record<WaitKind, string>>

const DEFAULT_DESCRIPTIONS: Record<WaitKind, string> = {
  queue: "messages",
  deferred: "an event",
  latch: "a signal",
  semaphore: "a permit",
  fibers: "its child fibers",
  time: "a timer or I/O"
}

/** What an actor reports about itself. Times are from `monotonicMicros`. */
export interface ActorStatistics {
  readonly capacity: number
  /** The number of waiting messages. */
  readonly depth: number
  /** The number of messages and signals that the actor has handled. */
  readonly handled: number
  /** The time spent handling them. It includes the time of other actors that they called inline. */
  readonly busyMicros: number
  /** Whether the actor has no waiting message and no unfinished work. */
  readonly isIdle: boolean
  /** When the actor finished its last input, or 0 if it had none. */
  readonly lastInputMicros: number
  /** Returns when the oldest waiting message was sent. */
  oldestMicros(): number | undefined
  waitsFor(): string | undefined
  /** Returns how long the oldest unfinished work has waited, if the actor knows. */
  waitingMicros(): number | undefined
}

export interface FiberOptions {
  readonly name: string
  /** The component of the node that the fiber belongs to. Default: the component of its parent. */
  readonly part?: string | undefined
  readonly waits?: WaitDescriptions | undefined
  /** Returns the number of messages in the fiber's mailbox (its input queue). */
  readonly mailbox?: (() => number) | undefined
  /** Describes what the fiber's unfinished work is waiting for, as a short sentence. Undefined means idle. */
  readonly waitsFor?: (() => string | undefined) | undefined
  /** Returns how long that work has waited. Default: the time since the fiber last ran. */
  readonly waitingMicros?: (() => number) | undefined
  readonly actor?: ActorStatistics | undefined
}

export type FiberStatus = "running" | "waiting" | "restarting" | "given up"
export type FiberActivity = "idle" | "busy" | "stuck"

/** One fiber, as plain data. The admin call `Fibers` documents the fields. */
export interface FiberView {
  readonly id: number
  readonly name: string
  readonly part: string
  readonly parent: string | null
  readonly parentId: number | null
  readonly status: FiberStatus
  readonly activity: FiberActivity
  readonly waitsFor: string | null
  readonly sinceMs: number
  readonly mailbox: number | null
  readonly mailboxCapacity: number | null
  readonly oldestMessageMs: number | null
  readonly busyMs: number | null
  readonly handled: number | null
  readonly restarts: number
  readonly lastFailure: { readonly cause: string; readonly agoMs: number } | null
}

/** A component of the node, with totals across all of its fibers, whether they are listed or not. */
export interface ComponentView {
  readonly part: string
  readonly fibers: number
  readonly mailbox: number
  readonly restarts: number
}

export interface FibersView {
  readonly parts: ReadonlyArray<ComponentView>
  readonly fibers: ReadonlyArray<FiberView>
  /** The number of matching fibers that are not in `fibers`. */
  readonly leftOut: number
  /** How many of those are idle. */
  readonly leftOutIdle: number
}

const kindOf = (blockedOn: object | undefined): WaitKind => {
  if (blockedOn === undefined) return "time"
  if (Queue.isQueue(blockedOn)) return "queue"
  if (Deferred.isDeferred(blockedOn)) return "deferred"
  if (Latch.isLatch(blockedOn)) return "latch"
  if (Semaphore.isSemaphore(blockedOn)) return "semaphore"
  return Fiber.isFiber(blockedOn) || blockedOn instanceof Set || Array.isArray(blockedOn) ? "fibers" : "time"
}

const entryOfFiber = new WeakMap<Fiber.Fiber<unknown, unknown>, FiberEntry>()

/** Marks the supervised fiber that runs `wait` as idle for that time. Use it for the pause between rounds of work. */
export const asIdle = <A, E, R>(wait: Effect.Effect<A, E, R>): Effect.Effect<A, E, R> =>
  Effect.withFiber((fiber) => {
    const entry = entryOfFiber.get(fiber)
    if (entry === undefined) return wait
    entry.isPausing = true
    return Effect.onExit(wait, () =>
      Effect.sync(() => {
        entry.isPausing = false
      })
    )
  })

/** Names what the supervised fiber that runs `work` waits for during that time. */
export const waitingFor = <A, E, R>(what: string, work: Effect.Effect<A, E, R>): Effect.Effect<A, E, R> =>
  Effect.withFiber((fiber) => {
    const entry = entryOfFiber.get(fiber)
    if (entry === undefined) return work
    entry.awaited = what
    return Effect.onExit(work, () =>
      Effect.sync(() => {
        entry.awaited = undefined
      })
    )
  })

/** Runs a long wait, which reports its progress, so that its supervised fiber does not count as stuck. */
export const withProgress = <A, E>(wait: (onProgress: () => void) => Effect.Effect<A, E>): Effect.Effect<A, E> =>
  Effect.withFiber((fiber) => wait(() => entryOfFiber.get(fiber)?.progressed()))

export class FiberEntry implements Supervisor.Supervisor {
  readonly id: number
  readonly options: FiberOptions
  readonly part: string
  readonly parent: string | null
  readonly parentId: number | null
  restarts = 0
  /** Whether the fiber is inside `asIdle`. Undefined if it never was. */
  isPausing: boolean | undefined
  /** Set inside `waitingFor`. */
  awaited: string | undefined
  #status: FiberStatus = "waiting"
  #fiber: Fiber.Fiber<unknown, unknown> | undefined
  #blockedOn: object | undefined
  #sinceMicros = monotonicMicros()
  #failure: { readonly cause: Cause.Cause<unknown>; readonly atMicros: number } | undefined

  constructor(id: number, options: FiberOptions, parent: FiberEntry | undefined) {
    this.id = id
    this.options = options
    this.part = options.part ?? parent?.part ?? "node"
    this.parent = parent?.options.name ?? null
    this.parentId = parent?.id ?? null
  }

  /**
   * Remembers the first fiber that starts, which is the fiber that this entry describes. Its short-lived children
   * report here too, and are ignored.
   */
  onStart(fiber: Fiber.Fiber<unknown, unknown>): void {
    if (this.#fiber !== undefined) return
    this.#fiber = fiber
    entryOfFiber.set(fiber, this)
    this.#status = "running"
  }

  onBlock(fiber: Fiber.Fiber<unknown, unknown>, blockedOn: object | undefined): void {
    if (fiber !== this.#fiber) return
    this.#blockedOn = blockedOn
    this.#sinceMicros = monotonicMicros()
    if (this.#status === "running") this.#status = "waiting"
  }

  onUnblock(fiber: Fiber.Fiber<unknown, unknown>): void {
    if (fiber !== this.#fiber) return
    // Release the reference, so that a running fiber does not retain what it waited on.
    this.#blockedOn = undefined
    this.#status = "running"
  }

  /** A child that ends is progress for a fiber that waits for its children. */
  onEnd(fiber: Fiber.Fiber<unknown, unknown>): void {
    if (fiber !== this.#fiber) this.progressed()
  }

  progressed(): void {
    if (this.#status === "waiting") this.#sinceMicros = monotonicMicros()
  }

  /** Records a failure. Unless it is `final`, the fiber will be restarted. */
  failed(cause: Cause.Cause<unknown>, final: boolean): void {
    this.restarts += final ? 0 : 1
    this.#status = final ? "given up" : "restarting"
    this.#sinceMicros = monotonicMicros()
    this.#failure = { cause, atMicros: this.#sinceMicros }
  }

  get status(): FiberStatus {
    return this.#status
  }

  keepsFailing(nowMicros: number): boolean {
    if (this.restarts <= FIBER_RESTARTS_MAX) return false
    return nowMicros - this.#failure!.atMicros < FIBER_FAILURE_RECENT_MINUTES * 60_000_000
  }

  get mailbox(): number {
    return this.options.actor?.depth ?? this.options.mailbox?.() ?? 0
  }

  get #isIdle(): boolean {
    const { actor, waitsFor } = this.options
    if (actor !== undefined) return actor.isIdle
    if (waitsFor !== undefined) return waitsFor() === undefined
    return (
      this.#status === "waiting" &&
      this.mailbox === 0 &&
      (this.isPausing === true || kindOf(this.#blockedOn) === "queue")
    )
  }

  /** Returns the fiber's activity, and for how long it has been idle, failed, or waiting with its work. */
  activity(nowMicros: number): { readonly activity: FiberActivity; readonly micros: number } {
    const { actor, waitingMicros } = this.options
    const status = this.#status
    if (status === "restarting" || status === "given up") {
      return { activity: "stuck", micros: nowMicros - this.#failure!.atMicros }
    }
    const quietMicros = status === "running" ? 0 : nowMicros - Math.max(this.#sinceMicros, actor?.lastInputMicros ?? 0)
    if (this.#isIdle) return { activity: "idle", micros: quietMicros }
    const workMicros = actor?.waitingMicros() ?? waitingMicros?.() ?? quietMicros
    const micros = Math.max(workMicros, nowMicros - (actor?.oldestMicros() ?? nowMicros))
    return { activity: micros >= STUCK_MICROS ? "stuck" : "busy", micros }
  }

  #waitsFor(): string {
    const { actor, waitsFor, waits } = this.options
    const kind = actor?.isIdle === true ? "queue" : kindOf(this.#blockedOn)
    // The `time` description of a fiber that pauses is for the pause, and not for the I/O of its work.
    const own = kind === "time" && this.isPausing === false ? undefined : waits?.[kind]
    return this.awaited ?? actor?.waitsFor() ?? waitsFor?.() ?? own ?? DEFAULT_DESCRIPTIONS[kind]
  }

  view(nowMicros: number): FiberView {
    const status = this.#status
    const { actor } = this.options
    const { activity, micros } = this.activity(nowMicros)
    const oldestMicros = actor?.oldestMicros()
    const ago = (micros: number) => Math.max(0, Math.round((nowMicros - micros) / 1_000))
    return {
      id: this.id,
      name: this.options.name,
      part: this.part,
      parent: this.parent,
      parentId: this.parentId,
      status,
      activity,
      waitsFor: status === "waiting" ? this.#waitsFor() : null,
      sinceMs: ago(nowMicros - micros),
      mailbox: (actor ?? this.options.mailbox) === undefined ? null : this.mailbox,
      mailboxCapacity: actor !== undefined && Number.isFinite(actor.capacity) ? actor.capacity : null,
      oldestMessageMs: oldestMicros === undefined ? null : ago(oldestMicros),
      busyMs: actor === undefined ? null : actor.busyMicros / 1_000,
      handled: actor?.handled ?? null,
      restarts: this.restarts,
      lastFailure:
        this.#failure === undefined
          ? null
          : {
              cause: Cause.pretty(this.#failure.cause).slice(0, CAUSE_CHARACTERS_MAX),
              agoMs: ago(this.#failure.atMicros)
            }
    }
  }
}

/** Ranks failed, stuck and busy fibers first. */
const urgency = (entry: FiberEntry, activity: FiberActivity, nowMicros: number): number => {
  if (entry.status === "given up") return 0
  if (entry.status === "restarting") return 1
  if (activity === "stuck") return 2
  if (entry.mailbox > 0) return 3
  if (activity === "busy") return 4
  if (entry.restarts > 0) return 5
  const lastInputMicros = entry.options.actor?.lastInputMicros ?? 0
  return lastInputMicros > 0 && nowMicros - lastInputMicros < RECENT_MICROS ? 6 : 7
}

interface FiberQuery {
  readonly limit: number
  readonly search?: string | undefined
}

export class FiberRegistry {
  readonly #live = new Set<FiberEntry>()
  #givenUp: Array<FiberEntry> = []
  /** The restarts of fibers that have ended, by component. */
  readonly #pastRestarts = new Map<string, number>()
  #lastId = 0

  start(options: FiberOptions, parent: FiberEntry | undefined): FiberEntry {
    const entry = new FiberEntry(++this.#lastId, options, parent)
    this.#live.add(entry)
    return entry
  }

  ended(entry: FiberEntry): void {
    if (!this.#live.delete(entry)) return
    if (entry.restarts > 0) {
      this.#pastRestarts.set(entry.part, (this.#pastRestarts.get(entry.part) ?? 0) + entry.restarts)
    }
    if (entry.status === "given up") this.#givenUp = [...this.#givenUp, entry].slice(-GIVEN_UP_MAX)
  }

  /** The entries of all fibers that have not ended. */
  get entries(): ReadonlySet<FiberEntry> {
    return this.#live
  }

  get size(): number {
    return this.#live.size
  }

  /** The number of permanently failed fibers that are still retained. */
  get givenUp(): number {
    return this.#givenUp.length
  }

  /** Returns a condition for each fiber that keeps failing. */
  conditions(nowMicros: number = monotonicMicros()): ReadonlyArray<NodeReason> {
    return [...this.#live]
      .filter((entry) => entry.keepsFailing(nowMicros))
      .map(({ options, part, restarts }) => ({ _tag: "fiber-restarting", fiber: options.name, part, restarts }))
  }

  parts(): ReadonlyArray<ComponentView> {
    const parts = new Map<string, { part: string; fibers: number; mailbox: number; restarts: number }>()
    const partOf = (part: string) =>
      parts.getOrInsert(part, { part, fibers: 0, mailbox: 0, restarts: this.#pastRestarts.get(part) ?? 0 })
    for (const part of this.#pastRestarts.keys()) partOf(part)
    for (const entry of this.#live) {
      const sums = partOf(entry.part)
      sums.fibers++
      sums.mailbox += entry.mailbox
      sums.restarts += entry.restarts
    }
    return [...parts.values()].sort((a, b) => (a.part < b.part ? -1 : 1))
  }

  list(options: FiberQuery): FibersView {
    return atOnce(this.listing(options))
  }

  /**
   * Lists fibers. `search` is a case-insensitive substring of the name. Among fibers of equal urgency, the components
   * take turns, so that thousands of partitions do not crowd out the rest.
   */
  *listing(options: FiberQuery): Work<FibersView> {
    const search = options.search?.toLowerCase() ?? ""
    const turns = new Map<string, Array<number>>()
    const found: Array<{ entry: FiberEntry; activity: FiberActivity; rank: number; turn: number }> = []
    yield* visiting([...this.#givenUp, ...this.#live], (entry) => {
      if (!entry.options.name.toLowerCase().includes(search) || !this.#isListed(entry)) return
      const nowMicros = monotonicMicros()
      const { activity } = entry.activity(nowMicros)
      const rank = urgency(entry, activity, nowMicros)
      const taken = turns.getOrInsert(entry.part, [])
      taken[rank] = (taken[rank] ?? 0) + 1
      found.push({ entry, activity, rank, turn: taken[rank] })
    })
    const ordered = yield* sorting(found, (a, b) => a.rank - b.rank || a.turn - b.turn || a.entry.id - b.entry.id)
    const rest = ordered.splice(options.limit)
    const fibers: Array<FiberView> = []
    yield* visiting(ordered, ({ entry }) => this.#isListed(entry) && fibers.push(entry.view(monotonicMicros())))
    return {
      parts: this.parts(),
      fibers,
      leftOut: rest.length,
      leftOutIdle: rest.filter(({ activity }) => activity === "idle").length
    }
  }

  /** A fiber can end between two steps of a listing. */
  #isListed(entry: FiberEntry): boolean {
    return this.#live.has(entry) || entry.status === "given up"
  }
}

/** The node's fiber registry. */
export class Fibers extends Context.Service<Fibers, FiberRegistry>()("chronik/Fibers") {}
