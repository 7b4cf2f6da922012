/**
 * Finds out whether a list that the client gets is the whole list.
 *
 * A list is `whole` only on evidence. A broker that does not report its rules makes it `unknown`, and one that does not
 * respond makes the call fail.
 */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { DescribeGroupsApi } from "@chronik-effect/core/protocol/messages/15_DescribeGroups.ts"
import { DescribeClusterApi } from "@chronik-effect/core/protocol/messages/60_DescribeCluster.ts"
import { DescribeTransactionsApi } from "@chronik-effect/core/protocol/messages/65_DescribeTransactions.ts"
import {
  type Acl,
  EVERY_ACL,
  Operation,
  operationBits,
  Permission,
  ResourceType,
  WILDCARD
} from "@chronik-effect/core/security/Acl.ts"
import { Authorizer } from "@chronik-effect/core/security/Authorizer.ts"
import {
  isFiltered,
  type List,
  nameUnder,
  otherNameIn,
  RESOURCE_TYPE_OF
} from "@chronik-effect/core/security/FilteredLists.ts"
import { type Principal, principalText } from "@chronik-effect/core/security/Principal.ts"
import { inSlices } from "@chronik-effect/platform/runtime/Slices.ts"
import * as Effect from "effect/Effect"
import { type ClientError, deniedTypeOf } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { ifOffered, orRefusal } from "../connection/Refusal.ts"
import { listAcls } from "./AclAdmin.ts"

/** `filtered` means that ACLs may hide entries. `unknown` means that the broker does not report its access rules. */
export type Visibility = "whole" | "filtered" | "unknown"

interface Report {
  /** Negative if the broker does not report them. */
  readonly clusterAuthorizedOperations: number
  /** Only this release and later ones have it. */
  readonly listVisibility?: string
}

/** Before Kafka 2.8, Metadata reports the permissions on the cluster. */
function reportAt(at: Connection, list: List): Effect.Effect<Report | undefined, ClientError> {
  const asked = { includeClusterAuthorizedOperations: true }
  return [8, 9, 10].includes(Number(at.versionOf(MetadataApi)))
    ? at.request(MetadataApi, { ...asked, topics: [] })
    : ifOffered(at.request(DescribeClusterApi, { ...asked, list }))
}

/** Returns true only if the broker has reported the permissions on the cluster. */
function lacks(report: Report | undefined, operation: Operation): boolean {
  const bits = report?.clusterAuthorizedOperations ?? -1
  return bits >= 0 && (bits & operationBits([operation])) === 0
}

function byReport(list: List, report: Report | undefined): Visibility | "depends-on-acls" {
  if (report?.listVisibility === "whole" || report?.listVisibility === "filtered") return report.listVisibility
  // Without this permission, the client may neither list every group nor read the ACLs.
  if (lacks(report, Operation.DESCRIBE)) return "filtered"
  if (list !== "group-ids") return "depends-on-acls"
  // The same permission shows every group id, whatever the ACLs of the groups say.
  return report === undefined || report.clusterAuthorizedOperations < 0 ? "unknown" : "whole"
}

/** The client knows neither the address that the broker sees nor the authorizer's configs, so it assumes the worst. */
function byAcls(list: List, principal: Principal, acls: ReadonlyArray<Acl>): Effect.Effect<boolean> {
  const strict = acls.map((acl) => (acl.permission === Permission.DENY ? { ...acl, host: WILDCARD } : acl))
  const authorizer = new Authorizer({ superUsers: new Set(), allowUnlisted: false }, strict)
  return inSlices(isFiltered(list, { principal, host: "" }, authorizer, strict))
}

/** Any broker checks the permission on a name before it looks for the resource, or for its coordinator. */
const describeNames = Effect.fnUntraced(function* (
  at: Connection,
  list: List,
  names: ReadonlyArray<string>
): Effect.fn.Return<ReadonlyArray<{ readonly errorCode: number }>, ClientError> {
  if (list === "transactions")
    return (yield* at.request(DescribeTransactionsApi, { transactionalIds: names })).transactionStates
  if (RESOURCE_TYPE_OF[list] !== ResourceType.TOPIC)
    return (yield* at.request(DescribeGroupsApi, { groups: names })).groups
  const topics = names.map((name) => ({ name }))
  return (yield* at.request(MetadataApi, { topics, allowAutoTopicCreation: false })).topics
})

function byAsking(at: Connection, list: List, acls: ReadonlyArray<Acl>): Effect.Effect<boolean, ClientError> {
  const names = [...new Set([otherNameIn(list), ...acls.flatMap((acl) => nameUnder(acl, list) ?? [])])]
  const results = describeNames(at, list, names)
  return Effect.map(results, (all) => all.some(({ errorCode }) => deniedTypeOf(errorCode) !== undefined))
}

/**
 * A node answers exactly, and logs no denial. With Apache Kafka, the answer comes from the ACLs, and a
 * doubt counts as `filtered`. Kafka hides its super users, so a client that may be one, or that does not know its own
 * principal, asks about names there. Only that can log a denial, and only if the list is filtered.
 */
export const visibilityOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  list: List
): Effect.fn.Return<Visibility, ClientError> {
  const report = yield* client.at(toAny(), (at) => reportAt(at, list))
  const reported = byReport(list, report)
  if (reported !== "depends-on-acls") return reported
  const acls = yield* orRefusal(listAcls(client, { ...EVERY_ACL, resourceType: RESOURCE_TYPE_OF[list] }))
  if ("code" in acls) return acls.code === ErrorCode.SECURITY_DISABLED ? "whole" : "unknown"
  const principal = client.caller?.principal
  // A super user has every permission, so a client that lacks one is subject to the ACLs.
  const isOrdinary =
    principal && principalText(principal) === client.principal && lacks(report, Operation.CLUSTER_ACTION)
  const hides = yield* isOrdinary
    ? byAcls(list, principal, acls)
    : ifOffered(client.at(toAny(), (at) => byAsking(at, list, acls)))
  if (hides === undefined) return "unknown"
  return hides ? "filtered" : "whole"
})

export const seesWhole = (client: KafkaClient, list: List): Effect.Effect<boolean, ClientError> =>
  Effect.map(visibilityOf(client, list), (visibility) => visibility === "whole")
