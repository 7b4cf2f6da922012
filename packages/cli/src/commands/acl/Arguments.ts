/**
 * Reads ACLs and filters from the arguments of the `acl` commands.
 *
 * Each resource type has its own flag. `orders-*` is a PREFIXED pattern, and `*` is Kafka's wildcard.
 */

import {
  type Grant,
  type Names,
  obstacleTo,
  permissionsOf,
  TASKS,
  type Task
} from "@chronik-effect/client/jobs/Tasks.ts"
import {
  type Acl,
  type AclFilter,
  aclKey,
  CLUSTER_NAME,
  cliNameOf,
  codeOf,
  EVERY_ACL,
  Operation,
  operationsOf,
  Permission,
  ResourceType,
  WILDCARD
} from "@chronik-effect/core/security/Acl.ts"
import { fullPrincipal, type Pattern, patternOf } from "@chronik-effect/core/security/AclText.ts"
import { parsePrincipal, principalText, USER } from "@chronik-effect/core/security/Principal.ts"
import { SUBJECT_PREFIX } from "@chronik-effect/core/security/SubjectAcls.ts"
import { flagText } from "@chronik-effect/core/text/Command.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { warn } from "@chronik-effect/platform/terminal/Output.ts"
import * as Result from "effect/Result"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"

interface Resource extends Pattern {
  readonly resourceType: ResourceType
}

const FLAGS: ReadonlyArray<readonly [flag: string, type: ResourceType]> = [
  ["topic", ResourceType.TOPIC],
  ["subject", ResourceType.TOPIC],
  ["group", ResourceType.GROUP],
  ["transactional-id", ResourceType.TRANSACTIONAL_ID],
  ["token", ResourceType.DELEGATION_TOKEN],
  ["user-principal", ResourceType.USER],
  ["user", ResourceType.USER]
]

const resourceOf = (resourceType: ResourceType, text: string): Resource => ({ resourceType, ...patternOf(text) })

/** `--user` names the SASL user, unless its value is a principal or a pattern. */
const isUserName = (text: string): boolean => !/:|\*$/.test(text)

export function withSaslUserOnly(parsed: Parsed): Parsed {
  const logins = (parsed.flags.get("user") ?? []).filter(isUserName)
  if (logins.length > 1) {
    throw usage(
      `--user is given twice, but the command can authenticate as only one user. To name a user as a resource, use ${flagText({ "--user-principal": `User:${logins[1]}` })}.`
    )
  }
  return { ...parsed, flags: new Map(parsed.flags).set("user", logins) }
}

/** Returns the pattern that a flag's value has in an ACL, or undefined if the value names no resource. */
function patternTextOf(flag: string, text: string): string | undefined {
  if (flag === "user" && isUserName(text)) return undefined
  if (text === "") throw usage(`--${flag} is empty. Give a name, a prefix such as orders-*, or * for all.`)
  if (flag === "subject") return SUBJECT_PREFIX + text
  return flag === "user-principal" && isUserName(text) ? `${USER}:${text}` : text
}

/** Returns the resources that the flags name. */
export function resourcesOf(parsed: Parsed): ReadonlyArray<Resource> {
  const named = FLAGS.flatMap(([flag, type]) =>
    (parsed.flags.get(flag) ?? [])
      .flatMap((text) => patternTextOf(flag, text) ?? [])
      .map((text) => resourceOf(type, text))
  )
  return isSet(parsed, "cluster") ? [...named, resourceOf(ResourceType.CLUSTER, CLUSTER_NAME)] : named
}

export function principalOf(text: string): string {
  const read = parsePrincipal(fullPrincipal(text))
  if (Result.isFailure(read)) throw usage(read.failure)
  return principalText(read.success)
}

export function operationsOfText(text: string): ReadonlyArray<Operation> {
  return text.split(",").map((word) => {
    const found = codeOf(Operation, word.trim())
    if (found === undefined || found <= Operation.ANY) {
      const names = Object.keys(Operation).filter((name) => Operation[name as keyof typeof Operation] > Operation.ANY)
      throw usage(
        `"${word}" is not an operation. Valid operations: ${names.join(", ").toLowerCase().replaceAll("_", "-")}. ` +
          `"acl add" and "acl remove" also take the tasks ${TASKS.join(", ")}.`
      )
    }
    return found
  })
}

const supports = (resourceType: ResourceType, operation: Operation): boolean =>
  operation === Operation.ALL || operationsOf(resourceType).includes(operation)

/** Rejects a resource that supports none of the operations, because such an ACL would have no effect. */
export function checkSupported(operations: ReadonlyArray<Operation>, resources: ReadonlyArray<Resource>): void {
  for (const { resourceType } of resources) {
    if (operations.some((operation) => supports(resourceType, operation))) continue
    const possible = operationsOf(resourceType)
    const wanted = operations.map((operation) => cliNameOf(Operation, operation)).join(", ")
    throw usage(
      `A ${cliNameOf(ResourceType, resourceType)} does not support ${wanted}. It supports: ` +
        `${possible.map((one) => cliNameOf(Operation, one)).join(", ")}.`
    )
  }
}

