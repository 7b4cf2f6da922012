/** Runs reviewed steps in their order, and succeeds only when the cluster shows their result. */

import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import { CliFailure, EXIT_FAILED } from "@chronik-effect/platform/terminal/CliFailure.ts"
import * as Effect from "effect/Effect"
import { changeTogether } from "../engine/Together.ts"
import { differenceOf, isOwnPassword, rankOf } from "./Difference.ts"
import { lacksAuthorizer, observe, type Target } from "./Observe.ts"
import type { Planned } from "./Plans.ts"
import { type Remark, rejectionRemark } from "./Reasons.ts"
import { remarkLines, remarksJson, stepText } from "./Report.ts"
import { send } from "./Requests.ts"
import { ofKind, type Prunable, type Step } from "./State.ts"
import type { StateFile } from "./StateFile.ts"

/** Reviewed steps, and the pruning for which they were decided. */
export interface Work {
  readonly steps: ReadonlyArray<Step>
  readonly prune: ReadonlySet<Prunable>
}

export const isChange = ({ kind }: Step): boolean => kind !== "rewritePassword"

/** A topic that a client created meanwhile needs other steps than the reviewed one, but has the same subject. */
const subjectOf = (step: Step): string =>
  "name" in step ? `${step.line === 0} ${"credentials" in step} ${step.name}` : stepText(step)

/** Apache Kafka's brokers learn of a change only after the controller has confirmed it. */
function untilVisible(
  target: Target,
  { declared }: StateFile,
  { steps, prune }: Work
): Effect.Effect<void, ClientError> {
  const bySubject = Map.groupBy(steps, subjectOf)
  // A start can skip the configs of a topic, and still add its partitions, or the reverse.
  const isReviewed = (step: Step): boolean =>
    bySubject
      .get(subjectOf(step))
      ?.some(({ kind }) => kind === step.kind || (kind !== "alterConfigs" && kind !== "addPartitions")) === true
  const created = new Set(
    ofKind(steps, "createTopic").flatMap(({ line, topic }) => [
      line,
      topic.partitions?.line,
      topic.replicationFactor?.line
    ])
  )
  return target.client.retry(
    Effect.fnUntraced(function* () {
      const { present, unreadable } = yield* observe(target, declared, prune)
      const rest = differenceOf({ declared, present, prune, caller: target.caller })
      const step = rest.steps.find((one) => isChange(one) && isReviewed(one))
      const problem =
        [...unreadable.values()].find((error) => !lacksAuthorizer(error))?.message ??
        rest.conflicts.find(({ line }) => created.has(line))?.message ??
        (step &&
          `It still needs this change: ${stepText(step)}. Check whether a client or a broker setting overrides it.`)
      if (problem !== undefined)
        return yield* clientError("timeout", `The cluster accepted the changes, but does not show them. ${problem}`)
    })
  )
}

export function perform(
  target: Target,
  file: StateFile,
  { steps, prune }: Work,
  plans: ReadonlyArray<Planned>
): Effect.Effect<void, CliFailure> {
  const { client, caller } = target
  const unfinished = (remarks: ReadonlyArray<Remark>): CliFailure => {
    const { sources } = file
    const path = sources.name
    const heading = `${path} may be only partly applied. Another run continues from here.`
    return new CliFailure([heading, ...remarkLines(sources, remarks)], EXIT_FAILED, {
      reason: { _tag: "partly-applied", path, failures: remarksJson(sources, remarks) }
    })
  }
  const run = Effect.fnUntraced(function* (some: ReadonlyArray<Step>) {
    const { rejections } = yield* send(client, file.declared, some, false)
    const remarks = rejections.map(({ step, error }) => rejectionRemark(step.line, error))
    if (remarks.length > 0) return yield* Effect.fail(unfinished(remarks))
    const deletions = new Set<Step>(ofKind(some, "deleteTopic", "deleteUser"))
    const deleting = plans.filter((one) => one.steps.some((step) => deletions.has(step)))
    for (const result of yield* changeTogether(deleting.map((one) => one.perform))) yield* Effect.fromResult(result)
  })
  return Effect.gen(function* () {
    const others = steps.filter((step) => !isOwnPassword(step, caller))
    for (const some of Map.groupBy(others, (step) => rankOf(step, caller)).values()) yield* run(some)
    if (others.some(isChange)) yield* untilVisible(target, file, { steps: others, prune })
    yield* run(steps.filter((step) => isOwnPassword(step, caller)))
  }).pipe(Effect.mapError((error) => (error instanceof CliFailure ? error : unfinished([rejectionRemark(0, error)]))))
}
