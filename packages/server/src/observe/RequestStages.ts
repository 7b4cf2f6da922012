/**
 * The stage times of a request whose handler runs in its own fiber. The metadata log or the coordinator that the
 * handler calls records these times, and they are read when the response is ready.
 */
import type { Caller } from "@chronik-effect/core/memory/RecentAdders.ts"
import { Context, Effect } from "effect"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import { beginChange, type MetadataChange } from "./MetadataHistory.ts"
import { Dependency } from "./Recorder.ts"
import { type Handling, IN_HANDLER, METADATA_COMMIT, type PastWait, type Wait } from "./Waits.ts"

/** The actor that a request is waiting in. */
export interface Holder {
  readonly name: string
  /** Describes what the request is waiting for, as a noun phrase or a short sentence without a period. */
  waitsFor(): string | undefined
}

/** The stage in which a request waits for the component that it called. */
export const DEPENDENCY_WAITS: Readonly<Record<number, Wait>> = {
  [Dependency.metadata]: METADATA_COMMIT,
  [Dependency.coordinator]: { stage: "coordinate", by: "coordinator", text: "Waiting for the coordinator and its log" }
}

type TimedWait = Wait & { readonly fromMicros: number; readonly toMicros: number }

const longer = <A extends Pick<TimedWait, "fromMicros" | "toMicros">>(known: A | undefined, next: A): A =>
  known !== undefined && known.toMicros - known.fromMicros > next.toMicros - next.fromMicros ? known : next

export class Stages implements Handling {
  readonly isLongPoll = false
  /** Who has sent the request. */
  caller: Caller | undefined
  calledMicros = 0
  returnedMicros = 0
  dependency: Dependency = Dependency.none
  /** Set while a call is in progress. */
  holder: Holder | undefined
  /** What the request waited for, if the actor knows when it responds. The finished trace shows it. */
  waitedFor: string | undefined
  /** How long a rebalance made the request wait for the other members of its group. */
  intendedMicros = 0
  #lastHolder: Holder | undefined
  /** A request can make any number of changes and waits. It keeps the longest change, and the longest wait per stage. */
  #change: MetadataChange | undefined
  #waits: Map<string, TimedWait> | undefined
  #during: { readonly wait: Wait; readonly holder: Holder } | undefined

  /** Records the start of a call. A request is timed from its first call to its last response. */
  called(of: Dependency, holder?: Holder, nowMicros = monotonicMicros()): void {
    this.holder = holder
    this.#lastHolder = holder
    if (this.calledMicros !== 0) return
    this.calledMicros = nowMicros
    this.dependency = of
  }

  returned(): void {
    this.holder = undefined
    this.returnedMicros = monotonicMicros()
  }

  /** Records the end of a call that has waited for a metadata change. */
  changed(change: MetadataChange): void {
    this.returned()
    change.toMicros = this.returnedMicros
    this.#change = longer(this.#change, change)
  }

  /** Runs a wait that has a stage of its own. `describe` may give a more exact text once the result is known. */
  during<A>(wait: Wait, effect: Effect.Effect<A>, holder: Holder, describe?: (result: A) => string): Effect.Effect<A> {
    const fromMicros = monotonicMicros()
    this.#during = { wait, holder }
    return Effect.onExit(effect, (exit) => {
      const text = (exit._tag === "Success" ? describe?.(exit.value) : undefined) ?? wait.text
      const ended = { ...wait, text, fromMicros, toMicros: monotonicMicros() }
      this.#waits ??= new Map()
      this.#waits.set(wait.stage, longer(this.#waits.get(wait.stage), ended))
      this.#during = undefined
      return Effect.void
    })
  }

  get pastWaits(): ReadonlyArray<PastWait> | undefined {
    const wait = DEPENDENCY_WAITS[this.dependency]
    const own = this.#waits && [...this.#waits.values()]
    if (wait === undefined) return own
    const text = this.waitedFor?.replace(/^./, (first) => first.toUpperCase()) ?? wait.text
    const by = this.#lastHolder?.name ?? wait.by
    const { returnedMicros: toMicros } = this
    // New partitions start from the moment of their change, and not only once the handler asks about them.
    const others = (own ?? []).map((one) =>
      one.stage === "start" && this.#change !== undefined
        ? { ...one, fromMicros: Math.min(one.fromMicros, toMicros) }
        : one
    )
    return [...others, { stage: wait.stage, by, text, toMicros, change: this.#change }]
  }

  awaitedPartition(): undefined {
    return undefined
  }

  currentWait(): Wait {
    const holder = this.#during?.holder ?? this.holder
    const hasReturned = holder === undefined && this.returnedMicros !== 0
    const wait = this.#during?.wait ?? (hasReturned ? undefined : DEPENDENCY_WAITS[this.dependency])
    if (wait === undefined) return IN_HANDLER
    return { stage: wait.stage, by: holder?.name ?? wait.by, text: holder?.waitsFor() ?? wait.text }
  }
}

/** Calls outside any request write to a default instance that nothing reads. */
export const RequestStages: Context.Reference<Stages> = Context.Reference("chronik/RequestStages", {
  defaultValue: () => new Stages()
})

/** Traces a wait for a change that the controller proposes by itself. `hasChanged` tells whether it has made one. */
export const awaitingController = <A>(
  wait: Effect.Effect<A>,
  hasChanged: (result: A) => boolean,
  holder?: Holder
): Effect.Effect<A> =>
  Effect.flatMap(RequestStages, (stages) => {
    const change = beginChange()
    stages.called(Dependency.metadata, holder, change.fromMicros)
    return Effect.onExit(wait, (exit) => {
      if (exit._tag === "Success" && hasChanged(exit.value)) change.entry = "last"
      stages.changed(change)
      return Effect.void
    })
  })
