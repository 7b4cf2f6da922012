/**
 * Applies the config changes of an AlterConfigs or IncrementalAlterConfigs request. Each resource is validated (by
 * `core`) and committed separately.
 *
 * A resource that is listed twice is not changed. Each of its entries gets an error, and these errors come first in the
 * response.
 */

import { sizeWarnings } from "@chronik-effect/core/config/SizeLimits.ts"
import type { AlterConfigs } from "@chronik-effect/core/metadata/Command.ts"
import type { Decision, Rejection } from "@chronik-effect/core/metadata/Decide.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Effect, Result } from "effect"
import type { MetadataStore } from "./MetadataStore.ts"
import { rejectionOf } from "./TopicCreation.ts"

/** The maximum number of resources in a config request. It is enough for all topics of a large cluster. */
const RESOURCES_MAX = 10_000

/**
 * The maximum number of concurrent proposals per request. The metadata store can queue the proposals of many such
 * requests.
 */
const PROPOSALS_AT_ONCE = 1_000

export interface ConfigResourceName {
  readonly resourceType: number
  readonly resourceName: string
}

export interface ResourceResponse extends ConfigResourceName {
  readonly errorCode: number
  readonly errorMessage: string | null
}

type Store = MetadataStore["Service"]
type Configs = Parameters<typeof sizeWarnings>[0]

export const logLoweredSizes = (resource: string, configs: Configs): Effect.Effect<void> =>
  Effect.forEach(sizeWarnings(configs), (warning) => Effect.annotateLogs(Effect.logWarning(warning), { resource }), {
    discard: true
  })

/**
 * Validates the change of each resource, and commits it unless `validateOnly` is set. `decide` returns null if there is
 * nothing to commit.
 */
export const alterEach = <R extends ConfigResourceName & { readonly configs: Configs }>(
  store: Store,
  resources: ReadonlyArray<R>,
  validateOnly: boolean,
  decide: (resource: R) => Decision<AlterConfigs | null>
): Effect.Effect<ReadonlyArray<ResourceResponse>> => {
  const { unique, twice } = splitDuplicates(resources)
  return Effect.forEach(
    unique,
    (resource) =>
      Effect.suspend(() => {
        const decision = decide(resource)
        if (Result.isFailure(decision)) return Effect.succeed(rejected(resource, decision.failure))
        // An empty change needs no log entry.
        const command = decision.success
        if (command === null || command.changes.length === 0) return Effect.succeed(changed(resource))
        if (validateOnly) {
          const noRoom = store.lackOfRoom(command)
          return Effect.succeed(noRoom ? rejected(resource, noRoom) : changed(resource))
        }
        return Effect.tap(commit(store, resource, command), ({ errorCode }) =>
          errorCode === ErrorCode.NONE ? logLoweredSizes(resource.resourceName, resource.configs) : Effect.void
        )
      }),
    { concurrency: PROPOSALS_AT_ONCE }
  ).pipe(Effect.map((responses) => [...twice.map((resource) => rejected(resource, TWICE)), ...responses]))
}

const commit = (store: Store, resource: ConfigResourceName, command: AlterConfigs): Effect.Effect<ResourceResponse> =>
  store.propose(command).pipe(
    Effect.map((result) => (result._tag === "Rejected" ? rejected(resource, result) : changed(resource))),
    Effect.catchTag("MetadataError", (error) => Effect.succeed(rejected(resource, rejectionOf(error))))
  )

/**
 * Returns the error results for a request with too many resources, or undefined. Only the first result has a message,
 * so that the response is not larger than the request.
 */
export const tooManyResources = (
  resources: ReadonlyArray<ConfigResourceName>
): ReadonlyArray<ResourceResponse> | undefined =>
  resources.length <= RESOURCES_MAX
    ? undefined
    : resources.map(({ resourceType, resourceName }, i) => ({
        resourceType,
        resourceName,
        errorCode: ErrorCode.INVALID_REQUEST,
        errorMessage:
          i === 0
            ? `A request may list at most ${RESOURCES_MAX} resources, but this request lists ` +
              `${resources.length}. Split it.`
            : null
      }))

const TWICE: Rejection = { errorCode: ErrorCode.INVALID_REQUEST, message: "Each resource must appear at most once." }

const splitDuplicates = <R extends ConfigResourceName>(
  resources: ReadonlyArray<R>
): { readonly unique: ReadonlyArray<R>; readonly twice: ReadonlyArray<R> } => {
  const keyOf = ({ resourceType, resourceName }: R) => `${resourceType} ${resourceName}`
  const times = new Map<string, number>()
  for (const resource of resources) times.set(keyOf(resource), (times.get(keyOf(resource)) ?? 0) + 1)
  return {
    unique: resources.filter((resource) => times.get(keyOf(resource)) === 1),
    twice: resources.filter((resource) => times.get(keyOf(resource)) !== 1)
  }
}

const changed = ({ resourceType, resourceName }: ConfigResourceName): ResourceResponse => ({
  resourceType,
  resourceName,
  errorCode: ErrorCode.NONE,
  errorMessage: null
})

export const rejected = (
  { resourceType, resourceName }: ConfigResourceName,
  { errorCode, message }: Rejection
): ResourceResponse => ({ resourceType, resourceName, errorCode, errorMessage: message })
