/**
 * `acl list | add | remove | test`, for any Kafka-compatible cluster with an authorizer.
 *
 * Each resource type has its own flag. `orders-*` is a PREFIXED pattern, and `*` is Kafka's wildcard.
 */

import * as AclAdmin from "@chronik-effect/client/admin/AclAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  type Acl,
  type AclFilter,
  aclWithNames,
  CLUSTER_NAME,
  cliNameOf,
  codeOf,
  EVERY_ACL,
  Operation,
  operationsOf,
  PatternType,
  Permission,
  ResourceType,
  WILDCARD
} from "@chronik-effect/core/security/Acl.ts"
import type { Rule } from "@chronik-effect/core/security/Authorizer.ts"
import { parsePrincipal, principalText, USER } from "@chronik-effect/core/security/Principal.ts"
import { SUBJECT_PREFIX } from "@chronik-effect/core/security/SubjectAcls.ts"
import { createAcls, deleteAcls } from "@chronik-effect/plans/kinds/Acls.ts"
import { type CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print, warn } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { confirm, runChange } from "../../connect/Confirm.ts"
import { withClient } from "../../connect/WithClient.ts"
import { renderTable } from "../../render/table.ts"

interface Resource {
  readonly resourceType: ResourceType
  readonly resourceName: string
  readonly patternType: PatternType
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

const patternOf = (resourceType: ResourceType, text: string): Resource => {
  const isPrefix = text.length > 1 && text.endsWith(WILDCARD)
  return {
    resourceType,
    resourceName: isPrefix ? text.slice(0, -1) : text,
    patternType: isPrefix ? PatternType.PREFIXED : PatternType.LITERAL
  }
}

/** Whether a flag's value names a resource. `--user` names the SASL user, unless its value is a principal or a pattern. */
const isResource = (flag: string, text: string): boolean => flag !== "user" || /:|\*$/.test(text)

function withSaslUserOnly(parsed: Parsed): Parsed {
  const logins = (parsed.flags.get("user") ?? []).filter((text) => !isResource("user", text))
  if (logins.length > 1) {
    throw usage(
      `--user is given twice, but the command can authenticate as only one user. To name a user as a resource, use --user-principal User:${logins[1]}.`
    )
  }
  return { ...parsed, flags: new Map(parsed.flags).set("user", logins) }
}

/** Returns the resources that the flags name. */
function resourcesOf(parsed: Parsed): ReadonlyArray<Resource> {
  const named = FLAGS.flatMap(([flag, type]) =>
    (parsed.flags.get(flag) ?? [])
      .filter((text) => isResource(flag, text))
      .map((text) => {
        if (text === "") throw usage(`--${flag} is empty. Give a name, a prefix such as orders-*, or * for all.`)
        if (flag === "subject") return patternOf(type, SUBJECT_PREFIX + text)
        const isBareUser = flag === "user-principal" && !isResource("user", text)
        return patternOf(type, isBareUser ? `${USER}:${text}` : text)
      })
  )
  return isSet(parsed, "cluster") ? [...named, patternOf(ResourceType.CLUSTER, CLUSTER_NAME)] : named
}

/** Expands `alice` to `User:alice`. */
function principalOf(text: string): string {
  const read = parsePrincipal(text.includes(":") ? text : `${USER}:${text}`)
  if (Result.isFailure(read)) throw usage(read.failure)
  return principalText(read.success)
}

function operationsOfText(text: string): ReadonlyArray<Operation> {
  return text.split(",").map((word) => {
    const found = codeOf(Operation, word.trim())
    if (found === undefined || found <= Operation.ANY) {
      const names = Object.keys(Operation).filter((name) => Operation[name as keyof typeof Operation] > Operation.ANY)
      throw usage(
        `"${word}" is not an operation. Valid operations: ${names.join(", ").toLowerCase().replaceAll("_", "-")}.`
      )
    }
    return found
  })
}

/** Rejects a resource that supports none of the operations, because such an ACL would have no effect. */
function checkSupported(operations: ReadonlyArray<Operation>, resources: ReadonlyArray<Resource>): void {
  for (const { resourceType } of resources) {
    const possible = operationsOf(resourceType)
    if (operations.some((operation) => operation === Operation.ALL || possible.includes(operation))) continue
    const wanted = operations.map((operation) => cliNameOf(Operation, operation)).join(", ")
    throw usage(
      `A ${cliNameOf(ResourceType, resourceType)} does not support ${wanted}. It supports: ` +
        `${possible.map((one) => cliNameOf(Operation, one)).join(", ")}.`
    )
  }
}

function aclsOf(parsed: Parsed): ReadonlyArray<Acl> {
  const [who = "", what = ""] = parsed.arguments
  const principal = principalOf(who)
  const operations = operationsOfText(what)
  const resources = resourcesOf(parsed)
  if (resources.length === 0) throw usage("Specify a resource with --topic, --group, --transactional-id or --cluster.")
  checkSupported(operations, resources)
  for (const operation of operations) {
    if (operation === Operation.ALL || resources.some((one) => operationsOf(one.resourceType).includes(operation)))
      continue
    warn(`No ACL is added for ${cliNameOf(Operation, operation)}, because none of these resources supports it.`)
  }
  const host = parsed.flags.get("host")?.[0] ?? WILDCARD
  const permission = isSet(parsed, "deny") ? Permission.DENY : Permission.ALLOW
  return resources.flatMap((resource) =>
    operations
      // With several resources, each gets only the operations that it supports.
      .filter((operation) => operation === Operation.ALL || operationsOf(resource.resourceType).includes(operation))
      .map((operation) => ({ ...resource, principal, host, operation, permission }))
  )
}

export async function add(parsed: Parsed): Promise<number> {
  const acls = aclsOf(parsed)
  const done = await withClient(withSaslUserOnly(parsed), (client) =>
    runChange(parsed, createAcls, client, { call: "createAcls", acls: acls.map(AclAdmin.viewOf) })
  )
  if (done) show(parsed, acls, "")
  return 0
}

function filtersOf(parsed: Parsed): ReadonlyArray<AclFilter> {
  const [who, what] = parsed.arguments
  const host = parsed.flags.get("host")?.[0] ?? null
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

export async function list(parsed: Parsed): Promise<number> {
  const found = await withClient(withSaslUserOnly(parsed), (client) =>
    Effect.forEach(filtersOf(parsed), (filter) => AclAdmin.listAcls(client, filter))
  )
  show(parsed, found.flat(), "No ACLs match.")
  return 0
}

/** Removes exactly the ACLs that the plan has shown. Only a user who may not list ACLs removes them by filter. */
const removeMatching = Effect.fnUntraced(function* (
  parsed: Parsed,
  client: KafkaClient
): Effect.fn.Return<ReadonlyArray<Acl> | undefined, ClientError | CliFailure> {
  const filters = filtersOf(parsed)
  const found = yield* Effect.result(Effect.forEach(filters, (filter) => AclAdmin.listAcls(client, filter)))
  if (Result.isSuccess(found)) {
    const acls = found.success.flat().map(AclAdmin.viewOf)
    return (yield* runChange(parsed, deleteAcls, client, { call: "deleteAcls", acls }))?.result.map(AclAdmin.aclOfNames)
  }
  if (found.failure.code !== ErrorCode.CLUSTER_AUTHORIZATION_FAILED) return yield* found.failure
  const effects = [{ kind: "access", text: "All matching ACLs will be removed." }]
  const unknowns = [`Could not check which ACLs match. ${found.failure.message}`]
  return (
    (yield* confirm(parsed, [{ effects, warnings: [], unknowns }])) && (yield* AclAdmin.deleteAcls(client, filters))
  )
})

export async function remove(parsed: Parsed): Promise<number> {
  const removed = await withClient(withSaslUserOnly(parsed), (client) => removeMatching(parsed, client))
  if (removed) show(parsed, removed, "No ACLs match. Nothing was removed.")
  return 0
}

/** Prints whether a principal may perform an operation, and which rule decides it. Exits with 1 if access is denied. */
export async function test(parsed: Parsed): Promise<number> {
  const [who = "", what = ""] = parsed.arguments
  const read = parsePrincipal(principalOf(who))
  const [operation, ...others] = operationsOfText(what)
  const [resource, ...more] = resourcesOf(parsed)
  if (Result.isFailure(read) || operation === undefined || resource === undefined || others.length + more.length > 0) {
    throw usage('Test one operation on one resource at a time, such as "acl test alice read --topic orders".')
  }
  checkSupported([operation], [resource])
  const requester = { principal: read.success, host: parsed.flags.get("host")?.[0] ?? "127.0.0.1" }
  const rule = await withClient(withSaslUserOnly(parsed), (client) =>
    AclAdmin.explainAccess(client, requester, operation, resource)
  )
  if (!rule.allowed && rule.hidden.length > 0)
    warn(`The broker hides ${rule.hidden.join(" and ")}, so it may allow this although no ACL does.`)
  if (isSet(parsed, "json")) {
    print(
      JSON.stringify({
        allowed: rule.allowed,
        rule: rule._tag,
        ...(rule._tag === "Acl" ? { acl: aclWithNames(rule.acl) } : {})
      })
    )
  } else {
    const asked = `${principalText(read.success)} ${rule.allowed ? "may" : "may not"} ${cliNameOf(Operation, operation)}`
    print(`${asked} ${cliNameOf(ResourceType, resource.resourceType)} ${resource.resourceName}: ${reason(rule)}`)
  }
  return rule.allowed ? 0 : 1
}

const reason = (rule: Rule): string => {
  switch (rule._tag) {
    case "SuperUser":
      return "it is a super user."
    case "NoneFits":
      return "the resource has ACLs, but none of them allows this."
    case "Unlisted":
      return rule.allowed
        ? "the resource has no ACLs, and allow.everyone.if.no.acl.found is true."
        : "the resource has no ACLs."
    case "Acl": {
      const { principal, operation, host, resourceName, patternType, permission } = rule.acl
      const where = patternType === PatternType.PREFIXED ? `${resourceName}*` : resourceName
      return (
        `an ACL ${permission === Permission.DENY ? "denies" : "allows"} ${cliNameOf(Operation, operation)} on ` +
        `${where} for ${principal} from host ${host}.`
      )
    }
  }
}

function show(parsed: Parsed, acls: ReadonlyArray<Acl>, none: string): void {
  if (isSet(parsed, "json")) {
    print(JSON.stringify(acls.map(aclWithNames)))
    return
  }
  if (acls.length === 0) {
    print(none)
    return
  }
  const rows = acls
    .map(aclWithNames)
    .map((acl) => [
      acl.principal,
      acl.permission,
      acl.operation,
      acl.resourceType,
      acl.patternType === "prefixed" ? `${acl.resourceName}*` : acl.resourceName,
      acl.host
    ])
    .sort((a, b) => (a.join("\n") < b.join("\n") ? -1 : 1))
  const titles = ["PRINCIPAL", "PERMISSION", "OPERATION", "TYPE", "NAME", "HOST"].map((title) => ({ title }))
  print(renderTable(titles, rows))
}
