/** The evidence that a node has about its wall clock: the time of its last run, and the clocks of the other nodes. */
import { ClockJumps, type Jump } from "@chronik-effect/core/log/ClockJumps.ts"
import { Clock, Context, Effect, Layer } from "effect"

/** What the data directory knows about the clock. Undefined if the node has no directory on disk. */
export class ClockHistory extends Context.Service<
  ClockHistory,
  | {
      /** When the node last wrote to the directory, and the jumps until then. */
      readonly lastRunMs: number
      readonly jumps: ReadonlyArray<Jump>
      /** Stores any new jump. Returns whether a restart would know all jumps. */
      readonly save: () => boolean
    }
  | undefined
>()("chronik/ClockHistory") {
  static readonly layerOff: Layer.Layer<ClockHistory> = Layer.succeed(ClockHistory, undefined)
}

/** By node id, a peer's wall clock minus this node's monotonic clock, as of the peer's latest connection. */
export class PeerClocks extends Context.Service<PeerClocks, Map<number, number>>()("chronik/PeerClocks") {
  static readonly layer: Layer.Layer<PeerClocks> = Layer.sync(PeerClocks, () => new Map())
}

export const monotonicMsOf = (clock: Clock.Clock): number => Number(clock.monotonicTimeNanosUnsafe() / 1_000_000n)

/**
 * Makes a function that returns the clock's jumps from the last run until now. `reads` says when the caller reads the
 * wall clock. If it does so only at startup, no later jump or correction affects it.
 */
export const watchClockJumps = Effect.fnUntraced(function* (reads: "always" | "atStartup") {
  const clock = yield* Clock.Clock
  const peers = yield* PeerClocks
  const [startMs, startMonotonicMs] = [clock.currentTimeMillisUnsafe(), monotonicMsOf(clock)]
  const history = yield* ClockHistory
  const jumps = new ClockJumps(history?.lastRunMs ?? startMs, startMonotonicMs, history?.jumps)
  return (): ClockJumps => {
    const monotonicMs = monotonicMsOf(clock)
    const wallMs = reads === "always" ? clock.currentTimeMillisUnsafe() : startMs + monotonicMs - startMonotonicMs
    jumps.observe(wallMs, monotonicMs, peers.size > 0 ? monotonicMs + Math.max(...peers.values()) : undefined)
    history?.save()
    return jumps
  }
})
