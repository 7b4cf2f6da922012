/**
 * The client's single error type. Each error has a message, and says whether a retry may succeed.
 */
import { errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import * as Data from "effect/Data"

export type ClientErrorKind =
  /** The connection could not be established. */
  | "connect"
  /** The broker is reachable, but one side rejected the other's TLS certificate. */
  | "certificate"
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

export class ClientError extends Data.TaggedError("ClientError")<{
  readonly kind: ClientErrorKind
  readonly message: string
  readonly retriable: boolean
  /** Kafka's error code when `kind` is `broker`, otherwise 0. */
  readonly code: number
}> {}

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

export const brokerError = (code: number, what: string, detail?: string | null): ClientError => {
  const name = errorName(code)
  return new ClientError({
    kind: "broker",
    code,
    retriable: RETRIABLE_NAMES.has(name),
    message: `${what}: the broker returned ${name} (${code})${detail ? `: ${detail}` : ""}`
  })
}

const RETRIABLE_KINDS: ReadonlySet<ClientErrorKind> = new Set([
  "connect",
  "certificate",
  "advertised",
  "closed",
  "timeout"
])

export const clientError = (kind: Exclude<ClientErrorKind, "broker">, message: string): ClientError =>
  new ClientError({ kind, message, code: 0, retriable: RETRIABLE_KINDS.has(kind) })

/** Returns the same error, marked as not retriable. */
export const notRetriable = (error: ClientError): ClientError =>
  new ClientError({ kind: error.kind, message: error.message, code: error.code, retriable: false })
