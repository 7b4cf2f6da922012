/** Shows the plan of a change. A plan with warnings needs a yes on a terminal or `--yes`, and fails otherwise. */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { Finding } from "@chronik-effect/core/model/Reason.ts"
import { type Prepared, prepare } from "@chronik-effect/plans/engine/Engine.ts"
import { isWarning, type Kind, type Plan } from "@chronik-effect/plans/engine/Plan.ts"
import { isRejection } from "@chronik-effect/plans/engine/Rejections.ts"
import { CliFailure, EXIT_FAILED } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { hasTerminalInput, note, print, stderr, stdout, warn } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../args/Command.ts"
import { isSet } from "../args/Flags.ts"
import { ask, interrupted } from "../args/Prompt.ts"
import { isInForeground } from "../process/Foreground.ts"
import { dryRunEnding } from "../render/dryRun.ts"

export type ShownPlan = Pick<Plan, "effects" | "warnings" | "unknowns"> & Partial<Pick<Plan, "findings">>

/** The member of a `Prepared` to run. After a question, time has passed, so the plan must be checked again. */
export type Step = "apply" | "perform"

/** Input that is no terminal may be data, so it is never read as an answer. */
const mayAsk = (): boolean => !process.env.CI && stderr.isTerminal && hasTerminalInput() && isInForeground() !== false

const agrees = Effect.fnUntraced(function* (): Effect.fn.Return<boolean, CliFailure> {
  const answer = yield* Effect.promise((signal) => ask("Continue? [y/N] ", { signal }))
  if (answer._tag === "Line") return /^y(es)?$/i.test(answer.text.trim())
  // The terminal has passed Ctrl-C on as a key. The script around this command needs the signal too.
  if (isInForeground()) {
    process.kill(0, "SIGINT")
    // Bash goes on with its script unless the signal has also ended this command.
    process.once("exit", () => process.removeAllListeners("SIGINT").kill(process.pid, "SIGINT"))
  }
  return yield* Effect.fail(interrupted())
})

/** Returns the flag that follows a finding's advice. */
function hintOf({ reason }: Finding): string {
  if (reason._tag === "quota-wildcard") return ` Use --default-${reason.type}.`
  if (reason._tag === "quota-overridden") return " For the default user, use --default-user."
  return reason._tag === "key-partitioner" ? " Use --partition." : ""
}

const textOf = (finding: Finding): string => finding.message + hintOf(finding)

export function warnAboutFindings(findings: ReadonlyArray<Finding>): void {
  for (const finding of findings) (isWarning(finding) ? warn : note)(textOf(finding))
}

const warningsOf = ({ warnings, findings }: ShownPlan): ReadonlyArray<string> =>
  findings?.filter(isWarning).map(textOf) ?? warnings

const notesOf = ({ unknowns, findings }: ShownPlan): ReadonlyArray<string> =>
  findings?.filter((one) => !isWarning(one)).map(textOf) ?? unknowns

/** The warnings come last, next to the question. */
export function warnAbout(plans: ReadonlyArray<ShownPlan>): void {
  for (const text of new Set(plans.flatMap(notesOf))) note(text)
  for (const text of new Set(plans.flatMap(warningsOf))) warn(text)
}

/** Returns the error of a change with warnings that has no yes. It advises `--yes` only if that would help. */
export function unconfirmed(plans: ReadonlyArray<ShownPlan>): CliFailure {
  const findings = plans.flatMap((plan) => plan.findings?.filter(isWarning) ?? [])
  const rejection = findings.find(isRejection)
  if (rejection !== undefined)
    return new CliFailure(`Nothing was changed. ${rejection.message}`, EXIT_FAILED, { reason: rejection.reason })
  return new CliFailure(
    "Nothing was changed, because this looks like a mistake. To confirm it, add --yes.",
    EXIT_FAILED,
    {
      reason: { _tag: "confirmation-needed", warnings: [...new Set(plans.flatMap(warningsOf))], findings }
    }
  )
}

/** A user may preview a change for another user to make, or for a time when the group's members have stopped. */
const REJECTIONS: ReadonlyArray<string> = ["change-rejected", "deletion-forbidden"]

function failIfRejected(plans: ReadonlyArray<ShownPlan>): Effect.Effect<undefined, CliFailure> {
  const found = plans.flatMap(({ findings = [] }) => findings).find(({ reason }) => REJECTIONS.includes(reason._tag))
  return found === undefined
    ? Effect.undefined
    : Effect.fail(new CliFailure("The broker would reject this change.", EXIT_FAILED, { reason: found.reason }))
}

/** Prints plans, and asks once for all of them. Returns undefined in a dry run, and fails without a needed yes. */
export const confirm = Effect.fnUntraced(function* (
  parsed: Parsed,
  plans: ReadonlyArray<ShownPlan>
): Effect.fn.Return<Step | undefined, CliFailure> {
  const isDryRun = isSet(parsed, "dry-run")
  if (isDryRun && isSet(parsed, "json")) {
    print(plans.map((plan) => JSON.stringify(plan)))
    return yield* failIfRejected(plans)
  }
  const effects = plans.flatMap((plan) => plan.effects.map(({ text }) => text))
  if (effects.length > 0) (isDryRun ? stdout : stderr).print(effects)
  warnAbout(plans)
  if (isDryRun) {
    print(dryRunEnding(effects.length))
    return yield* failIfRejected(plans)
  }
  if (isSet(parsed, "yes") || plans.every(({ warnings }) => warnings.length === 0)) return "perform"
  if (!mayAsk()) return yield* Effect.fail(unconfirmed(plans))
  return (yield* agrees()) ? "apply" : yield* Effect.fail(new CliFailure("Cancelled. This change was not made."))
})

/** Connects first, because a plan does not wait for a broker that is still starting, and would know nothing. */
export const planOf = Effect.fnUntraced(function* <C, Seen, Result, Target, E>(
  kind: Kind<C, Seen, Result, Target, E>,
  target: Target,
  change: NoInfer<C>
): Effect.fn.Return<Prepared<Result, E, C, Seen>, E | ClientError> {
  if (target instanceof KafkaClient) yield* target.retry(() => target.metadata([]))
  return yield* prepare(kind, target, change)
})

/** Plans, confirms and makes one change. Returns undefined in a dry run. */
export const runChange = Effect.fnUntraced(function* <C, Seen, Result, Target, E>(
  parsed: Parsed,
  kind: Kind<C, Seen, Result, Target, E>,
  target: Target,
  change: NoInfer<C>
): Effect.fn.Return<{ readonly plan: Plan<C>; readonly result: Result } | undefined, E | ClientError | CliFailure> {
  const prepared = yield* planOf(kind, target, change)
  const step = yield* confirm(parsed, [prepared.plan])
  return step && { plan: prepared.plan, result: yield* prepared[step] }
})
