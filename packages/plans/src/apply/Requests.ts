/** Sends steps to the cluster, many per request, or only lets the broker validate them. */

import { deleteAcls } from "@chronik-effect/client/admin/AclAdmin.ts"
import { RESOURCE_TYPES } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import type { CreatedTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { ConfigOp } from "@chronik-effect/core/metadata/Command.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toController } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { CreateAclsApi } from "@chronik-effect/core/protocol/messages/30_CreateAcls.ts"
import { CreatePartitionsApi } from "@chronik-effect/core/protocol/messages/37_CreatePartitions.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { AlterClientQuotasApi } from "@chronik-effect/core/protocol/messages/49_AlterClientQuotas.ts"
import { AlterUserScramCredentialsApi } from "@chronik-effect/core/protocol/messages/51_AlterUserScramCredentials.ts"
import { digestOf, fileSalt, SCRAM_MECHANISMS } from "@chronik-effect/platform/crypto/ScramKeys.ts"
import { deriveKey } from "@chronik-effect/platform/crypto/Secret.ts"
import { describeAt } from "@chronik-effect/transfer/import/TopicRequests.ts"
import { chunksOf } from "effect/Array"
import * as Effect from "effect/Effect"
import { stepText } from "./Report.ts"
import { type Declared, ofKind, type Step, type StepOf } from "./State.ts"

export interface Rejection {
  readonly step: Step
  readonly error: ClientError
}

/** A topic as the broker would create it, with the defaults that apply. */
export interface Validated {
  readonly step: StepOf<"createTopic">
  readonly topic: CreatedTopic
}

export interface Sent {
  readonly rejections: ReadonlyArray<Rejection>
  readonly validated: ReadonlyArray<Validated>
}

interface Outcome {
  readonly errorCode: number
  readonly errorMessage: string | null
}

interface Options {
  readonly timeoutMs: number
  readonly validateOnly: boolean
}

/** Returns one outcome per step, in the steps' order. */
type Send<S> = (
  at: Connection,
  steps: ReadonlyArray<S>,
  options: Options
) => Effect.Effect<ReadonlyArray<Outcome | undefined>, ClientError>

const STEPS_PER_REQUEST = 200
const PARTITIONS_PER_REQUEST = 2_000
/** Stands for the broker's default, which is unknown. */
const ASSUMED_PARTITIONS = 50
const BROKER_DEFAULT = -1

const createTopics = (validated: Array<Validated>): Send<StepOf<"createTopic">> =>
  Effect.fnUntraced(function* (at, steps, options) {
    const topics = steps.map(({ name, topic }) => ({
      name,
      numPartitions: topic.partitions?.value ?? BROKER_DEFAULT,
      replicationFactor: topic.replicationFactor?.value ?? BROKER_DEFAULT,
      configs: Array.from(topic.configs, ([name, { value }]) => ({ name, value }))
    }))
    const response = yield* at.request(CreateTopicsApi, { topics, ...options }, options.timeoutMs)
    return steps.map((step) => {
      const result = response.topics.find(({ name }) => name === step.name)
      if (options.validateOnly && result?.errorCode === ErrorCode.NONE) {
        const { numPartitions: partitions, replicationFactor, configs } = result
        validated.push({ step, topic: { partitions, replicationFactor, configs: configs ?? [] } })
      }
      return result
    })
  })

/** Kafka returns INVALID_PARTITIONS also if the topic has grown meanwhile, so its metadata decides. */
const addPartitions: Send<StepOf<"addPartitions">> = Effect.fnUntraced(function* (at, steps, options) {
  const topics = steps.map(({ name, to }) => ({ name, count: to, assignments: null }))
  const { results } = yield* at.request(CreatePartitionsApi, { topics, ...options }, options.timeoutMs)
  const invalid = results.flatMap(({ name, errorCode }) => (errorCode === ErrorCode.INVALID_PARTITIONS ? name : []))
  const current = invalid.length === 0 ? [] : yield* describeAt(at, invalid)
  return steps.map((step) =>
    current.some(({ name, partitions }) => name === step.name && partitions.length >= step.to)
      ? { errorCode: ErrorCode.NONE, errorMessage: null }
      : results.find(({ name }) => name === step.name)
  )
})

const alterConfigs: Send<StepOf<"alterConfigs">> = (at, steps, { validateOnly }) => {
  const resources = steps.map(({ name, configs }) => ({
    resourceType: RESOURCE_TYPES.topic,
    resourceName: name,
    configs: configs.map(({ key, to }) => ({
      name: key,
      value: to,
      configOperation: to === null ? ConfigOp.DELETE : ConfigOp.SET
    }))
  }))
  return Effect.map(at.request(IncrementalAlterConfigsApi, { resources, validateOnly }), ({ responses }) =>
    steps.map(({ name }) => responses.find(({ resourceName }) => resourceName === name))
  )
}

const createAcls: Send<StepOf<"createAcl">> = (at, steps) => {
  const creations = steps.map(({ acl: { patternType, permission, ...acl } }) => ({
    ...acl,
    resourcePatternType: patternType,
    permissionType: permission
  }))
  return Effect.map(at.request(CreateAclsApi, { creations }), ({ results }) => results)
}

/** Kafka accepts an entity only once per request. */
const alterQuotas: Send<StepOf<"setQuota" | "deleteQuota">> = (at, steps, { validateOnly }) =>
  Effect.forEach(steps, ({ kind, limit: { entity, key, value } }) => {
    const entry = {
      entity: entity.map(([entityType, entityName]) => ({ entityType, entityName })),
      ops: [{ key, value, remove: kind === "deleteQuota" }]
    }
    return Effect.map(at.request(AlterClientQuotasApi, { entries: [entry], validateOnly }), ({ entries }) => entries[0])
  })

const setPasswords = (client: KafkaClient, { users }: Declared): Send<Extract<Step, { credentials: unknown }>> =>
  Effect.fnUntraced(function* (at, [step]) {
    const password = step && users?.get(step.name)?.value
    assert(step !== undefined && password !== undefined, "a password step must have a password")
    const { clusterId } = yield* client.metadata([])
    let outcomes: ReadonlyArray<Outcome> = []
    for (const { mechanism: mechanismName, iterations } of step.credentials) {
      const mechanism = SCRAM_MECHANISMS.get(mechanismName)!
      const salt = fileSalt(clusterId, step.name, mechanism)
      const saltedPassword = yield* deriveKey(digestOf(mechanism), password, salt, iterations)
      const upsertions = [{ name: step.name, mechanism, iterations, salt, saltedPassword }]
      outcomes = (yield* at.request(AlterUserScramCredentialsApi, { deletions: [], upsertions })).results
      if (outcomes[0]?.errorCode !== ErrorCode.NONE) break
    }
    return outcomes
  })

/** An earlier attempt or another node may have made the change. The final comparison checks the result. */
const isDone = ({ errorCode }: Outcome): boolean =>
  errorCode === ErrorCode.NONE || errorCode === ErrorCode.TOPIC_ALREADY_EXISTS

const newPartitions = (step: Step): number =>
  step.kind === "createTopic"
    ? (step.topic.partitions?.value ?? ASSUMED_PARTITIONS)
    : step.kind === "addPartitions"
      ? step.to - step.from
      : 1

/** Sends all steps but the deletions of topics and users, which go through their plans. */
export const send = Effect.fnUntraced(function* (
  client: KafkaClient,
  declared: Declared,
  steps: ReadonlyArray<Step>,
  validateOnly: boolean
): Effect.fn.Return<Sent, ClientError> {
  const rejections: Array<Rejection> = []
  const validated: Array<Validated> = []
  const inBatches = Effect.fnUntraced(function* <S extends Step>(
    all: ReadonlyArray<S>,
    request: Send<S>,
    sizeMax: number = STEPS_PER_REQUEST
  ) {
    const widest = all.reduce((most, step) => Math.max(most, newPartitions(step)), 1)
    for (const batch of chunksOf(all, Math.min(sizeMax, Math.ceil(PARTITIONS_PER_REQUEST / widest)))) {
      const pending = new Set(batch)
      yield* client.at(
        toController(),
        Effect.fnUntraced(function* (connection) {
          const sent = [...pending]
          const outcomes = yield* request(connection, sent, { timeoutMs: client.timeoutMs, validateOnly })
          let retry: ClientError | undefined
          for (const [i, step] of sent.entries()) {
            const outcome = outcomes[i] ?? { errorCode: ErrorCode.UNKNOWN_SERVER_ERROR, errorMessage: null }
            const error = isDone(outcome)
              ? undefined
              : brokerError(outcome.errorCode, `Cannot ${stepText(step)}`, outcome.errorMessage)
            if (error?.retriable) retry = error
            else pending.delete(step)
            if (error?.retriable === false) rejections.push({ step, error })
          }
          if (retry !== undefined) return yield* retry
        })
      )
    }
  })
  yield* inBatches(ofKind(steps, "createTopic"), createTopics(validated))
  yield* inBatches(ofKind(steps, "addPartitions"), addPartitions)
  yield* inBatches(ofKind(steps, "alterConfigs"), alterConfigs)
  yield* inBatches(ofKind(steps, "setQuota", "deleteQuota"), alterQuotas)
  if (validateOnly) return { rejections, validated }
  yield* inBatches(ofKind(steps, "createAcl"), createAcls)
  for (const batch of chunksOf(ofKind(steps, "deleteAcl"), STEPS_PER_REQUEST))
    yield* deleteAcls(
      client,
      batch.map(({ acl }) => acl)
    )
  yield* inBatches(ofKind(steps, "createUser", "changePassword", "rewritePassword"), setPasswords(client, declared), 1)
  return { rejections, validated }
})
