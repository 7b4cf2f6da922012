/** Shows the plan of `restore`, and performs it. The plan causes no question, because a restore overwrites no record. */
import { planRestore, type RestoreChange } from "@chronik-effect/plans/kinds/Restore.ts"
import type { CliFailure } from "@chronik-effect/platform/terminal/CliFailure.ts"
import type { CheckedRestore } from "@chronik-effect/transfer/import/Outline.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { confirm } from "../../connect/Confirm.ts"
import type { TerminalProgress } from "../../render/TerminalProgress.ts"

/** Returns undefined in a dry run. */
export const runRestore = Effect.fnUntraced(function* <Result, E>(
  parsed: Parsed,
  change: RestoreChange,
  check: Effect.Effect<CheckedRestore<Result, E>, E>,
  progress: TerminalProgress
): Effect.fn.Return<Result | undefined, E | CliFailure> {
  const { plan, perform } = yield* planRestore(change, check, progress.findings)
  const isDryRun = isSet(parsed, "dry-run")
  progress.clear()
  // The checks have printed their warnings.
  const rest = {
    effects: isSet(parsed, "quiet") && !isDryRun ? [] : plan.effects,
    warnings: [],
    unknowns: plan.unknowns
  }
  const step = yield* confirm(parsed, [isDryRun && isSet(parsed, "json") ? plan : rest])
  progress.findings.push(...plan.findings.filter(({ level }) => level === "unknown"))
  return step && (yield* perform)
})
