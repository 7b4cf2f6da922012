import { expect, it } from "vitest"
import { atOnce } from "../../src/base/Work.ts"
import { type Acl, CLUSTER_NAME, Operation, PatternType, Permission, ResourceType } from "../../src/security/Acl.ts"
import { Authorizer } from "../../src/security/Authorizer.ts"
import { isFiltered, LISTS, type List } from "../../src/security/FilteredLists.ts"
import { userPrincipal } from "../../src/security/Principal.ts"

const { TOPIC, GROUP, TRANSACTIONAL_ID, CLUSTER } = ResourceType

const allow = (resourceType: ResourceType, pattern = "*", change: Partial<Acl> = {}): Acl => ({
  resourceType,
  resourceName: pattern.replace(/(?<=.)\*$/, ""),
  patternType: /.\*$/.test(pattern) ? PatternType.PREFIXED : PatternType.LITERAL,
  ...{ principal: "User:ann", host: "*", operation: Operation.DESCRIBE, permission: Permission.ALLOW },
  ...change
})
const deny = (resourceType: ResourceType, pattern: string): Acl =>
  allow(resourceType, pattern, { permission: Permission.DENY })
const ALL = [TOPIC, GROUP, TRANSACTIONAL_ID].map((type) => allow(type))
const BOB = { principal: "User:bob" }

it.each<[string, ReadonlyArray<Acl>, ReadonlyArray<List>, boolean?]>([
  ["no ACLs", [], LISTS],
  ["no ACLs, if those resources are open", [], [], true],
  ["wildcards", ALL, []],
  ["a permission on the cluster", [allow(CLUSTER, CLUSTER_NAME)], ["topics", "groups", "transactions", "subjects"]],
  ["all subjects", [allow(TOPIC, "/subjects/*")], ["topics", "group-ids", "groups", "transactions"]],
  ["a denied topic", [...ALL, deny(TOPIC, "a.b")], ["topics"]],
  ["a denied prefix of groups", [...ALL, deny(GROUP, "a b*")], ["group-ids", "groups"]],
  ["a denied subject", [...ALL, deny(TOPIC, "/subjects/a")], ["subjects"]],
  ["a denied name that no topic can have", [...ALL, deny(TOPIC, "a b")], []],
  ["another user's transactional id, if others are open", [allow(TRANSACTIONAL_ID, "a", BOB)], ["transactions"], true],
  [
    "another user's prefix, with one's own name equal to it",
    [allow(TOPIC, "a*", BOB), allow(TOPIC, "a")],
    ["topics"],
    true
  ],
  ["another user's topic that one shares", [allow(TOPIC, "a", BOB), allow(TOPIC, "a")], [], true]
])("the filtered lists with %s", (_, acls, filtered, allowUnlisted = false) => {
  const authorizer = new Authorizer({ superUsers: new Set(["User:root"]), allowUnlisted }, acls)
  const filteredFor = (user: string) =>
    LISTS.filter((list) => atOnce(isFiltered(list, { principal: userPrincipal(user), host: "h" }, authorizer, acls)))
  expect([filteredFor("ann"), filteredFor("root")]).toEqual([filtered, []])
})
