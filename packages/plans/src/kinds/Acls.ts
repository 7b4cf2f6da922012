/** The plans for creating and deleting ACLs. */

import * as AclAdmin from "@chronik-effect/client/admin/AclAdmin.ts"
import { describeConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { AclView } from "@chronik-effect/core/admin/AccessRpcs.ts"
import { superUsersOf } from "@chronik-effect/core/config/BrokerSecurityConfigs.ts"
import { type Acl, EVERY_ACL, PatternType } from "@chronik-effect/core/security/Acl.ts"
import * as Effect from "effect/Effect"
import { identity } from "effect/Function"
import type { ChangeOf, Kind, Look } from "../engine/Plan.ts"
import { type AccessSettings, decideAcls, type SeenAccess } from "./AclEffects.ts"

const RESOURCES_ASKED_MAX = 10

const settingsOf = Effect.fnUntraced(function* (client: KafkaClient): Effect.fn.Return<AccessSettings, ClientError> {
  const { brokers } = yield* client.retry(() => client.metadata([]))
  const configs = yield* describeConfigs(client, { kind: "broker", name: String(brokers[0]?.nodeId ?? 0) })
  const read = <A>(name: string, parse: (text: string) => A): A | undefined => {
    const found = configs.find((config) => config.name === name)
    return found?.isSensitive ? undefined : parse(found?.value ?? "")
  }
  const isTrue = (text: string): boolean => text.toLowerCase() === "true"
  return {
    superUsers: read("super.users", superUsersOf),
    allowUnlisted: read("allow.everyone.if.no.acl.found", isTrue),
    runsRegistry: read("schema.registry.enable", (text) => (text === "" ? undefined : isTrue(text)))
  }
})

/** For a small change, this reads only the ACLs of its resources, because a cluster can have very many. */
function aclsAround(client: KafkaClient, acls: ReadonlyArray<Acl>): Effect.Effect<ReadonlyArray<Acl>, ClientError> {
  const resources = new Map(
    acls.map(({ resourceType, resourceName }) => [`${resourceType} ${resourceName}`, { resourceType, resourceName }])
  )
  if (resources.size > RESOURCES_ASKED_MAX) return AclAdmin.listAcls(client, EVERY_ACL)
  const lists = Effect.forEach(resources.values(), (resource) =>
    AclAdmin.listAcls(client, { ...EVERY_ACL, ...resource, patternType: PatternType.MATCH })
  )
  return Effect.map(lists, (found) => found.flat())
}

const observe = (
  client: KafkaClient,
  { acls }: ChangeOf<"createAcls" | "deleteAcls">,
  look: Look
): Effect.Effect<SeenAccess> =>
  Effect.all({
    acls: look({ _tag: "acls" }, aclsAround(client, acls.map(AclAdmin.aclOfNames))),
    settings: look({ _tag: "authorizer" }, settingsOf(client)),
    caller: Effect.succeed(client.caller)
  })

export const createAcls: Kind<ChangeOf<"createAcls">, SeenAccess> = {
  observe,
  decide: (seen, change) => ({ change, ...decideAcls(seen, change.acls.map(AclAdmin.aclOfNames), true) }),
  rehearsal: identity,
  perform: (client, { acls }) => AclAdmin.createAcls(client, acls.map(AclAdmin.aclOfNames))
}

export const deleteAcls: Kind<ChangeOf<"deleteAcls">, SeenAccess, ReadonlyArray<AclView>> = {
  observe,
  decide: (seen, change) => ({ change, ...decideAcls(seen, change.acls.map(AclAdmin.aclOfNames), false) }),
  rehearsal: identity,
  perform: (client, { acls }) =>
    Effect.map(AclAdmin.deleteAcls(client, acls.map(AclAdmin.aclOfNames)), (deleted) => deleted.map(AclAdmin.viewOf))
}
