/**
 * The runtime provides what the data path needs from its process without going through Effect: a monotonic clock,
 * event-loop scheduling, randomness, and whether threads are available. Effect programs use Effect's own services for
 * timers, wall-clock time and randomness.
 *
 * All nodes in a process share one runtime. A simulation installs its own before it starts a node, and then controls
 * everything that runs. Code outside `io` must not call Node's or the browser's functions for any of this; `test/tidy`
 * checks that.
 */

import { randomBytes } from "node:crypto"
import { closeSync, openSync, readSync } from "node:fs"
import { SliceQueue } from "@chronik-effect/core/base/SliceQueue.ts"

export interface Runtime {
  /** Returns the monotonic time in whole microseconds. */
  readonly micros: () => number
  /** Runs `callback` as soon as the current callback returns, before any other event. */
  readonly afterCallback: (callback: () => void) => void
  /** Runs `callback` after the event loop has next polled its sockets. */
  readonly afterNextPoll: (callback: () => void) => void
  /** Runs `callback` after about `ms`, whatever Effect's clock says. Returns a function that cancels it. */
  readonly afterMillis: (ms: number, callback: () => void) => () => void
  /** Returns the queue that `Slices` uses. */
  readonly slices: () => SliceQueue
  /** Returns cryptographically secure random bytes. */
  readonly randomBytes: (length: number) => Uint8Array
  readonly hasThreads: boolean
}

/**
 * Reads random bytes from /dev/urandom if possible. Loading Node's crypto module adds 12 ms to startup, and many nodes
 * do not need it otherwise.
 */
const kernelRandomBytes = (length: number): Uint8Array => {
  // On Windows, the path would name an ordinary file that any user can create.
  if (process.platform === "win32") return Uint8Array.from(randomBytes(length))
  const bytes = new Uint8Array(length)
  let file: number | undefined
  try {
    file = openSync("/dev/urandom", "r")
    return readSync(file, bytes) === length ? bytes : Uint8Array.from(randomBytes(length))
  } catch {
    // Some containers have no /dev/urandom.
    return Uint8Array.from(randomBytes(length))
  } finally {
    if (file !== undefined) closeSync(file)
  }
}

const micros = (): number => Math.trunc(performance.now() * 1000)
const afterNextPoll = (callback: () => void): void => void setImmediate(callback)
const slices = new SliceQueue(micros, afterNextPoll)

/** The current runtime. It can be replaced, so read this binding at each use. */
export let runtime: Runtime = {
  micros,
  afterCallback: (callback) => process.nextTick(callback),
  afterNextPoll,
  afterMillis: (ms, callback) => {
    const timer = setTimeout(callback, ms)
    return () => clearTimeout(timer)
  },
  slices: () => slices,
  randomBytes: kernelRandomBytes,
  hasThreads: true
}

/** Installs a runtime and returns the previous one. */
export const installRuntime = (other: Runtime): Runtime => {
  const before = runtime
  runtime = other
  return before
}
