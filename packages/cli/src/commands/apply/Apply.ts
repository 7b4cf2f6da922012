/** `apply FILE...` and `apply --export`, for any Kafka-compatible cluster. */

import { existsSync } from "node:fs"
import { basename } from "node:path"
import { askingFirst } from "@chronik-effect/client/admin/AskingFirst.ts"
import { seesWhole } from "@chronik-effect/client/admin/Visibility.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClientOptions } from "@chronik-effect/client/connection/ClientOptions.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { RetryMsMax } from "@chronik-effect/client/connection/Retry.ts"
import { type Finding, messagesOf } from "@chronik-effect/core/model/Reason.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { creationFindings } from "@chronik-effect/plans/apply/Creations.ts"
import { exportLines } from "@chronik-effect/plans/apply/Export.ts"
import { STDIN } from "@chronik-effect/plans/apply/Inputs.ts"
import { lacksAuthorizer, observe, type Target } from "@chronik-effect/plans/apply/Observe.ts"
import { isChange, perform } from "@chronik-effect/plans/apply/Perform.ts"
import { lossesOf, type Planned, plansOf, rejectionsOf } from "@chronik-effect/plans/apply/Plans.ts"
import { isSystemTopic } from "@chronik-effect/plans/apply/Protected.ts"
import { applyFinding, remarkOf } from "@chronik-effect/plans/apply/Reasons.ts"
import { loweringWarnings, nodesMaxFor } from "@chronik-effect/plans/apply/Replicas.ts"
import {
  among,
  fileFindings,
  firstFindings,
  mistakesFailure,
  notAmong,
  stepText
} from "@chronik-effect/plans/apply/Report.ts"
import { configMistakes, review } from "@chronik-effect/plans/apply/Review.ts"
import type { SourceMap } from "@chronik-effect/plans/apply/SourceMap.ts"
import {
  type Caller,
  type Declared,
  NO_PRUNING,
  ofKind,
  PRUNABLES,
  type Prunable,
  type Step,
  sectionOf
} from "@chronik-effect/plans/apply/State.ts"
import { DOCUMENT_END, emptySection, readStateFile, type StateFile } from "@chronik-effect/plans/apply/StateFile.ts"
import { survey } from "@chronik-effect/plans/apply/Survey.ts"
import { isWarning, present } from "@chronik-effect/plans/engine/Plan.ts"
import { readTogether } from "@chronik-effect/plans/engine/Together.ts"
import { readStandardInput } from "@chronik-effect/platform/input/InputFiles.ts"
import { readChoice } from "@chronik-effect/platform/input/Values.ts"
import {
  CliFailure,
  EXIT_FAILED,
  EXIT_LOSSES,
  EXIT_USAGE,
  usage
} from "@chronik-effect/platform/terminal/CliFailure.ts"
import { hasTerminalInput, print, stderr, warn } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import type { Scope } from "effect/Scope"
import type { Parsed } from "../../args/Command.ts"
import { isGiven, isSet } from "../../args/Flags.ts"
import { confirm, unconfirmed, warnAbout, warnAboutFindings } from "../../connect/Confirm.ts"
import { bootstrapOf, clientOptionsOf, withClient } from "../../connect/WithClient.ts"
import { extrasJson, extrasParagraphs } from "../../render/extras.ts"

type Run = Effect.fn.Return<void, ClientError | CliFailure>

const exportState = Effect.fnUntraced(function* (
  client: KafkaClient
): Effect.fn.Return<number, ClientError | CliFailure> {
  const { present: state, unreadable } = yield* observe(
    { client },
    { topics: new Map(), users: new Map(), acls: [], quotas: [] },
    new Set(PRUNABLES)
  ).pipe(askingFirst)
  const missing = [...unreadable].filter(([, error]) => !lacksAuthorizer(error))
  for (const [section, error] of missing) warn(`The export has no ${section}. ${error.message}`)
  for (const [name, { configs }] of state.topics ?? []) {
    if (typeof configs === "string" && !isSystemTopic(name))
      return yield* Effect.fail(
        new CliFailure(`Cannot export topic ${name}. ${configs}. Run as a user who may describe its configs.`)
      )
  }
  if (!(yield* seesWhole(client, "topics")))
    warn(
      "The export may lack topics, because ACLs can hide topics from you. A user who sees more must not prune with it."
    )
  print(exportLines(state))
  // A broker without the API has no such section.
  return missing.some(([, { kind }]) => kind !== "unsupported") ? EXIT_LOSSES : 0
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
  yield* probe.at(toAny(), () => Effect.void)
  const mechanism = probe.caller?.mechanism
  return isIgnored ? undefined : { user, mechanism: mechanism?.startsWith("SCRAM") ? mechanism : "SCRAM-SHA-256" }
})

