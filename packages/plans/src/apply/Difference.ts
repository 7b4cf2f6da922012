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
import { sizeFindings, withinSizeLimit } from "@chronik-effect/core/config/SizeLimits.ts"
import { IMPORT_SOURCE, TOPIC_CONFIGS } from "@chronik-effect/core/config/TopicConfig.ts"
import type { QuotaEntityType } from "@chronik-effect/core/metadata/ClientQuotas.ts"
import {
  type Acl,
  aclKey,
  cliNameOf,
  Operation,
  operationsOf,
  PatternType,
  Permission,
  ResourceType,
  WILDCARD
} from "@chronik-effect/core/security/Acl.ts"
import { SCRAM_MECHANISMS } from "@chronik-effect/platform/crypto/ScramKeys.ts"
import { type Extra, extrasOf, isPruned, type States } from "./Extras.ts"
import { isSystemTopic, lostPermission } from "./Protected.ts"
import { canonicalName } from "./QuotaLimits.ts"
import { type ApplyReason, invalidEntry, type Remark, remarkOf } from "./Reasons.ts"
import {
  type Caller,
  type ConfigStep,
  type DeclaredTopic,
  limitKey,
  type PresentTopic,
  type Prunable,
  prunes,
  type Step
} from "./State.ts"

export interface Comparison extends States {
  readonly prune: ReadonlySet<Prunable>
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

interface TopicStates {
  readonly topic: DeclaredTopic
  readonly found: PresentTopic
  /** The configs to prune. */
  readonly resets: ReadonlyArray<ConfigStep>
}

function compareTopic(name: string, { topic, found, resets }: TopicStates, out: Difference): void {
  const { line, partitions, replicationFactor: replicas } = topic
  const conflict = (line: number, reason: ApplyReason): undefined => void out.conflicts.push(remarkOf(line, reason))
  if (typeof found.configs === "string") {
    conflict(line, { _tag: "topic-not-comparable", topic: name, detail: found.configs })
    return
  }
  const steps: Array<Step> = []
  const { replicationFactor } = found
  if (partitions && partitions.value < found.partitions)
    conflict(partitions.line, { _tag: "fewer-partitions", topic: name, partitions: found.partitions })
  if (partitions && partitions.value > found.partitions)
    steps.push({ kind: "addPartitions", line: partitions.line, name, from: found.partitions, to: partitions.value })
  if (replicas && replicationFactor === undefined)
    out.warnings.push(remarkOf(replicas.line, { _tag: "uneven-replicas", topic: name }))
  if (replicas && replicationFactor !== undefined && replicas.value !== replicationFactor)
    conflict(replicas.line, { _tag: "replication-factor-differs", topic: name, replicationFactor })
  const configs: Array<ConfigStep> = []
  for (const [key, { line, value }] of topic.configs) {
    const from = found.configs.get(key) ?? null
    if (from !== null && canonicalValue(key, from) === canonicalValue(key, value)) continue
    if (from !== withinSizeLimit(key, value)) configs.push({ key, from, to: value })
    else out.warnings.push(...sizeFindings([{ name: key, value }]).map((finding) => ({ ...finding, line })))
  }
  configs.push(...resets)
  if (configs.length > 0) steps.push({ kind: "alterConfigs", line, name, configs })
  if (steps.length > 0 && found.configs.get(IMPORT_SOURCE)) conflict(line, { _tag: "topic-importing", topic: name })
  else if (steps[0]?.kind === "addPartitions" && isSystemTopic(name))
    conflict(line, { _tag: "internal-topic-partitions", topic: name, partitions: found.partitions })
  else out.steps.push(...steps)
}

function compareTopics({ declared, present }: States, removed: ReadonlyArray<Extra>, out: Difference): void {
  if (declared.topics === undefined || present.topics === undefined) return
  const pruned = Map.groupBy(
    removed.filter((extra) => extra.section === "configs"),
    ({ name }) => name
  )
  for (const [name, topic] of declared.topics) {
    const { line } = topic
    const found = present.topics.get(name)
    const resets = (pruned.get(name) ?? []).map(({ key, value }) => ({ key, from: value, to: null }))
    if (found !== undefined) compareTopic(name, { topic, found, resets }, out)
    else if (isSystemTopic(name)) out.conflicts.push(remarkOf(line, { _tag: "internal-topic-missing", topic: name }))
    else out.steps.push({ kind: "createTopic", line, name, topic })
  }
}

const typingProblem = (name: string): string | undefined =>
  /^$|^\s|\s$|[\p{Cc}\p{Cf}\u201c-\u201e\u2018]|\$\{/u.test(name)
    ? `The name "${name}" is empty, or has outer spaces, invisible characters, typographic quotes or a variable. Write it as plain text.`
    : undefined

function compareUsers({ declared, present, caller }: States, out: Difference): void {
  if (declared.users === undefined || present.users === undefined) return
  // A change of the caller's own credential ends its session.
  const mechanisms = [...SCRAM_MECHANISMS.keys()].sort(
    (a, b) => Number(a === caller?.mechanism) - Number(b === caller?.mechanism)
  )
  for (const [name, { line, value: password, unavailable }] of declared.users) {
    const namesPassword = password !== undefined || unavailable !== undefined
    const found = present.users.get(name)
    if (found === undefined) {
      const text = nameProblem(name) ?? typingProblem(name)
      if (text !== undefined) out.mistakes.push(invalidEntry(line, text))
      if (name.startsWith("User:")) out.mistakes.push(invalidEntry(line, `Write the name ${name} without "User:".`))
      if (!namesPassword) out.conflicts.push(remarkOf(line, { _tag: "user-without-password", user: name }))
    }
    const open = mechanisms.filter((mechanism) => found?.get(mechanism)?.matches !== true)
    if (!namesPassword || open.length === 0) continue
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

function compareAcls({ declared, present, caller }: States, removed: ReadonlyArray<Extra>, out: Difference): void {
  if (declared.acls === undefined || present.acls === undefined) return
  const wanted = new Map(declared.acls.map((one) => [aclKey(one.value), one]))
  const existing = new Set(present.acls.map(aclKey))
  const added = [...wanted].flatMap(([key, one]) => (existing.has(key) ? [] : one))
  for (const { line, value: acl } of added) {
    const text = aclProblem(acl)
    if (text === undefined) out.steps.push({ kind: "createAcl", line, acl })
    else out.mistakes.push(invalidEntry(line, text))
  }
  const deleted = new Set(removed.flatMap((extra) => (extra.section === "acls" ? extra.acl : [])))
  const after = [...present.acls.filter((acl) => !deleted.has(acl)), ...added.map(({ value }) => value)]
  const permission = lostPermission(declared, present, after, caller)
  if (caller !== undefined && permission !== undefined)
    out.mistakes.push(remarkOf(added[0]?.line ?? 0, { _tag: "caller-loses-permission", user: caller.user, permission }))
}

function entityProblem(type: QuotaEntityType, name: string): string | undefined {
  const write = (meant: string): string => `No client matches "${name}". Write ${meant}.`
  if (/^(\*|<default>)$/.test(name)) return write('a default, such as "defaultUser: true"')
  const canonical = canonicalName(type, name)
  return canonical === name ? typingProblem(name) : write(canonical)
}

function compareQuotas({ declared, present }: States, out: Difference): void {
  if (declared.quotas === undefined || present.quotas === undefined) return
  const existing = new Map(present.quotas.map((limit) => [limitKey(limit), limit]))
  for (const { line, value: limit } of declared.quotas) {
    const from = existing.get(limitKey(limit))?.value
    if (from !== limit.value) out.steps.push({ kind: "setQuota", line, limit, from })
    for (const [type, name] of from === undefined ? limit.entity : []) {
      if (name === null) continue
      const text = entityProblem(type, name)
      if (text !== undefined) out.mistakes.push(invalidEntry(line, text))
    }
  }
}

/** Deletes an extra, or says why it stays. The configs of a topic change in one step, which `compareTopic` adds. */
function pruneExtra(extra: Extra, { steps, warnings }: Difference): unknown {
  const because = extra.kept
  const keep = (reason: ApplyReason): unknown => warnings.push(remarkOf(0, reason))
  switch (extra.section) {
    case "configs":
      return
    case "topics":
      if (because) return keep({ _tag: "topic-kept", topic: extra.name, because })
      return steps.push({ kind: "deleteTopic", line: 0, name: extra.name })
    case "users":
      if (because) return keep({ _tag: "user-kept", user: extra.name, because })
      return steps.push({ kind: "deleteUser", line: 0, name: extra.name })
    case "acls":
      if (because?._tag === "write-fence") return keep({ _tag: "denial-kept", topic: extra.acl.resourceName, because })
      if (because) return keep({ _tag: "access-kept", principal: extra.acl.principal, because })
      return steps.push({ kind: "deleteAcl", line: 0, acl: extra.acl })
    case "quotas":
      return steps.push({ kind: "deleteQuota", line: 0, limit: extra.limit, from: extra.limit.value })
  }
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
  const { declared, present, prune, caller } = comparison
  const extras = extrasOf(comparison).filter(({ section }) => isPruned(section, declared, prune))
  const removed = extras.filter(({ kept }) => kept === undefined)
  compareTopics(comparison, removed, out)
  compareUsers(comparison, out)
  compareAcls(comparison, removed, out)
  compareQuotas(comparison, out)
  for (const extra of extras) pruneExtra(extra, out)
  if (present.authorizer?.hidden.includes("super.users") && out.steps.some(({ kind }) => kind === "deleteUser"))
    out.warnings.push(remarkOf(0, { _tag: "super-users-hidden" }))
  out.steps.sort((a, b) => rankOf(a, caller) - rankOf(b, caller))
  assert(prune.size > 0 || !out.steps.some(prunes), "only pruning removes anything")
  return out
}
