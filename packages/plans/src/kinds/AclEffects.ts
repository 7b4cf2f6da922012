/** Decides who loses or gains access when ACLs are created or deleted. Pure. */

import type { Caller } from "@chronik-effect/client/connection/ClientOptions.ts"
import type { Sentences } from "@chronik-effect/core/model/Reason.ts"
import {
  type Acl,
  aclKey,
  aclWithNames,
  CLUSTER_NAME,
  Operation,
  operationsOf,
  PatternType,
  Permission,
  ResourceType,
  WILDCARD,
  WILDCARD_PRINCIPAL
} from "@chronik-effect/core/security/Acl.ts"
import { patternText } from "@chronik-effect/core/security/AclText.ts"
import { Authorizer, type Requester } from "@chronik-effect/core/security/Authorizer.ts"
import { parsePrincipal, principalText } from "@chronik-effect/core/security/Principal.ts"
import * as Result from "effect/Result"
import { type Decision, distinct, fingerprint, noticesFrom, type PlanEffect, warningsFrom } from "../engine/Plan.ts"
import { missesOf } from "./AclMisses.ts"

export interface AccessSettings {
  /** Apache Kafka hides the values of this config and the next, which are then undefined. */
  readonly superUsers: ReadonlyArray<string> | undefined
  readonly allowUnlisted: boolean | undefined
  /** Undefined if the broker has no built-in registry at all. */
  readonly runsRegistry: boolean | undefined
}

export interface SeenAccess {
  /** At least the ACLs whose patterns cover a resource of the change. */
  readonly acls: ReadonlyArray<Acl> | undefined
  readonly settings: AccessSettings | undefined
  readonly caller: Caller | undefined
}

const isPrefix = (acl: Acl): boolean => acl.patternType === PatternType.PREFIXED
const isDeny = (acl: Acl): boolean => acl.permission === Permission.DENY
const isEveryTopic = (acl: Acl): boolean =>
  acl.resourceType === ResourceType.TOPIC && !isPrefix(acl) && acl.resourceName === WILDCARD

/** Returns a name that the ACL covers, but no narrower pattern does. */
const sampleOf = (acl: Acl): string => (isPrefix(acl) ? `${acl.resourceName}\0` : acl.resourceName)

function resourceText({ resourceType, resourceName, patternType }: Resource): string {
  if (resourceType === "cluster") return "the cluster"
  const code = patternType === "prefixed" ? PatternType.PREFIXED : PatternType.LITERAL
  return `${resourceType} ${patternText({ resourceName, patternType: code })}`
}

const fromText = (host: string): string => (host === WILDCARD ? "" : ` from ${host}`)

const accessText = (acl: AclNames): string => `"${acl.operation}" on ${resourceText(acl)}${fromText(acl.host)}`

/** Returns a test for whether any of `acls` covers all resources of an ACL. */
function coveredBy(acls: ReadonlyArray<Acl>): (acl: Acl) => boolean {
  const patterns = new Set(acls.map((acl) => `${acl.resourceType} ${isPrefix(acl)} ${acl.resourceName}`))
  const lengths = [...new Set(acls.filter(isPrefix).map(({ resourceName }) => resourceName.length))]
  return (acl) =>
    [sampleOf(acl), WILDCARD].some((name) => patterns.has(`${acl.resourceType} false ${name}`)) ||
    lengths.some((length) => patterns.has(`${acl.resourceType} true ${acl.resourceName.slice(0, length)}`))
}

