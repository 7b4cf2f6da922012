/**
 * Timers, clocks and random numbers that a test cannot fake. The build redirects the bundles' uses of the globals to
 * this module (`packages/cli/build/Timers.ts`), including those in Effect's scheduler, `Clock`, `Random` and `Hash`.
 *
 * Each function is taken once, when the package is loaded, so a later fake does not reach it. Vitest and `node:test`
 * also patch `node:timers`. If they already have, an equivalent is built from a function that no runner patches.
 *
 * The admin client also runs in browsers, where the globals are used as they are.
 */
type Callback = (...args: Array<unknown>) => void

const node: Partial<NodeJS.Process> | undefined = globalThis.process

/**
 * Jest and Vitest mark a fake with `clock`, spies have `mock`, and the fakes of `node:test` are bound private methods.
 * Any other wrapper, such as a monitoring agent's, keeps real time and is faster than the equivalents below.
 */
const isReal = (candidate: unknown): boolean =>
  typeof candidate === "function" &&
  !("clock" in candidate) &&
  Reflect.get(candidate, "mock") === undefined &&
  !candidate.name.startsWith("bound #")

/** A timer on the `Scheduler` class of `node:timers/promises`. Runners replace only the methods of its instance. */
class SchedulerTimer {
  readonly #run: () => void
  readonly #delayMs: number | undefined
  readonly #repeats: boolean
  #abort = new AbortController()
  #ref = true

  /** Without `delayMs`, the timer is an immediate. */
  constructor(run: () => void, delayMs: number | undefined, repeats: boolean) {
    this.#run = run
    this.#delayMs = delayMs
    this.#repeats = repeats
    this.#start()
  }

  #start(): void {
    const { scheduler } = process.getBuiltinModule("node:timers/promises")
    const real: typeof scheduler = Object.getPrototypeOf(scheduler)
    const options = { signal: this.#abort.signal, ref: this.#ref }
    const elapsed =
      this.#delayMs === undefined ? real.yield.call(scheduler) : real.wait.call(scheduler, this.#delayMs, options)
    elapsed.then(
      () => {
        if (options.signal.aborted) return
        if (this.#repeats) this.#start()
        this.#run()
      },
      (error: unknown) => {
        if (!options.signal.aborted) throw error
      }
    )
  }

  /** Restarts the timer, so it must be called right after the timer was created. */
  unref(): this {
    this.close()
    this.#abort = new AbortController()
    this.#ref = false
    this.#start()
    return this
  }

  close(): void {
    this.#abort.abort()
  }
}

const schedulerTimers = () => {
  const timer =
    (repeats: boolean) =>
    (run: Callback, delayMs = 1, ...args: Array<unknown>) =>
      new SchedulerTimer(() => run(...args), delayMs, repeats)
  const clear = (cleared: SchedulerTimer | undefined) => cleared?.close()
  return {
    setTimeout: timer(false),
    setInterval: timer(true),
    setImmediate: (run: Callback, ...args: Array<unknown>) => new SchedulerTimer(() => run(...args), undefined, false),
    clearTimeout: clear,
    clearInterval: clear,
    clearImmediate: clear
  }
}

const realTimers = () => {
  const timers = node?.getBuiltinModule?.("node:timers")
  if (timers === undefined) return globalThis
  const sets = ["setTimeout", "setInterval", "setImmediate"] as const
  const clears = ["clearTimeout", "clearInterval", "clearImmediate"] as const
  return [...sets, ...clears].every((name) => isReal(timers[name])) ? timers : schedulerTimers()
}

export const { setTimeout, clearTimeout, setInterval, clearInterval, setImmediate, clearImmediate } = realTimers()

export const queueMicrotask = (task: () => void): void => void Promise.resolve().then(task)

export const nextTick: (task: Callback, ...args: Array<unknown>) => void =
  node?.nextTick !== undefined && isReal(node.nextTick)
    ? node.nextTick
    : (task, ...args) => queueMicrotask(() => task(...args))

/** Undefined if it is already faked. Effect's `Clock` then uses `performanceNow`. */
export const hrtime = isReal(node?.hrtime) ? node?.hrtime : undefined

/** A new context has its own built-ins. Creating one takes a millisecond, so this is done only for a fake. */
function builtIn(owner: "Date" | "Math", name: string): () => number {
  const current = Reflect.get(globalThis[owner], name)
  if (isReal(current) && String(current).startsWith(`function ${name}() { [native code] }`)) return current
  return node?.getBuiltinModule?.("node:vm").runInNewContext(`${owner}.${name}`) ?? current
}

export const dateNow: () => number = builtIn("Date", "now")
export const random: () => number = builtIn("Math", "random")

let boundNow: (() => number) | undefined

/** Loads `node:perf_hooks` on the first call. Runners replace only the global, and a spy only the instance's method. */
export const performanceNow = (): number => {
  if (boundNow === undefined) {
    const real = node?.getBuiltinModule?.("node:perf_hooks").performance ?? performance
    const prototype: typeof real = Object.getPrototypeOf(real)
    // Bun has the method on the instance.
    boundNow = (prototype.now ?? real.now).bind(real)
  }
  return boundNow()
}