/** Adds the mistakes that only the broker finds, but does not wait for one. */
const rejectFile = (
  connect: Effect.Effect<Target, ClientError>,
  { sources, declared, mistakes }: StateFile
): Effect.Effect<never, CliFailure> =>
  Effect.flatMap(connect, (target) => review(target, declared, NO_PRUNING)).pipe(
    Effect.provideService(RetryMsMax, 0),
    Effect.match({
      onSuccess: (found) => mistakesFailure(sources, [...mistakes, ...found.mistakes, ...found.conflicts]),
      onFailure: ({ message }) =>
        mistakesFailure(
          sources,
          [...mistakes, ...[...(declared.topics?.values() ?? [])].flatMap(configMistakes)],
          `No broker has checked the file. ${message}`
        )
    }),
    Effect.flip
  )

/** The parts that the flags select. If both are given, the narrower flag applies. */
function pruningOf(parsed: Parsed, { sources, declared, mistakes }: StateFile): ReadonlySet<Prunable> {
  const named = parsed.flags.get("prune-only")?.flatMap((value) => value.split(","))
  if (named === undefined) return new Set(isSet(parsed, "prune") ? PRUNABLES : [])
  const parts = named.map((word) => readChoice(word, "--prune-only", PRUNABLES))
  const absent = parts.map(sectionOf).find((section) => declared[section] === undefined)
  if (absent !== undefined && mistakes.length === 0)
    throw new CliFailure(
      `${sources.name} has no section ${absent}, so it cannot be pruned. If there should be none, add "${emptySection(absent)}".`,
      EXIT_USAGE,
      { reason: { _tag: "section-absent", section: absent } }
    )
  return new Set(parts)
}

interface Decided {
  readonly steps: ReadonlyArray<Step>
  readonly plans: ReadonlyArray<Planned>
  readonly losses: ReadonlySet<Step>
  /** The findings about new topics. */
  readonly ofCreations: ReadonlyArray<Finding>
}

/** Returns the users whose passwords were not compared: those whose password the command has, or the others. */
function uncomparedOf(steps: ReadonlyArray<Step>, { users }: Declared, isAvailable: boolean): ReadonlyArray<string> {
  const names = ofKind(steps, "rewritePassword").map(({ name }) => name)
  return names.filter((name) => (users?.get(name)?.value !== undefined) === isAvailable)
}

function unavailablePasswords({ sources, declared }: StateFile): ReadonlyArray<Finding> {
  const remarks = [...(declared.users ?? [])].flatMap(([user, { line, unavailable: detail }]) =>
    detail === undefined ? [] : remarkOf(line, { _tag: "password-unavailable", user, detail })
  )
  return fileFindings(sources, remarks, "unknown")
}

/** The names of hidden files, documents, backups and examples. */
const SET_ASIDE = /^\.|~$|\.(md|rst|adoc|bak|orig|old|example|sample|disabled)$/i

/** Returns whether a gap was probably meant to be applied. A template beside its result, such as `a.yaml.j2`, was not. */
function isOverlooked({ reason }: Finding): boolean {
  if (reason._tag !== "file-skipped") return reason._tag === "directory-empty"
  const path = String(reason.path)
  const result = /^.*\.(ya?ml|json)(?=[^/\\]+$)/i.exec(path)?.[0]
  return !SET_ASIDE.test(basename(path)) && (result === undefined || !existsSync(result))
}

