/** `apply FILE` and `apply --export`, for any Kafka-compatible cluster. */
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClientOptions } from "@chronik-effect/client/connection/ClientOptions.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { RetryMsMax } from "@chronik-effect/client/connection/Retry.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { exportLines } from "@chronik-effect/plans/apply/Export.ts"
import { AT_ONCE, lacksAuthorizer, observe, type Target } from "@chronik-effect/plans/apply/Observe.ts"
import { isChange, perform } from "@chronik-effect/plans/apply/Perform.ts"
import { lossesOf, plansOf } from "@chronik-effect/plans/apply/Plans.ts"
import { isSystemTopic } from "@chronik-effect/plans/apply/Protected.ts"
import { mistakesFailure, remarkLines, stepText } from "@chronik-effect/plans/apply/Report.ts"
import { configMistakes, review } from "@chronik-effect/plans/apply/Review.ts"
import { type Caller, ofKind } from "@chronik-effect/plans/apply/State.ts"
import { EXPORT_END, readStateFile, type StateFile } from "@chronik-effect/plans/apply/StateFile.ts"
import { isLockout } from "@chronik-effect/plans/kinds/AclEffects.ts"
import { CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print, stderr, warn } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import type { Scope } from "effect/Scope"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { confirm, warnAbout } from "../../connect/Confirm.ts"
import { bootstrapOf, clientOptionsOf, withClient } from "../../connect/WithClient.ts"

type Run = Effect.fn.Return<void, ClientError | CliFailure>

const exportState = Effect.fnUntraced(function* (client: KafkaClient): Run {
  const { present, unreadable } = yield* observe(
    { client },
    { topics: new Map(), users: new Map(), acls: [], quotas: [] },
    true
  )
  for (const [section, error] of unreadable)
    if (!lacksAuthorizer(error)) warn(`The export has no ${section}. ${error.message}`)
  for (const [name, { configs }] of present.topics ?? []) {
    if (typeof configs === "string" && !isSystemTopic(name))
      return yield* Effect.fail(
        new CliFailure(`Cannot export topic ${name}. ${configs}. Run as a user who may describe its configs.`)
      )
  }
  print(exportLines(present))
})

const callerOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  options: KafkaClientOptions
): Effect.fn.Return<Caller | undefined, ClientError, Scope> {
  const [user, { login }] = [client.caller?.principal.name, options]
  if (user === undefined) return undefined
  if (login === undefined || !("user" in login)) return { user }
  // A listener without SASL ignores the login.
  let isIgnored = false
  const probe = yield* makeKafkaClient({
    ...options,
    login: {
      ...login,
      onNoSasl: () => {
        isIgnored = true
      }
    }
  })
  yield* probe.atAny(() => Effect.void)
  return isIgnored
    ? undefined
    : { user, mechanism: login.mechanism?.startsWith("SCRAM") ? login.mechanism : "SCRAM-SHA-256" }
})

/** Adds the mistakes that only the broker finds, but does not wait for one. */
const rejectFile = (
  connect: Effect.Effect<Target, ClientError>,
  { path, declared, mistakes }: StateFile
): Effect.Effect<never, CliFailure> =>
  Effect.flatMap(connect, (target) => review(target, declared, false)).pipe(
    Effect.provideService(RetryMsMax, 0),
    Effect.match({
      onSuccess: (found) => mistakesFailure(path, [...mistakes, ...found.mistakes, ...found.conflicts]),
      onFailure: ({ message }) =>
        mistakesFailure(
          path,
          [...mistakes, ...[...(declared.topics?.values() ?? [])].flatMap(configMistakes)],
          `No broker has checked the file. ${message}`
        )
    }),
    Effect.flip
  )

