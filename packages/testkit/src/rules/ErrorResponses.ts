/**
 * Puts an error into the right field of a response, for every API and version.
 *
 * An error goes to the outermost level that has an error code, as in Kafka's `getErrorResponse`. An error that concerns
 * a topic or partition goes to the innermost level instead, where Kafka's handlers put it.
 */
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import { type Fields, includes } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import type { RequestMatch } from "./FaultRule.ts"
import type { ErrorName } from "./LoggedRequest.ts"
import { acknowledges, fieldOf, listOf, type Part, type Step, type Struct } from "./Parts.ts"

export interface Failure {
  readonly error: ErrorName
  readonly parts: ReadonlyArray<Part>
  /** Whether the error goes to the top level of the response, so that the whole request fails. */
  readonly isTopLevel: boolean
  /** Whether the error goes to the innermost level. */
  readonly isInnermost: boolean
}

const ERROR_FIELDS = ["errorCode", "partitionErrorCode", "acknowledgeErrorCode"]

const TOPIC_ERRORS: ReadonlySet<ErrorName> = new Set([
  "UNKNOWN_TOPIC_OR_PARTITION",
  "UNKNOWN_TOPIC_ID",
  "TOPIC_AUTHORIZATION_FAILED",
  "UNSTABLE_OFFSET_COMMIT",
  "GROUP_SUBSCRIBED_TO_TOPIC"
])

const SHARE_SESSION_ERRORS: ReadonlyArray<ErrorName> = [
  "SHARE_SESSION_NOT_FOUND",
  "INVALID_SHARE_SESSION_EPOCH",
  "SHARE_SESSION_LIMIT_REACHED",
  "GROUP_AUTHORIZATION_FAILED"
]

/** In a ShareFetch, this error fails only acknowledgements. */
const ACKNOWLEDGE_ERROR: ErrorName = "INVALID_RECORD_STATE"

/** For these APIs, clients expect only the listed errors at the top level. */
const TOP_LEVEL_ERRORS: Readonly<Record<string, ReadonlyArray<ErrorName>>> = {
  Fetch: ["FETCH_SESSION_ID_NOT_FOUND", "INVALID_FETCH_SESSION_EPOCH", "FETCH_SESSION_TOPIC_ID_ERROR"],
  Metadata: ["REBOOTSTRAP_REQUIRED"],
  ShareFetch: SHARE_SESSION_ERRORS,
  ShareAcknowledge: SHARE_SESSION_ERRORS
}

/** For these APIs, Kafka repeats a top-level error in every entry. */
const REPEATING: ReadonlySet<string> = new Set([
  "ElectLeaders",
  "AlterPartitionReassignments",
  "DescribeUserScramCredentials"
])

/** The first version that knows PRODUCER_FENCED. Kafka sends INVALID_PRODUCER_EPOCH to older ones (KIP-588). */
const FENCED_FROM: Readonly<Record<string, number>> = {
  InitProducerId: 4,
  AddPartitionsToTxn: 2,
  AddOffsetsToTxn: 2,
  EndTxn: 2
}

/** The fields that Kafka sets to -1 next to an error, and whose default is another value. */
const UNKNOWN_FIELDS = [
  "baseOffset",
  "highWatermark",
  "lowWatermark",
  "committedOffset",
  "nodeId",
  "port",
  "producerEpoch"
]

const has = (fields: Fields, name: string, version: number): boolean =>
  fields[name] !== undefined && includes(fields[name].versions, version)

const errorFieldOf = (fields: Fields, version: number): string | undefined =>
  ERROR_FIELDS.find((name) => has(fields, name, version))

const entryFieldsOf = (fields: Fields, list: string): Fields => {
  const type = fields[list]?.type
  return type?.kind === "array" && type.element.kind === "struct" ? type.element.fields : {}
}

const answered = ({ path }: Part): ReadonlyArray<Step> => path.filter(({ level }) => level.response !== undefined)

/** Returns the fields of one level of a response that has failed. */
const errorFields = (fields: Fields, version: number, error: ErrorName): Struct => {
  const name = errorFieldOf(fields, version)
  if (name === undefined) return {}
  const values: Record<string, unknown> = { [name]: ErrorCode[error] }
  for (const field of UNKNOWN_FIELDS) if (has(fields, field, version)) values[field] = -1
  if (has(fields, "errorMessage", version)) values.errorMessage = `A test injected the error ${error}.`
  if (has(fields, "records", version)) values.records = new Uint8Array(0)
  if (has(fields, "currentLeader", version)) values.currentLeader = { leaderId: -1, leaderEpoch: -1 }
  return values
}

/**
 * Decides where an error goes. `selected` are the parts that `match` selects, and `isWhole` says whether they are the whole
 * request. Returns undefined if the response has no place for the error, as in a Fetch without partitions.
 */
