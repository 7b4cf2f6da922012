/** Prepares a group's dead-letter topic. The worker writes most letters, and the broker those of jobs that crash workers. */

import { alterConfigs, describeConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { isChronik } from "@chronik-effect/client/admin/FeatureAdmin.ts"
import { ifAllowed, ifPermitted, isForbidden } from "@chronik-effect/client/admin/Permitted.ts"
import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { backoffMs } from "@chronik-effect/client/connection/Retry.ts"
import { deadLetterTopicOf, VALID_NAME } from "@chronik-effect/client/jobs/JobTopics.ts"
import { keepUnfinished, RETENTION_MS } from "@chronik-effect/client/jobs/KeptJobs.ts"
import {
  createForCopies,
  keepsLess,
  requireAccess,
  topicExists,
  unmetNeeds
} from "@chronik-effect/client/jobs/TopicSetup.ts"
import { recover } from "@chronik-effect/client/share/ShareSession.ts"
import { DEAD_LETTER_PREFIX } from "@chronik-effect/core/model/TopicRoles.ts"
import { onCluster, onTopic } from "@chronik-effect/core/security/Denial.ts"
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"
import type * as Scope from "effect/Scope"
import { QueueError } from "../api/QueueError.ts"
import { configError } from "../api/Reports.ts"
import { isFinal } from "../topics/Setup.ts"
import { isFalse, ownOf, setMissing } from "./GroupSetup.ts"

const TOPIC_NAME = "errors.deadletterqueue.topic.name"
const PREFIX = "errors.deadletterqueue.topic.name.prefix"
const COPY_RECORD = "errors.deadletterqueue.copy.record.enable"
const ACCEPTS = "errors.deadletterqueue.group.enable"
/** Without these configs, a topic deletes letters that it has accepted. */
const RETAINING: ReadonlyArray<string> = [RETENTION_MS, "retention.bytes", "cleanup.policy"]
const NAME_RULE = 'use up to 249 ASCII letters, digits, ".", "_" and "-", and no "__" at the start'
const OLD_BROKER = "The broker's dead letters need share.version 2, as in chronik-effect or Apache Kafka 4.4"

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
  readonly shareVersion: number
  readonly topic: string
  readonly group: string
  readonly wanted: boolean | string
  readonly configureGroup: boolean
  readonly warn: (error: QueueError) => void
  /** Gets the topic's name, which can come from the configs of the group or the broker. */
  readonly onName: (name: string) => void
  /** The worker's scope. */
  readonly scope: Scope.Scope
}

const refuse = (reason: string): ClientError => clientError("unsupported", reason)
const warnOf = ({ warn }: DeadLetterRequest, message: string): void => warn(new QueueError("CONFIG", message))
const mayExist = (client: KafkaClient, name: string): Effect.Effect<boolean, ClientError> =>
  ifAllowed(topicExists(client, name), true)

/** Returns the error of a step that cannot succeed, and fails only if another try might. */
const obstacleOf = (step: Effect.Effect<unknown, ClientError>): Effect.Effect<ClientError | undefined, ClientError> =>
  Effect.matchEffect(step, {
    onSuccess: () => Effect.undefined,
    onFailure: (error) => (error.retriable ? error : Effect.succeed(error))
  })

/** Returns the broker's prefix, if the client may read it. */
const prefixOf = (client: KafkaClient): Effect.Effect<string | undefined, ClientError> =>
  client.retry(() =>
    client.metadata([]).pipe(
      Effect.flatMap(({ controllerId, brokers }) =>
        ifPermitted(
          client,
          onCluster("DESCRIBE_CONFIGS"),
          describeConfigs(client, { kind: "broker", name: `${controllerId >= 0 ? controllerId : brokers[0]?.nodeId}` }),
          []
        )
      ),
      // If that broker has left the cluster, the retry chooses another.
      Effect.mapError((error) =>
        error.kind === "unsupported" ? error.with({ kind: "connect", retriable: true }) : error
      ),
      Effect.map((configs) => configs.find(({ name }) => name === PREFIX)?.value?.trim())
    )
  )

