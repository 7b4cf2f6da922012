/** Prepares a group's dead-letter topic. The worker writes most letters, and the broker those of jobs that crash workers. */

import { type ClientError, clientError } from "@chronik-effect/client/ClientError.ts"
import { alterConfigs, describeConfigs } from "@chronik-effect/client/ConfigAdmin.ts"
import { topicNameOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import {
  configsOf,
  configsToKeep,
  createLike,
  ifAllowed,
  isChronik,
  isForbidden,
  requireAccess,
  topicExists
} from "@chronik-effect/client/jobs/TopicSetup.ts"
import type { KafkaClient } from "@chronik-effect/client/KafkaClient.ts"
import { shareVersionOf } from "@chronik-effect/client/share/ShareMember.ts"
import * as Effect from "effect/Effect"
import { QueueError } from "./Errors.ts"
import { isFalse, ownOf, setMissing } from "./GroupSetup.ts"
import { configError } from "./Reports.ts"

const TOPIC_NAME = "errors.deadletterqueue.topic.name"
const PREFIX = "errors.deadletterqueue.topic.name.prefix"
const COPY_RECORD = "errors.deadletterqueue.copy.record.enable"
const ACCEPTS = "errors.deadletterqueue.group.enable"
const DEFAULT_PREFIX = "dlq."
const VALID_NAME = /^(?!__)[\w.-]{1,249}$/

export interface DeadLetters {
  /** The topic that the worker writes to, if it can. */
  readonly topic?: string | undefined
  /** Whether the broker keeps the payloads of rejected and exhausted jobs. */
  readonly brokerKeeps: boolean
  /** Apache Kafka does not. */
  readonly brokerKeepsHeaders?: boolean
}

export interface DeadLetterRequest {
  readonly client: KafkaClient
  readonly topic: string
  readonly group: string
  readonly wanted: boolean | string | undefined
  readonly configureGroup: boolean
  readonly warn: (error: QueueError) => void
}

const refuse = (reason: string): ClientError => clientError("unsupported", reason)

/** Returns the error of a step that cannot succeed, and fails only if another try might. */
const obstacleOf = (step: Effect.Effect<unknown, ClientError>): Effect.Effect<ClientError | undefined, ClientError> =>
  Effect.matchEffect(step, {
    onSuccess: () => Effect.undefined,
    onFailure: (error) => (error.retriable ? error : Effect.succeed(error))
  })

/** Returns the broker's prefix, if the client may read it. */
const prefixOf = (client: KafkaClient): Effect.Effect<string | undefined, ClientError> =>
  client
    .atAny(() => client.metadata([]))
    .pipe(
      Effect.flatMap(({ controllerId, brokers }) =>
        ifAllowed(
          describeConfigs(client, { kind: "broker", name: `${controllerId >= 0 ? controllerId : brokers[0]?.nodeId}` }),
          []
        )
      ),
      Effect.map((configs) => configs.find(({ name }) => name === PREFIX)?.value?.trim())
    )

export const createDeadLetterTopic = Effect.fnUntraced(function* (
  client: KafkaClient,
  jobTopic: string,
  name: string
): Effect.fn.Return<boolean, ClientError> {
  const configs = new Map((yield* shareVersionOf(client)) < 2 ? [] : [[ACCEPTS, "true"]])
  return yield* createLike(client, jobTopic, { name, configs })
})

/** Gives an existing topic the configs that it lacks, and warns about those that lose dead letters. */
const adoptTopic = Effect.fnUntraced(function* ({ client, topic, warn }: DeadLetterRequest, name: string) {
  const resource = { kind: "topic", name } as const
  yield* requireAccess(client, name)
  const described = yield* describeConfigs(client, resource)
  const own = ownOf(described)
  if (isFalse(own[ACCEPTS])) return yield* refuse(`Topic ${name} has ${ACCEPTS}=false`)
  if (!(ACCEPTS in own) && (yield* shareVersionOf(client)) >= 2)
    yield* setMissing(client, resource, own, { [ACCEPTS]: "true" })
  const ofJobs = yield* configsOf(client, topic)
  const needed = [...configsToKeep(ofJobs, new Map(described.map((one) => [one.name, one.value])))]
  if (ofJobs.size === 0 || needed.length === 0) return
  const obstacle = yield* obstacleOf(setMissing(client, resource, own, Object.fromEntries(needed)))
  const unmet = needed.filter(([key]) => obstacle !== undefined || key in own).map((entry) => entry.join("="))
  if (unmet.length > 0)
    warn(
      new QueueError(
        "CONFIG",
        `Topic ${name} keeps less than ${topic}, so it may lose dead letters. Set ${unmet.join(" and ")} on it.`
      )
    )
})

/** Whatever the user has not asked for explicitly is a warning if it fails. */
export const prepareDeadLetters = Effect.fnUntraced(function* (
  request: DeadLetterRequest
): Effect.fn.Return<DeadLetters, ClientError | QueueError> {
  const { client, topic, group, wanted, configureGroup, warn } = request
  if (wanted === false) return { brokerKeeps: false }
  const problem = (consequence: string, cause: ClientError, advice = "Correct that, or pass deadLetter: false") =>
    wanted === undefined
      ? Effect.sync(() => warn(configError(`Group ${group} ${consequence}`, cause, advice)))
      : Effect.fail(
          configError(
            `Cannot set up dead letters for group ${group}`,
            cause,
            "Correct that, or remove the deadLetter option"
          )
        )
  const without = (cause: ClientError, advice?: string) =>
    Effect.as(
      problem("may DISCARD rejected and exhausted jobs, because this worker cannot set up dead letters", cause, advice),
      { brokerKeeps: false }
    )
  if (!configureGroup && wanted === undefined) {
    const advice = "Pass the topic's name as deadLetter, or pass deadLetter: false to leave them to the group's configs"
    return yield* without(refuse("With configureGroup: false, it does not know the dead-letter topic"), advice)
  }

  const resource = { kind: "group", name: group } as const
  const described = yield* Effect.result(configureGroup ? describeConfigs(client, resource) : Effect.succeed([]))
  if (described._tag === "Failure")
    return yield* described.failure.retriable ? described.failure : without(described.failure)
  const own = ownOf(described.success)
  const current = own[TOPIC_NAME]?.trim()
  const prefix = configureGroup ? yield* prefixOf(client) : ""
  const plain = (prefix || DEFAULT_PREFIX) + group
  const name =
    typeof wanted === "string"
      ? wanted
      : current || (VALID_NAME.test(plain) ? plain : topicNameOf(prefix || DEFAULT_PREFIX, group))
  if (current !== undefined && current !== name)
    return yield* without(refuse(`Its ${TOPIC_NAME} is already "${current}"`))
  if (!VALID_NAME.test(name))
    return yield* without(
      refuse(
        `"${name}" is not a valid name: use up to 249 ASCII letters, digits, ".", "_" and "-", and no "__" at the start`
      )
    )
  if (!name.startsWith(prefix ?? ""))
    return yield* without(refuse(`"${name}" must start with "${prefix}", the broker's ${PREFIX}`))
  if (name === topic)
    return yield* Effect.as(
      Effect.sync(() =>
        warn(
          new QueueError(
            "CONFIG",
            `Group ${group} reads its own dead-letter topic, so a job that fails there returns forever. Use another group.`
          )
        )
      ),
      { brokerKeeps: true }
    )
  if (prefix === undefined && !name.startsWith(DEFAULT_PREFIX))
    warn(
      new QueueError(
        "CONFIG",
        `Apache Kafka drops its own dead letters unless "${name}" starts with its ${PREFIX}, by default "${DEFAULT_PREFIX}". This worker may not read that config, so check it.`
      )
    )

  // The group comes first, so that a failure leaves no topic behind.
  let ofBroker: ClientError | undefined
  if (configureGroup && (yield* shareVersionOf(client)) < 2)
    ofBroker = refuse("The broker's dead letters need share.version 2, as in chronik-effect or Apache Kafka 4.4")
  else if (configureGroup && current === undefined)
    ofBroker = yield* obstacleOf(alterConfigs(client, resource, [{ _tag: "Set", name: TOPIC_NAME, value: name }], true))
  if (ofBroker !== undefined && wanted !== undefined) return yield* without(ofBroker)
  const ofTopic = yield* obstacleOf(
    Effect.flatMap(createDeadLetterTopic(client, topic, name), (isNew) =>
      isNew ? Effect.void : adoptTopic(request, name)
    )
  )
  // A worker needs no permission to manage a topic that an operator has chosen.
  const isOperators = current !== undefined || !configureGroup
  if (ofTopic !== undefined && !(isOperators && isForbidden(ofTopic))) return yield* without(ofTopic)
  if (configureGroup)
    ofBroker ??= yield* obstacleOf(setMissing(client, resource, own, { [TOPIC_NAME]: name, [COPY_RECORD]: "true" }))
  const brokerKeeps = configureGroup && ofBroker === undefined && !isFalse(own[COPY_RECORD])

  const exists = ofTopic === undefined || (yield* ifAllowed(topicExists(client, name), true))
  const ofWorker = exists ? yield* obstacleOf(requireAccess(client, name, "Write")) : ofTopic
  if (ofWorker !== undefined && (!configureGroup || ofBroker !== undefined)) return yield* without(ofWorker)
  if (ofBroker !== undefined)
    yield* problem(
      "gets dead letters only from its workers, so a job that keeps crashing them may be discarded",
      ofBroker,
      "Correct that if you can"
    )
  if (ofWorker !== undefined)
    warn(
      configError(
        `Group ${group} gets dead letters only from the broker, without the last error`,
        ofWorker,
        `Allow the worker to write to ${name}`
      )
    )
  // An operator who forbids copies wants no payloads in that topic.
  if (isFalse(own[COPY_RECORD])) {
    warn(
      new QueueError(
        "CONFIG",
        `The dead letters of group ${group} have no payload and no error, because it has ${COPY_RECORD}=false. Remove that config, or pass deadLetter: false.`
      )
    )
    return { brokerKeeps }
  }
  return { topic: ofWorker === undefined ? name : undefined, brokerKeeps, brokerKeepsHeaders: yield* isChronik(client) }
})
