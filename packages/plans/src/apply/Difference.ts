/**
 * Decides the steps that bring a cluster to a file's state. It is pure, and nothing is stored between runs, so a run
 * that was killed resumes by running again.
 *
 * A name is checked only if it is about to be created, because an export must apply whatever the cluster has.
 */
import { isIP } from "node:net"
import { DEFAULT_ITERATIONS, nameProblem } from "@chronik-effect/client/admin/UserAdmin.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { listElements } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { sizeWarnings, withinSizeLimit } from "@chronik-effect/core/config/SizeLimits.ts"
import { IMPORT_SOURCE, TOPIC_CONFIGS } from "@chronik-effect/core/config/TopicConfig.ts"
import {
  type Acl,
  aclKey,
  cliNameOf,
  Operation,
  operationsOf,
  PatternType,
  Permission,
  ResourceType,
  WILDCARD,
  WILDCARD_PRINCIPAL
} from "@chronik-effect/core/security/Acl.ts"
import { SCRAM_MECHANISMS } from "@chronik-effect/platform/crypto/ScramKeys.ts"
import { deniesWrites } from "@chronik-effect/transfer/mirror/fence/Fence.ts"
import { isSystemTopic, lostPermission, protectedPrincipals, SYSTEM_CONFIG, topicProtection } from "./Protected.ts"
import { canonicalName } from "./QuotaLimits.ts"
import {
  type Caller,
  type ConfigStep,
  type Declared,
  type DeclaredTopic,
  limitKey,
  type Present,
  type PresentTopic,
  prunes,
  type Remark,
  type Step
} from "./State.ts"

export interface Comparison {
  readonly declared: Declared
  readonly present: Present
  readonly prune: boolean
  readonly caller: Caller | undefined
}

export interface Difference {
  /** In the order in which they must run. */
  readonly steps: Array<Step>
  readonly mistakes: Array<Remark>
  /** The differences that no step can remove. */
  readonly conflicts: Array<Remark>
  readonly warnings: Array<Remark>
}

/** A broker reports a value in its own spelling. */
function canonicalValue(key: string, text: string): string {
  const type = TOPIC_CONFIGS.get(key)?.type
  if (type === "list") return [...new Set(listElements(text))].sort().join()
  if (type === "double" && text !== "") return String(Number(text))
  if (/^[+-]?\d+$/.test(text.trim())) return String(BigInt(text))
  return text.trim().replace(/^(true|false)$/i, (word) => word.toLowerCase())
}

function compareTopic(name: string, topic: DeclaredTopic, found: PresentTopic, prune: boolean, out: Difference): void {
  const { line, partitions, replicationFactor: replicas } = topic
  const conflict = (line: number, text: string): undefined =>
    void out.conflicts.push({ line, text: `Topic ${name} ${text}` })
  if (typeof found.configs === "string") {
    conflict(line, `cannot be compared. ${found.configs}.`)
    return
  }
  const steps: Array<Step> = []
  if (partitions && partitions.value < found.partitions)
    conflict(partitions.line, `has ${found.partitions} partitions, and partitions cannot be removed. Change the file.`)
  if (partitions && partitions.value > found.partitions)
    steps.push({ kind: "addPartitions", line: partitions.line, name, from: found.partitions, to: partitions.value })
  if (replicas && found.replicationFactor === undefined)
    out.warnings.push({
      line: replicas.line,
      text: `The partitions of ${name} have different numbers of replicas, which stay as they are.`
    })
  else if (replicas && replicas.value !== found.replicationFactor)
    conflict(
      replicas.line,
      `has a replication factor of ${found.replicationFactor}. Change the file, or run "chronik-effect cluster reassign" first.`
    )
  const configs: Array<ConfigStep> = []
  for (const [key, { line, value }] of topic.configs) {
    const from = found.configs.get(key) ?? null
    if (from !== null && canonicalValue(key, from) === canonicalValue(key, value)) continue
    if (from !== withinSizeLimit(key, value)) configs.push({ key, from, to: value })
    else out.warnings.push(...sizeWarnings([{ name: key, value }]).map((text) => ({ line, text })))
  }
  for (const [key, from] of prune && topicProtection(name, found) === undefined ? found.configs : []) {
    if (!topic.configs.has(key) && !SYSTEM_CONFIG.test(key)) configs.push({ key, from, to: null })
  }
  if (configs.length > 0) steps.push({ kind: "alterConfigs", line, name, configs })
  if (steps.length > 0 && found.configs.get(IMPORT_SOURCE))
    conflict(line, "differs from the file, but a mirror or a restore is writing it. Change it after that has finished.")
  else if (steps[0]?.kind === "addPartitions" && isSystemTopic(name))
    conflict(line, `is internal, and must keep its ${found.partitions} partitions. Change the file.`)
  else out.steps.push(...steps)
}