export function createDeadLetterTopic(
  client: KafkaClient,
  jobTopic: string,
  name: string,
  shareVersion: number
): Effect.Effect<boolean, ClientError> {
  const configs = new Map(shareVersion < 2 ? [] : [[ACCEPTS, "true"]])
  return createForCopies(client, jobTopic, { name, configs }, "letters")
}

/** Creates the topic, or gives it the configs that it lacks. A value that an operator has set there only causes a warning. */
const prepareTopic = Effect.fnUntraced(function* (request: DeadLetterRequest, name: string, isOperators: boolean) {
  const { client, shareVersion, topic } = request
  const isNew = yield* Effect.catchIf(createDeadLetterTopic(client, topic, name, shareVersion), isForbidden, (error) =>
    Effect.flatMap(mayExist(client, name), (may) => (may ? Effect.succeed(false) : error))
  )
  if (isNew) return
  const resource = { kind: "topic", name } as const
  yield* ifAllowed(requireAccess(client, name), undefined)
  const described = Effect.map(describeConfigs(client, resource), ownOf)
  // A worker needs no permission on a topic that an operator has chosen.
  const own = yield* isOperators
    ? ifPermitted(client, onTopic("DESCRIBE_CONFIGS", name), described, undefined)
    : described
  if (isFalse(own?.[ACCEPTS])) return yield* refuse(`Topic ${name} has ${ACCEPTS}=false`)
  yield* keepUnfinished(client, { name, jobTopic: topic })
  if (own === undefined) return
  // Here, the time does not apply to unfinished letters.
  const ignoresTime = yield* isChronik(client)
  const needed = (yield* unmetNeeds(client, topic, name)).filter(([key]) => key !== RETENTION_MS || !ignoresTime)
  const isRefused =
    needed.length > 0 && (yield* obstacleOf(setMissing(client, resource, own, Object.fromEntries(needed))))
  const unmet = needed.filter(([key]) => isRefused || key in own)
  if (unmet.some(([key]) => RETAINING.includes(key) && !(key in own)))
    return yield* refuse(keepsLess(topic, name, unmet))
  if (unmet.length > 0) warnOf(request, keepsLess(topic, name, unmet))
  if (!(ACCEPTS in own) && shareVersion >= 2) yield* setMissing(client, resource, own, { [ACCEPTS]: "true" })
})

/** Keeps trying in the background, because the broker may hold letters back that no failed job of this worker follows. */
function prepareLater(
  request: DeadLetterRequest,
  name: string,
  isOperators: boolean,
  cause: ClientError
): Effect.Effect<unknown> {
  const { group, warn, scope } = request
  const problem = `The dead-letter topic of group ${group} is not ready, so its dead jobs wait`
  warn(configError(problem, cause, "The worker keeps trying"))
  const pauseMs = backoffMs(Number.POSITIVE_INFINITY)
  return prepareTopic(request, name, isOperators).pipe(
    Effect.retry({ schedule: Schedule.spaced(pauseMs), until: isFinal }),
    // A worker whose group is rejected next must not leave the topic behind.
    Effect.delay(pauseMs),
    recover((error) => warn(configError(problem, error, "Correct that, and restart the worker"))),
    Effect.forkIn(scope)
  )
}

