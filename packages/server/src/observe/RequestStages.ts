/**
 * The stage times of a request whose handler runs in its own fiber. The metadata log or the coordinator that the
 * handler calls records these times, and they are read when the response is ready.
 */
import { Context } from "effect"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import { Dependency } from "./Recorder.ts"
import { type Handling, IN_HANDLER, type PastWait, type Wait } from "./Waits.ts"

/** The actor that a request is waiting in. */
export interface Holder {
  readonly name: string
  /** Describes what the request is waiting for, as a noun phrase or a short sentence without a period. */
  waitsFor(): string | undefined
}

/** The stage in which a request waits for the component that it called. */
export const DEPENDENCY_WAITS: Readonly<Record<number, Wait>> = {
  [Dependency.metadata]: { stage: "commit", by: "metadata log", text: "Metadata commit" },
  [Dependency.coordinator]: { stage: "coordinate", by: "coordinator", text: "Waiting for the coordinator and its log" }
}

export class Stages implements Handling {
  readonly isLongPoll = false
  calledMicros = 0
  returnedMicros = 0
  dependency: Dependency = Dependency.none
  /** Set while a call is in progress. */
  holder: Holder | undefined
  /** What the request waited for, if the actor knows when it responds. The finished trace shows it. */
  waitedFor: string | undefined
  #lastHolder: Holder | undefined

  /** Records the start of a call. A request is timed from its first call to its last response. */
  called(of: Dependency, holder?: Holder): void {
    this.holder = holder
    this.#lastHolder = holder
    if (this.calledMicros !== 0) return
    this.calledMicros = monotonicMicros()
    this.dependency = of
  }

  returned(): void {
    this.holder = undefined
    this.returnedMicros = monotonicMicros()
  }

  get pastWaits(): ReadonlyArray<PastWait> | undefined {
    const wait = DEPENDENCY_WAITS[this.dependency]
    if (wait === undefined) return undefined
    const text = this.waitedFor?.replace(/^./, (first) => first.toUpperCase()) ?? wait.text
    return [{ stage: wait.stage, by: this.#lastHolder?.name ?? wait.by, text, toMicros: this.returnedMicros }]
  }

  awaitedPartition(): undefined {
    return undefined
  }

  currentWait(): Wait {
    const { holder } = this
    const wait = DEPENDENCY_WAITS[this.dependency]
    if (wait === undefined || (holder === undefined && this.returnedMicros !== 0)) return IN_HANDLER
    return { stage: wait.stage, by: holder?.name ?? wait.by, text: holder?.waitsFor() ?? wait.text }
  }
}

/** Calls outside any request write to a default instance that nothing reads. */
export const RequestStages: Context.Reference<Stages> = Context.Reference("chronik/RequestStages", {
  defaultValue: () => new Stages()
})
