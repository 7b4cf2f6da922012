/** How `serve` starts its node. `--testing` and `--apply` each have a mode of their own. */
import type { NodeConfigValues } from "@chronik-effect/server/config/NodeSettings.ts"
import type { RunningNode } from "@chronik-effect/server/config/StartReport.ts"

/** The kind of node to start, and its final settings. */
export interface Mode {
  readonly values: NodeConfigValues
  readonly startNode: (config: NodeConfigValues) => Promise<RunningNode>
}
