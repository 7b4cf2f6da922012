/** Adapts the guides of the previous release to the changes that break no program, such as a message's wording. */
import type { Step } from "./Page.ts"

/** The steps that look like mistakes, and to which the upgrade step adds `--yes`. */
const NEEDS_YES =
  /chronik-effect topic (alter emails .*--unset import\.source|delete (audit|orders(-trial)? -b \$(SOURCE|TARGET)))(?!.*--yes)/g

/** A start that leaves out the authorizer of the start before it. */
const DROPS_AUTHORIZER = /serve --data-dir source-data .*--schema-registry-port \d+/

/** A row of `group describe` whose log ends at 0. */
const EMPTY_PARTITION = /^(\S+ +\d+ +- +0 +0 .* )caught up$/gm

const upgraded = (command: string): string =>
  command.replace(NEEDS_YES, "$& --yes").replace(DROPS_AUTHORIZER, "$& --set authorizer.class.name=")

const reworded = (output: string): string =>
  output.replace("Remove it unless this is a rehearsal.", "Set it to false unless this is a rehearsal.")

/** A later release may add lines after the output that a page waits for. */
export function asReleased(given: Step): Step {
  if (given.kind !== "command") return given
  const step = { ...given, text: upgraded(given.text) }
  if (step.output === undefined) return step
  if (step.markers.has("background")) return { ...step, output: { ...step.output, text: reworded(step.output.text) } }
  const text = step.output.text.replace(EMPTY_PARTITION, "$1empty")
  const output = step.markers.has("eventually") ? { ...step.output, text: `${text}\n...` } : undefined
  return { ...step, output }
}
