/** Adapts the guides of the previous release to the changes that break no program, such as a message's wording. */
import type { Step } from "./Page.ts"

/** The steps that look like mistakes, and to which the upgrade step adds `--yes`. */
const NEEDS_YES =
  /chronik-effect topic (alter emails .*--unset import\.source|delete (audit|orders(-trial)? -b \$(SOURCE|TARGET)))(?!.*--yes)/g

/** A later release may add lines after the output that a page waits for. */
export function asReleased(given: Step): Step {
  const step = given.kind === "command" ? { ...given, text: given.text.replace(NEEDS_YES, "$& --yes") } : given
  if (step.kind !== "command" || step.output === undefined || step.markers.has("background")) return step
  const output = step.markers.has("eventually") ? { ...step.output, text: `${step.output.text}\n...` } : undefined
  return { ...step, output }
}
