/**
 * The client's single error type. Each error has a reason and a message, and says whether a retry may succeed.
 */
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { sentenceOf } from "@chronik-effect/core/model/Reason.ts"
import { ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { denialText, type Lack, lackOf, type Need } from "@chronik-effect/core/security/Denial.ts"
import { endSentence } from "@chronik-effect/core/text/Sentence.ts"
import * as Data from "effect/Data"
import {
  type BrokerReason,
  type ClientReason,
  type GeneralReason,
  SENTENCES,
  type SpecificReason
} from "./ClientReason.ts"

export type ClientErrorKind =
  /** The connection could not be established. */
  | "connect"
  /** The broker is reachable, but one side rejected the other's TLS certificate. */
  | "certificate"
  /** The port does not match the client's TLS settings, or is not a Kafka port. */
  | "mismatch"
  /** A broker responded, but an address that it advertises is unreachable from here. */
  | "advertised"
  /** The connection closed before the response arrived. The request may have been executed. */
  | "closed"
  | "timeout"
  /** SASL authentication failed. */
  | "login"
  /** The broker does not support the API in any version that this client supports. */
  | "unsupported"
  /** The broker returned an error code. */
  | "broker"
  /** The response violates the protocol, or its data fails a check. */
  | "protocol"
  /** The cluster has changed since a plan was made. */
  | "stale"

interface Fields {
  readonly kind: ClientErrorKind
  readonly reason: ClientReason
  readonly message: string
  readonly retriable: boolean
  /** Kafka's error code when `kind` is `broker`, otherwise 0. */
  readonly code: number
  /** The cluster that failed. Only a program that uses several clusters sets it. */
  readonly cluster?: string | undefined
  /** The message of a denial, without what it says about permissions. It is unset once a caller has reworded the message. */
  readonly statement?: string | undefined
}

export class ClientError extends Data.TaggedError("ClientError")<Fields> {
  /** Without a reason, the error gets the general reason of its kind. */
  constructor(fields: Omit<Fields, "reason"> & { readonly reason?: ClientReason }) {
    const { kind, code, reason = kind === "broker" ? brokerReason(code) : { _tag: GENERAL_TAGS[kind] } } = fields
    super({ ...fields, reason })
  }

  /** Returns a copy with other fields. Use it to add context to a message, because it keeps the reason. */
  with(changes: Partial<Fields>): ClientError {
    const { kind, reason, message, retriable, code, cluster } = this
    const statement = (changes.message ?? message) === message ? this.statement : undefined
    return new ClientError({
      kind,
      reason,
      message,
      retriable,
      code,
      cluster,
      ...(statement && { statement }),
      ...changes
    })
  }
}

type OwnKind = Exclude<ClientErrorKind, "broker">

const GENERAL_TAGS: Readonly<Record<OwnKind, GeneralReason["_tag"]>> = {
  connect: "unreachable",
  certificate: "unreachable",
  mismatch: "unreachable",
  advertised: "unreachable",
  closed: "closed",
  timeout: "timeout",
  login: "login-failed",
  unsupported: "unsupported",
  protocol: "bad-response",
  stale: "stale-plan"
}

const KINDS: Readonly<Record<SpecificReason["_tag"], OwnKind>> = {
  "connect-failed": "connect",
  "tls-failed": "certificate",
  "advertised-unreachable": "advertised",
  "tls-required": "mismatch",
  "tls-not-offered": "mismatch",
  "client-certificate-required": "mismatch",
  "client-certificate-rejected": "mismatch",
  "http-port": "mismatch",
  "login-required": "login",
  "connection-closed": "closed",
  "broker-timeout": "timeout",
  "sasl-not-enabled": "login",
  "mechanism-not-offered": "login",
  "mechanism-unknown": "login",
  "password-rejected": "login",
  "token-rejected": "login",
  "token-unavailable": "login",
  "broker-not-verified": "login",
  "api-not-offered": "unsupported",
  "api-version-mismatch": "unsupported",
  "broker-not-found": "unsupported",
  "text-too-long": "unsupported"
}

const brokerReason = (code: number, detail?: string | null): BrokerReason => ({
  _tag: "broker-error",
  error: errorName(code),
  code,
  ...(detail ? { detail } : {})
})

/** The errors that fresh metadata or a short wait can resolve. */
export const RETRIABLE_NAMES: ReadonlySet<string> = new Set([
  "UNKNOWN_TOPIC_OR_PARTITION",
  "LEADER_NOT_AVAILABLE",
  "NOT_LEADER_OR_FOLLOWER",
  "REQUEST_TIMED_OUT",
  "REPLICA_NOT_AVAILABLE",
  "NETWORK_EXCEPTION",
  "COORDINATOR_LOAD_IN_PROGRESS",
  "COORDINATOR_NOT_AVAILABLE",
  "NOT_COORDINATOR",
  "NOT_ENOUGH_REPLICAS",
  "NOT_ENOUGH_REPLICAS_AFTER_APPEND",
  "NOT_CONTROLLER",
  "KAFKA_STORAGE_ERROR",
  "FENCED_LEADER_EPOCH",
  "UNKNOWN_LEADER_EPOCH",
  "OFFSET_NOT_AVAILABLE",
  "UNKNOWN_TOPIC_ID",
  "SHARE_SESSION_NOT_FOUND",
  "INVALID_SHARE_SESSION_EPOCH",
  "SHARE_SESSION_LIMIT_REACHED",
  "THROTTLING_QUOTA_EXCEEDED"
])

const DENIED_TYPES: ReadonlyMap<number, ResourceType> = new Map([
  [ErrorCode.TOPIC_AUTHORIZATION_FAILED, ResourceType.TOPIC],
  [ErrorCode.GROUP_AUTHORIZATION_FAILED, ResourceType.GROUP],
  [ErrorCode.CLUSTER_AUTHORIZATION_FAILED, ResourceType.CLUSTER],
  [ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, ResourceType.TRANSACTIONAL_ID]
])

/** Returns the type of the resource that an error code denies, if it is a denial. */
export const deniedTypeOf = (code: number): ResourceType | undefined => DENIED_TYPES.get(code)

export const lacksOf = ({ reason }: ClientError): ReadonlyArray<Lack> =>
  (reason._tag === "broker-error" && reason.missing) || []

/** Sets what a denial says about its permissions, in its reason and in its message. */
export function withLacks(
  error: ClientError,
  principal: string | undefined,
  missing: ReadonlyArray<Lack>
): ClientError {
  const { reason, message } = error
  if (reason._tag !== "broker-error" || missing.length === 0) return error
  const statement = reason.missing === undefined ? endSentence(message) : error.statement
  if (statement === undefined) return error
  return error.with({
    reason: { ...reason, missing, ...(principal !== undefined && { principal }) },
    statement,
    message: `${statement} ${denialText(principal, missing)}`
  })
}

/** `needs` are the permissions that the request needs. A denial names those on its type of resource. */
export const brokerError = (
  code: number,
  what: string,
  detail?: string | null,
  needs: ReadonlyArray<Need> = []
): ClientError => {
  const name = errorName(code)
  const error = new ClientError({
    kind: "broker",
    reason: brokerReason(code, detail),
    code,
    retriable: RETRIABLE_NAMES.has(name),
    message: `${what}: the broker returned ${name} (${code})${detail ? `: ${detail}` : ""}`
  })
  return withLacks(error, undefined, needs.filter((need) => need.resourceType === deniedTypeOf(code)).map(lackOf))
}

/** Returns the error that a response, or a part of one, reports. A missing part is an error too. */
export const errorIn = (
  result: { readonly errorCode: number; readonly errorMessage?: string | null } | undefined,
  what: string,
  needs?: ReadonlyArray<Need>
): ClientError | undefined =>
  result?.errorCode === ErrorCode.NONE
    ? undefined
    : brokerError(result?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR, what, result?.errorMessage, needs)

/** Returns the error of a request that lacks a permission on a topic, a group, a transactional id or the cluster. */
export const denialOf = (need: Need, what: string): ClientError =>
  brokerError([...DENIED_TYPES].find(([, type]) => type === need.resourceType)![0], what, null, [need])

const RETRIABLE_KINDS: ReadonlySet<ClientErrorKind> = new Set([
  "connect",
  "certificate",
  "advertised",
  "closed",
  "timeout"
])

/** Returns an error with the general reason of its kind. */
export const clientError = (kind: OwnKind, message: string): ClientError =>
  new ClientError({ kind, message, code: 0, retriable: RETRIABLE_KINDS.has(kind) })

/** Returns an error whose kind and message derive from its reason. */
export const errorFor = (reason: SpecificReason): ClientError => {
  const kind = KINDS[reason._tag]
  const message = sentenceOf(SENTENCES, reason)
  return new ClientError({ kind, reason, message, code: 0, retriable: RETRIABLE_KINDS.has(kind) })
}

/** Returns the same error, marked as not retriable. */
export const notRetriable = (error: ClientError): ClientError => error.with({ retriable: false })
