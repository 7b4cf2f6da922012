import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { DescribeGroupsApi } from "@chronik-effect/core/protocol/messages/15_DescribeGroups.ts"
import { DescribeAclsApi } from "@chronik-effect/core/protocol/messages/29_DescribeAcls.ts"
import { DescribeClusterApi } from "@chronik-effect/core/protocol/messages/60_DescribeCluster.ts"
import { DescribeTransactionsApi } from "@chronik-effect/core/protocol/messages/65_DescribeTransactions.ts"
import { Operation, operationBits, PatternType, Permission } from "@chronik-effect/core/security/Acl.ts"
import type { List } from "@chronik-effect/core/security/FilteredLists.ts"
import { userPrincipal } from "@chronik-effect/core/security/Principal.ts"
import { Effect } from "effect"
import { describe, expect, it } from "vitest"
import { seesWhole, type Visibility, visibilityOf } from "../../src/admin/Visibility.ts"
import { BROKERS, type Handler, on, play, requestsOf } from "../MemoryCluster.ts"

const ANN = { principal: userPrincipal("ann") }
const ORDINARY = operationBits([Operation.DESCRIBE])
const MAYBE_SUPER = operationBits([Operation.DESCRIBE, Operation.CLUSTER_ACTION])

const granting = (bits: number): Handler =>
  on(DescribeClusterApi, (request) => ({
    clusterAuthorizedOperations: request.includeClusterAuthorizedOperations ? bits : -1
  }))

type Rule = readonly [name: string, permission: Permission, host?: string]
const EVERYTHING: Rule = ["*", Permission.ALLOW]

const listing = (...rules: ReadonlyArray<Rule>): Handler =>
  on(DescribeAclsApi, ({ resourceTypeFilter: resourceType }) => ({
    resources: rules.map(([resourceName, permissionType, host = "*"]) => ({
      ...{ resourceType, resourceName, patternType: PatternType.LITERAL },
      acls: [{ principal: "User:ann", host, operation: Operation.DESCRIBE, permissionType }]
    }))
  }))
const failing = (errorCode: number): Handler => on(DescribeAclsApi, () => ({ errorCode }))

const visibility = (list: List, ...handlers: ReadonlyArray<Handler>): Visibility =>
  play(handlers, (client) => visibilityOf(client, list), { caller: ANN }).result

it.each(["whole", "filtered"])("takes a node's word that a list is %s", (listVisibility) => {
  const node = on(DescribeClusterApi, ({ list }) => (list === "topics" ? { listVisibility } : {}))
  expect(visibility("topics", node)).toBe(listVisibility)
})

it.each<[string, List, ReadonlyArray<Handler>, Visibility]>([
  ["no permission on the cluster", "topics", [granting(0), listing(EVERYTHING)], "filtered"],
  ["that permission", "group-ids", [granting(ORDINARY)], "whole"],
  ["no report of permissions", "group-ids", [granting(-1)], "unknown"],
  ["Kafka's value for no report", "group-ids", [granting(-(2 ** 31))], "unknown"],
  ["no way to ask for them", "group-ids", [], "unknown"],
  ["no authorizer", "topics", [granting(ORDINARY), failing(ErrorCode.SECURITY_DISABLED)], "whole"],
  ["hidden ACLs", "topics", [granting(ORDINARY), failing(ErrorCode.CLUSTER_AUTHORIZATION_FAILED)], "unknown"],
  ["no way to list ACLs", "topics", [granting(ORDINARY)], "unknown"],
  ["a wildcard", "groups", [granting(ORDINARY), listing(EVERYTHING)], "whole"],
  ["no ACLs, which may or may not leave everything open", "topics", [granting(ORDINARY), listing()], "filtered"],
  ["a wildcard for one host", "topics", [granting(ORDINARY), listing(["*", Permission.ALLOW, "10.0.0.1"])], "filtered"],
  [
    "a denial for one host",
    "topics",
    [granting(ORDINARY), listing(EVERYTHING, ["a", Permission.DENY, "10.0.0.1"])],
    "filtered"
  ],
  ["a possible super user who cannot ask", "groups", [granting(MAYBE_SUPER), listing(EVERYTHING)], "unknown"]
])("with Apache Kafka and %s, the list of %s", (_, list, handlers, expected) => {
  expect(visibility(list, ...handlers)).toBe(expected)
  expect(play(handlers, (client) => seesWhole(client, list), { caller: ANN }).result).toBe(expected === "whole")
})

