/** Process health probes: timers that measure event-loop delay, and garbage collection events. */

/** Cancels a probe. */
export type Cancel = () => void

/** Calls back once after `ms`, or later if the event loop is delayed. Does not keep the process alive. */
export function after(ms: number, callback: () => void): Cancel {
  const timer = setTimeout(callback, ms).unref()
  return () => clearTimeout(timer)
}

/**
 * Calls back after the sockets that have data now have been read. It bypasses the replaceable `Runtime`, because
 * process monitoring is not part of a simulation.
 */
export function afterReading(callback: () => void): void {
  setImmediate(callback)
}

/** A performance entry of type `gc`. Times are in milliseconds. */
interface Collection {
  readonly startTime: number
  readonly duration: number
  readonly detail: { readonly kind: number }
}

/** The values of `detail.kind` in Node's entries, which are V8's flag bits. */
const KINDS: ReadonlyMap<number, CollectionKind> = new Map([
  [1, "minor"],
  [4, "major"],
  [8, "incremental"],
  [16, "weakcb"]
])

export type CollectionKind = "minor" | "major" | "incremental" | "weakcb"

/** Reports each garbage collection from now on, shortly after it ends. Times use the `monotonicMicros` clock. */
export function watchCollections(
  onCollection: (kind: CollectionKind, fromMicros: number, toMicros: number) => void
): Cancel {
  // Load the class from the module, because some test environments replace or omit the global `PerformanceObserver`.
  // Doing so here also avoids loading the module until it is needed.
  const { PerformanceObserver } = process.getBuiltinModule("node:perf_hooks")
  const observer = new PerformanceObserver((list) => {
    for (const { startTime, duration, detail } of list.getEntries() as unknown as ReadonlyArray<Collection>) {
      onCollection(KINDS.get(detail.kind) ?? "major", startTime * 1_000, (startTime + duration) * 1_000)
    }
  })
  observer.observe({ entryTypes: ["gc"] })
  return () => observer.disconnect()
}
