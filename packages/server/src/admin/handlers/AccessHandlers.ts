/** Admin handlers for users and ACLs. */

import * as AclAdmin from "@chronik-effect/client/admin/AclAdmin.ts"
import * as UserAdmin from "@chronik-effect/client/admin/UserAdmin.ts"
import { InvalidInput } from "@chronik-effect/core/admin/AdminErrors.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import {
  type Acl,
  cliNameOf,
  codeOf,
  EVERY_ACL,
  Operation,
  operationsOf,
  ResourceType
} from "@chronik-effect/core/security/Acl.ts"
import { type Principal, parsePrincipal } from "@chronik-effect/core/security/Principal.ts"
import { Effect } from "effect"
import type { InternalClient } from "../caller/InternalClient.ts"

const viewsOf = (acls: ReadonlyArray<Acl>) => acls.map(AclAdmin.viewOf)

export const principalOf = (text: string): Effect.Effect<Principal, InvalidInput> =>
  Effect.mapError(Effect.fromResult(parsePrincipal(text)), (message) => new InvalidInput({ message }))

export const accessHandlers = (kafka: InternalClient) => ({
  Users: () =>
    Effect.map(kafka.describe(UserAdmin.listUsers), (users) =>
      users.map(({ name, credentials }) => ({ user: name, mechanisms: credentials.map(({ mechanism }) => mechanism) }))
    ),
  SetPassword: ({ user, password, iterations = UserAdmin.DEFAULT_ITERATIONS }: Input<"SetPassword">) => {
    const message = password === "" ? "The password is empty." : UserAdmin.nameProblem(user)
    if (message !== undefined) return Effect.fail(new InvalidInput({ message }))
    return kafka.request((client) => UserAdmin.setPassword(client, user, password, iterations))
  },
  DeleteUser: ({ user }: Input<"DeleteUser">) => kafka((client) => UserAdmin.removeUserByName(client, user)),
  Acls: ({ principal }: Input<"Acls">) =>
    kafka.request((client) =>
      Effect.map(AclAdmin.listAcls(client, { ...EVERY_ACL, principal: principal ?? null }), viewsOf)
    ),
  CreateAcls: ({ acls }: Input<"CreateAcls">) =>
    kafka.request((client) => AclAdmin.createAcls(client, acls.map(AclAdmin.aclOfNames))),
  DeleteAcls: ({ acls }: Input<"DeleteAcls">) =>
    kafka.request((client) => Effect.map(AclAdmin.deleteAcls(client, acls.map(AclAdmin.aclOfNames)), viewsOf)),
  TestAcl: Effect.fnUntraced(function* ({ host = "127.0.0.1", resourceName, ...request }: Input<"TestAcl">) {
    const principal = yield* principalOf(request.principal)
    const operation = codeOf(Operation, request.operation)!
    const resourceType = codeOf(ResourceType, request.resourceType)!
    const supported = operationsOf(resourceType)
    if (!supported.includes(operation)) {
      const names = supported.map((one) => cliNameOf(Operation, one)).join(", ")
      const message = `Cannot test ${request.operation} on a ${request.resourceType}. Its operations are ${names}.`
      return yield* new InvalidInput({ message })
    }
    const rule = yield* kafka.request((client) =>
      AclAdmin.explainAccess(client, { principal, host }, operation, { resourceType, resourceName })
    )
    return {
      allowed: rule.allowed,
      rule: rule._tag,
      ...(rule._tag === "Acl" ? { acl: AclAdmin.viewOf(rule.acl) } : {})
    }
  })
})
