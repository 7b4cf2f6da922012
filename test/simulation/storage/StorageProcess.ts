/**
 * One process run of the storage layers on a simulated disk and a simulated event loop. A defect is a failure, and so
 * is a wait that never ends, or a logged warning that no fault explains.
 */

import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { compress, decompress } from "@chronik-effect/platform/compression/Compression.ts"
import { Disk } from "@chronik-effect/server/io/disk/Disk.ts"
import * as LogCleaner from "@chronik-effect/server/storage/cleaning/LogCleaner.ts"
import * as Scrub from "@chronik-effect/server/storage/cleaning/Scrub.ts"
import * as Flusher from "@chronik-effect/server/storage/flush/Flusher.ts"
import * as PartitionStores from "@chronik-effect/server/storage/log/PartitionStores.ts"
import { expectedWalEnd } from "@chronik-effect/server/storage/manifest/Checkpoint.ts"
import { obsoleteDamageCheck } from "@chronik-effect/server/storage/manifest/ObsoleteDamage.ts"
import { SegmentFileBuffers } from "@chronik-effect/server/storage/segment/SegmentFileBuffers.ts"
import { Wal, type WalFailed } from "@chronik-effect/server/storage/wal/Wal.ts"
import * as WalLayer from "@chronik-effect/server/storage/wal/WalLayer.ts"
import { Cause, Clock, Context, Effect, Exit, Layer, Logger, Random, References, Scheduler, Scope } from "effect"
import { type Ambient, makeAmbient } from "../../../packages/server/test/Ambient.ts"
import { observedProposer } from "../../../packages/server/test/storage/wal/ObservedProposer.ts"
import type { SimulatedDisk } from "../../durability/SimulatedDisk.ts"
import { EventLoop } from "./EventLoop.ts"
import { NOW_MILLIS } from "./LogModel.ts"

export const DATA = "/data"
export const DIRECT_BYTES_MIN = 10_000
const TURNS_MAX = 50_000
/** Longer than any delay after which storage retries. */
const PATIENCE_MS = 20_000

const CLEANER = {
  enabled: false,
  backoffMs: 1e9,
  dedupeBufferBytes: 1e4,
  ioBytesPerSecondMax: Number.POSITIVE_INFINITY
}
export const SCRUB_INTERVAL_MS = 25_000

export interface Layers {
  readonly wal: Wal["Service"]
  readonly stores: PartitionStores.PartitionStores["Service"]
  readonly flusher: Flusher.Flusher["Service"]
  readonly cleaner: LogCleaner.LogCleaner["Service"]
}

/** What a process needs to know about its history. */
export interface Surroundings {
  readonly nowMillis: number
  readonly hasPeers: boolean
  readonly scrubs: boolean
  readonly inlineSnapshotBytesMax: number
  /** Whether a fault has been injected that explains a warning or an expected error. */
  readonly expectsErrors: () => boolean
  /** Whether a warning about a stray or an unknown name is explained. */
  readonly expectsStray: (line: string) => boolean
  /** Receives each message below the level of a warning. */
  readonly informed?: (line: string) => void
  /** Receives each warning that a fault explains. */
  readonly warned: (line: string) => void
}

export const CALM: Surroundings = {
  nowMillis: NOW_MILLIS,
  hasPeers: false,
  scrubs: false,
  inlineSnapshotBytesMax: 4096,
  expectsErrors: () => false,
  expectsStray: () => false,
  warned: () => {}
}

/** Thrown by a wait once the process has ended. */
export const CRASHED = new Error("the process has crashed")

/** A logged defect looks like this. An expected error is a `DiskError`, a `StorageError` or a `WalFailed`. */
const DEFECT = /(?:Assertion|Type|Range|Reference)\w*(?:Error|Failed)|Assertion failed/

const STRAY = /has no record of|ignores these entries/

export class StorageProcess {
  readonly loop = new EventLoop()
  /** Called when the WAL fails, after which a node exits. */
  onWalFailure: (error: WalFailed) => void = (error) => this.fail(error.message)
  readonly #disk: SimulatedDisk
  readonly #around: Surroundings
  readonly #scope = Scope.makeUnsafe()
  readonly #services: Context.Context<Scope.Scope | Disk | Ambient>
  #problem: string | undefined

