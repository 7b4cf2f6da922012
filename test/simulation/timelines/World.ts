/** Virtual time, and a store that processes use one request at a time. Its listings are late, and it can be damaged. */
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { type ObjectStore, StoreError } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Cause, Context, Effect, Exit, References, Scheduler } from "effect"

export const LATE_MS = 20
const PAGE_OBJECTS = 24

export interface Process {
  /** It does nothing before this time. Infinity means that it has crashed. */
  pausedUntilMs: number
  /** The chance of a long pause before each request. It is much higher before a fence. */
  pauseChance: number
}

export class World {
  readonly random: Prng
  readonly objects = new Map<string, { readonly bytes: Uint8Array; readonly listedMs: number }>()
  /** For now, the keys that end in one of these are damaged or lost. */
  readonly damage = new Map<string, "damaged" | "lost">()
  readonly coverage: Record<string, number> = {}
  nowMs = 0
  events = 0
  hasFaults = true
  beforeChange: (change: "put" | "remove", key: string) => void = () => {}
  readonly #queue: Array<{ readonly atMs: number; readonly run: () => void }> = []
  #keys: ReadonlyArray<string> | undefined
  #failure: unknown

  constructor(seed: number) {
    this.random = new Prng(seed)
  }

  cover(name: string): void {
    this.coverage[name] = (this.coverage[name] ?? 0) + 1
  }

  id(): string {
    return Buffer.from(this.random.bytes(8)).toString("hex")
  }

  after(ms: number, run: () => void): void {
    const atMs = this.nowMs + ms
    this.#queue.splice(this.#queue.findLastIndex((event) => event.atMs <= atMs) + 1, 0, { atMs, run })
  }

  runFor(ms: number): void {
    const endMs = this.nowMs + ms
    while (this.#queue.length > 0 && this.#queue[0]!.atMs <= endMs) {
      const { atMs, run } = this.#queue.shift()!
      this.nowMs = atMs
      this.events++
      run()
      if (this.#failure !== undefined) throw this.#failure
    }
    this.nowMs = endMs
  }

  start(program: Effect.Effect<unknown, unknown>): void {
    const scheduler = new Scheduler.MixedScheduler("async", (task) => {
      this.after(0, task)
      return () => {}
    })
    const context = Context.make(Scheduler.Scheduler, scheduler).pipe(Context.add(References.MinimumLogLevel, "None"))
    Effect.runForkWith(context)(program).addObserver((exit) => {
      if (Exit.isFailure(exit)) this.#failure ??= Cause.squash(exit.cause)
    })
  }

  sleep(process: Process, ms: number): Effect.Effect<void> {
    return Effect.callback((resume) => {
      const wake = (): void =>
        process.pausedUntilMs > this.nowMs ? this.after(process.pausedUntilMs - this.nowMs, wake) : resume(Effect.void)
      this.after(ms, wake)
    })
  }

  storeOf(process: Process): ObjectStore {
    const { random, objects } = this
    const request = <A>(perform: () => A, isDecisive = false): Effect.Effect<A> =>
      Effect.suspend(() => {
        const pauses = this.hasFaults && random.chance(process.pauseChance * (isDecisive ? 30 : 1))
        return Effect.map(this.sleep(process, random.below(pauses ? 2_000 : 2)), perform)
      })
    const change = (key: string, bytes?: Uint8Array): void => {
      this.beforeChange(bytes ? "put" : "remove", key)
      this.#keys = undefined
      if (bytes === undefined) objects.delete(key)
      else objects.set(key, { bytes, listedMs: objects.get(key)?.listedMs ?? this.nowMs + random.below(LATE_MS) })
    }
    return {
      location: "s3://simulated",
      put: (key, chunks) => request(() => change(key, Buffer.concat(chunks)), key.includes("-progress-0-")),
      remove: (keys) => Effect.forEach(keys, (key) => request(() => change(key)), { discard: true }),
      list: (prefix, after = "") => request(() => this.#list(prefix, after)),
      get: (key) => Effect.flatten(request(() => this.#get(key)))
    }
  }

  #damageOf(key: string): "damaged" | "lost" | undefined {
    for (const [end, kind] of this.damage) if (key.endsWith(end)) return kind
    return undefined
  }

  #get(key: string): Effect.Effect<Uint8Array, StoreError> {
    const [bytes, damage] = [this.objects.get(key)?.bytes, this.#damageOf(key)]
    if (bytes === undefined || damage === "lost")
      return Effect.fail(new StoreError({ reason: "missing", message: key }))
    return Effect.succeed(damage === undefined ? bytes : bytes.subarray(0, -1))
  }

  #list(prefix: string, after: string) {
    this.#keys ??= [...this.objects.keys()].sort()
    const objects = this.#keys
      .filter((key) => key.startsWith(prefix) && key > after)
      .filter((key) => this.objects.get(key)!.listedMs <= this.nowMs && this.#damageOf(key) !== "lost")
      .map((key) => ({ key, bytes: 1 }))
    return { objects: objects.slice(0, PAGE_OBJECTS), hasMore: objects.length > PAGE_OBJECTS }
  }
}
