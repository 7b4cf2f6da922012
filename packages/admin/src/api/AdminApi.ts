/** The types of the admin clients, derived from `AdminRpcs`. They must not refer to `effect`; see `Contract.ts`. */
import type { Calls } from "./Contract.ts"
import type { RecordView } from "./NamedTypes.ts"

export type * from "./NamedTypes.ts"

export interface AdminOptions {
  /**
   * The admin port as `host:port`, or a URL if it is behind a proxy. Default: the environment variable CHRONIK_ADMIN, a
   * running `cluster dev`, or `127.0.0.1:9094`. Once the process has started a broker without an admin port, an explicit
   * `undefined` is rejected, because it may be that broker's `admin`.
   */
  readonly address?: string | undefined
  /**
   * The node's admin key. Default: the environment variable CHRONIK_ADMIN_KEY, or the generated key of a local node
   * that runs as the same user. An OAUTHBEARER token also works here.
   */
  readonly key?: string | undefined
  /** A user of the broker, whose ACLs then apply. It replaces the default key, but not the option `key`. */
  readonly user?: string | undefined
  /** The password of `user`. Beyond loopback, use an `https://` address, because HTTP sends it in clear text. */
  readonly password?: string | undefined
  /** The timeout of a call, in milliseconds. It does not apply to streams, or to time in the queue. Default: 30,000. */
  readonly timeoutMs?: number | undefined
}

/** The field that the promise client accepts in every request. */
export interface Abortable {
  /** Cancels the call. The promise or the loop then throws the signal's reason. */
  readonly signal?: AbortSignal | undefined
}

/** The field that both clients accept in a request of `records`. */
export interface WithFindings {
  /**
   * Called after the last record if open transactions hide later ones, instead of a process warning. If it throws, so
   * does the stream.
   */
  readonly onFindings?: ((findings: NonNullable<AdminResults["recordRanges"]["findings"]>) => void) | undefined
}

/** The request of each call. */
export type AdminRequests = { readonly [Name in keyof Calls]: Calls[Name]["request"] }

/** The result of each call. For a stream, the type of its items. */
export type AdminResults = { readonly [Name in keyof Calls]: Calls[Name]["result"] }

/** The errors of each call. */
export type AdminErrors = { readonly [Name in keyof Calls]: Calls[Name]["error"] }

export type AdminErrorTag = AdminErrors[keyof Calls]["_tag"]

/** A known name, or a value of the type `string`. Only a misspelled literal fails to compile. */
type Checked<Known, Text> = string extends Text ? Text : Known

/** A request whose API name or event kinds may also come from a `string` variable. */
type WithText<Request, Text> = {
  readonly [Field in keyof Request]: Field extends "api"
    ? Checked<Request[Field], Text> | undefined
    : Field extends "kinds"
      ? ReadonlyArray<Checked<Extract<Request[Field], ReadonlyArray<unknown>>[number], Text>> | undefined
      : Request[Field]
}

/** The signature of a call's method, with the fields of `Extra` added to its request. */
export type AdminMethod<Name extends keyof Calls, Extra, Returned> = Name extends
  | "traces"
  | "followTraces"
  | "clusterTraces"
  | "followClusterTraces"
  | "inFlight"
  | "events"
  | "clusterEvents"
  ? <const Text extends string = string>(request?: WithText<AdminRequests[Name], Text> & Extra) => Returned
  : Name extends "records"
    ? (request: AdminRequests[Name] & WithFindings & Extra) => Returned
    : Record<never, never> extends AdminRequests[Name]
      ? (request?: AdminRequests[Name] & Extra) => Returned
      : (request: AdminRequests[Name] & Extra) => Returned

/**
 * A client for one node. Promises reject with an `AdminError`. Streams apply backpressure, and close when the caller
 * leaves the loop (`break`).
 */
export type AdminApi = {
  readonly [Name in keyof Calls]: AdminMethod<
    Name,
    Abortable,
    Calls[Name]["isStream"] extends true ? AsyncIterable<AdminResults[Name]> : Promise<AdminResults[Name]>
  >
}

export type Status = AdminResults["status"]
export type Cluster = AdminResults["cluster"]
export type Quorum = AdminResults["quorum"]

export type Page = Pick<AdminRequests["topics"], "search" | "limit">
export type Topic = AdminResults["topic"]
export type ConfigResource = Pick<AdminRequests["configs"], "kind" | "name">

export type Group = AdminResults["group"]

export type Transaction = AdminResults["transaction"]

export type Acl = AdminResults["acls"][number]

export type RecordsAsked = AdminRequests["records"]
export type RecordHeader = RecordView["headers"][number]

export type Subject = AdminResults["subject"]
export type SchemaVersion = AdminResults["schemaVersion"]
export type SchemaReference = SchemaVersion["references"][number]

export type TracesAsked = WithText<AdminRequests["traces"], string>
export type InFlight = AdminResults["inFlight"]
export type ReplicaWrite = NonNullable<AdminResults["replicaWrites"][number]>
export type Fibers = AdminResults["fibers"]
