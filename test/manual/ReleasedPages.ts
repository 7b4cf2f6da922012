/** Adapts the guides of the previous release to the changes that break no program, such as a message's wording. */
import type { Step } from "./Page.ts"

/** A later release may add lines after the output that a page waits for. */
export function asReleased(step: Step): Step {
  if (step.kind !== "command" || step.output === undefined || step.markers.has("background")) return step
  const output = step.markers.has("eventually") ? { ...step.output, text: `${step.output.text}\n...` } : undefined
  return { ...step, output }
}
