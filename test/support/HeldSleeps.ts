/** Keeps a timeout in the product from making a test depend on the speed of the host. */
import { Clock, Duration, Effect, Latch } from "effect"
import { vi } from "vitest"

/** Until the result is disposed, the sleeps and timeouts of Effect's default clock that `isHeld` selects do not end. */
export function holdSleeps(isHeld: (ms: number) => boolean): Disposable & { readonly count: number } {
  const clock = Effect.runSync(Effect.service(Clock.Clock))
  const sleep = clock.sleep.bind(clock)
  const released = Latch.makeUnsafe()
  const spy = vi.spyOn(clock, "sleep").mockImplementation((duration) => {
    if (!isHeld(Duration.toMillis(duration))) return sleep(duration)
    held.count++
    return Effect.andThen(sleep(duration), released.await)
  })
  const held = {
    count: 0,
    [Symbol.dispose]: (): void => {
      spy.mockRestore()
      released.openUnsafe()
    }
  }
  return held
}
