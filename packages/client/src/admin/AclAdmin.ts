/** Client calls that list, create and delete ACLs, on any Kafka-compatible cluster that has an authorizer. */

import type { AclAsked, AclView } from "@chronik-effect/core/admin/AccessRpcs.ts"
import { superUsersOf } from "@chronik-effect/core/config/BrokerSecurityConfigs.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Destination } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { DescribeAclsApi } from "@chronik-effect/core/protocol/messages/29_DescribeAcls.ts"
import { CreateAclsApi } from "@chronik-effect/core/protocol/messages/30_CreateAcls.ts"
import { DeleteAclsApi } from "@chronik-effect/core/protocol/messages/31_DeleteAcls.ts"
import {
  type Acl,
  type AclFilter,
  aclWithNames,
  codeOf,
  EVERY_ACL,
  Operation,
  PatternType,
  Permission,
  ResourceType,
  WILDCARD
} from "@chronik-effect/core/security/Acl.ts"
import {
  Authorizer,
  type AuthorizerOptions,
  type Requester,
  type Rule
} from "@chronik-effect/core/security/Authorizer.ts"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { describeConfigs } from "./ConfigAdmin.ts"

/** A code that this release does not know has its number as its name. */
export const aclOfNames = (acl: AclAsked): Acl => ({
  resourceType: codeOf(ResourceType, acl.resourceType) ?? Number(acl.resourceType),
  resourceName: acl.resourceName,
  patternType: acl.patternType === "prefixed" ? PatternType.PREFIXED : PatternType.LITERAL,
  principal: acl.principal,
  host: acl.host ?? WILDCARD,
  operation: codeOf(Operation, acl.operation) ?? Number(acl.operation),
  permission: acl.permission === "deny" ? Permission.DENY : Permission.ALLOW
})

/** The cast is safe because the contract derives its names from the same tables as `aclWithNames`. */
export const viewOf = (acl: Acl): AclView => aclWithNames(acl) as AclView

interface Fields {
  readonly principal: string
  readonly host: string
  readonly operation: number
  readonly permissionType: number
}

const filterFields = (filter: AclFilter) => ({
  resourceTypeFilter: filter.resourceType,
  resourceNameFilter: filter.resourceName,
  patternTypeFilter: filter.patternType,
  principalFilter: filter.principal,
  hostFilter: filter.host,
  operation: filter.operation,
  permissionType: filter.permission
})

const aclOf = (
  resource: { readonly resourceType: number; readonly resourceName: string; readonly patternType: number },
  { principal, host, operation, permissionType }: Fields
): Acl => ({
  resourceType: resource.resourceType,
  resourceName: resource.resourceName,
  patternType: resource.patternType,
  principal,
  host,
  operation,
  permission: permissionType
})

interface Result {
  readonly errorCode: number
  readonly errorMessage: string | null
}

function errorAmong(what: string, results: ReadonlyArray<Result>): ClientError | undefined {
  const failed = results.find(({ errorCode }) => errorCode !== ErrorCode.NONE)
  return failed && brokerError(failed.errorCode, what, failed.errorMessage)
}

/** Every broker has the ACLs, but only the controller is sure to have the latest change. */
export const listAcls = (
  client: KafkaClient,
  filter: AclFilter,
  to?: Destination
): Effect.Effect<ReadonlyArray<Acl>, ClientError> =>
  client.send(
    DescribeAclsApi,
    filterFields(filter),
    (response) =>
      errorAmong("Listing ACLs", [response]) ??
      response.resources.flatMap((resource) => resource.acls.map((acl) => aclOf(resource, acl))),
    { to }
  )

/** Creates ACLs. ACLs that already exist are left unchanged. */
export const createAcls = Effect.fn("AclAdmin.createAcls")(
  (client: KafkaClient, acls: ReadonlyArray<Acl>): Effect.Effect<void, ClientError> => {
    const creations = acls.map(({ patternType, permission, ...acl }) => ({
      ...acl,
      resourcePatternType: patternType,
      permissionType: permission
    }))
    return client.send(CreateAclsApi, { creations }, ({ results }) => errorAmong("Creating an ACL", results))
  }
)

/** Deletes the ACLs that match the filters, and returns them. */
export const deleteAcls = Effect.fn("AclAdmin.deleteAcls")(
  (client: KafkaClient, filters: ReadonlyArray<AclFilter>): Effect.Effect<ReadonlyArray<Acl>, ClientError> =>
    client.send(DeleteAclsApi, { filters: filters.map(filterFields) }, ({ filterResults }) => {
      const acls = filterResults.flatMap(({ matchingAcls }) => matchingAcls)
      return errorAmong("Deleting ACLs", [...filterResults, ...acls]) ?? acls.map((acl) => aclOf(acl, acl))
    })
)

export interface SeenOptions extends AuthorizerOptions {
  /** The configs that are set, but whose values the broker hides, as Apache Kafka does. They count as not set. */
  readonly hidden: ReadonlyArray<string>
}

/** Reads the broker configs that the authorizer uses in addition to the ACLs. */
export const authorizerOptions = (client: KafkaClient): Effect.Effect<SeenOptions, ClientError> =>
  Effect.gen(function* () {
    const { brokers } = yield* client.retry(() => client.metadata([]))
    const configs = yield* describeConfigs(client, { kind: "broker", name: String(brokers[0]?.nodeId ?? 0) })
    const config = (name: string) => configs.find(({ name: known }) => known === name)?.value ?? ""
    return {
      superUsers: new Set(superUsersOf(config("super.users"))),
      allowUnlisted: config("allow.everyone.if.no.acl.found").toLowerCase() === "true",
      hidden: ["super.users", "allow.everyone.if.no.acl.found"].filter((name) =>
        configs.some((one) => one.name === name && one.isSensitive)
      )
    }
  })

/** Returns the rule that decides an operation, by the cluster's ACLs and authorizer configs. */
export const explainAccess = Effect.fnUntraced(function* (
  client: KafkaClient,
  requester: Requester,
  operation: Operation,
  { resourceType, resourceName }: { readonly resourceType: ResourceType; readonly resourceName: string }
): Effect.fn.Return<Rule & Pick<SeenOptions, "hidden">, ClientError> {
  const options = yield* authorizerOptions(client)
  const acls = yield* listAcls(client, { ...EVERY_ACL, resourceType })
  const authorizer = new Authorizer(options, acls)
  return { ...authorizer.explain(requester, operation, resourceType, resourceName), hidden: options.hidden }
})
