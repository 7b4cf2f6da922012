/**
 * Shows the plan of a destructive command, and asks before a likely mistake. Without a person to answer, the command
 * only warns. A script can inherit a terminal that no person watches, so there the command counts down, and asks only
 * after a key.
 */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { Finding } from "@chronik-effect/core/model/Reason.ts"
import { type Prepared, prepare } from "@chronik-effect/plans/engine/Engine.ts"
import type { Kind, Plan } from "@chronik-effect/plans/engine/Plan.ts"
import { CliFailure, EXIT_FAILED } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { hasTerminalInput, print, stderr, stdout, warn } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../args/Command.ts"
import { isSet } from "../args/Flags.ts"
import { ask, interrupted } from "../args/Prompt.ts"
import { type Placement, placementOnTerminal } from "../process/Placement.ts"
import { dryRunEnding } from "../render/dryRun.ts"

export type ShownPlan = Pick<Plan, "effects" | "warnings" | "unknowns"> & Partial<Pick<Plan, "findings">>

/** The member of a `Prepared` to run. After a question, time has passed, so the plan must be checked again. */
export type Step = "apply" | "perform"

const COUNTDOWN_SECONDS = 10

/** Returns whether the user has said yes, or undefined if a countdown has ended. `outcome` says what happens then. */
const agrees = Effect.fnUntraced(function* (
  outcome: string,
  placement: Placement
): Effect.fn.Return<boolean | undefined, CliFailure> {
  const countdown = placement === "typed" ? undefined : { seconds: COUNTDOWN_SECONDS, outcome }
  const answer = yield* Effect.promise((signal) => ask("Continue? [y/N] ", { countdown, signal }))
  if (answer._tag === "Unanswered") return undefined
  if (answer._tag === "Line") return /^y(es)?$/i.test(answer.text.trim())
  // The terminal has passed Ctrl-C on as a key. The script around this command needs the signal too.
  if (placement !== "unknown") {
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
  for (const finding of findings) warn(textOf(finding))
}

/** The warnings come last, next to the question. */
const textsOf = ({ unknowns, warnings, findings }: ShownPlan): ReadonlyArray<string> =>
  findings === undefined
    ? [...unknowns, ...warnings]
    : ["unknown", "warning"].flatMap((level) => findings.filter((one) => one.level === level).map(textOf))

export function warnAbout(plans: ReadonlyArray<ShownPlan>): void {
  for (const text of new Set(plans.flatMap(textsOf))) warn(text)
}

/** A user may preview a change for another user to make, or for a time when the group's members have stopped. */
const REJECTIONS: ReadonlyArray<string> = ["change-rejected", "deletion-forbidden"]

function failIfRejected(plans: ReadonlyArray<ShownPlan>): Effect.Effect<undefined, CliFailure> {
  const found = plans.flatMap(({ findings = [] }) => findings).find(({ reason }) => REJECTIONS.includes(reason._tag))
  return found === undefined
    ? Effect.undefined
    : Effect.fail(new CliFailure("The broker would reject this change.", EXIT_FAILED, { reason: found.reason }))
}

/**
 * Prints plans, and asks once for all of them. Returns undefined in a dry run, and fails if the answer is no. With
 * `unconfirmed`, the change needs a yes or `--yes`, and fails with that error otherwise.
 */
export const confirm = Effect.fnUntraced(function* (
  parsed: Parsed,
  plans: ReadonlyArray<ShownPlan>,
  unconfirmed?: CliFailure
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
  if (isSet(parsed, "yes")) return "perform"
  const unattended = (step: Step) => (unconfirmed === undefined ? Effect.succeed(step) : Effect.fail(unconfirmed))
  const mayAsk = !process.env.CI && stderr.isTerminal && hasTerminalInput()
  if (!mayAsk || plans.every(({ warnings }) => warnings.length === 0)) return yield* unattended("perform")
  const placement = placementOnTerminal()
  if (placement === "background") return yield* unattended("perform")
  const isAgreed = yield* agrees(
    unconfirmed === undefined ? "The change will be made" : "The command will fail",
    placement
  )
  if (isAgreed === undefined) return yield* unattended("apply")
  return isAgreed ? "apply" : yield* Effect.fail(new CliFailure("Cancelled. This change was not made."))
})

/** Connects first, because a plan does not wait for a broker that is still starting, and would know nothing. */
export const planOf = Effect.fnUntraced(function* <C, Seen, Result, Target, E>(
  kind: Kind<C, Seen, Result, Target, E>,
  target: Target,
  change: NoInfer<C>
): Effect.fn.Return<Prepared<Result, E, C, Seen>, E | ClientError> {
  if (target instanceof KafkaClient) yield* target.atAny(() => target.metadata([]))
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
