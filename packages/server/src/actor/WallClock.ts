/** The node's one judgment of its wall clock. It feeds `core/log/ClockJumps`, and keeps the result across restarts. */
import {
  type ClockHistory,
  ClockJumps,
  type Doubt,
  JUMP_MS_MIN,
  type Jump,
  type ToldTime
} from "@chronik-effect/core/log/ClockJumps.ts"
import type { DoubtedMs } from "@chronik-effect/core/model/Expiry.ts"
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
    /** Returns the doubt for a clock that is read now, and then advances monotonically, as a coordinator's does. */
    readonly doubtFromNow: () => DoubtedMs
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

export const monotonicMsOf = (clock: Clock.Clock): number => Number(clock.monotonicTimeNanosUnsafe() / 1_000_000n)

export const makeWallClock = (clock: Clock.Clock, store?: ClockStore): WallClock["Service"] => {
  const startMs = clock.currentTimeMillisUnsafe()
  const jumps = new ClockJumps(store ?? { lastRunMs: startMs, jumps: [] }, startMs, monotonicMsOf(clock))
  // A damaged record stays, so that the next start is as careful as this one.
  const save = (): boolean => store !== undefined && (jumps.all === undefined || store.save(jumps.all))
  const observed = (): ClockJumps => {
    jumps.observe(clock.currentTimeMillisUnsafe(), monotonicMsOf(clock))
    save()
    return jumps
  }
  const offsetMs = (): number => clock.currentTimeMillisUnsafe() - monotonicMsOf(clock)
  return {
    doubt: () => observed().doubt,
    doubtFromNow: () => {
      const startOffsetMs = offsetMs()
      return (sinceMs) => {
        // The wall clock may have jumped since, or may have been corrected. The smaller of the two ages counts.
        const leadMs = startOffsetMs - offsetMs()
        return Math.max(0, observed().doubt.doubtedMs(sinceMs) + (Math.abs(leadMs) < JUMP_MS_MIN ? 0 : leadMs))
      }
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
