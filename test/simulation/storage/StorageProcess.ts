/**
 * One process run of the storage layers on a simulated disk. Its clock is frozen, so everything happens in event-loop
 * ticks, in the same order each time. A warning or error logged before the crash is a failure, and so is a wait that
 * never ends.
 */
import { setImmediate as nextTurn } from "node:timers/promises"
import { compress } from "@chronik-effect/server/io/Compression.ts"
import * as LogCleaner from "@chronik-effect/server/storage/cleaning/LogCleaner.ts"
import { Flusher } from "@chronik-effect/server/storage/flush/Flusher.ts"
import { PartitionStores } from "@chronik-effect/server/storage/log/PartitionStores.ts"
import { Cause, Clock, Context, Effect, Exit, Layer, Logger, Scope } from "effect"
import { start, type World } from "../../../packages/server/test/storage/log/PartitionStoreWorld.ts"
import type { SimulatedDisk } from "../../durability/SimulatedDisk.ts"
import { NOW_MILLIS } from "./LogModel.ts"

export const PLACED_BYTES_MIN = 10_000
const TURNS_MAX = 20_000
const NOW_NANOS = BigInt(NOW_MILLIS) * 1_000_000n

const STANDING: Clock.Clock = {
  currentTimeMillisUnsafe: () => NOW_MILLIS,
  currentTimeMillis: Effect.succeed(NOW_MILLIS),
  currentTimeNanosUnsafe: () => NOW_NANOS,
  currentTimeNanos: Effect.succeed(NOW_NANOS),
  monotonicTimeNanosUnsafe: () => 0n,
  monotonicTimeNanos: Effect.succeed(0n),
  sleep: () => Effect.never
}

const CLEANER = { enabled: false, backoffMs: 1, dedupeBufferBytes: 1e5, ioBytesPerSecondMax: Number.POSITIVE_INFINITY }

export interface Layers extends World {
  readonly cleaner: LogCleaner.LogCleaner["Service"]
}

export class StorageProcess {
  readonly #disk: SimulatedDisk
  readonly #scope = Scope.makeUnsafe()
  #problem: string | undefined
  readonly #logger = Logger.make(({ logLevel, message, cause }) => {
    if (logLevel !== "Info") this.#problem ??= `logged: ${String(message)} ${Cause.pretty(cause)}`
  })

  constructor(disk: SimulatedDisk) {
    this.#disk = disk
  }

  async start(): Promise<Layers> {
    const started = start(this.#disk.service, { directBytesMin: PLACED_BYTES_MIN, chunkBytes: 32 * 1024 })
    const world = await this.run(
      "the start",
      Effect.acquireRelease(started, ({ close }) => close)
    )
    const built = Layer.build(LogCleaner.layer({ compress, settings: () => CLEANER })).pipe(
      Effect.provideService(PartitionStores, world.stores),
      Effect.provideService(Flusher, world.flusher)
    )
    return { ...world, cleaner: Context.get(await this.run("the cleaner", built), LogCleaner.LogCleaner) }
  }

  stop(): Promise<void> {
    return this.run("the stop", Scope.close(this.#scope, Exit.void))
  }

  /** Stops the fibers after a crash, because they would retain all memory of this run. */
  abandon(): void {
    this.#begin(Scope.close(this.#scope, Exit.void))
  }

  /** Runs an effect in the background, at most until the stop. */
  fork(effect: Effect.Effect<unknown, unknown>): void {
    const watched = Effect.onError(effect, (cause) =>
      Cause.hasInterruptsOnly(cause) ? Effect.void : Effect.logError(cause)
    )
    this.#begin(Effect.forkScoped(watched, { startImmediately: true }))
  }

  async run<A>(what: string, effect: Effect.Effect<A, unknown, Scope.Scope>): Promise<A> {
    const fiber = this.#begin(effect)
    await this.until(what, () => fiber.pollUnsafe() !== undefined)
    const exit = fiber.pollUnsafe()!
    if (Exit.isFailure(exit)) throw new Error(`${what} failed: ${Cause.pretty(exit.cause)}`)
    return exit.value
  }

  /** Waits until `holds` returns true. Throws if the process has crashed. */
  async until(what: string, holds: () => boolean): Promise<void> {
    for (let turn = 0; turn < TURNS_MAX; turn++) {
      const isDone = this.#disk.alive && holds()
      if (!this.#disk.alive) throw new Error("the process has crashed")
      if (this.#problem !== undefined) throw new Error(this.#problem)
      if (isDone) return
      await nextTurn()
    }
    throw new Error(`${what} never ends`)
  }

  #begin<A>(effect: Effect.Effect<A, unknown, Scope.Scope>) {
    return effect.pipe(
      Scope.provide(this.#scope),
      Effect.provideService(Clock.Clock, STANDING),
      Effect.provideService(Logger.CurrentLoggers, new Set([this.#logger])),
      Effect.runFork
    )
  }
}
