/** Checks filters and fault rules, which may come from JavaScript or JSON. */
import {
  boolean,
  type Check,
  type Checks,
  fields,
  integer,
  listOf,
  mismatch,
  oneOf,
  required,
  text
} from "@chronik-effect/core/base/Arguments.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { API_NAMES, type ApiName } from "@chronik-effect/core/protocol/ApiNames.ts"
import { type FaultRule, type LogFilter, MATCH_FIELDS, type RequestMatch } from "./FaultRule.ts"
import { FILTER_APIS, MEMBER_APIS } from "./Layouts.ts"

/** Names that older clients, such as kafkajs, still use. */
const RENAMED: ReadonlyMap<unknown, string> = new Map([
  ["NOT_LEADER_FOR_PARTITION", "NOT_LEADER_OR_FOLLOWER"],
  ["GROUP_LOAD_IN_PROGRESS", "COORDINATOR_LOAD_IN_PROGRESS"],
  ["GROUP_COORDINATOR_NOT_AVAILABLE", "COORDINATOR_NOT_AVAILABLE"],
  ["NOT_COORDINATOR_FOR_GROUP", "NOT_COORDINATOR"],
  ["GroupCoordinator", "FindCoordinator"]
])

const kafkaName =
  (names: ReadonlyArray<string>, kind: string): Check =>
  (value, name) =>
    RENAMED.has(value)
      ? `${mismatch(name, kind, value)} Kafka now calls it "${RENAMED.get(value)}".`
      : oneOf(names, kind)(value, name)

const apiName = kafkaName(API_NAMES, 'a Kafka API such as "Produce"')

export const errorName: Check = kafkaName(
  Object.keys(ErrorCode).filter((name) => name !== "NONE"),
  'a Kafka error such as "NOT_LEADER_OR_FOLLOWER"'
)

export const apiSelector: Check = (value, name) => {
  if (!Array.isArray(value)) return value === "*" ? undefined : apiName(value, name)
  return value.length === 0 ? `${name} is an empty list. Use "*" for all APIs.` : listOf(apiName)(value, name)
}

export const MATCH_CHECKS: Checks<Omit<RequestMatch, "api">> = {
  topic: text,
  partition: integer(0),
  offset: integer(0),
  group: text,
  transactionalId: text,
  clientId: text,
  node: integer(0)
}

export const LOG_FILTER_CHECKS: Checks<LogFilter> = {
  api: apiSelector,
  ...MATCH_CHECKS,
  error: errorName,
  outcome: oneOf(["pending", "answered", "unanswered", "disconnected"]),
  idle: boolean
}

const namedApis = ({ api = "*" }: RequestMatch): ReadonlyArray<ApiName> => (api === "*" ? [] : [api].flat())

/** Returns a problem if a well-formed filter has a field that one of its APIs lacks. */
export const inapplicableField = (match: RequestMatch): string | undefined => {
  const applicable: Readonly<Record<string, ReadonlyArray<ApiName>>> = FILTER_APIS
  for (const name of MATCH_FIELDS) {
    const api = namedApis(match).find((one) => match[name] !== undefined && applicable[name]?.includes(one) === false)
    if (api === undefined) continue
    return `${api} requests cannot be selected by "${name}". Use "clientId", or another API.`
  }
  return undefined
}

const ACTION_FIELDS: ReadonlyMap<string, Readonly<Record<string, Check>>> = new Map([
  ["error", { error: required(errorName) }],
  ["delay", { ms: required(integer(0)) }],
  ["hold", {}],
  ["disconnect", {}],
  ["evict", {}]
])

const action: Check = (value, name) => {
  const type = typeof value === "object" && value !== null && "type" in value ? value.type : undefined
  const types = oneOf([...ACTION_FIELDS.keys()])
  return types(type, `${name}.type`) ?? fields({ type: types, ...ACTION_FIELDS.get(String(type)) })(value, name)
}

const RULE_CHECKS: Checks<FaultRule> = {
  api: required(apiSelector),
  ...MATCH_CHECKS,
  action: required(action),
  phase: oneOf(["before", "after"]),
  times: integer(1),
  optional: boolean
}

const unreachableApi = (rule: FaultRule): string | undefined => {
  const apis = namedApis(rule)
  const sasl = apis.find((api) => api === "SaslHandshake" || api === "SaslAuthenticate")
  if (sasl !== undefined) return `faults cannot strike ${sasl} requests. To fail a login, use a wrong password.`
  const other = apis.find((api) => !MEMBER_APIS.some((known) => known === api))
  return rule.action.type === "evict" && other !== undefined
    ? `${other} requests name no member to evict. Use one of ${MEMBER_APIS.join(", ")}, or call group(id).evict().`
    : undefined
}

/** Throws an error that explains what is wrong with an invalid rule. Its messages call the rule `name`. */
export function checkRule(rule: FaultRule, name = "fault"): void {
  const problem = fields(RULE_CHECKS)(rule, name) ?? inapplicableField(rule) ?? unreachableApi(rule)
  if (problem !== undefined) throw new TypeError(`Cannot add the fault: ${problem}`)
}
