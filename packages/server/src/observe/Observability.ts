/** The services in which a node records what it does. Each node has its own, even if nodes share a process. */
import { Context } from "effect"
import { EventLog, Events } from "./EventLog.ts"
import { FiberRegistry, Fibers } from "./Fibers.ts"
import { MeasureSet, Measures } from "./Measures.ts"
import { NodeHealth, ProblemList } from "./NodeHealth.ts"
import { FlightRecorder, Recorder } from "./Recorder.ts"

export type Observability = Events | Fibers | FlightRecorder | Measures | NodeHealth

export const makeObservability = (): Context.Context<Observability> => {
  const fibers = new FiberRegistry()
  const health = new ProblemList()
  health.derive(() => fibers.conditions())
  return Context.make(Events, new EventLog()).pipe(
    Context.add(Fibers, fibers),
    Context.add(FlightRecorder, new Recorder()),
    Context.add(Measures, new MeasureSet()),
    Context.add(NodeHealth, health)
  )
}
