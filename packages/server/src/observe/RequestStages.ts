/**
 * The stage times of a request with a forked handler. The components that the handler calls write them, and they are
 * read when the response is ready.
 */
import { Context } from "effect"
import { monotonicMicros } from "../io/Turn.ts"
import { AskedOf } from "./Recorder.ts"

export class Stages {
  askedMicros = 0
  toldMicros = 0
  askedOf: AskedOf = AskedOf.nobody

  /** Records the start of a call. A request is timed from its first call to its last response. */
  asked(of: AskedOf): void {
    if (this.askedMicros !== 0) return
    this.askedMicros = monotonicMicros()
    this.askedOf = of
  }

  told(): void {
    this.toldMicros = monotonicMicros()
  }
}

/** Calls outside any request write to a default instance that nothing reads. */
export const RequestStages: Context.Reference<Stages> = Context.Reference("chronik/RequestStages", {
  defaultValue: () => new Stages()
})
