/** Compares a file with a cluster, and lets the broker validate the steps. It changes nothing. */
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ifOffered } from "@chronik-effect/client/connection/Refusal.ts"
import { invalidReason } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { withinSizeLimit } from "@chronik-effect/core/config/SizeLimits.ts"
import { TOPIC_CONFIGS } from "@chronik-effect/core/config/TopicConfig.ts"
import { suggestedTopicConfig } from "@chronik-effect/core/config/TopicConfigAdvice.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { DescribeClusterApi } from "@chronik-effect/core/protocol/messages/60_DescribeCluster.ts"
import { Operation, operationBits } from "@chronik-effect/core/security/Acl.ts"
import * as Effect from "effect/Effect"
import { type Difference, differenceOf } from "./Difference.ts"
import { lacksAuthorizer, observe, type Target } from "./Observe.ts"
import { type Remark, rejectionRemark, remarkOf } from "./Reasons.ts"
import { type Rejection, send, type Validated } from "./Requests.ts"
import { type Declared, type DeclaredTopic, ofKind, type Present, type Prunable, type Step } from "./State.ts"

/** Checks configs by this release's definitions. Another broker may accept more. */
export const configMistakes = ({ configs }: DeclaredTopic): ReadonlyArray<Remark> =>
  [...configs].flatMap(([key, { line, value }]) => {
    const definition = TOPIC_CONFIGS.get(key)
    if (definition === undefined)
      return remarkOf(line, { _tag: "unknown-topic-config", config: key, suggestion: suggestedTopicConfig(key)?.name })
    const detail = invalidReason(definition, withinSizeLimit(key, value))
    return detail === undefined ? [] : remarkOf(line, { _tag: "invalid-config-value", config: key, value, detail })
  })

/**
 * A broker reports only the first mistake of a topic, so the definitions supply the others. The protocol has no field
 * for the config that a broker rejects, so a rejection is shown at the line of a config whose name it quotes.
 */
function mistakesOf({ step, error }: Rejection, declared: Declared): ReadonlyArray<Remark> {
  const topic = "name" in step ? declared.topics?.get(step.name) : undefined
  if (topic === undefined) return [rejectionRemark(step.line, error)]
  const words = (error.reason._tag === "broker-error" && error.reason.detail?.match(/\w+(\.\w+)*/g)) || []
  const quoted = [...topic.configs].flatMap(([key, config]) => (words.some((word) => word === key) ? config : []))
  const known = configMistakes(topic)
  if (quoted.some(({ line }) => known.some((one) => one.line === line))) return known
  const { line } = (error.code === ErrorCode.INVALID_REPLICATION_FACTOR ? topic.replicationFactor : quoted[0]) ?? step
  return [...known, rejectionRemark(line, error)]
}

/** The requests for ACLs and users cannot be validated, so this checks the permission that they need. */
const accessMistakes = Effect.fnUntraced(function* (
  client: KafkaClient,
  steps: ReadonlyArray<Step>
): Effect.fn.Return<ReadonlyArray<Remark>, ClientError> {
  const step = steps.find((one) => "acl" in one || "credentials" in one || one.kind === "deleteUser")
  if (step === undefined) return []
  const response = yield* client.atAny((at) =>
    ifOffered(at.request(DescribeClusterApi, { includeClusterAuthorizedOperations: true }))
  )
  const allowed = response?.clusterAuthorizedOperations ?? -1
  if (allowed < 0 || (allowed & operationBits([Operation.ALTER])) !== 0) return []
  return [remarkOf(step.line, { _tag: "cluster-alter-needed" })]
})

export interface Review extends Difference {
  readonly present: Present
  readonly validated: ReadonlyArray<Validated>
}

export const review = Effect.fnUntraced(function* (
  target: Target,
  declared: Declared,
  prune: ReadonlySet<Prunable>
): Effect.fn.Return<Review, ClientError> {
  const { client, caller } = target
  const { present, unreadable } = yield* observe(target, declared, prune)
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
  // An invalid config hides the other reasons to reject a topic.
  const misconfigured = rejections.flatMap(({ step, error }) => (error.code === ErrorCode.INVALID_CONFIG ? step : []))
  const bare = ofKind(misconfigured, "createTopic").map((step) => ({
    ...step,
    topic: { ...step.topic, configs: new Map() }
  }))
  for (const rejection of [...rejections, ...(yield* send(client, declared, bare, true)).rejections])
    mistakes.push(...mistakesOf(rejection, declared))
  mistakes.push(...(yield* accessMistakes(client, steps)))
  return { ...difference, present, validated }
})