/** Returns the findings that come with the changes. A doubtful value that the cluster already has does not stop a run. */
function findingsOf(
  cluster: string,
  { sources, declared, warnings: remarks, gaps }: StateFile,
  { steps, plans, losses, ofCreations }: Decided
): ReadonlyArray<Finding> {
  const replaced = ofKind(steps, "changePassword").map(({ name }) => name)
  const uncompared = uncomparedOf(steps, declared, true)
  const planned = [...ofCreations, ...plans.flatMap(({ plan }) => plan.findings)]
  return present([
    ...gaps.map(
      (gap): Finding => ({
        ...gap,
        level: isOverlooked(gap) ? "warning" : steps.some(isChange) ? gap.level : "notice"
      })
    ),
    ...fileFindings(sources, among(remarks, planned), "warning"),
    ...notAmong(remarks, planned),
    uncompared.length > 0 && applyFinding("unknown", { _tag: "passwords-not-compared", users: uncompared }),
    replaced.length > 0 && applyFinding("notice", { _tag: "passwords-replaced", cluster, users: replaced }),
    losses.size > 0 && applyFinding("warning", { _tag: "changes-delete", cluster, count: losses.size })
  ])
}

const changeJson = (sources: SourceMap, step: Step, losses: ReadonlySet<Step>): object => ({
  kind: step.kind,
  ...(step.line > 0 ? sources.placeOf(step.line) : { path: null, line: null }),
  text: stepText(step),
  deletes: losses.has(step)
})

const withTexts = (findings: ReadonlyArray<Finding>) => ({
  warnings: messagesOf(findings, "warning"),
  unknowns: messagesOf(findings, "unknown"),
  findings
})

/** Adds the steps that delete something to the error of a run without a yes. */
function withLosses(failure: CliFailure, sources: SourceMap, losses: ReadonlySet<Step>): CliFailure {
  if (losses.size === 0 || failure.reason._tag !== "confirmation-needed") return failure
  const heading = "Nothing was changed, because these changes delete something. To confirm them, add --yes."
  const lines = [...losses].sort((a, b) => a.line - b.line).map((step) => sources.at(step.line, stepText(step)))
  return new CliFailure([heading, ...lines], EXIT_FAILED, {
    reason: { ...failure.reason, changes: [...losses].map((step) => changeJson(sources, step, losses)) }
  })
}

function summaryOf(steps: ReadonlyArray<Step>, declared: Declared, dryRun: boolean): string {
  const changes = steps.filter(isChange).length
  const planned = `Dry run: ${changes === 0 ? "no known change" : plural(changes, "change")} would be made.`
  const unknown = uncomparedOf(steps, declared, false).length
  if (unknown > 0) return `${planned} It is unknown whether ${plural(unknown, "password")} would change.`
  if (changes === 0) return steps.length > 0 ? "No changes, apart from any new passwords." : "No changes."
  return dryRun ? planned : `Made ${plural(changes, "change")}.`
}

/** A cut can also shorten a value, such as a retention, so this applies to every deletion. */
const inputMayBeCut = (): CliFailure =>
  new CliFailure(
    `Nothing was changed, because this run can delete something, and standard input may be incomplete. End the input with the line "${DOCUMENT_END}", or apply a file.`,
    EXIT_USAGE,
    { reason: { _tag: "input-end-missing", missingLine: DOCUMENT_END } }
  )

