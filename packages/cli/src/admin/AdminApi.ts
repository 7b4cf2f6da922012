/**
 * The types of the admin clients, derived from `AdminRpcs`.
 *
 * The package publishes this module with every type expanded (`declarations.ts`), so that the promise client compiles
 * without `effect`. Its exports must therefore be types without type parameters.
 */
import type { AdminRpcs } from "@chronik-effect/core/admin/AdminRpcs.ts"
import type * as Rpc from "effect/rpc/Rpc"
import type * as RpcGroup from "effect/rpc/RpcGroup"
import type * as Stream from "effect/Stream"
import type { ErrorOf } from "./Errors.ts"

export interface AdminOptions {
  /**
   * The admin port as `host:port`, or a URL if it is behind a proxy. If the option is omitted, the client uses the
   * environment variable CHRONIK_ADMIN, a running `cluster dev`, or `127.0.0.1:9094`. If it is present but undefined,
   * calls fail with `InvalidInput`, so that a missing value never selects another broker.
   */
  readonly address?: string | undefined
  /**
   * The node's admin key. Default: the environment variable CHRONIK_ADMIN_KEY, or the generated key of a local node
   * that runs as the same user.
   */
  readonly key?: string | undefined
  /** The timeout of a call, in milliseconds. It does not apply to streams. Default: 30,000. */
  readonly timeoutMs?: number | undefined
}

/** The field that the promise client accepts in every request. */
export interface Abortable {
  /** Cancels the call. The promise or the loop then throws the signal's reason. */
  readonly signal?: AbortSignal | undefined
}

type Calls = { readonly [Call in RpcGroup.Rpcs<typeof AdminRpcs> as Uncapitalize<Call["_tag"]>]: Call }
type NoFields = Record<never, never>

/** The request of each call. */
export type AdminRequests = {
  readonly [Name in keyof Calls]: Rpc.Payload<Calls[Name]> extends object ? Rpc.Payload<Calls[Name]> : NoFields
}

/** The result of each call. For a stream, the type of its items. */
export type AdminResults = { readonly [Name in keyof Calls]: ItemOf<Rpc.Success<Calls[Name]>> }
type ItemOf<Success> = [Success] extends [Stream.Stream<infer Item, infer _E, infer _R>] ? Item : Success

/** The errors of each call. */
export type AdminErrors = { readonly [Name in keyof Calls]: ErrorOf<Name> }

/** The error of an admin call. `_tag` says what kind of error it is, and `message` is written for the user. */
export type AdminError = AdminErrors[keyof Calls]
export type AdminErrorTag = AdminError["_tag"]

type Returned<Name extends keyof Calls> = [Rpc.Success<Calls[Name]>] extends [Stream.Stream<unknown, unknown, unknown>]
  ? AsyncIterable<AdminResults[Name]>
  : Promise<AdminResults[Name]>

/**
 * A client for one node. Promises reject with an `AdminError`. Streams apply backpressure, and close when the caller
 * leaves the loop (`break`).
 */
export type AdminApi = {
  readonly [Name in keyof Calls]: NoFields extends AdminRequests[Name]
    ? (request?: AdminRequests[Name] & Abortable) => Returned<Name>
    : (request: AdminRequests[Name] & Abortable) => Returned<Name>
}

export type Status = AdminResults["status"]
export type NodeAddress = Status["nodes"][number]
export type Cluster = AdminResults["cluster"]
export type ClusterNode = Cluster["nodes"][number]
export type Quorum = AdminResults["quorum"]
export type Spreading = AdminResults["spreadReplicas"]
export type Refused = Spreading["refused"][number]

export type Page = Pick<AdminRequests["topics"], "search" | "limit">
export type Topic = AdminResults["topic"]
export type TopicSummary = AdminResults["topics"]["topics"][number]
export type ConfigResource = Pick<AdminRequests["configs"], "kind" | "name">
export type ConfigValue = AdminResults["configs"][number]

export type Group = AdminResults["group"]
export type GroupSummary = AdminResults["groups"]["groups"][number]
export type ResetTo = AdminRequests["resetGroup"]["to"]

export type Transaction = AdminResults["transaction"]
export type TransactionSummary = AdminResults["transactions"]["transactions"][number]
export type TransactionPlace = AdminRequests["abortTransaction"]

export type Acl = AdminResults["acls"][number]
export type AclAsked = AdminRequests["createAcls"]["acls"][number]

export type RecordsAsked = AdminRequests["records"]
export type ReadFrom = NonNullable<RecordsAsked["from"]>
export type RecordView = AdminResults["records"]
export type RecordHeader = RecordView["headers"][number]
export type RecordToWrite = AdminRequests["produce"]["records"][number]

export type TracesAsked = AdminRequests["traces"]
export type Trace = AdminResults["traces"][number]
export type TraceSpan = Trace["spans"][number]
export type ReplicaWrite = NonNullable<AdminResults["replicaWrites"][number]>
export type ClusterEvent = AdminResults["events"]
export type Fibers = AdminResults["fibers"]
export type FiberView = Fibers["fibers"][number]
export type Metric = AdminResults["metrics"]["metrics"][number]
