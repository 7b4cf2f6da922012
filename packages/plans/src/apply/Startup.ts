/**
 * Applies a file while a broker starts. No person is there to confirm, so it never prunes or deletes records. A cluster
 * that has drifted from the file must still start, so such differences are only warnings.
 */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import type { CliFailure } from "@chronik-effect/platform/terminal/CliFailure.ts"
import * as Effect from "effect/Effect"
import { differenceOf } from "./Difference.ts"
import { driftOf } from "./Drift.ts"
import { isChange, perform } from "./Perform.ts"
import { lossesOf, plansOf } from "./Plans.ts"
import { mistakesFailure, remarkLines, stepText } from "./Report.ts"
import { configMistakes, review } from "./Review.ts"
import type { DeclaredTopic, Remark } from "./State.ts"
import { type FileSource, readStateFile, type StateFile } from "./StateFile.ts"

export interface StartingBroker {
  /** The number of nodes, if it cannot grow. */
  readonly nodesMax: number | undefined
  readonly skipsAcls: boolean
  readonly warn: (message: string) => void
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
      ...differenceOf({ declared, present, prune: false, caller: undefined }).mistakes
    ])
  }
  const warn = (remarks: ReadonlyArray<Remark>): void =>
    remarkLines(path, remarks).forEach((line) => void broker.warn(line))
  const topics =
    declared.topics && new Map(Array.from(declared.topics, ([name, topic]) => [name, withinNodes(topic, nodesMax)]))
  const lowered = [...(topics ?? [])].find(([name, topic]) => topic !== declared.topics?.get(name))?.[1]
  warn(read.warnings)
  if (lowered)
    warn([
      {
        line: lowered.line,
        text: `Replication factors and ${MIN_INSYNC} are lowered to ${nodesMax}, the number of nodes.`
      }
    ])
  if (skipsAcls && declared.acls?.[0])
    warn([
      {
        line: declared.acls[0].line,
        text: "The ACLs are skipped, because the test broker has no authorizer. To test them, set authorizer.class.name."
      }
    ])
  const file: StateFile = { ...read, declared: { ...declared, topics, acls: skipsAcls ? undefined : declared.acls } }
  return Effect.fnUntraced(function* (client, image) {
    const { steps, mistakes, conflicts, warnings } = yield* review({ client }, file.declared, false)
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
        step === undefined || losses.has(step) ? [] : plan.warnings.map((text) => ({ line: step.line, text }))
      ),
      ...Array.from(losses, (step) => ({
        line: step.line,
        text: `This change is skipped, because it may delete records: ${stepText(step)}. Confirm it with "chronik-effect apply".`
      }))
    ])
    yield* perform({ client }, file, safe, plans)
    return safe.filter(isChange).map(stepText)
  })
}
