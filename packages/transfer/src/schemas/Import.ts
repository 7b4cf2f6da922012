/**
 * Copies a live registry into the built-in one. Each round reads both and writes the difference, until a round finds
 * none. An import therefore needs no saved state to continue an interrupted one.
 *
 * Only the subjects that are being written are in import mode, so the target keeps serving the others.
 */

import { type Call, ifMissing, type RegistryError } from "@chronik-effect/client/registry/RegistryCalls.ts"
import type { Version } from "@chronik-effect/schemas/registry/Records.ts"
import { contextOf } from "@chronik-effect/schemas/registry/Subject.ts"
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"
import * as Schema from "effect/Schema"
import { findingsOf, type TransferFinding, textsOf } from "../errors/Findings.ts"
import { planImport, type Step } from "./ImportPlan.ts"
import { type ImportReason, importText } from "./ImportReason.ts"
import { CONCURRENTLY, type Inventory, pathOf, readInventory, readSource, schemaBy, UNLISTED } from "./Inventory.ts"

export interface ImportReport {
  /** The numbers of subjects and versions in the source. */
  readonly subjects: number
  readonly versions: number
  /** The number of subjects, contexts and global configs that this import has changed. */
  readonly changed: number
  /** Empty only if the copy is true. */
  readonly problems: ReadonlyArray<string>
  readonly warnings: ReadonlyArray<string>
  readonly findings: ReadonlyArray<TransferFinding<ImportReason>>
}

const ROUNDS_MAX = 4

/** Every request of an import can be repeated. Hosted registries limit the request rate, and clusters fail over. */
export const withRetries =
  (call: Call): Call =>
  (...request) =>
    Effect.retry(call(...request), {
      while: ({ kind, code }) => kind === "unavailable" && code !== 404 && code !== 405,
      schedule: Schedule.jittered(Schedule.exponential("100 millis")),
      times: 7
    })

const write = Effect.fnUntraced(function* (target: Call, step: Step, maxIds: Inventory["maxIds"]) {
  const { scope, config, mode } = step
  const put = (url: string, body: object) => target("PUT", url, Schema.Unknown, body)
  const remove = (url: string) => target("DELETE", url, Schema.Unknown).pipe(ifMissing(() => Effect.void))
  const [configUrl, modeUrl] = [pathOf("config", scope), `${pathOf("mode", scope)}?force=true`]
  if (scope === null) {
    const removed = Object.entries(config).filter(([, value]) => value === null)
    if (removed.length > 0) yield* put(configUrl, Object.fromEntries(removed))
    return yield* put(configUrl, config)
  }
  // After a failure, the subject stays in import mode, so that no client takes the numbers of its missing versions.
  yield* put(modeUrl, { mode: "IMPORT" })
  // An alias would send the versions to another subject.
  if (step.hasConfig) yield* remove(configUrl)
  for (const version of step.versions) {
    const body = { ...version, maxId: maxIds.get(contextOf(scope)) }
    yield* target("POST", `${pathOf("subjects", scope)}/versions`, Schema.Unknown, body)
  }
  if (Object.values(config).some((value) => value !== null)) yield* put(configUrl, config)
  return yield* mode === undefined ? remove(pathOf("mode", scope)) : put(modeUrl, { mode })
})

/** Asks for a schema as consumers do. */
const lookupProblems = Effect.fnUntraced(function* (target: Call, version: Version) {
  const problems: Array<ImportReason> = []
  for (const by of ["id", "guid"] as const) {
    if (version[by] === undefined || (yield* schemaBy(target, by, version))?.schema === version.schema) continue
    problems.push({ _tag: "lookup-failed", subject: version.subject, version: version.version, key: version[by] })
  }
  return problems
})

const warningsOf = (
  source: Inventory,
  target: Inventory,
  kept: ReadonlyArray<Version>
): ReadonlyArray<ImportReason> => {
  const unlisted = source.versions.filter(({ subject }) => subject === UNLISTED).map(({ id }) => id)
  const mode = target.settings.get(null)!.mode ?? "READWRITE"
  const warnings: ReadonlyArray<ImportReason | false> = [
    source.versions.length === 0 && { _tag: "source-empty" },
    mode !== "READWRITE" && { _tag: "target-not-writable", mode },
    unlisted.length > 0 && { _tag: "ids-unlisted", firstId: unlisted[0]! },
    ...kept.map((one): ImportReason => ({ _tag: "version-kept", subject: one.subject, version: one.version }))
  ]
  return warnings.filter((warning) => warning !== false)
}

/** Returns what the first round of an import would write, and writes nothing. */
export const checkImport = Effect.fnUntraced(function* (from: Call, to: Call) {
  const source = yield* readSource(from, undefined)
  const target = yield* readInventory(to, source.settings.keys(), false)
  const { steps, conflicts, omissions, kept } = planImport(source, target)
  const warnings = [...omissions, ...warningsOf(source, target, kept)]
  const isEmpty = source.versions.length === 0
  return { steps, isEmpty, conflicts: conflicts.map(importText), warnings: warnings.map(importText) }
})

/** With `only`, it may skip other subjects, but still finds their conflicts. */
export const importRegistry = Effect.fnUntraced(function* (
  from: Call,
  to: Call,
  progress: (line: string) => void,
  only?: ReadonlyArray<Step["scope"]>
): Effect.fn.Return<ImportReport, RegistryError> {
  const changed = new Set<Step["scope"]>()
  for (let round = 1; ; round++) {
    progress(round === 1 ? "Reading both registries." : "Verifying the copy.")
    const source = yield* readSource(from, only)
    const target = yield* readInventory(to, source.settings.keys(), only !== undefined)
    const { steps, conflicts, omissions, kept } = planImport(source, target)
    const report = (failed: ReadonlyArray<ImportReason>, noted: ReadonlyArray<ImportReason> = []): ImportReport => {
      const subjects = new Set(source.versions.map(({ subject }) => subject)).size
      const problems = findingsOf("problem", failed, importText)
      const warnings = findingsOf("warning", noted, importText)
      const counts = { subjects, versions: source.versions.length, changed: changed.size }
      return {
        ...counts,
        problems: textsOf(problems),
        warnings: textsOf(warnings),
        findings: [...problems, ...warnings]
      }
    }
    if (conflicts.length > 0) return report(conflicts)
    if (steps.length === 0) {
      const copied = source.versions.filter(({ subject }) => source.settings.has(subject))
      const problems = yield* Effect.forEach(copied, (one) => lookupProblems(to, one), CONCURRENTLY)
      return report([...problems.flat(), ...omissions], warningsOf(source, target, kept))
    }
    if (round === ROUNDS_MAX) {
      return report(steps.map(({ scope }) => ({ _tag: "still-differs", scope })))
    }
    progress("Copying.")
    yield* Effect.forEach(steps, (step) => write(to, step, source.maxIds), CONCURRENTLY)
    for (const { scope } of steps) changed.add(scope)
  }
})