export const planFailure = (
  api: Api,
  version: number,
  wanted: ErrorName,
  match: RequestMatch,
  selected: ReadonlyArray<Part>,
  isWhole: boolean
): Failure | undefined => {
  const isTooNew = wanted === "PRODUCER_FENCED" && version < (FENCED_FROM[api.name] ?? 0)
  const error = isTooNew ? "INVALID_PRODUCER_EPOCH" : wanted
  const parts = api.name === "ShareFetch" && error === ACKNOWLEDGE_ERROR ? selected.filter(acknowledges) : selected
  const hasTopLevel = errorFieldOf(api.response.fields, version) !== undefined
  const hasEntries = parts.some((part) => answered(part).length > 0)
  const isInnermost = (match.topic ?? match.partition ?? match.offset) !== undefined || TOPIC_ERRORS.has(error)
  const isTopLevel =
    api.name === "DescribeLogDirs" ||
    (hasTopLevel && (TOP_LEVEL_ERRORS[api.name]?.includes(error) ?? (!hasEntries || (isWhole && !isInnermost))))
  return isTopLevel || hasEntries ? { error, parts, isTopLevel, isInnermost } : undefined
}

/** Returns the fields that identify the response entry for a step. */
const keysOf = ({ level, entry }: Step, fields: Fields, version: number): Struct =>
  Object.fromEntries(
    Object.entries(level.keys)
      .filter(([name]) => has(fields, name, version))
      .map(([name, from]) => {
        const value = fieldOf(entry, from)
        return [name, value === null && !includes(fields[name]!.nullable, version) ? "" : value]
      })
  )

/** Compares only the keys that the request has set, because a response may have both a topic's name and its id. */
const isEntryFor = (keys: Struct, entry: unknown): boolean => {
  const set = Object.entries(keys).filter(([, value]) => value !== null && value !== "" && value !== ZERO_UUID)
  return set.length > 0 && set.every(([name, value]) => fieldOf(entry, name) === value)
}

const failEntry = (
  parent: Record<string, unknown>,
  parentFields: Fields,
  [step, ...inner]: ReadonlyArray<Step>,
  version: number,
  failure: Failure
): void => {
  if (step?.level.response === undefined) return
  const fields = entryFieldsOf(parentFields, step.level.response)
  const keys = keysOf(step, fields, version)
  const entries = listOf(parent, step.level.response) as Array<Record<string, unknown>>
  parent[step.level.response] = entries
  const found = entries.findIndex((entry) => isEntryFor(keys, entry))
  const index = found < 0 ? entries.push({ ...keys }) - 1 : found
  const endsHere = inner.length === 0 || (!failure.isInnermost && errorFieldOf(fields, version) !== undefined)
  if (!endsHere) failEntry(entries[index]!, fields, inner, version, failure)
  else if (errorFieldOf(fields, version) !== undefined) {
    entries[index] = { ...errorFields(fields, version, failure.error), ...keys }
    if (has(fields, "acknowledgeErrorCode", version) && acknowledges({ path: [step] })) {
      const fetched = failure.error === ACKNOWLEDGE_ERROR ? { errorCode: ErrorCode.NONE, errorMessage: null } : {}
      Object.assign(entries[index], fetched, { acknowledgeErrorCode: ErrorCode[failure.error] })
    }
  }
}

const topLevelResponse = (api: Api, version: number, error: ErrorName): Record<string, unknown> => {
  const { fields } = api.response
  if (errorFieldOf(fields, version) === undefined) {
    // Before v3, DescribeLogDirs has an error code only per directory.
    return { results: [errorFields(entryFieldsOf(fields, "results"), version, error)] }
  }
  const response = { ...errorFields(fields, version, error) }
  if (api.name === "JoinGroup" && includes(fields.protocolName!.nullable, version)) response.protocolName = null
  if (api.name === "DescribeClientQuotas") response.entries = null
  return response
}

/**
 * Returns the response with the failure in it. `response` holds the results of the other parts, and is modified. A
 * failed entry keeps nothing of an earlier result.
 */
export const withFailure = (api: Api, version: number, response: Struct, failure: Failure): Struct => {
  const failed = failure.isTopLevel ? topLevelResponse(api, version, failure.error) : response
  if (failure.isTopLevel && !REPEATING.has(api.name)) return failed
  for (const part of failure.parts) failEntry(failed, api.response.fields, answered(part), version, failure)
  return failed
}

/** Returns the distinct errors anywhere in a decoded response. */
export const errorsIn = (response: unknown, found = new Set<ErrorName>()): ReadonlySet<ErrorName> => {
  if (typeof response !== "object" || response === null || ArrayBuffer.isView(response)) return found
  for (const [name, value] of Object.entries(response)) {
    if (!ERROR_FIELDS.includes(name)) errorsIn(value, found)
    // The broker sends only codes that have a name.
    else if (value !== ErrorCode.NONE) found.add(errorName(value) as ErrorName)
  }
  return found
}