it.each([8, 9, 10])("reads the permissions from Metadata in version %i", (version) => {
  const metadata = on(
    MetadataApi,
    ({ includeClusterAuthorizedOperations, topics }) => ({
      clusterAuthorizedOperations: includeClusterAuthorizedOperations && topics?.length === 0 ? ORDINARY : -1
    }),
    version
  )
  expect(visibility("group-ids", metadata)).toBe("whole")
})

it("fails if a broker does not respond, instead of guessing", () => {
  const silent = on(DescribeAclsApi, () => "silent")
  expect(() => visibility("topics", granting(ORDINARY), silent)).toThrow(expect.objectContaining({ kind: "timeout" }))
})

it("asks only about subjects if a possible super user lists them", () => {
  const handlers = [granting(MAYBE_SUPER), listing(["/subjects/a", Permission.DENY], ["a", Permission.DENY])]
  const played = play(handlers, (client) => visibilityOf(client, "subjects"), { caller: ANN })
  const names = requestsOf(played, MetadataApi).flatMap(({ topics }) => topics!.map(({ name }) => name))
  expect(names).toEqual(["/subjects/<other>", "/subjects/a"])
})

describe.each<[List, (hidden: string) => Handler]>([
  [
    "topics",
    (hidden) =>
      on(MetadataApi, ({ topics, allowAutoTopicCreation }) => {
        expect(allowAutoTopicCreation).toBe(false)
        const codeOf = (name: string | null) =>
          name === hidden ? ErrorCode.TOPIC_AUTHORIZATION_FAILED : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        return {
          brokers: BROKERS,
          controllerId: 1,
          topics: topics!.map(({ name }) => ({ name, errorCode: codeOf(name) }))
        }
      })
  ],
  [
    "groups",
    (hidden) =>
      on(DescribeGroupsApi, ({ groups }) => ({
        groups: groups.map((id) => ({
          errorCode: id === hidden ? ErrorCode.GROUP_AUTHORIZATION_FAILED : ErrorCode.NOT_COORDINATOR
        }))
      }))
  ],
  [
    "transactions",
    (hidden) =>
      on(DescribeTransactionsApi, ({ transactionalIds }) => ({
        transactionStates: transactionalIds.map((id) => ({
          errorCode: id === hidden ? ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED : 0
        }))
      }))
  ]
])("the list of %s", (list, hiding) => {
  const acls = listing(["a", Permission.DENY], ["a b", Permission.DENY])

  it("is tried name by name for a possible super user", () => {
    const found = ["none", "a", "<other>"].map((hidden) =>
      visibility(list, granting(MAYBE_SUPER), acls, hiding(hidden))
    )
    expect(found).toEqual(["whole", "filtered", "filtered"])
  })

  it("is tried too if the broker knows the client under another principal", () => {
    const { result } = play([granting(ORDINARY), acls, hiding("none")], (client) =>
      Effect.suspend(() => {
        client.principal = "User:other"
        return visibilityOf(client, list)
      })
    )
    expect(result).toBe("whole")
  })

  it("is tried too if only the broker knows the principal, as with a certificate", () => {
    const handlers = [granting(ORDINARY), acls, hiding("none")]
    expect(play(handlers, (client) => visibilityOf(client, list), { tls: { cert: "any" } }).result).toBe("whole")
  })
})
