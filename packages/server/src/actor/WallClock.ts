/**
 * The node's one judgment of its wall clock: the time to store, and the time that is in doubt. It feeds
 * `core/log/ClockJumps`, and keeps the result across restarts.
 */
import {
  type ClockHistory,
  ClockJumps,
  type Doubt,
  type Jump,
  type ToldTime
} from "@chronik-effect/core/log/ClockJumps.ts"
import type { Moment } from "@chronik-effect/core/model/Moment.ts"
import { monotonicMsOf } from "@chronik-effect/platform/runtime/MonotonicTime.ts"
import { Clock, Context, Effect, Layer } from "effect"

/** Where a node keeps its jumps. */
export interface ClockStore extends ClockHistory {
  /** Returns whether a restart would find exactly these jumps. */
  readonly save: (jumps: ReadonlyArray<Jump>) => boolean
}

export class WallClock extends Context.Service<
  WallClock,
  {
    /** Returns what is in doubt now. Use it only with a time that was read in the same tick. */
    readonly doubt: () => Doubt
    /** Returns the time to write into a replicated log. */
    readonly stampMs: () => number
    /** Reads all clocks at once, for a state machine that has both deadlines and stored times. */
    readonly now: () => Moment
    /** Returns the time to tell the peers. */
    readonly told: () => ToldTime
    /** Takes the time that a peer has told. Undefined forgets the peer. */
    readonly hear: (node: number, told: ToldTime | undefined) => void
    /** Ends the doubt if the peers confirm the clock. */
    readonly settle: () => void
    /** Ends the doubt on the operator's word. */
    readonly accept: () => void
    /** Returns whether a restart would know what this run knows. */
    readonly isStored: () => boolean
  }
>()("chronik/WallClock") {
  /** For a node without a directory on disk. */
  static readonly layerMemory: Layer.Layer<WallClock> = Layer.effect(
    WallClock,
    Clock.clockWith((clock) => Effect.sync(() => makeWallClock(clock)))
  )
}

export const makeWallClock = (clock: Clock.Clock, store?: ClockStore): WallClock["Service"] => {
  const startMs = clock.currentTimeMillisUnsafe()
  const jumps = new ClockJumps(store ?? { lastRunMs: startMs, jumps: [] }, startMs, monotonicMsOf(clock))
  // A damaged record stays, so that the next start is as careful as this one.
  const save = (): boolean => store !== undefined && (jumps.all === undefined || store.save(jumps.all))
  const observed = (wallMs = clock.currentTimeMillisUnsafe(), monotonicMs = monotonicMsOf(clock)): ClockJumps => {
    jumps.observe(wallMs, monotonicMs)
    save()
    return jumps
  }
  return {
    doubt: () => observed().doubt,
    stampMs: () => jumps.stampAt(clock.currentTimeMillisUnsafe(), monotonicMsOf(clock)),
    now: () => {
      const nowMs = clock.currentTimeMillisUnsafe()
      const timerMs = monotonicMsOf(clock)
      const { doubtedMs } = observed(nowMs, timerMs).doubt
      return { timerMs, stampMs: jumps.stampAt(nowMs, timerMs), expiry: { nowMs, doubtedMs } }
    },
    told: () => observed().told,
    hear: (node, told) => observed().hear(node, told),
    settle: () => {
      observed().settle()
      save()
    },
    accept: () => {
      observed().accept()
      save()
    },
    isStored: () => {
      observed()
      return save()
    }
  }
}
