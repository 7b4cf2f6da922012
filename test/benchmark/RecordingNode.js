/** Runs the command line. SIGUSR2 turns its flight recorder and its metrics off and on. */
import { MeasureSet } from "../../packages/server/src/observe/Measures.ts"
import { Recorder } from "../../packages/server/src/observe/Recorder.ts"

const found = new Set()

/** Captures the node's instance at the first call of the method `name`, and then restores the method. */
const find = (prototype, name) => {
  const original = prototype[name]
  prototype[name] = function (...values) {
    found.add(this)
    prototype[name] = original
    return original.apply(this, values)
  }
}
find(Recorder.prototype, "committed")
find(MeasureSet.prototype, "committed")

process.on("SIGUSR2", () => {
  for (const one of found) one.enabled = !one.enabled
})

await import("../../packages/cli/src/Main.ts")
