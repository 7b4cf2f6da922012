/**
 * One fetch's access to its consumer's targets.
 *
 * Only one fetch at a time **holds** the targets, and only that fetch skips the idle ones. It loses them if its session
 * is closed, or gets another request. It then reads all the targets that it had, and waits on their partitions itself.
 */
import { type FetchTarget, FetchTargets, type ReadConditions } from "./FetchTargets.ts"

/** A full fetch decodes and encodes this many partitions in less than a tenth of a millisecond. */
const PARTITIONS_PER_PAUSE_MS = 64
/** With this many bytes per named partition, the records cost more than the names. */
const AMORTIZED_BYTES = 256

/** What is kept between the fetches of a session, or of a connection that uses no session. */
export class KeptFetch {
  targets = new FetchTargets()
  readonly usesTopicIds: boolean
  holder: FetchContext | undefined = undefined
  pausedUntilMs = 0
  /** Set once a pause has gathered only one record, until a response has more. The producer may wait for the consumer. */
  getsSingleRecords = false

  constructor(usesTopicIds: boolean) {
    this.usesTopicIds = usesTopicIds
  }

  close(): void {
    this.holder?.detach()
    this.targets.activateAll()
    this.targets = new FetchTargets()
  }
}

export class FetchContext {
  readonly sessionId: number
  /** The number of targets. */
  readonly size: number
  /** All targets of a full response, in request order. Undefined if the response includes only those with updates. */
  readonly named: ReadonlyArray<FetchTarget> | undefined
  readonly #kept: KeptFetch
  /** The targets of a fetch that does not hold them. */
  #detached: ReadonlyArray<FetchTarget> | undefined = undefined
  #gainsFromPause = true

  constructor(sessionId: number, kept: KeptFetch, named: ReadonlyArray<FetchTarget> | undefined) {
    this.sessionId = sessionId
    this.size = kept.targets.size
    this.named = named
    this.#kept = kept
    kept.holder = this
  }

  get incremental(): boolean {
    return this.named === undefined
  }

  get mayPause(): boolean {
    return !this.incremental && this.size >= PARTITIONS_PER_PAUSE_MS
  }

  /** Whether this fetch may make targets idle. */
  get isHolder(): boolean {
    return this.#kept.holder === this
  }

  /** All targets, in order. This is slow for a large session. */
  get targets(): ReadonlyArray<FetchTarget> {
    return this.named ?? this.#detached ?? this.#kept.targets.all()
  }

  /** The target that names the fetch in a trace. */
  get first(): FetchTarget | undefined {
    return (this.named ?? this.#detached)?.[0] ?? this.#kept.targets.first
  }

  /** See `FetchTargets.due`. */
  due(conditions: ReadConditions, nowMs: number): ReadonlyArray<FetchTarget> {
    return this.isHolder ? this.#kept.targets.due(conditions, nowMs) : this.targets
  }

  /** Sets or clears the function to call when the fetch must read again, because a skipped target may have news. */
  onChange(wake: (() => void) | undefined): void {
    if (this.isHolder) this.#kept.targets.wake = wake
  }

  /** Moves a target that has returned records to the end of its session, so that every partition gets its turn. */
  served(target: FetchTarget): void {
    if (this.incremental) this.#kept.targets.moveToEnd(target)
  }

  detach(): void {
    const { wake } = this.#kept.targets
    this.#detached = this.targets
    this.#release()
    wake?.()
  }

  /**
   * Returns how long the fetch should wait before its first read. A consumer that names many partitions and gets little
   * would otherwise take most of the event loop. The pause counts from the last response, so it delays no lone record.
   */
  pauseMs(nowMs: number): number {
    return Math.floor(this.#kept.pausedUntilMs - nowMs)
  }

  /** Reports how many offsets the response covers, and whether its limits have left records behind. */
  gathered(offsets: number, hasBacklog: boolean, wasPaused: boolean): void {
    const kept = this.#kept
    kept.getsSingleRecords = offsets <= 1 && (wasPaused || kept.getsSingleRecords)
    this.#gainsFromPause = !hasBacklog && !kept.getsSingleRecords
  }

  /** Ends the fetch. `bytes` is the size of its records. */
  responded(bytes: number, nowMs: number): void {
    const unpaid = bytes === 0 || this.incremental || !this.#gainsFromPause ? 0 : this.size - bytes / AMORTIZED_BYTES
    this.#kept.pausedUntilMs = nowMs + unpaid / PARTITIONS_PER_PAUSE_MS
    this.#release()
  }

  #release(): void {
    this.onChange(undefined)
    if (this.isHolder) this.#kept.holder = undefined
  }
}