const applyFile = Effect.fnUntraced(function* (parsed: Parsed, target: Target, file: StateFile): Run {
  const [dryRun, isJson] = [isSet(parsed, "dry-run"), isSet(parsed, "json")]
  const { steps, mistakes, conflicts, ...found } = yield* review(target, file.declared, isSet(parsed, "prune"))
  if (mistakes.length + conflicts.length > 0)
    return yield* Effect.fail(mistakesFailure(file.path, [...mistakes, ...conflicts]))
  const plans = yield* plansOf(target.client, file.declared, steps)
  // The review rejects a certain lockout. One that depends on a hidden config needs confirmation.
  const lockouts = plans.flatMap((one) => (one.plan.warnings.some(isLockout) ? one.steps : []))
  const [changes, losses] = [steps.filter(isChange), new Set([...lossesOf(steps, plans), ...lockouts])]
  const notes = remarkLines(file.path, found.warnings)
  const uncompared = ofKind(steps, "rewritePassword").map(({ name }) => name)
  const rewrite = `Only a listener with both SCRAM mechanisms can compare passwords, so each run writes those of ${uncompared.join(", ")}. That has no effect if a password is the same.`
  const effects = plans.flatMap(({ plan }) => plan.effects)
  const ofPlans = plans
    .flatMap(({ plan }) => plan.warnings)
    .filter((one) => !file.warnings.some(({ text }) => text === one))
  const warnings = changes.length === 0 ? [] : [...remarkLines(file.path, file.warnings), ...ofPlans]
  const unknowns = [...plans.flatMap(({ plan }) => plan.unknowns), ...(uncompared.length > 0 ? [rewrite] : [])]
  // The address lets a person notice that the file is meant for another cluster.
  const where = `On the cluster at ${bootstrapOf(parsed)}`
  const replaced = ofKind(steps, "changePassword").map(({ name }) => name)
  if (replaced.length > 0)
    warnings.push(`${where}, the passwords of these users will be replaced: ${replaced.join(", ")}.`)
  if (losses.size > 0)
    warnings.push(`${where}, ${plural(losses.size, "change")} can delete records, access or settings.`)
  // The steps already say what happens to values and to access.
  const lines = [
    ...changes.map(stepText),
    ...effects.filter(({ kind }) => kind !== "value" && kind !== "access").map(({ text }) => text)
  ]
  const shown = { effects: [], warnings, unknowns }
  if (lines.length > 0 && !dryRun) stderr.print(lines)
  notes.forEach(warn)
  if (dryRun) warnAbout([shown])
  else {
    const wasAsked = (yield* confirm(parsed, [shown])) === "apply"
    if (wasAsked) yield* Effect.forEach(plans, ({ check }) => check, AT_ONCE)
    else if (losses.size > 0 && !isSet(parsed, "yes")) {
      const reason = "Nothing was changed, because these changes delete something. To confirm them, add --yes."
      const remarks = [...losses].map((step) => ({ line: step.line, text: stepText(step) }))
      return yield* Effect.fail(new CliFailure([reason, ...remarkLines(file.path, remarks)]))
    }
    yield* perform(target, file, steps, plans)
  }
  const count = plural(changes.length, "change")
  if (isJson) {
    const listed = changes.map((step) => ({
      kind: step.kind,
      line: step.line || null,
      text: stepText(step),
      deletes: losses.has(step)
    }))
    print(JSON.stringify({ dryRun, changes: listed, effects, warnings: [...notes, ...warnings], unknowns }))
  } else if (changes.length === 0)
    print(uncompared.length > 0 ? "No changes, apart from any new passwords." : "No changes.")
  else print(dryRun ? [...lines, `Dry run: ${count} would be made.`] : `Made ${count}.`)
})

export async function apply(parsed: Parsed): Promise<number> {
  const [path] = parsed.arguments
  if (isSet(parsed, "export")) {
    const other = ["dry-run", "prune", "yes", "json"].find((flag) => isSet(parsed, flag))
    if (other !== undefined) throw usage(`--export cannot be combined with --${other}. Remove one.`)
    if (path !== undefined)
      throw usage(`--export prints the file. To save it, run: chronik-effect apply --export > ${path}`)
    await withClient(parsed, exportState)
    return 0
  }
  if (path === undefined) throw usage("Name the file to apply, or print the cluster's state with --export.")
  const file = readStateFile({ path, env: process.env })
  const cut = `${path} starts as an export, but lacks the line "${EXPORT_END}", so it may be truncated.`
  if (file.isTruncated && isSet(parsed, "prune"))
    throw usage(`${cut} Nothing was changed. If it is complete, remove its first line.`)
  if (file.isTruncated) warn(cut)
  const logins = await clientOptionsOf(parsed, bootstrapOf(parsed))
  await withClient(parsed, (client) => {
    const connect = Effect.map(Effect.scoped(callerOf(client, logins)), (caller) => ({ client, logins, caller }))
    return file.mistakes.length > 0
      ? rejectFile(connect, file)
      : Effect.flatMap(connect, (target) => applyFile(parsed, target, file))
  })
  return 0
}
