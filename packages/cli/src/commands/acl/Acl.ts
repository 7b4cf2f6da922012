/** `acl list | add | remove | test`, for any Kafka-compatible cluster with an authorizer. */

import * as AclAdmin from "@chronik-effect/client/admin/AclAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { messagesOf } from "@chronik-effect/core/model/Reason.ts"
import {
  type Acl,
  aclWithNames,
  cliNameOf,
  Operation,
  Permission,
  ResourceType
} from "@chronik-effect/core/security/Acl.ts"
import { patternText } from "@chronik-effect/core/security/AclText.ts"
import type { Rule } from "@chronik-effect/core/security/Authorizer.ts"
import { parsePrincipal, principalText } from "@chronik-effect/core/security/Principal.ts"
import { createAcls, deleteAcls } from "@chronik-effect/plans/kinds/Acls.ts"
import { CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { note, print, warn } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { confirm, planOf, runChange } from "../../connect/Confirm.ts"
import { withClient } from "../../connect/WithClient.ts"
import { renderTable } from "../../render/table.ts"
import {
  aclsOf,
  checkSupported,
  filtersOf,
  operationsOfText,
  principalOf,
  resourcesOf,
  withSaslUserOnly,
  wordsOf
} from "./Arguments.ts"
import { removalFindings } from "./RemovalChecks.ts"
import { checkTasks } from "./TaskChecks.ts"

export async function add(parsed: Parsed): Promise<number> {
  const acls = aclsOf(parsed)
  const done = await withClient(withSaslUserOnly(parsed), (client) =>
    Effect.andThen(
      checkTasks(parsed, client, acls),
      runChange(parsed, createAcls, client, { call: "createAcls", acls: acls.map(AclAdmin.viewOf) })
    )
  )
  if (done) show(parsed, acls, "")
  return 0
}

export async function list(parsed: Parsed): Promise<number> {
  const found = await withClient(withSaslUserOnly(parsed), (client) =>
    Effect.forEach(filtersOf(parsed), (filter) => AclAdmin.listAcls(client, filter))
  )
  show(parsed, found.flat(), "No ACLs match.")
  return 0
}

const requireSome = (parsed: Parsed, acls: ReadonlyArray<Acl>): Effect.Effect<ReadonlyArray<Acl>, CliFailure> =>
  acls.length > 0 || isSet(parsed, "if-exists")
    ? Effect.succeed(acls)
    : Effect.fail(
        new CliFailure(
          'No ACLs match, so nothing was removed. Check the names and operations with "acl list". If the ACLs may be gone already, add --if-exists.'
        )
      )

/** Removes exactly the ACLs that the plan has shown. Only a user who may not list ACLs removes them by filter. */
const removeMatching = Effect.fnUntraced(function* (
  parsed: Parsed,
  client: KafkaClient
): Effect.fn.Return<ReadonlyArray<Acl> | undefined, ClientError | CliFailure> {
  const filters = filtersOf(parsed)
  const found = yield* Effect.result(Effect.forEach(filters, (filter) => AclAdmin.listAcls(client, filter)))
  if (Result.isSuccess(found)) {
    const acls = (yield* requireSome(parsed, found.success.flat())).map(AclAdmin.viewOf)
    const prepared = yield* planOf(deleteAcls, client, { call: "deleteAcls", acls })
    const findings = [...prepared.plan.findings, ...(yield* removalFindings(parsed, client, found.success))]
    const step = yield* confirm(parsed, [{ ...prepared.plan, findings, warnings: messagesOf(findings, "warning") }])
    return step && (yield* prepared[step]).map(AclAdmin.aclOfNames)
  }
  if (found.failure.code !== ErrorCode.CLUSTER_AUTHORIZATION_FAILED) return yield* found.failure
  const effects = [{ kind: "access", text: "All matching ACLs will be removed." }]
  const unknowns = [`Could not check which ACLs match. ${found.failure.message}`]
  const step = yield* confirm(parsed, [{ effects, warnings: [], unknowns }])
  return step && (yield* requireSome(parsed, yield* AclAdmin.deleteAcls(client, filters)))
})

export async function remove(parsed: Parsed): Promise<number> {
  const removed = await withClient(withSaslUserOnly(parsed), (client) => removeMatching(parsed, client))
  if (removed) show(parsed, removed, "No ACLs match. Nothing was removed.")
  if (removed?.length && wordsOf(parsed).tasks.length > 0)
    note("Tasks share permissions. If the user keeps another task for these names, add it again.")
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
      const { principal, operation, host, permission } = rule.acl
      return (
        `an ACL ${permission === Permission.DENY ? "denies" : "allows"} ${cliNameOf(Operation, operation)} on ` +
        `${patternText(rule.acl)} for ${principal} from host ${host}.`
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
    .map((acl) => ({ ...aclWithNames(acl), pattern: patternText(acl) }))
    .map((acl) => [acl.principal, acl.permission, acl.operation, acl.resourceType, acl.pattern, acl.host])
    .sort((a, b) => (a.join("\n") < b.join("\n") ? -1 : 1))
  const titles = ["PRINCIPAL", "PERMISSION", "OPERATION", "TYPE", "NAME", "HOST"].map((title) => ({ title }))
  print(renderTable(titles, rows))
}
