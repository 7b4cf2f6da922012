/** Compares a file with a cluster, and lets the broker validate the steps. It changes nothing. */
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ifOffered } from "@chronik-effect/client/connection/Refusal.ts"
import { didYouMean } from "@chronik-effect/core/base/Suggest.ts"
import { invalidReason } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { withinSizeLimit } from "@chronik-effect/core/config/SizeLimits.ts"
import { TOPIC_CONFIGS } from "@chronik-effect/core/config/TopicConfig.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { DescribeClusterApi } from "@chronik-effect/core/protocol/messages/60_DescribeCluster.ts"
import { Operation, operationBits } from "@chronik-effect/core/security/Acl.ts"
import * as Effect from "effect/Effect"
import { type Difference, differenceOf } from "./Difference.ts"
import { lacksAuthorizer, observe, type Target } from "./Observe.ts"
import { type Rejection, send } from "./Requests.ts"
import { type Declared, type DeclaredTopic, ofKind, type Remark, type Step } from "./State.ts"

/** Checks configs by this release's definitions. Another broker may accept more. */
export const configMistakes = ({ configs }: DeclaredTopic): ReadonlyArray<Remark> =>
  [...configs].flatMap(([key, { line, value }]) => {
    const definition = TOPIC_CONFIGS.get(key)
    if (definition === undefined)
      return { line, text: `There is no topic config "${key}".${didYouMean(key, TOPIC_CONFIGS.keys())}` }
    const reason = invalidReason(definition, withinSizeLimit(key, value))
    const advice =
      key.endsWith(".ms") && Number.isNaN(Number(value)) ? " The units are ms, s, m, h, d and w, as in 30d." : ""
    return reason === undefined ? [] : { line, text: `${reason}.${advice}` }
  })

/** A broker reports only the first mistake of a topic, so the definitions supply the others. */
function mistakesOf({ step, error: { code, message } }: Rejection, declared: Declared): ReadonlyArray<Remark> {
  const topic = "name" in step ? declared.topics?.get(step.name) : undefined
  if (topic === undefined) return [{ line: step.line, text: message }]
  const reason = message.slice(message.indexOf("the broker returned"))
  const words = reason.split(/[^\w.]+/)
  const config = [...topic.configs].find(([key]) => words.includes(key))?.[1]
  const { line } = (code === ErrorCode.INVALID_REPLICATION_FACTOR ? topic.replicationFactor : config) ?? step
  const known = configMistakes(topic)
  return config && known.some((one) => one.line === line) ? known : [...known, { line, text: message }]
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
  return [
    { line: step.line, text: "Changing users and ACLs needs alter on the cluster. Run as a user with that permission." }
  ]
})

export const review = Effect.fnUntraced(function* (
  target: Target,
  declared: Declared,
  prune: boolean
): Effect.fn.Return<Difference, ClientError> {
  const { client, caller } = target
  const { present, unreadable } = yield* observe(target, declared, prune)
  const difference = differenceOf({ declared, present, prune, caller })
  const { steps, mistakes } = difference
  for (const [section, error] of unreadable) {
    const [first] = declared[section]?.values() ?? []
    if (!lacksAuthorizer(error))
      mistakes.push({ line: first?.line ?? 0, text: `The cluster's ${section} cannot be read. ${error.message}` })
    else if (first !== undefined)
      mistakes.push({
        line: first.line,
        text: "The cluster has no authorizer, so it cannot enforce ACLs. Set authorizer.class.name, or remove them."
      })
  }
  const rejections = yield* send(client, declared, steps, true)
  // An invalid config hides the other reasons to reject a topic.
  const misconfigured = rejections.flatMap(({ step, error }) => (error.code === ErrorCode.INVALID_CONFIG ? step : []))
  const bare = ofKind(misconfigured, "createTopic").map((step) => ({
    ...step,
    topic: { ...step.topic, configs: new Map() }
  }))
  for (const rejection of [...rejections, ...(yield* send(client, declared, bare, true))])
    mistakes.push(...mistakesOf(rejection, declared))
  mistakes.push(...(yield* accessMistakes(client, steps)))
  return difference
})
