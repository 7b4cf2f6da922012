/** Compares a file with a cluster, and lets the broker validate the steps. It changes nothing. */
import { isPermitted } from "@chronik-effect/client/admin/Permitted.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ifOffered } from "@chronik-effect/client/connection/Refusal.ts"
import { invalidReason } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { withinSizeLimit } from "@chronik-effect/core/config/SizeLimits.ts"
import { TOPIC_CONFIGS } from "@chronik-effect/core/config/TopicConfig.ts"
import { suggestedTopicConfig } from "@chronik-effect/core/config/TopicConfigAdvice.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Operation } from "@chronik-effect/core/security/Acl.ts"
import * as Effect from "effect/Effect"
import { type Difference, differenceOf } from "./Difference.ts"
import { lacksAuthorizer, observe, type Target } from "./Observe.ts"
import { type ApplyReason, type Remark, rejectionRemark, remarkOf } from "./Reasons.ts"
import { withinNodes } from "./Replicas.ts"
import { type Rejection, send, type Validated } from "./Requests.ts"
import { type Declared, type DeclaredTopic, ofKind, type Present, type Prunable, type Step } from "./State.ts"

/** Checks a config by this release's definitions. Another broker may accept more. */
function configProblem(config: string, value: string): ApplyReason | undefined {
  const definition = TOPIC_CONFIGS.get(config)
  if (definition === undefined)
    return { _tag: "unknown-topic-config", config, suggestion: suggestedTopicConfig(config)?.name }
  const detail = invalidReason(definition, withinSizeLimit(config, value))
  return detail === undefined ? undefined : { _tag: "invalid-config-value", config, value, detail }
}

export const configMistakes = ({ configs }: DeclaredTopic): ReadonlyArray<Remark> =>
  [...configs].flatMap(([key, { line, value }]) => {
    const reason = configProblem(key, value)
    return reason === undefined ? [] : remarkOf(line, reason)
  })

function withConfigs(step: Step, keeps: (key: string, value: string) => boolean): Step {
  if (step.kind === "alterConfigs")
    return { ...step, configs: step.configs.filter(({ key, to }) => to === null || keeps(key, to)) }
  if (step.kind !== "createTopic") return step
  const configs = new Map([...step.topic.configs].filter(([key, { value }]) => keeps(key, value)))
  return { ...step, topic: { ...step.topic, configs } }
}

/**
 * A broker reports only the first mistake of a topic, and has no field for the config that it concerns. So the
 * definitions name the invalid configs, and the broker validates the topic again without them.
 */
const mistakesOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  declared: Declared,
  rejections: ReadonlyArray<Rejection>
): Effect.fn.Return<ReadonlyArray<Remark>, ClientError> {
  const topicOf = (step: Step): DeclaredTopic | undefined =>
    "name" in step ? declared.topics?.get(step.name) : undefined
  const rejected = (steps: ReadonlyArray<Step>) =>
    Effect.map(send(client, declared, steps, true), (sent) => sent.rejections)
  const knownOf = ({ step }: Rejection): ReadonlyArray<Remark> => {
    const topic = topicOf(step)
    return topic === undefined ? [] : configMistakes(topic)
  }
  const corrected = rejections
    .filter((one) => knownOf(one).length > 0)
    .map(({ step }) => withConfigs(step, (key, value) => configProblem(key, value) === undefined))
  const others = [...rejections.filter((one) => knownOf(one).length === 0), ...(yield* rejected(corrected))]
  const misconfigured = others.flatMap(({ step, error }) => (error.code === ErrorCode.INVALID_CONFIG ? step : []))
  const hidden = yield* rejected(ofKind(misconfigured, "createTopic").map((step) => withConfigs(step, () => false)))
  return [
    ...rejections.flatMap(knownOf),
    ...[...others, ...hidden].map(({ step, error }) => {
      const isFactor = error.code === ErrorCode.INVALID_REPLICATION_FACTOR
      return rejectionRemark((isFactor && topicOf(step)?.replicationFactor?.line) || step.line, error)
    })
  ]
})

/** The requests for ACLs and users cannot be validated, so this checks the permission that they need. */
const accessMistakes = Effect.fnUntraced(function* (
  client: KafkaClient,
  steps: ReadonlyArray<Step>
): Effect.fn.Return<ReadonlyArray<Remark>, ClientError> {
  const step = steps.find((one) => "acl" in one || "credentials" in one || one.kind === "deleteUser")
  if (step === undefined || (yield* ifOffered(isPermitted(client, Operation.ALTER))) !== false) return []
  return [remarkOf(step.line, { _tag: "cluster-alter-needed" })]
})

export interface Review extends Difference {
  /** The state that the steps reach, which may have fewer replicas than the file. */
  readonly declared: Declared
  readonly present: Present
  readonly validated: ReadonlyArray<Validated>
}

export const review = Effect.fnUntraced(function* (
  target: Target,
  written: Declared,
  prune: ReadonlySet<Prunable>
): Effect.fn.Return<Review, ClientError> {
  const { client, caller } = target
  const { present, unreadable } = yield* observe(target, written, prune)
  const declared = withinNodes(written, present, target.nodesMax)
  const difference = differenceOf({ declared, present, prune, caller })
  const { steps, mistakes } = difference
  for (const [section, error] of unreadable) {
    const [first] = declared[section]?.values() ?? []
    if (!lacksAuthorizer(error))
      mistakes.push(
        remarkOf(first?.line ?? 0, { _tag: "section-unreadable", section, cause: error.reason, detail: error.message })
      )
    else if (first !== undefined) mistakes.push(remarkOf(first.line, { _tag: "no-authorizer" }))
  }
  const { rejections, validated } = yield* send(client, declared, steps, true)
  mistakes.push(...(yield* mistakesOf(client, declared, rejections)))
  mistakes.push(...(yield* accessMistakes(client, steps)))
  return { ...difference, declared, present, validated }
})
