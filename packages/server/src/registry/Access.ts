/**
 * Who may do what in the registry. It has the users of one Kafka listener, and checks the node's ACLs: a subject is the
 * topic resource `/subjects/NAME`, and the registry as a whole is the cluster resource.
 */
import { CLUSTER_NAME, Operation, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import type { Requester } from "@chronik-effect/core/security/Authorizer.ts"
import { type Principal, principalText } from "@chronik-effect/core/security/Principal.ts"
import { SUBJECT_PREFIX } from "@chronik-effect/core/security/SubjectAcls.ts"
import { type Action, type Permissions, UNRESTRICTED } from "@chronik-effect/schemas/registry/Call.ts"
import { Code, fail, RegistryError } from "@chronik-effect/schemas/registry/RegistryError.ts"
import { Effect } from "effect"
import type { NodeAccess } from "../access/AccessControl.ts"
import type { Authenticator, Credentials } from "../network/Authenticator.ts"

export const AUDITED_API = "SchemaRegistry"

const OPERATIONS: Readonly<Record<Action, Operation>> = {
  describe: Operation.DESCRIBE,
  read: Operation.READ,
  write: Operation.WRITE,
  delete: Operation.DELETE,
  "alter-configs": Operation.ALTER_CONFIGS
}

export const permissionsOf = ({ authorizer, audit }: NodeAccess, requester: Requester): Permissions => {
  if (authorizer === undefined) return UNRESTRICTED
  return {
    // A list checks every subject. `explain` keeps those decisions out of the cache that Produce and Fetch rely on.
    allows: (action, subject) =>
      authorizer.explain(requester, OPERATIONS[action], ResourceType.TOPIC, SUBJECT_PREFIX + subject).allowed,
    demand: (action, subject) => {
      const operation = OPERATIONS[action]
      const resourceType = subject === null ? ResourceType.CLUSTER : ResourceType.TOPIC
      const name = subject === null ? CLUSTER_NAME : SUBJECT_PREFIX + subject
      if (authorizer.authorize(requester, operation, resourceType, name)) return
      audit?.logDenial(requester, AUDITED_API, { operation, resourceType, name })
      const [who, flag] = [principalText(requester.principal), subject === null ? "--cluster" : "--subject SUBJECT"]
      fail(
        Code.FORBIDDEN,
        `${who} lacks the permission "${action}" on ${subject === null ? "the cluster" : `the subject "${subject}"`}. ` +
          `An administrator can grant it with "chronik-effect acl add USER ${action} ${flag}".`
      )
    }
  }
}

const credentialsOf = (authorization: string): Credentials | undefined => {
  const [, scheme, value = ""] = /^(Basic|Bearer) +([\x21-\x7e]+) *$/i.exec(authorization) ?? []
  if (scheme?.toLowerCase() === "bearer") return { token: value }
  const [, user, password = ""] = /^([^:\0]+):([^\0]+)$/.exec(Buffer.from(value, "base64").toString()) ?? []
  return user === undefined ? undefined : { user, password }
}

const MISSING =
  "This registry requires a user of the broker. Send Basic credentials, or a Bearer token for OAUTHBEARER."

/** Returns the principal that an `Authorization` header proves. `warn` gets the reason for a rejection. */
export const authenticate = (
  authenticator: Authenticator | undefined,
  listener: string,
  authorization: string | undefined,
  warn: (reason: string) => Effect.Effect<void>
): Effect.Effect<Principal, RegistryError> => {
  const credentials = credentialsOf(authorization ?? "")
  if (credentials === undefined || authenticator === undefined)
    return Effect.fail(new RegistryError(Code.UNAUTHORIZED, MISSING))
  return Effect.catch(authenticator.logIn(listener, credentials), ({ message, reason }) =>
    Effect.andThen(warn(reason), Effect.fail(new RegistryError(Code.UNAUTHORIZED, message)))
  )
}
