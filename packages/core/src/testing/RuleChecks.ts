/** Checks filters and fault rules, which may come from JavaScript or JSON. Each check returns the problem, if any. */
import { didYouMean } from "../base/Suggest.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import { API_NAMES, type ApiName } from "../protocol/ApiNames.ts"
import { type FaultAction, type FaultRule, type LogFilter, MATCH_FIELDS, type RequestMatch } from "./FaultRule.ts"
import { FILTER_APIS, MEMBER_APIS } from "./Layouts.ts"

const ERROR_NAMES = Object.keys(ErrorCode).filter((name) => name !== "NONE")
const NUMBER_FIELDS: ReadonlySet<string> = new Set(["partition", "offset", "node"])
/** Names that older clients, such as kafkajs, still use. */
const RENAMED: Readonly<Record<string, string>> = {
  NOT_LEADER_FOR_PARTITION: "NOT_LEADER_OR_FOLLOWER",
  GROUP_LOAD_IN_PROGRESS: "COORDINATOR_LOAD_IN_PROGRESS",
  GROUP_COORDINATOR_NOT_AVAILABLE: "COORDINATOR_NOT_AVAILABLE",
  NOT_COORDINATOR_FOR_GROUP: "NOT_COORDINATOR",
  GroupCoordinator: "FindCoordinator"
}

type Problem = string | undefined

const shown = (value: unknown): string => (typeof value === "string" ? JSON.stringify(value) : String(value))

const nameProblem = (what: string, name: unknown, known: ReadonlyArray<string>): Problem => {
  if (typeof name === "string" && known.includes(name)) return undefined
  const hint = typeof name === "string" ? didYouMean(RENAMED[name] ?? name, known) : ""
  const examples = known.length > 12 ? `Use a name such as "${known[1]}".` : `Use one of: ${known.join(", ")}.`
  return `Unknown ${what} ${shown(name)}.${hint === "" ? ` ${examples}` : hint}`
}

const first = (problems: ReadonlyArray<Problem>): Problem => problems.find((problem) => problem !== undefined)

/** Checks that `filter` is an object with no other fields than `known`. */
export const fieldsProblem = (filter: unknown, known: ReadonlyArray<string>): Problem =>
  typeof filter !== "object" || filter === null || Array.isArray(filter)
    ? `The filter must be an object such as { topic: "orders" }, but it is ${shown(filter)}.`
    : first(Object.keys(filter).map((name) => nameProblem("filter field", name, known)))

const namedApis = ({ api = "*" }: RequestMatch): ReadonlyArray<ApiName> => (api === "*" ? [] : [api].flat())

const valueProblem = (name: string, value: unknown): Problem => {
  if (value === undefined) return undefined
  if (!NUMBER_FIELDS.has(name)) {
    return typeof value === "string" ? undefined : `"${name}" must be a string, but it is ${shown(value)}.`
  }
  return Number.isSafeInteger(value) && Number(value) >= 0
    ? undefined
    : `"${name}" must be an integer of at least 0, but it is ${shown(value)}.`
}

export const matchProblem = (match: RequestMatch): Problem => {
  if (Array.isArray(match.api) && match.api.length === 0) return 'The list of APIs is empty. Use "*" for all APIs.'
  const apis = namedApis(match)
  const applicable: Readonly<Record<string, ReadonlyArray<ApiName>>> = FILTER_APIS
  return first([
    ...apis.map((api) => nameProblem("API", api, API_NAMES)),
    ...MATCH_FIELDS.map((name) => valueProblem(name, match[name])),
    ...MATCH_FIELDS.map((name) => {
      const api = match[name] === undefined ? undefined : apis.find((api) => applicable[name]?.includes(api) === false)
      return api && `The filter "${name}" can never match, because ${api} requests have no ${name}. Try "clientId".`
    })
  ])
}

export const logFilterProblem = (filter: LogFilter): Problem =>
  first([
    matchProblem(filter),
    filter.error === undefined ? undefined : nameProblem("error", filter.error, ERROR_NAMES),
    filter.outcome === undefined
      ? undefined
      : nameProblem("outcome", filter.outcome, ["pending", "answered", "unanswered", "disconnected"]),
    typeof (filter.idle ?? false) === "boolean" ? undefined : '"idle" must be true or false.'
  ])

const actionProblem = (action: FaultAction, apis: ReadonlyArray<ApiName>): Problem => {
  if (action.type === "error") return nameProblem("error", action.error, ERROR_NAMES)
  if (action.type === "delay") {
    return Number.isFinite(action.ms) && action.ms >= 0 ? undefined : `Invalid delay: ${shown(action.ms)} ms.`
  }
  if (action.type !== "evict") return nameProblem("action", action.type, ["error", "delay", "hold", "disconnect"])
  const other = apis.find((api) => !MEMBER_APIS.some((known) => known === api))
  return other && `Cannot evict on ${other}, which names no group member. Use one of: ${MEMBER_APIS.join(", ")}.`
}

export const ruleProblem = (rule: FaultRule): Problem => {
  const { api, times = 1, phase = "before" } = rule
  const apis = namedApis(rule)
  const sasl = apis.find((name) => name === "SaslHandshake" || name === "SaslAuthenticate")
  return first([
    api === undefined ? 'A fault needs an API, such as "Produce", or "*" for all APIs.' : matchProblem(rule),
    sasl && `Faults cannot strike ${sasl}, because the listener handles it. To fail a login, use a wrong password.`,
    Number.isSafeInteger(times) && times > 0
      ? undefined
      : `"times" must be an integer of at least 1, but it is ${shown(times)}.`,
    nameProblem("phase", phase, ["before", "after"]),
    actionProblem(rule.action, apis)
  ])
}
