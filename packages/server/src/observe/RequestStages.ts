/**
 * The stage times of a request whose handler runs in its own fiber. The metadata log or the coordinator that the
 * handler calls records these times, and they are read when the response is ready.
 */
import { Context } from "effect"
import { monotonicMicros } from "../io/EventLoopTick.ts"
import { Dependency } from "./Recorder.ts"

/** The actor that a request is waiting in. */
export interface Holder {
  readonly name: string
  /** Describes what the request is waiting for, as a noun phrase or a short sentence without a period. */
  waitsFor(): string | undefined
}

export class Stages {
  calledMicros = 0
  returnedMicros = 0
  dependency: Dependency = Dependency.none
  /** Set while a call is in progress. */
  holder: Holder | undefined
  /** What the request waited for, if the actor knows when it responds. The finished trace shows it. */
  waitedFor: string | undefined

  /** Records the start of a call. A request is timed from its first call to its last response. */
  called(of: Dependency, holder?: Holder): void {
    this.holder = holder
    if (this.calledMicros !== 0) return
    this.calledMicros = monotonicMicros()
    this.dependency = of
  }

  returned(): void {
    this.holder = undefined
    this.returnedMicros = monotonicMicros()
  }
}

/** Calls outside any request write to a default instance that nothing reads. */
export const RequestStages: Context.Reference<Stages> = Context.Reference("chronik/RequestStages", {
  defaultValue: () => new Stages()
})
