/**
 * Applies a file while a broker starts. No person is there to confirm, so it never prunes, deletes records or makes a
 * likely mistake. A cluster that has drifted from the file must still start, so such changes are only skipped. A new
 * topic or ACL is not skipped, because clients would then run without it. Its likely mistake stops the start. An allow
 * rule that matches nothing grants nothing, so it is applied with a warning.
 */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import type { Finding } from "@chronik-effect/core/model/Reason.ts"
import { Permission } from "@chronik-effect/core/security/Acl.ts"
import type { CliFailure } from "@chronik-effect/platform/terminal/CliFailure.ts"
import * as Effect from "effect/Effect"
import { isWarning } from "../engine/Plan.ts"
import { missesOf } from "../kinds/AclMisses.ts"
import { creationFindings } from "./Creations.ts"
import { differenceOf } from "./Difference.ts"
import { driftOf } from "./Drift.ts"
import { isChange, perform } from "./Perform.ts"
import { lossesOf, plansOf } from "./Plans.ts"
import { type Remark, remarkOf } from "./Reasons.ts"
import { loweringWarnings } from "./Replicas.ts"
import { among, firstFindings, mistakesFailure, notAmong, remarkLines, stepText } from "./Report.ts"
import { configMistakes, review } from "./Review.ts"
import { type Declared, NO_PRUNING, ofKind, type Step } from "./State.ts"
import { type FileSource, readStateFile, type StateFile } from "./StateFile.ts"
import { type Survey, survey } from "./Survey.ts"

const ADVICE = 'Correct the file, or start once without --apply, and confirm it with "chronik-effect apply FILE --yes".'

export interface StartingBroker {
  /** The number of nodes, if it cannot grow. */
  readonly nodesMax: number | undefined
  readonly skipsAcls: boolean
  readonly warn: (message: string) => void
  /** Gets what the cluster has beyond the file, after the file is applied. */
  readonly onSurvey?: (found: Survey, declared: Declared) => void
}

/** Reads the file, and throws if it has mistakes that no broker is needed to find. */
export function readForStart(source: FileSource): StateFile {
  const file = readStateFile(source)
  const { sources, declared } = file
  const mistakes = [...file.mistakes, ...[...(declared.topics?.values() ?? [])].flatMap(configMistakes)]
  if (mistakes.length === 0) return file
  const present = { users: new Map(), acls: [], quotas: [] }
  throw mistakesFailure(sources, [
    ...mistakes,
    ...differenceOf({ declared, present, prune: NO_PRUNING, caller: undefined }).mistakes
  ])
}

const missesIn = (steps: ReadonlyArray<Step>, permission: Permission): ReadonlyArray<Remark & Finding> =>
  ofKind(steps, "createAcl")
    .filter(({ acl }) => acl.permission === permission)
    .flatMap(({ acl, line }) => missesOf(acl).map((miss) => ({ ...miss, line })))

/** Returns a function that applies the result of `readForStart`, and returns the changes. */
export function loadForStart(
  read: StateFile,
  broker: StartingBroker
): (client: KafkaClient, image?: MetadataImage) => Effect.Effect<ReadonlyArray<string>, ClientError | CliFailure> {
  const { nodesMax, skipsAcls } = broker
  const { sources } = read
  const { acls } = read.declared
  const warn = (remarks: ReadonlyArray<Remark>): void =>
    remarkLines(sources, remarks).forEach((line) => void broker.warn(line))
  for (const { message } of firstFindings(read.gaps)) broker.warn(message)
  warn(read.warnings)
  warn(loweringWarnings(read.declared, nodesMax))
  if (skipsAcls && acls?.[0]) warn([remarkOf(acls[0].line, { _tag: "acls-skipped" })])
  const written = { ...read.declared, acls: skipsAcls ? undefined : acls }
  return Effect.fnUntraced(function* (client, image) {
    const { declared, steps, mistakes, conflicts, warnings, present, validated } = yield* review(
      { client, nodesMax },
      written,
      NO_PRUNING
    )
    if (mistakes.length > 0) return yield* Effect.fail(mistakesFailure(sources, mistakes))
    const plans = yield* plansOf(client, declared, steps)
    const losses = lossesOf(steps, plans)
    const ofCreations = yield* creationFindings(client, validated)
    const denialMisses = missesIn(steps, Permission.DENY)
    const misses = [...denialMisses, ...missesIn(steps, Permission.ALLOW)]
    const findings = plans.flatMap(({ steps: [step], plan }) =>
      step === undefined ? [] : notAmong(misses, plan.findings).map((one) => ({ ...one, step, line: step.line }))
    )
    // The node's own access does not depend on ACLs.
    const doubts = findings.filter((one) => isWarning(one) && one.reason._tag !== "lockout")
    const obstacles = [
      ...(steps.some(isChange) ? read.gaps.filter(isWarning).map((gap) => ({ ...gap, line: 0 })) : []),
      ...among(read.warnings, ofCreations),
      ...denialMisses.filter(isWarning),
      ...doubts.filter(({ step }) => step.kind === "createAcl")
    ]
    if (obstacles.length > 0) return yield* Effect.fail(mistakesFailure(sources, obstacles, ADVICE))
    const doubtful = new Set(doubts.map(({ step }) => step)).difference(losses)
    const lossless = steps.filter((step) => !losses.has(step) && !doubtful.has(step))
    const drift = image && (yield* driftOf(image, declared, lossless))
    const safe = lossless.filter((step) => !drift?.skipped.has(step))
    warn([
      ...(drift?.warnings ?? []),
      ...conflicts,
      ...warnings,
      ...misses,
      ...findings.filter(({ step, level }) => !losses.has(step) && level !== "unknown"),
      ...Array.from(losses, (step) => remarkOf(step.line, { _tag: "loss-skipped", change: stepText(step) })),
      ...Array.from(doubtful, (step) => remarkOf(step.line, { _tag: "mistake-skipped", change: stepText(step) }))
    ])
    for (const { message } of firstFindings(notAmong(read.warnings, ofCreations))) broker.warn(sources.at(0, message))
    yield* perform({ client }, { ...read, declared }, { steps: safe, prune: NO_PRUNING }, plans)
    if (broker.onSurvey) broker.onSurvey(yield* survey({ client }, declared, present, NO_PRUNING), declared)
    return safe.filter(isChange).map(stepText)
  })
}
