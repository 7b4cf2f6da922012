/**
 * The stage times of a request whose handler runs in its own fiber. The metadata log or the coordinator that the
 * handler calls records these times, and they are read when the response is ready.
 */
import { Context } from "effect"
import { monotonicMicros } from "../io/EventLoopTick.ts"
import { Dependency } from "./Recorder.ts"

export class Stages {
  calledMicros = 0
  returnedMicros = 0
  dependency: Dependency = Dependency.none

  /** Records the start of a call. A request is timed from its first call to its last response. */
  called(of: Dependency): void {
    if (this.calledMicros !== 0) return
    this.calledMicros = monotonicMicros()
    this.dependency = of
  }

  returned(): void {
    this.returnedMicros = monotonicMicros()
  }
}

/** Calls outside any request write to a default instance that nothing reads. */
export const RequestStages: Context.Reference<Stages> = Context.Reference("chronik/RequestStages", {
  defaultValue: () => new Stages()
})
