/** Finds the parts of an ACL that match no client or no resource. A deny rule with such a part protects nothing. Pure. */

import { type Finding, findingOf, type Sentences } from "@chronik-effect/core/model/Reason.ts"
import { type Acl, PatternType, ResourceType, WILDCARD } from "@chronik-effect/core/security/Acl.ts"
import { isAddress } from "@chronik-effect/core/security/HostAddress.ts"
import { parsePrincipal, USER } from "@chronik-effect/core/security/Principal.ts"
import { SUBJECT_PREFIX } from "@chronik-effect/core/security/SubjectAcls.ts"
import * as Result from "effect/Result"

type Miss =
  | { readonly _tag: "host-range"; readonly host: string }
  | { readonly _tag: "host-not-address"; readonly host: string }
  | { readonly _tag: "principal-type"; readonly type: string; readonly meant: string }
  | { readonly _tag: "impossible-topic"; readonly name: string }
  | { readonly _tag: "outer-space"; readonly name: string }

const SENTENCES: Sentences<Miss> = {
  "host-range": ({ host }) =>
    `The host ${host} is a range, which matches no client of chronik-effect or of Apache Kafka 4.3. Add one ACL per address.`,
  "host-not-address": ({ host }) =>
    `The host "${host}" is not an IP address, so it matches no client. Use an address, or * for all.`,
  "principal-type": ({ type, meant }) =>
    `The principal has the type "${type}", but users have the type "${USER}", so it matches no user. Did you mean ${meant}?`,
  "impossible-topic": ({ name }) =>
    `The name "${name}" matches no topic, because a topic's name has only ASCII letters, digits, ".", "_" and "-".`,
  "outer-space": ({ name }) => `"${name}" starts or ends with a space, so it matches only a name that has this space.`
}

const warning = (miss: Miss): Finding => findingOf("warning", SENTENCES, miss)

const spaceMiss = (name: string): Finding | undefined =>
  name === name.trim() ? undefined : warning({ _tag: "outer-space", name })

function hostMiss({ host }: Acl): Finding | undefined {
  if (host === WILDCARD || isAddress(host)) return undefined
  return warning({ _tag: host.includes("/") ? "host-range" : "host-not-address", host })
}

function principalMiss({ principal }: Acl): Finding | undefined {
  const { type = USER, name = "" } = Result.getOrUndefined(parsePrincipal(principal)) ?? {}
  if (type === USER) return spaceMiss(name)
  if (type.trim().toLowerCase() === USER.toLowerCase())
    return warning({ _tag: "principal-type", type, meant: `${USER}:${name}` })
  // The owner of a token can have another type, and so can a client of a broker with plugins.
  return findingOf("notice", SENTENCES, { _tag: "principal-type", type, meant: `${USER}:${principal}` })
}

function resourceMiss({ resourceType, resourceName: name, patternType }: Acl): Finding | undefined {
  if (resourceType !== ResourceType.TOPIC) return spaceMiss(name)
  if (name.startsWith(SUBJECT_PREFIX)) return spaceMiss(name.slice(SUBJECT_PREFIX.length))
  const coversOthers = patternType === PatternType.PREFIXED ? SUBJECT_PREFIX.startsWith(name) : name === WILDCARD
  return coversOthers || /^[\w.-]*$/.test(name) ? undefined : warning({ _tag: "impossible-topic", name })
}

export const missesOf = (acl: Acl): ReadonlyArray<Finding> =>
  [principalMiss(acl), resourceMiss(acl), hostMiss(acl)].filter((one) => one !== undefined)
