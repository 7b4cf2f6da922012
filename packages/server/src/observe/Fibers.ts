/**
 * A registry of the node's long-lived fibers: which are running, what the others are waiting for and since when, and
 * why any failed.
 *
 * `actor/Supervisor` registers each fiber that it starts. An entry is the fiber's Effect supervisor, so the runtime
 * itself reports when the fiber blocks and on what. That costs two field writes and one clock read each time the fiber
 * blocks. Names, mailbox depths and wait descriptions are computed on demand.
 *
 * **Bounds:** one entry per live fiber. The newest `GIVEN_UP_MAX` permanently failed fibers are also kept, so that the
 * cause of an offline partition stays visible. A listing returns at most the requested number of fibers, most urgent
 * first, and counts the rest.
 */
import { Cause, Context, Deferred, Fiber, Latch, Queue, Semaphore, type Supervisor } from "effect"
import { monotonicMicros } from "../io/EventLoopTick.ts"

const GIVEN_UP_MAX = 100
const CAUSE_CHARACTERS_MAX = 2_000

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
  /** Returns when the oldest waiting message was sent. */
  oldestMicros(): number | undefined
  waitsFor(): string | undefined
}

export interface FiberOptions {
  readonly name: string
  /** The component of the node that the fiber belongs to. Default: the component of its parent. */
  readonly part?: string | undefined
  readonly waits?: WaitDescriptions | undefined
  /** Returns the number of messages in the fiber's mailbox (its input queue). */
  readonly mailbox?: (() => number) | undefined
  readonly actor?: ActorStatistics | undefined
}

export type FiberStatus = "running" | "waiting" | "restarting" | "given up"

/** One fiber, as plain data. Times are ages in milliseconds. */
export interface FiberView {
  readonly id: number
  readonly name: string
  readonly part: string
  /** The fiber that started this one, if that fiber is also long-lived. */
  readonly parent: string | null
  readonly status: FiberStatus
  readonly waitsFor: string | null
  readonly sinceMs: number
  readonly mailbox: number | null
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
}

const kindOf = (blockedOn: object | undefined): WaitKind => {
  if (blockedOn === undefined) return "time"
  if (Queue.isQueue(blockedOn)) return "queue"
  if (Deferred.isDeferred(blockedOn)) return "deferred"
  if (Latch.isLatch(blockedOn)) return "latch"
  if (Semaphore.isSemaphore(blockedOn)) return "semaphore"
  return Fiber.isFiber(blockedOn) || blockedOn instanceof Set || Array.isArray(blockedOn) ? "fibers" : "time"
}

export class FiberEntry implements Supervisor.Supervisor {
  readonly id: number
  readonly options: FiberOptions
  readonly part: string
  readonly parent: string | null
  restarts = 0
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
  }

  /**
   * Remembers the first fiber that starts, which is the fiber that this entry describes. Its short-lived children
   * report here too, and are ignored.
   */
  onStart(fiber: Fiber.Fiber<unknown, unknown>): void {
    if (this.#fiber !== undefined) return
    this.#fiber = fiber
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

  onEnd(): void {}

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

  get mailbox(): number {
    return this.options.actor?.depth ?? this.options.mailbox?.() ?? 0
  }

  view(nowMicros: number): FiberView {
    const status = this.#status
    const kind = kindOf(this.#blockedOn)
    const ago = (micros: number) => Math.max(0, Math.round((nowMicros - micros) / 1_000))
    return {
      id: this.id,
      name: this.options.name,
      part: this.part,
      parent: this.parent,
      status,
      waitsFor: status === "waiting" ? (this.options.waits?.[kind] ?? DEFAULT_DESCRIPTIONS[kind]) : null,
      sinceMs: status === "running" ? 0 : ago(this.#sinceMicros),
      mailbox: this.options.mailbox === undefined ? null : this.mailbox,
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

/** Ranks failed and busy fibers first. Fibers of equal rank are listed in start order. */
const urgency = (entry: FiberEntry): number => {
  if (entry.status === "given up") return 0
  if (entry.status === "restarting") return 1
  if (entry.mailbox > 0) return 2
  return entry.restarts > 0 ? 3 : 4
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

  parts(): ReadonlyArray<ComponentView> {
    const parts = new Map<string, { part: string; fibers: number; mailbox: number; restarts: number }>()
    const partOf = (part: string) => {
      const known = parts.get(part) ?? { part, fibers: 0, mailbox: 0, restarts: this.#pastRestarts.get(part) ?? 0 }
      parts.set(part, known)
      return known
    }
    for (const part of this.#pastRestarts.keys()) partOf(part)
    for (const entry of this.#live) {
      const sums = partOf(entry.part)
      sums.fibers++
      sums.mailbox += entry.mailbox
      sums.restarts += entry.restarts
    }
    return [...parts.values()].sort((a, b) => (a.part < b.part ? -1 : 1))
  }

  /** Lists fibers. `search` is a case-insensitive substring of the name. */
  list(options: { readonly limit: number; readonly search?: string | undefined }): FibersView {
    const search = options.search?.toLowerCase() ?? ""
    const found = [...this.#givenUp, ...this.#live].filter((entry) => entry.options.name.toLowerCase().includes(search))
    const ordered = found
      .map((entry) => ({ entry, urgency: urgency(entry) }))
      .sort((a, b) => a.urgency - b.urgency || a.entry.id - b.entry.id)
    const nowMicros = monotonicMicros()
    const fibers = ordered.slice(0, options.limit).map(({ entry }) => entry.view(nowMicros))
    return { parts: this.parts(), fibers, leftOut: found.length - fibers.length }
  }
}

/** The node's fiber registry. Components that are started outside a node share a default instance. */
export const Fibers: Context.Reference<FiberRegistry> = Context.Reference("chronik/Fibers", {
  defaultValue: () => new FiberRegistry()
})
