/** Decides which ACLs a broker accepts. CreateAcls cannot be only validated, so a dry run calls these rules itself. */
import * as Result from "effect/Result"
import { type Acl, CLUSTER_NAME, nameOf, Operation, PatternType, Permission, ResourceType } from "./Acl.ts"
import { parsePrincipal } from "./Principal.ts"

const isOneOf = (codes: Readonly<Record<string, number>>, code: number): boolean =>
  Object.values(codes).includes(code) && code > ResourceType.ANY

/** Returns the reason why an ACL is invalid. The checks follow Kafka's order and mostly its wording. */
export const aclProblem = (acl: Acl): string | undefined => {
  const { resourceType, resourceName, patternType, principal, operation, permission } = acl
  if (resourceType === ResourceType.CLUSTER && resourceName !== CLUSTER_NAME) {
    return `The only valid name for the CLUSTER resource is ${CLUSTER_NAME}`
  }
  if (resourceName === "") return "Invalid empty resource name"
  if (!isOneOf(ResourceType, resourceType)) return `Invalid resourceType ${nameOf(ResourceType, resourceType)}`
  if (patternType !== PatternType.LITERAL && patternType !== PatternType.PREFIXED) {
    return `Invalid patternType ${nameOf(PatternType, patternType)}`
  }
  if (!isOneOf(Operation, operation)) return `Invalid operation ${nameOf(Operation, operation)}`
  if (!isOneOf(Permission, permission)) return `Invalid permissionType ${nameOf(Permission, permission)}`
  return Result.match(parsePrincipal(principal), { onFailure: (message) => message, onSuccess: () => undefined })
}
