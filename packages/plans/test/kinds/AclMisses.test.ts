import { type Acl, Operation, PatternType, Permission, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { expect, it } from "vitest"
import { decideAcls } from "../../src/kinds/AclEffects.ts"

const { PREFIXED, LITERAL } = PatternType
const DENIAL: Acl = {
  resourceType: ResourceType.TOPIC,
  patternType: LITERAL,
  resourceName: "secret",
  principal: "User:zoë",
  host: "*",
  operation: Operation.READ,
  permission: Permission.DENY
}

const planOf = (change: Partial<Acl>, creates = true) =>
  decideAcls({ acls: undefined, settings: undefined, caller: undefined }, [{ ...DENIAL, ...change }], creates)

it.each<Partial<Acl>>([
  { resourceName: "*" },
  { resourceName: "/subjects/a b/é" },
  { resourceName: "/", patternType: PREFIXED },
  { resourceName: "a b*", resourceType: ResourceType.GROUP },
  { principal: "User:CN=a, O=b:c" },
  ...["10.0.0.255", "::1", "[fe80::1%eth0]", "::ffff:10.0.0.7", "0:0:0:0:0:0:0:1"].map((host) => ({ host }))
])("finds nothing wrong with %j", (change) => expect(planOf(change).warnings).toEqual([]))

it.each<[Partial<Acl>, string]>([
  [{ resourceName: "secret*" }, "warning impossible-topic"],
  [{ resourceName: "*-eu" }, "warning impossible-topic"],
  [{ resourceName: "a ", patternType: PREFIXED }, "warning impossible-topic"],
  [{ resourceName: "/subjects/ a" }, "warning outer-space"],
  [{ resourceName: "a ", resourceType: ResourceType.GROUP }, "warning outer-space"],
  [{ principal: "User: zoë" }, "warning outer-space"],
  [{ principal: "user:zoë" }, "warning principal-type"],
  [{ principal: "team:ci" }, "notice principal-type"],
  [{ host: "10.0.0.0/8" }, "warning host-range"],
  [{ host: "localhost" }, "warning host-not-address"],
  [{ host: "10.0.0.256" }, "warning host-not-address"],
  [{ host: "10.0.0.*" }, "warning host-not-address"]
])("gives a new ACL with %j the %s, and its deletion none", (change, expected) => {
  expect(planOf(change).warnings.map(({ level, reason }) => `${level} ${reason._tag}`)).toEqual([expected])
  expect(planOf(change, false).warnings).toEqual([])
})

it("words a literal that ends in * unlike a prefix", () => {
  const changes = [{ patternType: PREFIXED }, { resourceName: "secret*" }]
  expect(changes.map((change) => planOf(change).effects[0]!.text)).toEqual([
    'User:zoë will be denied "read" on topic secret*.',
    'User:zoë will be denied "read" on topic "secret*" (a literal name, not a prefix).'
  ])
})
