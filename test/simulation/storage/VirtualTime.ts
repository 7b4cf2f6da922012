/** Runs a test of the storage layers on a simulated event loop. */

import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import { Cause, Clock, Effect, Exit, Logger } from "effect"
import { vi } from "vitest"
import { type Ambient, withAmbient } from "../../../packages/server/test/Ambient.ts"
import { SimulatedDisk } from "../../durability/SimulatedDisk.ts"
import { EventLoop } from "./EventLoop.ts"

const END_MICROS = 60_000_000

export interface VirtualTime {
  readonly random: Prng
  readonly disk: SimulatedDisk
  /** Moves another disk to the loop. Each operation takes at most 0.4 ms. */
  readonly attach: (disk: SimulatedDisk) => SimulatedDisk
  /** The logged errors. A supervisor's restart would otherwise hide a defect. */
  readonly errors: ReadonlyArray<string>
  readonly nowMs: () => number
  /** Counts the short timers so far, which are the rests and the waits of commits. */
  readonly timers: () => number
}

export const inVirtualTime = (
  seed: number,
  test: (time: VirtualTime) => Effect.Effect<void, unknown, Ambient>
): void => {
  const [loop, random] = [new EventLoop(), new Prng(seed)]
  const attach = (disk: SimulatedDisk): SimulatedDisk => {
    disk.later = (_, done) => loop.after(random.below(4), done)
    disk.nowMicros = () => loop.nowMicros
    return disk
  }
  const clock: Clock.Clock = Object.create(Clock.Clock.defaultValue(), { sleep: { value: loop.sleep } })
  const errors: Array<string> = []
  const logger = Logger.make(({ logLevel, message }) => {
    if (logLevel === "Error") errors.push(String(message))
  })
  loop.inside(() => {
    const { mock } = vi.spyOn(runtime, "afterMillis")
    const time = { random, attach, errors, nowMs: () => loop.nowMicros / 1000, timers: () => mock.calls.length }
    const provided = test({ ...time, disk: attach(new SimulatedDisk(seed)) }).pipe(
      Effect.provideService(Clock.Clock, clock),
      withAmbient,
      Effect.provide(Logger.layer([logger]))
    )
    const fiber = Effect.runFork(provided, { scheduler: loop.scheduler })
    while (fiber.pollUnsafe() === undefined && loop.nowMicros < END_MICROS) loop.turn(END_MICROS)
    const exit = fiber.pollUnsafe() ?? Exit.die(new Error("The test did not end within a simulated minute."))
    if (Exit.isFailure(exit)) throw Cause.squash(exit.cause)
  })
}
