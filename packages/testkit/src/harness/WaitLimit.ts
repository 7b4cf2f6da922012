/**
 * The limit of every wait that has no timeout of its own, such as a start, a stop or a call to a remote broker. It only
 * catches a hang, and says what the kit was waiting for.
 *
 * The limit is counted in ticks of a timer. A blocked event loop, as at a breakpoint, therefore costs one tick at most.
 */
import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"

export class WaitTimeoutError extends Error {
  override get name(): string {
    return "WaitTimeoutError"
  }
}

export const LIMIT_MS = 60_000
export const LIMIT_TICKS = 60

export interface Limit {
  /** Completes the sentence "Timed out waiting for …". */
  readonly what: string
  /** Names the likely cause. */
  readonly advice?: string
  readonly limitMs?: number
  /** It is called on each tick. If it returns true, the wait has a known reason to go on, and its time starts again. */
  readonly isExplained?: () => boolean
  /** Cancels the work. */
  readonly onTimeout?: () => void
}

const MOCKS = "Does the test replace a part of Node, such as node:net, node:fs or process.nextTick?"

/** Returns the result of `work`, or rejects with a `WaitTimeoutError` at the limit. */
export function limited<A>(work: Promise<A>, limit: Limit): Promise<A> {
  const { what, advice = MOCKS, limitMs = LIMIT_MS, isExplained, onTimeout } = limit
  return new Promise((resolve, reject) => {
    let ticks = 0
    const tick = (): void => {
      ticks = isExplained?.() === true ? 0 : ticks + 1
      if (ticks < LIMIT_TICKS) {
        cancel = runtime.afterMillis(limitMs / LIMIT_TICKS, tick)
        return
      }
      reject(new WaitTimeoutError(`Timed out after ${limitMs} ms waiting for ${what}. ${advice}`))
      onTimeout?.()
    }
    let cancel = runtime.afterMillis(limitMs / LIMIT_TICKS, tick)
    work.finally(() => cancel()).then(resolve, reject)
  })
}
