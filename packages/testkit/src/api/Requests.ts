/** The log of the requests that clients have sent. */
import { boolean, checkArgument, fields } from "@chronik-effect/core/base/Arguments.ts"
import { printable } from "@chronik-effect/core/base/Printable.ts"
import type { Harness } from "../harness/Harness.ts"
import { findRequests, type LogQuery, waitForRequest } from "../operations/FaultCalls.ts"
import { isTypoOf } from "../operations/Text.ts"
import { duration } from "../rules/Duration.ts"
import type { FILTER_APIS } from "../rules/Layouts.ts"
import type { ApiName, ErrorName, LoggedRequest, Outcome } from "../rules/LoggedRequest.ts"
import { inapplicableField, LOG_FILTER_CHECKS } from "../rules/RuleChecks.ts"
import { predicate } from "../rules/Where.ts"
import { kitCall, timeoutMsOf } from "./Calls.ts"
import type { WaitOptions } from "./Duration.ts"
import { warnOfUndefined } from "./Warnings.ts"

/** `Value` if all of the APIs `A` have the field, or if `A` stands for any API. */
type IfApplicable<A extends ApiName, Field extends keyof typeof FILTER_APIS, Value> = [ApiName] extends [A]
  ? Value
  : [A] extends [(typeof FILTER_APIS)[Field][number]]
    ? Value
    : never

/** Selects requests of the APIs `A`. A request must satisfy every field that is set. */
export interface RequestFilter<A extends ApiName = ApiName> {
  readonly topic?: IfApplicable<A, "topic", string>
  readonly partition?: IfApplicable<A, "partition", number>
  /** The offset that a Fetch reads from, or that a commit stores. */
  readonly offset?: IfApplicable<A, "offset", number>
  /** A Fetch names no group. Use `clientId` to select a consumer's Fetches. */
  readonly group?: IfApplicable<A, "group", string>
  readonly transactionalId?: IfApplicable<A, "transactionalId", string>
  readonly clientId?: string
  /** The id of the node that receives the request. */
  readonly node?: number
  /** Any further condition. It must be synchronous. */
  readonly where?: (request: LoggedRequest<A>) => boolean
}

export interface RequestQuery<A extends ApiName = ApiName> extends RequestFilter<A> {
  readonly api?: A | ReadonlyArray<A> | "*"
  /** An error that the response contains. */
  readonly error?: ErrorName
  readonly outcome?: Outcome
  /** `false` leaves out Fetches without records and heartbeats, unless they met an error or a fault. */
  readonly idle?: boolean
  /** Returns the requests that the log still has, instead of throwing if it has dropped some that match. */
  readonly partial?: boolean
}

export interface Requests {
  /** Returns the requests that clients have sent, in order of arrival. The kit's own requests are not logged. */
  readonly requests: <A extends ApiName = ApiName>(filter?: RequestQuery<A>) => Array<LoggedRequest<A>>
  /**
   * Resolves with the first matching request that has ended, even if it ended before this call. With
   * `outcome: "pending"`, it resolves with a request that is in progress.
   */
  readonly waitForRequest: <A extends ApiName = ApiName>(
    filter: RequestQuery<A>,
    options?: WaitOptions
  ) => Promise<LoggedRequest<A>>
  /** Empties the request log. */
  readonly clearRequests: () => void
}

const QUERY = fields({ ...LOG_FILTER_CHECKS, where: predicate, partial: boolean })

const checked = (caller: string, filter: LogQuery): LogQuery => {
  checkArgument(caller, "filter", filter, (value, name) => QUERY(value, name) ?? inapplicableField(filter))
  warnOfUndefined(caller, filter)
  return filter
}

/** A test that expects no requests would also pass with a misspelled name. */
function rejectTypos({ requests, nodes, claims }: Harness, filter: LogQuery): void {
  for (const field of ["topic", "group", "transactionalId", "clientId"] as const) {
    const written = filter[field]
    if (written === undefined) continue
    if (field === "topic" && nodes.some((node) => node.knowsTopic(written))) continue
    if (field === "group" && claims.groups().has(written)) continue
    const named = requests
      .find()
      .flatMap((one) => (field === "clientId" ? one[field] : one.parts.map((part) => part[field])))
    const meant = named.includes(written)
      ? undefined
      : [...new Set(named)].find((name) => name && isTypoOf(written, name))
    if (!meant) continue
    throw new TypeError(
      `requests(): No request has the ${field} "${written}". Did you mean "${printable(meant)}"? If not, leave ` +
        `${field} out of the filter, and filter the result.`
    )
  }
}

export const checkNode = (harness: Harness, caller: string, node: number | undefined): void => {
  const ids = harness.nodes.map(({ values }) => values.nodeId ?? 1)
  if (node === undefined || ids.includes(node)) return
  throw new TypeError(`${caller}: There is no node ${node}. The node ids are ${ids.join(", ")}.`)
}

export const checkedTimeoutMs = (caller: string, options: WaitOptions): number | undefined => {
  checkArgument(caller, "options", options, fields({ timeout: duration }))
  return timeoutMsOf(options)
}

export function makeRequests(harness: Harness): Requests {
  const untyped = {
    requests: (filter: LogQuery = {}) => {
      harness.checkOpen()
      const found = findRequests(harness, checked("requests()", filter))
      checkNode(harness, "requests()", filter.node)
      if (found.length === 0) rejectTypos(harness, filter)
      return found
    },
    waitForRequest: kitCall(harness, (filter: LogQuery, options: WaitOptions = {}) =>
      waitForRequest(harness, checked("waitForRequest()", filter), checkedTimeoutMs("waitForRequest()", options))
    ),
    clearRequests: () => {
      harness.checkOpen()
      harness.requests.clear()
    }
  }
  // The filter's `api` guarantees the narrower types of the results.
  return untyped as Requests
}