/** `current` is the name in the group's configs. Apache Kafka checks a name only when it drops a job. */
const chooseName = Effect.fnUntraced(function* (request: DeadLetterRequest, current: string | undefined) {
  const { client, group, wanted, configureGroup } = request
  const prefix = configureGroup ? yield* prefixOf(client) : ""
  const name = typeof wanted === "string" ? wanted : current || deadLetterTopicOf(group, prefix || undefined)
  if (current !== undefined && current !== name) yield* refuse(`Its ${TOPIC_NAME} is already "${current}"`)
  if (!VALID_NAME.test(name)) yield* refuse(`"${name}" is not a valid name: ${NAME_RULE}`)
  if (!name.startsWith(prefix ?? "")) yield* refuse(`"${name}" must start with "${prefix}", the broker's ${PREFIX}`)
  if (prefix === undefined && !name.startsWith(DEAD_LETTER_PREFIX)) {
    const risk = `Apache Kafka drops its own dead letters unless "${name}" starts with its ${PREFIX}`
    warnOf(request, `${risk}, by default "${DEAD_LETTER_PREFIX}". This worker may not read that config, so check it.`)
  }
  return name
})

/** Finds out whether the broker, the worker or both write dead letters. Fails if a job could end without one. */
const prepareWriters = Effect.fnUntraced(function* (
  request: DeadLetterRequest
): Effect.fn.Return<DeadLetters, ClientError> {
  const { client, topic, group, shareVersion, configureGroup, warn } = request
  const resource = { kind: "group", name: group } as const
  const own = ownOf(configureGroup ? yield* describeConfigs(client, resource) : [])
  const name = yield* chooseName(request, own[TOPIC_NAME]?.trim())
  request.onName(name)
  if (name === topic) return yield* refuse("It would read its own dead-letter topic, so these jobs need another group")
  if (isFalse(own[COPY_RECORD])) return yield* refuse(`It has ${COPY_RECORD}=false, so its letters have no payload`)
  const isOperators = TOPIC_NAME in own || !configureGroup
  const brokerWrites = configureGroup && shareVersion >= 2

  // The group is checked first, so that a failure leaves no topic behind.
  if (brokerWrites && !isOperators)
    yield* alterConfigs(client, resource, [{ _tag: "Set", name: TOPIC_NAME, value: name }], true)
  const ofTopic = yield* obstacleOf(prepareTopic(request, name, isOperators))
  if (ofTopic && isFinal(ofTopic)) {
    // Only the broker's letters depend on the configs that the worker may not change.
    if (brokerWrites || !isForbidden(ofTopic) || !(yield* mayExist(client, name))) return yield* ofTopic
  }
  const isPostponed = ofTopic !== undefined && !isFinal(ofTopic)
  if (brokerWrites) yield* setMissing(client, resource, own, { [TOPIC_NAME]: name, [COPY_RECORD]: "true" })
  if (isPostponed) yield* prepareLater(request, name, isOperators, ofTopic)
  const ofWorker = isPostponed ? undefined : yield* obstacleOf(requireAccess(client, name, "Write"))
  if (ofWorker && !brokerWrites) return yield* ofWorker

  const only = `Group ${group} gets dead letters only from`
  if (configureGroup && !brokerWrites)
    warnOf(request, `${only} its workers, so a job that keeps crashing them may be discarded. ${OLD_BROKER}.`)
  if (ofWorker)
    warn(configError(`${only} the broker, without the last error`, ofWorker, `Allow the worker to write to ${name}`))
  const isOwnBroker = yield* isChronik(client)
  return {
    topic: ofWorker ? undefined : name,
    // While the topic is missing, Apache Kafka drops its letters, and chronik-effect holds them back.
    brokerKeeps: brokerWrites && (isOwnBroker || !isPostponed),
    brokerKeepsHeaders: isOwnBroker
  }
})

export function prepareDeadLetters(request: DeadLetterRequest): Effect.Effect<DeadLetters, ClientError | QueueError> {
  if (request.wanted === false) return Effect.succeed({ brokerKeeps: false })
  const problem = `Cannot set up dead letters for group ${request.group}, so it could lose failed jobs`
  const advice = "Correct that, or pass deadLetter: false to leave failed jobs to the group's configs"
  return Effect.mapError(prepareWriters(request), (error) =>
    error.retriable ? error : configError(problem, error, advice)
  )
}