/** Separates the tasks in a list from its operations. */
export function wordsOf(parsed: Parsed): {
  readonly tasks: ReadonlyArray<Task>
  readonly operations: ReadonlyArray<Operation>
} {
  const words = parsed.arguments[1]?.split(",") ?? []
  const taskOf = (word: string): Task | undefined => TASKS.find((task) => task === word.trim().toLowerCase())
  const tasks = words.flatMap((word) => taskOf(word) ?? [])
  if (parsed.flags.has("dead-letter") && !tasks.includes("work") && !tasks.includes("redrive"))
    throw usage('--dead-letter needs the task "work" or "redrive". For an operation on that topic, use --topic.')
  return { tasks, operations: words.filter((word) => taskOf(word) === undefined).flatMap(operationsOfText) }
}

/** Returns the permissions of the tasks for each combination of the names in the flags. */
function grantsOf(parsed: Parsed, tasks: ReadonlyArray<Task>): ReadonlyArray<Grant> {
  const given = (flag: string): ReadonlyArray<Names | undefined> =>
    parsed.flags.get(flag)?.map((text) => {
      if (text === "") throw usage(`--${flag} is empty. Give a name, or a prefix such as orders-*.`)
      return text.endsWith(WILDCARD) ? { name: text.slice(0, -1), isPrefix: true } : { name: text }
    }) ?? [undefined]
  const [deadLetter] = given("dead-letter")
  return tasks.flatMap((task) =>
    given("topic").flatMap((topic) => {
      if (topic === undefined) throw usage(`The task "${task}" needs --topic.`)
      if (isSet(parsed, "deny"))
        throw usage(
          `--deny cannot take the task "${task}", because tasks share permissions. Deny an operation instead.`
        )
      return given("group").flatMap((group) => {
        const obstacle = obstacleTo(task, { topic, group })
        if (obstacle !== undefined) throw usage(`The task "${task}" cannot be limited to these names. ${obstacle}`)
        return given("transactional-id").flatMap((transactionalId) =>
          permissionsOf(task, { topic, group, deadLetter, transactionalId })
        )
      })
    })
  )
}

/** An operation beside a task also applies to the task's other resources, so that a copy is treated like its original. */
export function aclsOf(parsed: Parsed): ReadonlyArray<Acl> {
  const principal = principalOf(parsed.arguments[0] ?? "")
  const { tasks, operations } = wordsOf(parsed)
  const named = resourcesOf(parsed)
  const ofTasks = grantsOf(parsed, tasks).map(({ resourceType, name, isPrefix, operation }) => ({
    ...resourceOf(resourceType, isPrefix ? name + WILDCARD : name),
    operation
  }))
  if (named.length === 0) throw usage("Specify a resource with --topic, --group, --transactional-id or --cluster.")
  const others = named.filter(({ resourceType, resourceName }) =>
    ofTasks.every((one) => one.resourceType !== resourceType || one.resourceName !== resourceName)
  )
  if (operations.length === 0 && others[0] !== undefined) {
    const resource = `${cliNameOf(ResourceType, others[0].resourceType)} ${others[0].resourceName}`
    throw usage(`None of these tasks uses the ${resource}. Leave it out, or give it an operation in a second command.`)
  }
  checkSupported(operations, others)
  const resources = [...named, ...ofTasks]
  for (const operation of operations) {
    if (resources.some(({ resourceType }) => supports(resourceType, operation))) continue
    warn(`No ACL is added for ${cliNameOf(Operation, operation)}, because none of these resources supports it.`)
  }
  const host = parsed.flags.get("host")?.[0] ?? WILDCARD
  const permission = isSet(parsed, "deny") ? Permission.DENY : Permission.ALLOW
  const ofOperations = resources.flatMap((resource) =>
    operations
      // With several resources, each gets only the operations that it supports.
      .filter((operation) => supports(resource.resourceType, operation))
      .map((operation) => ({ ...resource, operation }))
  )
  // ALL on the resources of the tasks already includes their permissions.
  const wanted = operations.includes(Operation.ALL) ? ofOperations : [...ofOperations, ...ofTasks]
  const acls = wanted.map((one): Acl => ({ ...one, principal, host, permission }))
  return [...new Map(acls.map((acl) => [aclKey(acl), acl])).values()]
}

export function filtersOf(parsed: Parsed): ReadonlyArray<AclFilter> {
  const [who, what] = parsed.arguments
  const host = parsed.flags.get("host")?.[0] ?? null
  if (wordsOf(parsed).tasks.length > 0) return aclsOf(parsed).map((acl) => ({ ...acl, host }))
  const permission = isSet(parsed, "deny") ? Permission.DENY : EVERY_ACL.permission
  const filter: AclFilter = { ...EVERY_ACL, principal: who === undefined ? null : principalOf(who), host, permission }
  const operations = what === undefined ? [Operation.ANY] : operationsOfText(what)
  const resources = resourcesOf(parsed)
  return operations.flatMap((operation) =>
    resources.length === 0
      ? [{ ...filter, operation }]
      : resources.map((resource) => ({ ...filter, ...resource, operation }))
  )
}
