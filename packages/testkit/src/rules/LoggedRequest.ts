/** The entries of the request log, as tests see them. These types are public, so they use nothing from Effect. */
import type { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { KnownApi } from "@chronik-effect/core/protocol/ApiKeys.ts"
import type { ApiName } from "@chronik-effect/core/protocol/ApiNames.ts"
import type { TypeOf } from "@chronik-effect/core/protocol/codec/Descriptor.ts"

export type { ApiName }

/** Kafka's name for an error, such as `NOT_LEADER_OR_FOLLOWER`. */
export type ErrorName = Exclude<keyof typeof ErrorCode, "NONE">

/** A decoded request. The fields have Kafka's names. A field that the request's version lacks has its default. */
export type RequestOf<A extends ApiName> = TypeOf<Extract<KnownApi, { readonly name: A }>["request"]>
export type ResponseOf<A extends ApiName> = TypeOf<Extract<KnownApi, { readonly name: A }>["response"]>

/** How a request ended. `unanswered` is a Produce request with `acks=0`, which has no response. */
export type Outcome = "pending" | "answered" | "unanswered" | "disconnected"

export interface RequestedPartition {
  readonly topic: string
  readonly partition: number
  /** The offset that a Fetch reads from, or that a commit stores. */
  readonly offset?: number
}

export interface SentRecord {
  readonly key: string | null
  readonly value: string | null
  readonly keyBytes: Uint8Array | null
  readonly valueBytes: Uint8Array | null
  readonly timestamp: number
  /** The headers as text. If a key is repeated, its last value counts. */
  readonly headers: Readonly<Record<string, string | null>>
}

/** A record batch in a Produce request. */
export interface SentBatch {
  readonly topic: string
  readonly partition: number
  /** -1 if the producer is not idempotent. */
  readonly producerId: number
  readonly producerEpoch: number
  readonly baseSequence: number
  readonly transactional: boolean
  readonly compression: "none" | "gzip" | "snappy" | "lz4" | "zstd"
  /** Empty if the batch is corrupt. */
  readonly records: ReadonlyArray<SentRecord>
}

export interface RequestFacts {
  /** The position in the order of arrival, starting at 1. */
  readonly id: number
  readonly version: number
  readonly clientId: string | null
  /** The id of the node that received the request. */
  readonly node: number
  /** Identifies the connection, across all nodes and restarts. */
  readonly connection: number
  /** The time of arrival, in milliseconds since the epoch. */
  readonly time: number
  /** Includes topics that the request names only by id, or only through its fetch session. */
  readonly topics: ReadonlyArray<string>
  readonly partitions: ReadonlyArray<RequestedPartition>
  /** The group, or the first group if the request has several. */
  readonly group: string | undefined
  readonly transactionalId: string | undefined
  readonly outcome: Outcome
  /** The distinct errors anywhere in the response. */
  readonly errors: ReadonlyArray<ErrorName>
  /** The descriptions of the faults that struck the request. */
  readonly faults: ReadonlyArray<string>
}

/** A client's request. Checking `api` narrows the types of `request` and `response`. */
export type LoggedRequest<A extends ApiName = ApiName> = A extends ApiName
  ? RequestFacts & {
      readonly api: A
      readonly request: RequestOf<A>
      /** The response as the client got it. Undefined unless the outcome is `answered`. */
      readonly response: ResponseOf<A> | undefined
    } & (A extends "Produce" ? { readonly batches: ReadonlyArray<SentBatch> } : unknown)
  : never