const applyFile = Effect.fnUntraced(function* (
  parsed: Parsed,
  target: Target,
  written: StateFile,
  prune: ReadonlySet<Prunable>
): Run {
  const { sources } = written
  const dryRun = isSet(parsed, "dry-run") || isSet(parsed, "check")
  const { declared, steps, mistakes, conflicts, ...found } = yield* review(target, written.declared, prune)
  if (mistakes.length + conflicts.length > 0)
    return yield* Effect.fail(mistakesFailure(sources, [...mistakes, ...conflicts]))
  const file = { ...written, declared }
  const { extras, unknowns } = yield* survey(target, declared, found.present, prune)
  const ofCreations = yield* creationFindings(target.client, found.validated)
  const plans = yield* plansOf(target.client, declared, steps)
  const rejections = rejectionsOf(steps, plans)
  if (rejections.length > 0) return yield* Effect.fail(mistakesFailure(sources, rejections))
  // The review rejects a certain lockout. One that depends on a hidden config needs confirmation.
  const lockouts = plans.filter(({ plan }) => plan.findings.some(({ reason }) => reason._tag === "lockout"))
  const losses = new Set([...lossesOf(steps, plans), ...lockouts.flatMap((one) => one.steps)])
  if (file.mayBeCut && losses.size > 0) return yield* Effect.fail(inputMayBeCut())
  const lowering = loweringWarnings(written.declared, target.nodesMax)
  const findings = [
    ...fileFindings(sources, [...lowering, ...found.warnings]),
    ...unknowns,
    ...unavailablePasswords(file),
    ...findingsOf(bootstrapOf(parsed), file, { steps, plans, losses, ofCreations })
  ]
  const shown = [{ ...withTexts(firstFindings(findings)), effects: [] }]
  const changes = steps.filter(isChange)
  const effects = plans.flatMap(({ plan }) => plan.effects)
  // The steps already say what happens to values and to access.
  const lines = [
    ...changes.map(stepText),
    ...effects.filter(({ kind }) => kind !== "value" && kind !== "access").map(({ text }) => text)
  ]
  if (lines.length > 0 && !dryRun) stderr.print(lines)
  if (dryRun) warnAbout(shown)
  else {
    const confirmed = yield* Effect.mapError(confirm(parsed, shown), (failure) => withLosses(failure, sources, losses))
    if (confirmed === "apply") yield* readTogether(plans.map(({ check }) => check))
    yield* perform(target, file, { steps, prune }, plans)
  }
  if (isSet(parsed, "json")) {
    const listed = changes.map((step) => changeJson(sources, step, losses))
    print(
      JSON.stringify({ dryRun, changes: listed, extras: extrasJson(extras, declared), effects, ...withTexts(findings) })
    )
  } else {
    const paragraphs = extrasParagraphs(extras, declared)
    print([
      ...(dryRun ? lines : []),
      summaryOf(steps, declared, dryRun),
      ...paragraphs.flatMap(({ heading, items }) => [heading, ...items.map((item) => `  ${item}`)])
    ])
  }
  if (isSet(parsed, "check") && !isSet(parsed, "yes") && findings.some(isWarning))
    return yield* Effect.fail(withLosses(unconfirmed(shown), sources, losses))
})

function readPipedInput(): Promise<Uint8Array> {
  if (hasTerminalInput()) throw usage("Standard input is a terminal. Pipe the YAML into the command, or name a file.")
  return readStandardInput()
}

/** Pruning deletes what the input does not list, so it rejects an input that may lack entries. */
function checkComplete({ gaps, mayBeCut, mistakes }: StateFile): void {
  const [gap] = gaps
  if (gap !== undefined) {
    const advice =
      gap.reason._tag === "export-truncated"
        ? "If it is complete, remove its first line."
        : gap.reason._tag === "directory-empty"
          ? "To prune, add its files or remove it."
          : "To prune, rename or move that file, or name the files instead of their directory."
    throw new CliFailure(`${gap.message} Nothing was changed. ${advice}`, EXIT_USAGE, { reason: gap.reason })
  }
  if (mayBeCut && mistakes.length === 0) throw inputMayBeCut()
}

export async function apply(parsed: Parsed): Promise<number> {
  const paths = parsed.arguments
  const [path] = paths
  if (isSet(parsed, "export")) {
    const other = ["dry-run", "check", "prune", "prune-only", "yes", "json"].find((flag) => isGiven(parsed, flag))
    if (other !== undefined) throw usage(`--export cannot be combined with --${other}. Remove one.`)
    if (path !== undefined)
      throw usage("--export prints the file. To save it, run: chronik-effect apply --export > FILE")
    return withClient(parsed, exportState)
  }
  if (path === undefined) throw usage("Name the file to apply, or print the cluster's state with --export.")
  const stdin = paths.includes(STDIN) ? await readPipedInput() : undefined
  // A check needs the passwords, as the real run does.
  const isDryRun = isSet(parsed, "dry-run") && !isSet(parsed, "check")
  const file = readStateFile({ paths, stdin, env: process.env, isDryRun })
  const prune = pruningOf(parsed, file)
  if (prune.size > 0) checkComplete(file)
  if (file.mistakes.length > 0) warnAboutFindings(firstFindings(file.gaps))
  const logins = await clientOptionsOf(parsed, bootstrapOf(parsed))
  await withClient(parsed, (client) => {
    const connect = Effect.gen(function* () {
      const caller = yield* Effect.scoped(callerOf(client, logins))
      return { client, logins, caller, nodesMax: yield* nodesMaxFor(client, file.declared) }
    })
    return file.mistakes.length > 0
      ? rejectFile(connect, file)
      : Effect.flatMap(connect, (target) => applyFile(parsed, target, file, prune))
  })
  return 0
}