const keep = (out: Difference, what: string, why: string): void =>
  void out.warnings.push({ line: 0, text: `${what} is not in the file, but is kept, because ${why}.` })

function compareTopics({ declared, present, prune }: Comparison, out: Difference): void {
  if (declared.topics === undefined || present.topics === undefined) return
  for (const [name, topic] of declared.topics) {
    const [found, { line }] = [present.topics.get(name), topic]
    if (found !== undefined) compareTopic(name, topic, found, prune, out)
    else if (isSystemTopic(name))
      out.conflicts.push({
        line,
        text: `Topic ${name} is internal, so only its owner creates it. Remove it from the file.`
      })
    else out.steps.push({ kind: "createTopic", line, name, topic })
  }
  for (const [name, found] of prune ? present.topics : []) {
    if (declared.topics.has(name) || isSystemTopic(name)) continue
    const protection = topicProtection(name, found)
    if (protection === undefined) out.steps.push({ kind: "deleteTopic", line: 0, name })
    else keep(out, `Topic ${name}`, protection)
  }
}

const typingProblem = (name: string): string | undefined =>
  /^$|^\s|\s$|[\p{Cc}\p{Cf}\u201c-\u201e\u2018]|\$\{/u.test(name)
    ? `The name "${name}" is empty, or has outer spaces, invisible characters, typographic quotes or a variable. Write it as plain text.`
    : undefined

const IS_NEEDED = "this command or a broker may depend on it"

function compareUsers({ declared, present, prune, caller }: Comparison, out: Difference): void {
  if (declared.users === undefined || present.users === undefined) return
  // A change of the caller's own credential ends its session.
  const mechanisms = [...SCRAM_MECHANISMS.keys()].sort(
    (a, b) => Number(a === caller?.mechanism) - Number(b === caller?.mechanism)
  )
  for (const [name, { line, value: password }] of declared.users) {
    const found = present.users.get(name)
    if (found === undefined) {
      const text = nameProblem(name) ?? typingProblem(name)
      if (text !== undefined) out.mistakes.push({ line, text })
      if (name.startsWith("User:")) out.mistakes.push({ line, text: `Write the name ${name} without "User:".` })
      if (password === undefined)
        out.conflicts.push({
          line,
          text: `User ${name} does not exist. To create it, add passwordFile or passwordEnv.`
        })
    }
    const open = mechanisms.filter((mechanism) => found?.get(mechanism)?.matches !== true)
    if (password === undefined || open.length === 0) continue
    const differs = open.some((mechanism) => !found?.has(mechanism) || found.get(mechanism)?.matches === false)
    const credentials = open.map((mechanism) => ({
      mechanism,
      iterations: found?.get(mechanism)?.iterations ?? DEFAULT_ITERATIONS
    }))
    out.steps.push({
      kind: found === undefined ? "createUser" : differs ? "changePassword" : "rewritePassword",
      line,
      name,
      credentials
    })
  }
  const needed = protectedPrincipals(present, caller)
  for (const name of prune ? present.users.keys() : []) {
    if (declared.users.has(name)) continue
    if (needed.has(`User:${name}`) || present.authorizer?.superUsers.has(`User:${name}`))
      keep(out, `User ${name}`, IS_NEEDED)
    else out.steps.push({ kind: "deleteUser", line: 0, name })
  }
  if (present.authorizer?.hidden.includes("super.users") && out.steps.some(({ kind }) => kind === "deleteUser"))
    out.warnings.push({
      line: 0,
      text: "The broker hides super.users, so pruning also deletes super users, and brokers may log in as one. To keep them, list them in the file."
    })
}

/** A broker accepts most of these ACLs, but they would never match. */
function aclProblem({ resourceType, resourceName, patternType, principal, host, operation }: Acl): string | undefined {
  if (![Operation.ALL, ...operationsOf(resourceType)].some((one) => one === operation))
    return `A ${cliNameOf(ResourceType, resourceType)} does not support ${cliNameOf(Operation, operation)}. Remove that operation.`
  if (host !== WILDCARD && isIP(host.replace(/\/\d+$/, "")) === 0)
    return `host must be an IP address, but is "${host}".`
  if (/^(user|USER|):/.test(principal)) return `The principal ${principal} must start with "User:".`
  const isWildcard = resourceName === WILDCARD && patternType === PatternType.LITERAL
  if (resourceType === ResourceType.TOPIC && !isWildcard && /[*,]/.test(resourceName))
    return `No topic can match "${resourceName}". Write one name, a prefix such as orders-*, or "*".`
  return typingProblem(principal) ?? typingProblem(principal.replace(/^.*?:/, "")) ?? typingProblem(resourceName)
}

function compareAcls({ declared, present, prune, caller }: Comparison, out: Difference): void {
  if (declared.acls === undefined || present.acls === undefined) return
  const wanted = new Map(declared.acls.map((one) => [aclKey(one.value), one]))
  const existing = new Set(present.acls.map(aclKey))
  const added = [...wanted].flatMap(([key, one]) => (existing.has(key) ? [] : one))
  for (const { line, value: acl } of added) {
    const text = aclProblem(acl)
    if (text === undefined) out.steps.push({ kind: "createAcl", line, acl })
    else out.mistakes.push({ line, text })
  }
  const all = [...present.acls, ...added.map(({ value }) => value)]
  const needed = new Set(protectedPrincipals({ acls: all }, caller))
  const isExtra = (acl: Acl): boolean => prune && !wanted.has(aclKey(acl))
  const stays = (acl: Acl): boolean =>
    !isExtra(acl) || deniesWrites(acl) || (acl.permission === Permission.ALLOW && needed.has(acl.principal))
  const lost = () => lostPermission(declared, present, all.filter(stays), caller)
  if (lost() !== undefined) needed.add(WILDCARD_PRINCIPAL)
  const permission = lost()
  if (permission !== undefined)
    out.mistakes.push({
      line: added[0]?.line ?? 0,
      text: `With these ACLs, your own user ${caller?.user} would lose ${permission}. Allow it in the file, or run as a super user.`
    })
  for (const acl of present.acls.filter(isExtra)) {
    if (deniesWrites(acl))
      keep(
        out,
        `The denial of all writes to ${acl.resourceName}`,
        'it may be the fence of a mirror. "acl remove" deletes it'
      )
    else if (stays(acl)) keep(out, `Some access of ${acl.principal}`, IS_NEEDED)
    else out.steps.push({ kind: "deleteAcl", line: 0, acl })
  }
}

function compareQuotas({ declared, present, prune }: Comparison, out: Difference): void {
  if (declared.quotas === undefined || present.quotas === undefined) return
  const rest = new Map(present.quotas.map((limit) => [limitKey(limit), limit]))
  for (const { line, value: limit } of declared.quotas) {
    const from = rest.get(limitKey(limit))?.value
    rest.delete(limitKey(limit))
    if (from !== limit.value) out.steps.push({ kind: "setQuota", line, limit, from })
    for (const [type, name] of from === undefined ? limit.entity : []) {
      if (name === null) continue
      const meant = /^(\*|<default>)$/.test(name) ? 'a default, such as "defaultUser: true"' : canonicalName(type, name)
      const text = meant === name ? typingProblem(name) : `No client matches "${name}". Write ${meant}.`
      if (text !== undefined) out.mistakes.push({ line, text })
    }
  }
  for (const limit of prune ? rest.values() : [])
    out.steps.push({ kind: "deleteQuota", line: 0, limit, from: limit.value })
}

/** Rules exist before the topics and users that they restrict, and outlast them. */
const ORDER: ReadonlyArray<Step["kind"]> = [
  "createAcl",
  "createTopic",
  "addPartitions",
  "alterConfigs",
  "setQuota",
  "createUser",
  "changePassword",
  "rewritePassword",
  "deleteUser",
  "deleteTopic",
  "deleteQuota",
  "deleteAcl"
]

export const isOwnPassword = (step: Step, caller: Caller | undefined): boolean =>
  "credentials" in step && step.name === caller?.user

/**
 * Steps of one rank may run in any order. Denials are added first and removed last, so that no moment allows what both
 * the old and the new ACLs forbid. The caller's grants precede even those, because a resource's first ACL can close it.
 */
export function rankOf(step: Step, caller: Caller | undefined): number {
  const rank = 2 * (isOwnPassword(step, caller) ? ORDER.length : ORDER.indexOf(step.kind))
  if (!("acl" in step)) return rank
  const allows = step.acl.permission === Permission.ALLOW
  if (step.kind === "deleteAcl") return rank + Number(!allows)
  return allows && caller && step.acl.principal === `User:${caller.user}` ? -1 : rank + Number(allows)
}

export function differenceOf(comparison: Comparison): Difference {
  const out: Difference = { steps: [], mistakes: [], conflicts: [], warnings: [] }
  for (const compare of [compareTopics, compareUsers, compareAcls, compareQuotas]) compare(comparison, out)
  out.steps.sort((a, b) => rankOf(a, comparison.caller) - rankOf(b, comparison.caller))
  assert(comparison.prune || !out.steps.some(prunes), "only pruning removes anything")
  return out
}
