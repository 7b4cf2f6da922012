/** `salvage`: copies whatever is intact in a damaged data directory to a new one. It needs no running node. */

import { resolve } from "node:path"
import { CliFailure, EXIT_LOSSES, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { localCommand } from "@chronik-effect/platform/terminal/LocalCommand.ts"
import { print } from "@chronik-effect/platform/terminal/Output.ts"
import type { SalvageReport } from "@chronik-effect/server/salvage/Report.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { dryRunEnding } from "../../render/dryRun.ts"
import { renderTable } from "../../render/table.ts"

export async function salvage(parsed: Parsed): Promise<number> {
  const [directory, target] = [parsed.flags.get("data-dir")?.[0], parsed.flags.get("to")?.[0]]
  if (!directory) throw usage("Specify the damaged directory with --data-dir.")
  if (!target) throw usage("Specify a new or empty directory with --to.")
  const isDryRun = isSet(parsed, "dry-run")
  const { salvageDirectory } = await import("@chronik-effect/server/salvage/Salvage.ts")
  const report = await Effect.runPromise(
    Effect.mapError(
      salvageDirectory({ directory: resolve(directory), target: resolve(target), isDryRun }),
      ({ message }) => new CliFailure(message)
    )
  )
  const whole = report.losses.length === 0 ? "Nothing is lost. " : ""
  const ending = isDryRun
    ? [`${whole}These records will be copied to ${target}.`, dryRunEnding(1)]
    : [
        `${whole}${directory} is unchanged. Keep it until you have checked the result.`,
        `Start a single node with your usual settings: ${localCommand("chronik-effect serve", { "--data-dir": target, "--node-id": report.nodeId })}`
      ]
  print(isSet(parsed, "json") ? JSON.stringify(report) : [...reportText(report), "", ...ending])
  return report.whole ? 0 : EXIT_LOSSES
}

function reportText({ partitions, losses, notes }: SalvageReport): ReadonlyArray<string> {
  const rows = [...Map.groupBy(partitions, ({ topic }) => topic)].map(([topic, all]) => [
    topic,
    String(all.length),
    String(all.reduce((sum, { records }) => sum + records, 0))
  ])
  const columns = ["TOPIC", "PARTITIONS", "RECORDS"].map((title) => ({ title }))
  const list = (title: string, lines: ReadonlyArray<string>): ReadonlyArray<string> =>
    lines.length === 0 ? [] : ["", title, ...lines.map((line) => `  ${line}`)]
  return [
    ...(rows.length === 0 ? ["No topics were found."] : renderTable(columns, rows)),
    ...list("Notes:", notes),
    ...list(
      "Lost:",
      losses.map(({ message }) => message)
    )
  ]
}
