/** Adapts the guides of an earlier release to the changes that break no program, such as a message's wording. */
import type { Step } from "./Page.ts"

/** `group describe` has gained the column STATE, at the end of the two tables that have LAG-TIME. */
const withLaterColumn = (text: string): string =>
  text.replace(/^TOPIC .* LAG-TIME$(\n.+)*/m, (table) => table.replace(/$/gm, " ..."))

/** A later release may add lines after the output that a page waits for. */
export function asReleased(step: Step): Step {
  if (step.kind !== "command" || step.output === undefined || step.markers.has("background")) return step
  const output = step.markers.has("eventually")
    ? { ...step.output, text: `${withLaterColumn(step.output.text)}\n...` }
    : undefined
  return { ...step, output }
}

/** What a released guide waits for, and what today's package gives instead. */
const CORRECTIONS: ReadonlyArray<readonly [RegExp, string]> = [
  // An empty partition without a commit has no lag.
  [/^(?<start>orders +1 +- +0 +)-(?<member> +kafkajs.* )-$/m, "$<start>0$<member>0s"],
  // The audit log also has the users that come from the data directory.
  [/^(```text\n)(audit: User:admin )/m, "$1...\n$2"],
  // Metrics have no fixed order.
  [/^(chronik_partitions_leaderless 0\n)(chronik_partitions_under_min_isr 0\n)/m, "$2$1"],
  [/^(orders-0 will move .* will be deleted)\.$/gm, "$1 once the new replicas have caught up."],
  // `restore` finds a deleted topic's last point itself, so the time comes from its plan instead of an error.
  [/<!-- fails -->\n(```sh\nnpx chronik-effect restore \S+ --topic orders)\n/, "$1 --dry-run\n"],
  [/(POINT=\$\(chronik-effect restore \S+ --topic orders) 2>&1 .*\)/, "$1 --dry-run | grep -om1 '20.*Z')"]
]

export const corrected = (page: string): string =>
  CORRECTIONS.reduce((text, [old, now]) => text.replace(old, now), page)