  constructor(disk: SimulatedDisk, around: Surroundings = CALM, seed = 1) {
    this.#disk = disk
    this.#around = around
    disk.later = (_, done) => this.loop.after(0, done)
    disk.nowMicros = () => this.loop.nowMicros + 20 * disk.operations
    const random = new Prng(seed)
    const logger = Logger.make(({ logLevel, message, cause }) => {
      if (!disk.alive) return
      if (logLevel === "Info") return around.informed?.(String(message))
      const line = `logged: ${String(message)} ${Cause.pretty(cause)}`
      const isExpected = STRAY.test(line) ? around.expectsStray(line) : around.expectsErrors()
      if (isExpected && !Cause.hasDies(cause) && !DEFECT.test(line)) around.warned(line.split("\n")[0]!)
      else this.fail(line)
    })
    this.#services = Context.add(makeAmbient(), Scope.Scope, this.#scope).pipe(
      Context.add(Disk, disk.service),
      Context.add(Clock.Clock, clockOf(this.loop, around)),
      Context.add(Scheduler.Scheduler, this.loop.scheduler),
      Context.add(Random.Random, { nextIntUnsafe: () => random.uint32(), nextDoubleUnsafe: () => random.fraction() }),
      Context.add(Logger.CurrentLoggers, new Set([logger])),
      Context.add(References.TracerEnabled, false)
    )
  }

  /** Starts the layers as a node does. The flusher waits for `flusher.start()`. */
  get starting(): Effect.Effect<Layers, unknown, Scope.Scope | Disk | Ambient> {
    return buildLayers(this.#around, (error) => this.#disk.alive && this.onWalFailure(error))
  }

  start(): Layers {
    return this.run("the start", this.starting)
  }

  stop(): void {
    this.run("the stop", Scope.close(this.#scope, Exit.void))
  }

  /** Makes the current wait throw. */
  fail(problem: string): void {
    this.#problem ??= problem
  }

  /** Runs an effect in the background, at most until the stop. */
  fork(effect: Effect.Effect<unknown, unknown>): void {
    const watched = Effect.onError(effect, (cause) =>
      Cause.hasInterruptsOnly(cause) ? Effect.void : Effect.logError(cause)
    )
    this.loop.inside(() => Effect.runForkWith(this.#services)(Effect.forkScoped(watched, { startImmediately: true })))
  }

  run<A>(what: string, effect: Effect.Effect<A, unknown, Scope.Scope | Disk | Ambient>): A {
    const fiber = this.loop.inside(() => Effect.runForkWith(this.#services)(effect))
    this.until(what, () => fiber.pollUnsafe() !== undefined)
    const exit = fiber.pollUnsafe()!
    if (Exit.isFailure(exit)) throw new Error(`${what} failed: ${Cause.pretty(exit.cause)}`)
    return exit.value
  }

  /** Called when a wait has lasted suspiciously long. Returns whether it has removed a reason to wait. */
  onStuck: () => boolean = () => false

  /** Waits until `holds` returns true. */
  until(what: string, holds: () => boolean): void {
    if (this.within(PATIENCE_MS / 8, holds)) return
    this.onStuck()
    if (!this.within(PATIENCE_MS, holds)) throw new Error(`${what} never ends`)
  }

  /** Runs until `holds` returns true, for at most `ms`, and returns whether it did. Throws if the process has ended. */
  within(ms: number, holds: () => boolean = () => false): boolean {
    const endMicros = this.loop.nowMicros + ms * 1000
    for (let turn = 0; turn < TURNS_MAX; turn++) {
      const isDone = this.#disk.alive && holds()
      if (this.#problem !== undefined) throw new Error(this.#problem)
      if (!this.#disk.alive) throw CRASHED
      if (isDone || this.loop.nowMicros >= endMicros) return isDone
      this.loop.inside(() => this.loop.turn(endMicros))
    }
    throw new Error("the process is busy forever")
  }

  /** Runs this many turns of the event loop. */
  turns(count: number): void {
    this.within(count / 10)
  }
}

const clockOf = (loop: EventLoop, around: Surroundings): Clock.Clock => {
  const wallNanos = () => BigInt(around.nowMillis) * 1_000_000n
  const monotonicNanos = () => BigInt(Math.round(loop.nowMicros * 1000))
  return {
    currentTimeMillisUnsafe: () => around.nowMillis,
    currentTimeMillis: Effect.sync(() => around.nowMillis),
    currentTimeNanosUnsafe: wallNanos,
    currentTimeNanos: Effect.sync(wallNanos),
    monotonicTimeNanosUnsafe: monotonicNanos,
    monotonicTimeNanos: Effect.sync(monotonicNanos),
    sleep: loop.sleep
  }
}

/** The processes share one pool of buffers unless a crash has left some leased. New buffers would cost most of a start. */
let buffers = new SegmentFileBuffers()

const buildLayers = Effect.fnUntraced(function* (around: Surroundings, failed: (error: WalFailed) => void) {
  const { hasPeers, scrubs, inlineSnapshotBytesMax } = around
  let flusher: Layers["flusher"] | undefined
  const events = yield* Layer.build(observedProposer({ failed, sealed: (sequence) => flusher?.sealed(sequence) }))
  const wal = yield* WalLayer.make({
    directory: `${DATA}/wal`,
    durability: "durable",
    chunkBytes: 32 * 1024,
    segmentChunks: 4,
    blockBytesMax: 32 * 1024,
    metadataReserveBytes: 8 * 1024,
    expectedEnd: yield* expectedWalEnd(DATA),
    isObsolete: yield* obsoleteDamageCheck(DATA)
  }).pipe(Effect.provideContext(events))
  const options = { dataDir: DATA, decompress, hasPeers, directBytesMin: DIRECT_BYTES_MIN, inlineSnapshotBytesMax }
  const scrub = { bytesPerSecond: 1e9, intervalMs: SCRUB_INTERVAL_MS }
  const layers = LogCleaner.layer({ compress, settings: () => CLEANER }).pipe(
    scrubs
      ? Layer.merge(
          Scrub.layer(
            () => scrub,
            () => () => {}
          )
        )
      : (layer) => layer,
    Layer.provideMerge(Flusher.layer),
    Layer.provideMerge(PartitionStores.layer(options))
  )
  const built = yield* Effect.provideService(Layer.build(layers), Wal, wal)
  flusher = Context.get(built, Flusher.Flusher)
  const stores = Context.get(built, PartitionStores.PartitionStores)
  if (buffers.leasedBytes > 0) buffers = new SegmentFileBuffers()
  Object.assign(stores.context, { buffers })
  return { wal, stores, flusher, cleaner: Context.get(built, LogCleaner.LogCleaner) }
})