/** Returns a test for whether `acls` allow what an ACL allows. One authorizer per principal keeps the work linear. */
function grantedBy(acls: ReadonlyArray<Acl>): (acl: Acl) => boolean {
  const byPrincipal = Map.groupBy(acls, ({ principal }) => principal)
  const authorizers = new Map<string, Authorizer>()
  const authorizerOf = (name: string): Authorizer => {
    const found =
      authorizers.get(name) ?? new Authorizer({ superUsers: new Set(), allowUnlisted: false }, byPrincipal.get(name))
    authorizers.set(name, found)
    return found
  }
  return (acl) => {
    const principal = Result.getOrUndefined(parsePrincipal(acl.principal))
    const type = Object.values(ResourceType).find((one) => one === acl.resourceType)
    const operations = operationsOf(acl.resourceType).filter(
      (one) => acl.operation === Operation.ALL || one === acl.operation
    )
    if (principal === undefined || type === undefined || operations.length === 0) return false
    return operations.every((operation) => {
      const rules = [acl.principal, WILDCARD_PRINCIPAL]
        .map((name) => authorizerOf(name).explain({ principal, host: acl.host }, operation, type, sampleOf(acl)))
        .filter(({ _tag }) => _tag === "Acl")
      return rules.length > 0 && rules.every(({ allowed }) => allowed)
    })
  }
}

type AclNames = ReturnType<typeof aclWithNames>
type Resource = Pick<AclNames, "resourceType" | "resourceName" | "patternType">

/** `isCertain` is false if the broker hides a config that could prevent the outcome. */
type AclReason =
  | { readonly _tag: "lockout"; readonly principal: string; readonly host: string; readonly isCertain: boolean }
  | { readonly _tag: "first-acl"; readonly resource: Resource; readonly isCertain: boolean }
  | { readonly _tag: "last-acl"; readonly resource: Resource; readonly isCertain: boolean }
  | { readonly _tag: "denies-everyone"; readonly acl: AclNames }
  | { readonly _tag: "covers-registry" }

const ifOpen = (isCertain: boolean): string => `${isCertain ? "Because" : "If"} allow.everyone.if.no.acl.found is true,`

const SENTENCES: Sentences<AclReason> = {
  lockout: ({ principal, host, isCertain }) =>
    `You (${principal}) will lose "alter" on the cluster${fromText(host)}, and cannot undo this change` +
    `${isCertain ? "" : ", unless you are a super user"}.`,
  "first-acl": ({ resource, isCertain }) =>
    `This is the first ACL for ${resourceText(resource)}. ${ifOpen(isCertain)} all users have access now, and will keep only what an ACL allows.`,
  "last-acl": ({ resource, isCertain }) =>
    `This is the last ACL for ${resourceText(resource)}. ${ifOpen(isCertain)} all users will have full access.`,
  "denies-everyone": ({ acl }) =>
    `A deny rule overrides every allow rule, so only super users will keep ${accessText(acl)}.`,
  "covers-registry": () =>
    "An ACL for the topic * also covers all subjects of the schema registry, and the topic _schemas. To avoid that, name topics or a prefix."
}

/** Apache Kafka never tells whether a resource without ACLs is open, so only a known opening stops a removal. */
const isMistake = (reason: AclReason): boolean =>
  reason._tag === "lockout" || (reason._tag === "last-acl" && reason.isCertain)

/** Warns if the caller could no longer change ACLs. A caller that does not know its address tries each that ACLs name. */
function lockout({ acls, settings, caller }: SeenAccess, after: ReadonlyArray<Acl>): ReadonlyArray<AclReason> {
  if (caller === undefined) return []
  const onCluster = (some: ReadonlyArray<Acl>) => some.filter((acl) => acl.resourceType === ResourceType.CLUSTER)
  const [old, next] = [onCluster(acls ?? []), onCluster(after)]
  const options = {
    superUsers: new Set(settings?.superUsers),
    allowUnlisted: settings?.allowUnlisted ?? old.length === 0
  }
  const [before, later] = [new Authorizer(options, old), new Authorizer(options, next)]
  const mayAlter = (authorizer: Authorizer, requester: Requester): boolean =>
    authorizer.explain(requester, Operation.ALTER, ResourceType.CLUSTER, CLUSTER_NAME).allowed
  const name = principalText(caller.principal)
  const own = [...old, ...next].filter(({ principal }) => [name, WILDCARD_PRINCIPAL].includes(principal))
  const hosts = caller.host === undefined ? [WILDCARD, ...own.map(({ host }) => host)] : [caller.host]
  const host = hosts.find((host) => mayAlter(before, { ...caller, host }) && !mayAlter(later, { ...caller, host }))
  if (host === undefined) return []
  return [{ _tag: "lockout", principal: name, host, isCertain: settings?.superUsers !== undefined }]
}

