/** Request filters and fault rules as plain data, which the library and the admin API share. */
import type { ApiName, ErrorName, Outcome } from "./LoggedRequest.ts"

/** One API, several, or all. */
export type ApiSelector = ApiName | ReadonlyArray<ApiName> | "*"

/** Selects requests. A request must satisfy every field that is set. */
export interface RequestMatch {
  readonly api?: ApiSelector | undefined
  readonly topic?: string | undefined
  readonly partition?: number | undefined
  /** The offset that a Fetch reads from, or that a commit stores. */
  readonly offset?: number | undefined
  readonly group?: string | undefined
  readonly transactionalId?: string | undefined
  readonly clientId?: string | undefined
  readonly node?: number | undefined
}

/** Selects entries of the request log. */
export interface LogFilter extends RequestMatch {
  /** An error that the response contains. */
  readonly error?: ErrorName | undefined
  readonly outcome?: Outcome | undefined
  /** Whether the request is a Fetch without records or a heartbeat, and met no error or fault. */
  readonly idle?: boolean | undefined
}

export type FaultAction =
  | { readonly type: "error"; readonly error: ErrorName }
  | { readonly type: "delay"; readonly ms: number }
  | { readonly type: "hold" }
  | { readonly type: "disconnect" }
  | { readonly type: "evict" }

/** Whether a fault strikes before the broker handles the request, or afterward, when the response is ready. */
export type Phase = "before" | "after"

export interface FaultRule extends RequestMatch {
  readonly api: ApiSelector
  readonly action: FaultAction
  /** The default is `before`. */
  readonly phase?: Phase | undefined
  /** How many requests the fault strikes. By default, it strikes until it is removed. */
  readonly times?: number | undefined
  /** Whether a test may end without the fault having struck. */
  readonly optional?: boolean | undefined
}

export const MATCH_FIELDS = ["topic", "partition", "offset", "group", "transactionalId", "clientId", "node"] as const

/** Returns a text such as `Produce (topic "orders")`. */
export const describeMatch = (match: LogFilter): string => {
  const { api = "*" } = match
  const fields = [...MATCH_FIELDS, "error", "outcome", "idle"] as const
  const set = fields.flatMap((name) => (match[name] === undefined ? [] : [`${name} ${JSON.stringify(match[name])}`]))
  return (api === "*" ? "any request" : [api].flat().join(" or ")) + (set.length === 0 ? "" : ` (${set.join(", ")})`)
}

/** Returns a text such as `error NOT_LEADER_OR_FOLLOWER before Produce (topic "orders"), 2 times`. */
export const describeRule = (rule: FaultRule): string => {
  const { action, phase = "before", times } = rule
  const detail = action.type === "error" ? ` ${action.error}` : action.type === "delay" ? ` ${action.ms} ms` : ""
  const count = times === undefined ? "" : times === 1 ? ", once" : `, ${times} times`
  return `${action.type}${detail} ${phase} ${describeMatch(rule)}${count}`
}
