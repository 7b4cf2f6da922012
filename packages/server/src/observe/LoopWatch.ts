/**
 * Measures event loop delay and garbage collection pauses. Like the event loop, there is one per process.
 *
 * A timer that is due every few milliseconds measures how late it fires. It runs only while the node is busy: each
 * request or metrics scrape keeps it running for another second, and an idle node has no timer. Node itself reports
 * garbage collections with their exact times, from the first request on.
 *
 * **Precision** A stall is measured from when the timer was due until it fired. It may have started up to one period
 * earlier, and a stall that is shorter than the period may be missed.
 */

import { assert } from "@chronik-effect/core/base/Assert.ts"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import { after, afterReading, type Cancel, type CollectionKind, watchCollections } from "../io/process/ProcessProbes.ts"
import { durations, type Histogram } from "./Histogram.ts"
import { PAUSE_MICROS_MIN, type Pause, PauseRing, type PauseSource } from "./Pauses.ts"

const PERIOD_MS = 5
/** Under a light load, most ticks would wake the process just for this timer. */
const LIGHT_PERIOD_MS = 20
/** The short period lasts this many ticks after the start, a long stall, or a tick with `HEAVY_TOUCHES`. */
const PRECISE_TICKS = 100
const HEAVY_TOUCHES = 40
const QUIET_MICROS_MAX = 1_000_000

export class LoopWatch implements PauseSource {
  readonly pauses = new PauseRing()
  /** The timer's delays, in microseconds. */
  readonly delays = durations()
  /** The durations of garbage collections in microseconds, by kind. */
  readonly collections: Readonly<Record<CollectionKind, Histogram>> = {
    minor: durations(),
    major: durations(),
    incremental: durations(),
    weakcb: durations()
  }
  #cancelCollections: Cancel | undefined
  #cancelTick: Cancel | undefined
  /** The running nodes. Undefined until one has called `retain`. */
  #nodes: number | undefined
  #touches = 0
  #quietMicros = 0
  #preciseTicks = 0
  #running = false
  #dueMicros = 0
  /**
   * When the last stall started. It is kept until the data that arrived during the stall has been read, because Node
   * runs timers before it polls sockets.
   */
  #stalledSince: number | undefined

  /** Keeps the timer running. It is called for each request. */
  touch(): void {
    this.#touches++
    if (!this.#running && this.#nodes !== 0) this.#start()
  }

  retain(): void {
    this.#nodes = (this.#nodes ?? 0) + 1
  }

  /** The probes end with the last node. They would keep all modules alive, which Jest loads again for each test file. */
  release(): void {
    assert(this.#nodes !== undefined && this.#nodes > 0, "each release follows a retain")
    if (--this.#nodes > 0) return
    this.#cancelTick?.()
    this.#cancelCollections?.()
    this.#cancelCollections = undefined
    this.#running = false
  }

  /**
   * Returns how long the loop had been stalled when data was read at `nowMicros`. The data may have arrived at any
   * point in that time.
   */
  lateMicros(nowMicros: number): number {
    if (!this.#running) return 0
    if (nowMicros - this.#dueMicros >= PAUSE_MICROS_MIN) return nowMicros - this.#dueMicros
    return this.#stalledSince === undefined ? 0 : nowMicros - this.#stalledSince
  }

  /** Returns the pauses that overlap the interval, including a stall that the timer has not measured yet. */
  between(fromMicros: number, toMicros: number): ReadonlyArray<Pause> {
    const ended = this.pauses.between(fromMicros, toMicros)
    if (!this.#running || toMicros - this.#dueMicros < PAUSE_MICROS_MIN) return ended
    return [...ended, { kind: "event-loop", fromMicros: this.#dueMicros, toMicros }]
  }

  covers(fromMicros: number): boolean {
    return this.pauses.covers(fromMicros)
  }

  get isRunning(): boolean {
    return this.#running
  }

  #start(): void {
    this.#running = true
    this.#quietMicros = 0
    this.#preciseTicks = PRECISE_TICKS
    this.#cancelCollections ??= watchCollections((kind, fromMicros, toMicros) => {
      this.collections[kind].record(toMicros - fromMicros)
      this.pauses.add("garbage-collection", fromMicros, toMicros)
    })
    this.#next(monotonicMicros())
  }

  #next(nowMicros: number): void {
    const periodMs = this.#preciseTicks-- > 0 ? PERIOD_MS : LIGHT_PERIOD_MS
    this.#quietMicros += periodMs * 1_000
    this.#dueMicros = nowMicros + periodMs * 1_000
    this.#cancelTick = after(periodMs, this.#tick)
  }

  readonly #read = (): void => {
    this.#stalledSince = undefined
  }

  readonly #tick = (): void => {
    const now = monotonicMicros()
    const late = Math.max(0, now - this.#dueMicros)
    this.delays.record(late)
    this.pauses.add("event-loop", this.#dueMicros, now)
    if (late >= PAUSE_MICROS_MIN) {
      this.#stalledSince = this.#dueMicros
      afterReading(this.#read)
    }
    if (late >= LIGHT_PERIOD_MS * 1_000 || this.#touches >= HEAVY_TOUCHES) this.#preciseTicks = PRECISE_TICKS
    if (this.#touches > 0) this.#quietMicros = 0
    this.#touches = 0
    if (this.#quietMicros > QUIET_MICROS_MAX) this.#running = false
    else this.#next(now)
  }
}

export const loopWatch: LoopWatch = new LoopWatch()
