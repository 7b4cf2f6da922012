/** The filter of DescribeAcls and DeleteAcls, with each of its fields as the only one that binds. */
import { expect, it } from "vitest"
import {
  type Acl,
  type AclFilter,
  aclWithNames,
  codeOf,
  EVERY_ACL,
  matches,
  nameOf,
  Operation,
  operationBits,
  operationsOf,
  PatternType,
  Permission,
  ResourceType
} from "../../src/security/Acl.ts"

const { ANY, MATCH, LITERAL, PREFIXED } = PatternType
const ACL: Acl = {
  resourceType: ResourceType.TOPIC,
  patternType: LITERAL,
  resourceName: "orders",
  principal: "User:ann",
  host: "10.0.0.1",
  operation: Operation.READ,
  permission: Permission.ALLOW
}

it.each<Partial<AclFilter>>([
  { resourceType: ResourceType.GROUP },
  { patternType: PREFIXED },
  { resourceName: "order" },
  { principal: "User:*" },
  { host: "*" },
  { operation: Operation.ALL },
  { permission: Permission.DENY }
])("a filter with %j does not match", (other) => {
  const [field] = Object.keys(other) as [keyof Acl]
  const filters = [ACL, { ...ACL, [field]: EVERY_ACL[field] }, { ...ACL, ...other }, { ...EVERY_ACL, ...other }]
  expect(filters.map((filter) => matches(filter, ACL))).toEqual([true, true, false, false])
})

it.each([
  [LITERAL, "orders", [true, true]],
  [LITERAL, "*", [false, true]],
  [LITERAL, "ord", [false, false]],
  [PREFIXED, "ord", [false, true]],
  [PREFIXED, "ders", [false, false]],
  [PREFIXED, "*", [false, false]]
])("the pattern %i %s is selected by ANY and MATCH for the name orders: %j", (patternType, resourceName, expected) => {
  const filters = [ANY, MATCH].map((type) => ({ ...ACL, patternType: type }))
  expect(filters.map((filter) => matches(filter, { ...ACL, patternType, resourceName }))).toEqual(expected)
})

it("has Kafka's bits for the operations of a resource", () => {
  const types = [ResourceType.TOPIC, ResourceType.DELEGATION_TOKEN, ResourceType.UNKNOWN]
  expect(types.map((type) => operationBits(operationsOf(type)))).toEqual([0b1101_1111_1000, 0b1_0000_0000, 0])
  expect(operationsOf(ResourceType.UNKNOWN)).toEqual([])
})

it("converts between codes and names", () => {
  expect(["describe-configs", "DescribeConfigs", "other"].map((name) => codeOf(Operation, name))).toEqual([
    10,
    10,
    undefined
  ])
  expect([10, 99].map((code) => nameOf(Operation, code))).toEqual(["DESCRIBE_CONFIGS", "99"])
  expect(aclWithNames({ ...ACL, operation: 10 })).toEqual({
    ...ACL,
    resourceType: "topic",
    patternType: "literal",
    operation: "describe-configs",
    permission: "allow"
  })
})
