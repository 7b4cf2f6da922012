/**
 * Applies a file while a broker starts. No person is there to confirm, so it never prunes or deletes records. A cluster
 * that has drifted from the file must still start, so such differences are only warnings.
 */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import type { CliFailure } from "@chronik-effect/platform/terminal/CliFailure.ts"
import * as Effect from "effect/Effect"
import { creationFindings } from "./Creations.ts"
import { differenceOf } from "./Difference.ts"
import { driftOf } from "./Drift.ts"
import { isChange, perform } from "./Perform.ts"
import { lossesOf, plansOf } from "./Plans.ts"
import { type Remark, remarkOf } from "./Reasons.ts"
import { atLine, firstMessages, mistakesFailure, notAmong, remarkLines, stepText } from "./Report.ts"
import { configMistakes, review } from "./Review.ts"
import { type Declared, type DeclaredTopic, NO_PRUNING } from "./State.ts"
import { type FileSource, readStateFile, type StateFile } from "./StateFile.ts"
import { type Survey, survey } from "./Survey.ts"

export interface StartingBroker {
  /** The number of nodes, if it cannot grow. */
  readonly nodesMax: number | undefined
  readonly skipsAcls: boolean
  readonly warn: (message: string) => void
  /** Gets what the cluster has beyond the file, after the file is applied. */
  readonly onSurvey?: (found: Survey, declared: Declared) => void
}

const MIN_INSYNC = "min.insync.replicas"

function withinNodes(topic: DeclaredTopic, nodes: number): DeclaredTopic {
  const [replicas, insync] = [topic.replicationFactor, topic.configs.get(MIN_INSYNC)]
  const fitted =
    replicas && replicas.value > nodes ? { ...topic, replicationFactor: { ...replicas, value: nodes } } : topic
  if (insync === undefined || Number(insync.value) <= nodes) return fitted
  return { ...fitted, configs: new Map(topic.configs).set(MIN_INSYNC, { line: insync.line, value: String(nodes) }) }
}

/** Reads the file, and throws if it has mistakes. Returns a function that applies it, and returns the changes. */
export function loadForStart(
  source: FileSource,
  broker: StartingBroker
): (client: KafkaClient, image?: MetadataImage) => Effect.Effect<ReadonlyArray<string>, ClientError | CliFailure> {
  const { nodesMax = Number.POSITIVE_INFINITY, skipsAcls } = broker
  const read = readStateFile(source)
  const { path, declared } = read
  const mistakes = [...read.mistakes, ...[...(declared.topics?.values() ?? [])].flatMap(configMistakes)]
  if (mistakes.length > 0) {
    const present = { users: new Map(), acls: [], quotas: [] }
    throw mistakesFailure(path, [
      ...mistakes,
      ...differenceOf({ declared, present, prune: NO_PRUNING, caller: undefined }).mistakes
    ])
  }
  const warn = (remarks: ReadonlyArray<Remark>): void =>
    remarkLines(path, remarks).forEach((line) => void broker.warn(line))
  const topics =
    declared.topics && new Map(Array.from(declared.topics, ([name, topic]) => [name, withinNodes(topic, nodesMax)]))
  const lowered = [...(topics ?? [])].find(([name, topic]) => topic !== declared.topics?.get(name))?.[1]
  warn(read.warnings)
  if (lowered) warn([remarkOf(lowered.line, { _tag: "replicas-lowered", nodes: nodesMax })])
  if (skipsAcls && declared.acls?.[0]) warn([remarkOf(declared.acls[0].line, { _tag: "acls-skipped" })])
  const file: StateFile = { ...read, declared: { ...declared, topics, acls: skipsAcls ? undefined : declared.acls } }
  return Effect.fnUntraced(function* (client, image) {
    const { steps, mistakes, conflicts, warnings, present, validated } = yield* review(
      { client },
      file.declared,
      NO_PRUNING
    )
    if (mistakes.length > 0) return yield* Effect.fail(mistakesFailure(path, mistakes))
    const plans = yield* plansOf(client, file.declared, steps)
    const losses = lossesOf(steps, plans)
    const lossless = steps.filter((step) => !losses.has(step))
    const drift = image && (yield* driftOf(image, file.declared, lossless))
    const safe = lossless.filter((step) => !drift?.skipped.has(step))
    warn([
      ...(drift?.warnings ?? []),
      ...conflicts,
      ...warnings,
      ...plans.flatMap(({ steps: [step], plan }) =>
        step === undefined || losses.has(step)
          ? []
          : plan.findings.flatMap((finding) => (finding.level === "warning" ? { ...finding, line: step.line } : []))
      ),
      ...Array.from(losses, (step) => remarkOf(step.line, { _tag: "loss-skipped", change: stepText(step) }))
    ])
    for (const message of firstMessages(notAmong(read.warnings, yield* creationFindings(client, validated))))
      broker.warn(atLine(path, 0, message))
    yield* perform({ client }, file, { steps: safe, prune: NO_PRUNING }, plans)
    if (broker.onSurvey) broker.onSurvey(yield* survey({ client }, file.declared, present, NO_PRUNING), file.declared)
    return safe.filter(isChange).map(stepText)
  })
}
