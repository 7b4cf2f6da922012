/** The asynchronous contexts in which a worker calls the application. */
import { AsyncLocalStorage } from "node:async_hooks"

export type InContext = <A>(call: () => A) => A

export const currentContext = (): InContext => AsyncLocalStorage.snapshot()

const endOfWait: AsyncLocalStorage<() => void> = new AsyncLocalStorage()

/** Calls a hook, and calls `end` when it has ended or has called `releaseRunningHook`. */
export const awaitHook = (hook: () => unknown, end: () => void): Promise<unknown> =>
  endOfWait.run(end, async () => hook()).finally(end)

/** A hook that stops its worker would otherwise wait for itself. */
export const releaseRunningHook = (): void => endOfWait.getStore()?.()
