/**
 * The core of one run: virtual time, randomness, observers, the trace, coverage and the network. It runs events one at
 * a time and knows nothing of nodes, logs or clients, which `Simulation.ts` builds around it.
 */
import { assert } from "../../../packages/core/src/base/Assert.ts"
import type { Prng } from "../../../packages/core/src/base/Prng.ts"
import type { Observation } from "../Observation.ts"
import type { Timer, World } from "../World.ts"
import { Coverage } from "./Coverage.ts"
import { EventHeap } from "./EventHeap.ts"
import type { Options } from "./Options.ts"
import { SimDisk } from "./SimDisk.ts"
import { SimNetwork } from "./SimNetwork.ts"
import { hashText, streamOf } from "./Streams.ts"
import type { Trace } from "./Trace.ts"

export type Observer = (observation: Observation, atMs: number) => void

/**
 * Why `run` returned: the end time was reached (or no event is left), the event limit was reached, or `afterEach`
 * stopped it.
 */
export type RunEnd = "time" | "events" | "stopped"

/** Observers may make observations, so a cycle among them would never end. */
const OBSERVE_DEPTH_MAX = 16
const HASHES_MAX = 1_000

export class Kernel implements World {
  readonly seed: number
  readonly options: Options
  readonly random: Prng
  readonly network: SimNetwork
  readonly coverage = new Coverage()
  /** A check that runs after every event. */
  afterEvent: (() => void) | undefined
  readonly #heap = new EventHeap()
  readonly #observers: Array<Observer> = []
  readonly #trace: Trace | undefined
  readonly #hashes = new Map<string, number>()
  #nowMs = 0
  #events = 0
  #hash = 0x811c_9dc5
  #observeDepth = 0

  constructor(seed: number, options: Options, trace?: Trace | undefined) {
    this.seed = seed
    this.options = options
    this.random = streamOf(seed, "world")
    this.#trace = trace
    this.network = new SimNetwork(this, streamOf(seed, "network"), options)
  }

  /** Returns an independent generator for one part of the simulation, which other parts' draws do not shift. */
  stream(name: string): Prng {
    return streamOf(this.seed, name)
  }

  makeDisk(node: number): SimDisk {
    return new SimDisk(this, node, this.stream(`disk ${node}`), this.options)
  }

  get events(): number {
    return this.#events
  }

  /** A hash of everything that has happened so far. The same seed and options give the same hash. */
  get hash(): number {
    return this.#hash >>> 0
  }

  get waiting(): number {
    return this.#heap.size
  }

  get history(): Trace | undefined {
    return this.#trace
  }

  get tracing(): boolean {
    return this.#trace !== undefined
  }

  readonly nowMs = (): number => this.#nowMs

  readonly after = (delayMs: number, label: string, action: () => void): Timer => {
    assert(!Number.isNaN(delayMs), "a delay must be a number")
    assert(delayMs >= 0, "an event must not be due in the past")
    return this.#heap.add(this.#nowMs + delayMs, label, action)
  }

  /** Schedules an action at an absolute time. With a delay, rounding could swap two simultaneous events. */
  readonly at = (dueMs: number, label: string, action: () => void): Timer => {
    assert(dueMs >= this.#nowMs, "an event must not be due in the past")
    return this.#heap.add(dueMs, label, action)
  }

  readonly cancel = (timer: Timer): void => {
    this.#heap.cancel(timer)
  }

  addObserver(observer: Observer): void {
    this.#observers.push(observer)
  }

  readonly observe = (observation: Observation): void => {
    assert(this.#observeDepth < OBSERVE_DEPTH_MAX, "observers must not observe each other in a circle")
    this.#mix(this.#hashOf(observation._tag))
    this.coverage.count(`observed.${observation._tag}`)
    this.#observeDepth++
    for (const observer of this.#observers) observer(observation, this.#nowMs)
    this.#observeDepth--
  }

  readonly trace = (node: number, text: () => string): void => {
    this.#trace?.add(this.#nowMs, node, text())
  }

  readonly cover = (state: string): void => {
    this.coverage.count(state)
  }

  /** Mixes data that is not an event, such as bytes, into the hash. */
  readonly mix = (value: number): void => this.#mix(value)

  /** Runs events until `untilMs`, and advances the clock to that time. `afterEach` is called between events. */
  run(untilMs: number, eventsMax: number, afterEach: () => "stop" | undefined): RunEnd {
    assert(untilMs >= this.#nowMs, "virtual time must not run backwards")
    const eventsEnd = this.#events + eventsMax
    for (;;) {
      if (this.#events >= eventsEnd) return "events"
      const event = this.#heap.take(untilMs)
      if (event === undefined) break
      assert(event.dueMs >= this.#nowMs, "events must come in the order of time")
      this.#nowMs = event.dueMs
      this.#events++
      this.#mix(this.#hashOf(event.label) ^ (Math.floor(event.dueMs * 1000) | 0))
      event.action()
      this.afterEvent?.()
      if (afterEach() === "stop") return "stopped"
    }
    this.#nowMs = untilMs
    return "time"
  }

  /**
   * Caches the hashes of labels and tags, which are few and constant. Texts beyond the cache limit are hashed each
   * time.
   */
  #hashOf(text: string): number {
    let hash = this.#hashes.get(text)
    if (hash !== undefined) return hash
    hash = hashText(text)
    if (this.#hashes.size < HASHES_MAX) this.#hashes.set(text, hash)
    return hash
  }

  #mix(value: number): void {
    this.#hash = Math.imul(((this.#hash << 5) | (this.#hash >>> 27)) ^ value, 0x9e37_79b1)
  }
}