/** Warns if a resource gets its first ACL or loses its last, where that changes the access of all other users. */
function openings(
  { acls, settings }: SeenAccess,
  changed: ReadonlyArray<Acl>,
  others: ReadonlyArray<Acl>,
  creates: boolean
): ReadonlyArray<AclReason> {
  if (acls === undefined || settings === undefined || settings.allowUnlisted === false) return []
  const isCovered = coveredBy(others)
  return changed
    .filter((acl) => !isCovered(acl))
    .map((acl) => {
      const { resourceType, resourceName, patternType } = aclWithNames(acl)
      const resource = { resourceType, resourceName, patternType }
      return { _tag: creates ? "first-acl" : "last-acl", resource, isCertain: settings.allowUnlisted === true }
    })
}

const breadth = (acl: Acl, settings: AccessSettings | undefined): ReadonlyArray<AclReason | false> => [
  isDeny(acl) &&
    acl.principal === WILDCARD_PRINCIPAL &&
    acl.host === WILDCARD && { _tag: "denies-everyone", acl: aclWithNames(acl) },
  isEveryTopic(acl) && settings?.runsRegistry === true && { _tag: "covers-registry" }
]

function creationText(acl: Acl, settings: AccessSettings | undefined): string {
  const text = `${acl.principal} will ${isDeny(acl) ? "be denied" : "get an ACL that allows"} ${accessText(aclWithNames(acl))}.`
  return isEveryTopic(acl) && (settings === undefined || settings.runsRegistry === false)
    ? `${text} That also covers all subjects if the built-in schema registry is enabled.`
    : text
}

function deletionText(acl: Acl, isGranted: (acl: Acl) => boolean): string {
  const text = `${acl.principal} will lose the ACL that ${isDeny(acl) ? "denies" : "allows"} ${accessText(aclWithNames(acl))}.`
  return isGranted(acl) ? `${text} Another ACL allows this access.` : text
}

export function decideAcls(
  seen: SeenAccess,
  asked: ReadonlyArray<Acl>,
  creates: boolean
): Omit<Decision<never>, "change"> {
  const { acls, settings } = seen
  const present = new Set(acls?.map(aclKey))
  const wanted = new Map(asked.map((acl) => [aclKey(acl), acl]))
  const changed = [...wanted].flatMap(([key, acl]) => (acls === undefined || present.has(key) !== creates ? [acl] : []))
  const others = (acls ?? []).filter((acl) => creates || !wanted.has(aclKey(acl)))
  const isGranted = grantedBy(others)
  const effects = changed.map(
    (acl): PlanEffect => ({
      kind: "access",
      name: acl.principal,
      text: creates ? creationText(acl, settings) : deletionText(acl, isGranted)
    })
  )
  const reasons = [
    ...lockout(seen, creates ? [...others, ...changed] : others),
    ...openings(seen, changed, others, creates),
    ...(creates ? changed.flatMap((acl) => breadth(acl, settings)) : [])
  ]
  const warnings = distinct([
    ...(creates ? changed.flatMap(missesOf) : []),
    ...reasons.flatMap((reason) => (reason && isMistake(reason) ? warningsFrom : noticesFrom)(SENTENCES, [reason]))
  ])
  // The checksum covers what the user was shown.
  const shown = [...effects.map(({ text }) => text), ...warnings.map(({ message }) => message)]
  const basis = {
    "the set of matching ACLs": acls && fingerprint(changed.map(aclKey).sort()),
    "the resulting access": acls && settings && fingerprint(shown.sort())
  }
  return { effects, warnings, basis }
}
