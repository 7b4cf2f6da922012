/**
 * `cluster recover`: turns a stopped node into a single-node cluster after the majority is lost. It needs only the data
 * directory.
 */

import type { RecoveryReport, ReplicaState } from "@chronik-effect/core/metadata/SoleSurvivor.ts"
import { CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { confirm, warnAbout } from "../../connect/Confirm.ts"
import { addExecute } from "../../render/dryRun.ts"
import { renderTable } from "../../render/table.ts"
import { runningWarnings } from "./RunningMembers.ts"

/** The data that may be lost for each state of the surviving replica, worst case first. */
const LOSSES: ReadonlyArray<readonly [ReplicaState, replica: string, loss: string]> = [
  ["no-replica", "none", "all records; the partition restarts empty, at offset 0"],
  ["being-copied", "being copied", "all records that were not copied yet"],
  ["not-in-sync", "not in sync", "all records since it fell behind"],
  ["in-sync", "in sync", "the last records, if only other nodes had them"],
  ["leader", "leader", "nothing"],
  ["only-replica", "the only one", "nothing"]
]

const TIERED =
  "Tiered topics need the same --archive. If the archive is newer than this node, its newer records stay in the old timeline. To keep them at their offsets, start a new cluster with --restore-from instead."

export async function recover(parsed: Parsed): Promise<number> {
  const directory = parsed.flags.get("data-dir")?.[0]
  if (directory === undefined) throw usage("Specify the data directory of the surviving node with --data-dir.")
  const { recoverDirectory } = await import("@chronik-effect/server/cluster/Recovery.ts")
  const execute = isSet(parsed, "execute")
  const reviewOthers = Effect.fnUntraced(function* (others: Parameters<typeof runningWarnings>[0]) {
    const plans = [{ effects: [], warnings: yield* runningWarnings(others), unknowns: [] }]
    if (execute) yield* confirm(parsed, plans)
    else warnAbout(plans)
  })
  const report = await Effect.runPromise(
    Effect.mapError(recoverDirectory({ directory, execute, reviewOthers }), (error) =>
      error instanceof CliFailure ? error : new CliFailure(error.message)
    )
  )
  print(isSet(parsed, "json") ? JSON.stringify(report) : recoveryText(report, addExecute(parsed)))
  return 0
}

export function recoveryText(
  { node, outcome, clusterId, removedNodes, partitions }: RecoveryReport,
  advice = "Add --execute"
): ReadonlyArray<string> {
  if (outcome === "unchanged") return [`Node ${node} is already a single-node cluster. Nothing was changed.`]
  const rows = LOSSES.flatMap(([state, replica, loss]) => {
    const affected = partitions.filter((one) => one.state === state)
    return [...Map.groupBy(affected, ({ topic }) => topic)].map(([topic, some]) => [
      topic,
      ranges(some.map(({ partition }) => partition)),
      replica,
      state === "no-replica" && some[0]!.tiered ? "all records that are not in tiered storage" : loss
    ])
  })
  const columns = ["TOPIC", "PARTITIONS", `REPLICA ON NODE ${node}`, "MAY BE LOST"].map((title) => ({ title }))
  const hasLost = (topic: string) => partitions.some((one) => one.topic === topic && one.state === "no-replica")
  const removed = removedNodes.length === 0 ? "" : ` Removed nodes: ${removedNodes.join(", ")}.`
  return [
    ...(rows.length === 0 ? ["There are no topics."] : renderTable(columns, rows)),
    "",
    `This is the state that node ${node} saw last. If the cluster ran on without it, all later records and changes are lost too.`,
    ...(partitions.some(({ tiered }) => tiered) ? [TIERED] : []),
    ...(hasLost("__consumer_offsets") ? ["Some consumer groups lose their committed offsets."] : []),
    ...(partitions.some(({ topic }) => topic === "__transaction_state")
      ? ['Transactions can be left open: check with "transaction find-hanging" afterwards.']
      : []),
    ...(outcome === "planned"
      ? [
          `Nothing was changed. If the other nodes are lost for good, ${advice.toLowerCase()} to make node ${node} a ` +
            `single-node cluster.${removed}`
        ]
      : [
          `Node ${node} is now a single-node cluster with the new ID ${clusterId}.${removed}`,
          'Start it with its own address as the only --peer. Other nodes can join with empty data directories ("cluster add-node").'
        ])
  ]
}

/** Formats ascending numbers as ranges: `0-2,5`. */
const ranges = (numbers: ReadonlyArray<number>): string =>
  [...Map.groupBy(numbers, (number, i) => number - i).values()]
    .map((run) => (run.length === 1 ? `${run[0]}` : `${run[0]}-${run.at(-1)}`))
    .join(",")
