/** Finds the permissions that copied ACLs would take from the mirror's own user in the target. */
import {
  type Acl,
  CLUSTER_NAME,
  cliNameOf,
  Operation,
  Permission,
  ResourceType,
  WILDCARD
} from "@chronik-effect/core/security/Acl.ts"
import { Authorizer, type AuthorizerOptions } from "@chronik-effect/core/security/Authorizer.ts"
import { userPrincipal } from "@chronik-effect/core/security/Principal.ts"

const { READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS } = Operation
const MANAGE = [ALTER, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS]

export function lostPermissions(
  user: string,
  options: AuthorizerOptions,
  present: ReadonlyArray<Acl>,
  added: ReadonlyArray<Acl>,
  topics: ReadonlyArray<string>
): ReadonlyArray<string> {
  const withAllows = (acls: ReadonlyArray<Acl>, change: Partial<Acl>) =>
    acls.map((acl) => (acl.permission === Permission.ALLOW ? { ...acl, ...change } : acl))
  // The mirror does not know its host. It must not depend on a copied permission, which the source can revoke.
  const current = withAllows(present, { host: WILDCARD })
  const before = new Authorizer(options, current)
  const after = new Authorizer(options, [...current, ...withAllows(added, { principal: "" })])
  const requester = { principal: userPrincipal(user), host: "" }
  const lost = (type: ResourceType, names: ReadonlyArray<string>, needed: ReadonlyArray<Operation>) =>
    [...new Set(names)].flatMap((name) => {
      const operations = needed.filter(
        (one) => before.authorize(requester, one, type, name) && !after.authorize(requester, one, type, name)
      )
      const text = operations.map((one) => cliNameOf(Operation, one)).join()
      return text === "" ? [] : `${text} on ${cliNameOf(ResourceType, type)} ${name}`
    })
  const groups = [...present, ...added]
    .filter((acl) => acl.resourceType === ResourceType.GROUP)
    .map((acl) => acl.resourceName)
  return [
    ...lost(ResourceType.CLUSTER, [CLUSTER_NAME], MANAGE),
    ...lost(ResourceType.TOPIC, topics, [READ, WRITE, CREATE, DELETE, ...MANAGE]),
    ...lost(ResourceType.GROUP, groups, [READ, DESCRIBE])
  ]
}
