/** Admin handlers for users and ACLs. */
import type { AclAsked, AclView } from "@chronik-effect/core/admin/AccessRpcs.ts"
import { InvalidInput } from "@chronik-effect/core/admin/AdminErrors.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import {
  type Acl,
  aclWithNames,
  codeOf,
  EVERY_ACL,
  Operation,
  PatternType,
  Permission,
  ResourceType,
  WILDCARD
} from "@chronik-effect/core/security/Acl.ts"
import { Effect } from "effect"
import * as AclAdmin from "../client/kafka/AclAdmin.ts"
import * as UserAdmin from "../client/kafka/UserAdmin.ts"
import type { InternalClient } from "./InternalClient.ts"

const aclOf = ({ permission = "allow", patternType = "literal", host = WILDCARD, ...asked }: AclAsked): Acl => ({
  ...asked,
  host,
  resourceType: codeOf(ResourceType, asked.resourceType)!,
  operation: codeOf(Operation, asked.operation)!,
  patternType: codeOf(PatternType, patternType)!,
  permission: codeOf(Permission, permission)!
})

const viewsOf = (acls: ReadonlyArray<Acl>) => acls.map((acl) => aclWithNames(acl) as AclView)

export const accessHandlers = (kafka: InternalClient) => ({
  Users: () =>
    Effect.map(kafka.describe(UserAdmin.listUsers), (users) =>
      users.map(({ name, credentials }) => ({ user: name, mechanisms: credentials.map(({ mechanism }) => mechanism) }))
    ),
  SetPassword: ({ user, password }: Input<"SetPassword">) => {
    const message = password === "" ? "The password is empty." : UserAdmin.nameProblem(user)
    if (message !== undefined) return Effect.fail(new InvalidInput({ message }))
    return kafka.request((client) => UserAdmin.setPassword(client, user, password, UserAdmin.DEFAULT_ITERATIONS))
  },
  DeleteUser: ({ user }: Input<"DeleteUser">) => kafka((client) => UserAdmin.removeUserByName(client, user)),
  Acls: ({ principal }: Input<"Acls">) =>
    kafka.request((client) =>
      Effect.map(AclAdmin.listAcls(client, { ...EVERY_ACL, principal: principal ?? null }), viewsOf)
    ),
  CreateAcls: ({ acls }: Input<"CreateAcls">) =>
    kafka.request((client) => AclAdmin.createAcls(client, acls.map(aclOf))),
  DeleteAcls: ({ acls }: Input<"DeleteAcls">) =>
    kafka.request((client) => Effect.map(AclAdmin.deleteAcls(client, acls.map(aclOf)), viewsOf))
})
