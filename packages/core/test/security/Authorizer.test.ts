import {
  type Acl,
  aclKey,
  Operation,
  operationsOf,
  PatternType,
  Permission,
  ResourceType
} from "@chronik-effect/core/security/Acl.ts"
import { Authorizer, type Requester } from "@chronik-effect/core/security/Authorizer.ts"
import { nodePrincipal, userPrincipal } from "@chronik-effect/core/security/Principal.ts"
import * as fc from "fast-check"
import { describe, expect, it, vi } from "vitest"
import { acl } from "../metadata/Arbitrary.ts"

const { ALLOW, DENY } = Permission
const { TOPIC, CLUSTER } = ResourceType
const none = { superUsers: new Set<string>(), allowUnlisted: false }
const from = (name: string, host = "10.0.0.1"): Requester => ({ principal: userPrincipal(name), host })

/** A straightforward reference implementation of the rules over a list. */
const plainly = (
  acls: ReadonlyArray<Acl>,
  { principal, host }: Requester,
  operation: number,
  type: number,
  name: string,
  unlisted: boolean
): boolean => {
  const about = acls.filter(
    (one) =>
      one.resourceType === type &&
      (one.patternType === 4
        ? name.startsWith(one.resourceName)
        : one.resourceName === "*" || one.resourceName === name)
  )
  const implied: Record<number, ReadonlyArray<number>> = { 8: [3, 4, 6, 7], 10: [11] }
  const fits = (one: Acl) =>
    ["User:*", `${principal.type}:${principal.name}`].includes(one.principal) && ["*", host].includes(one.host)
  const same = (one: Acl) => one.operation === 2 || one.operation === operation
  if (about.some((one) => one.permission === DENY && fits(one) && same(one))) return false
  const allows = (one: Acl) => same(one) || (implied[operation] ?? []).includes(one.operation)
  if (about.some((one) => one.permission === ALLOW && fits(one) && allows(one))) return true
  return about.length === 0 && unlisted
}

const names = ["a", "ab", "abcd", "b", "c", "*"]

describe("an authorizer", () => {
  it("decides as the plain rules do, whatever was added and removed before", async () => {
    const sets = fc.uniqueArray(acl, { maxLength: 12, selector: aclKey })
    await fc.assert(
      fc.property(sets, sets, fc.boolean(), fc.constantFrom("alice", "bob"), (before, after, allowUnlisted, user) => {
        const authorizer = new Authorizer({ ...none, allowUnlisted }, before)
        const keys = new Set(before.map(aclKey))
        for (const name of names) authorizer.authorize(from(user), Operation.READ, TOPIC, name)
        for (const one of after) if (!keys.has(aclKey(one))) authorizer.add(one)
        const kept = new Set(after.map(aclKey))
        for (const one of before) if (!kept.has(aclKey(one))) authorizer.remove(one)
        for (const host of ["10.0.0.1", "10.0.0.3"]) {
          for (const type of [TOPIC, CLUSTER]) {
            for (const name of names) {
              for (const operation of operationsOf(type)) {
                const asker = from(user, host)
                const expected = plainly(after, asker, operation, type, name, allowUnlisted)
                expect(authorizer.authorize(asker, operation, type, name)).toBe(expected)
                expect(authorizer.authorize(asker, operation, type, name)).toBe(expected)
              }
            }
          }
        }
      })
    )
  })

  it("finds some resource that may be written exactly when there is one", async () => {
    await fc.assert(
      fc.property(fc.uniqueArray(acl, { maxLength: 6, selector: aclKey }), fc.boolean(), (acls, allowUnlisted) => {
        const asker = from("alice")
        const candidates = new Set([...names, "any", "zzz"])
        for (const { resourceName } of acls) candidates.add(resourceName).add(`${resourceName}~`)
        candidates.delete("*")
        const some = [...candidates].some((name) => plainly(acls, asker, Operation.WRITE, TOPIC, name, allowUnlisted))
        const found = new Authorizer({ ...none, allowUnlisted }, acls).authorizeSome(asker, Operation.WRITE, TOPIC)
        expect(found).toBe(some)
      }),
      { numRuns: 2_000 }
    )
  })

  it("allows super users everything, and reports the deciding rule", () => {
    const denial: Acl = {
      resourceType: TOPIC,
      patternType: 3,
      resourceName: "*",
      principal: "User:*",
      host: "*",
      operation: Operation.ALL,
      permission: DENY
    }
    const authorizer = new Authorizer({ superUsers: new Set(["User:root"]), allowUnlisted: true }, [denial])
    expect(authorizer.explain(from("root"), Operation.READ, TOPIC, "t")).toEqual({ _tag: "SuperUser", allowed: true })
    expect(authorizer.explain(from("u"), Operation.READ, TOPIC, "t")).toEqual({
      _tag: "Acl",
      allowed: false,
      acl: denial
    })
    expect(authorizer.explain(from("u"), Operation.ALTER, CLUSTER, "kafka-cluster")._tag).toBe("Unlisted")
    expect(authorizer.authorizeSome(from("u"), Operation.WRITE, TOPIC)).toBe(false)
    expect(authorizer.authorizeSome(from("root"), Operation.WRITE, TOPIC)).toBe(true)
  })
})

const everything = {
  resourceType: TOPIC,
  patternType: PatternType.LITERAL,
  resourceName: "*",
  principal: "User:*",
  host: "*",
  operation: Operation.ALL,
  permission: ALLOW
}

it.each([
  ["0:0:0:0:0:0:0:1", "::1", true],
  ["::1", "::1", true],
  ["2001:DB8:0:0:0:0:0:07", "2001:db8::7", true],
  ["fe80:0:0:0:0:0:0:1%2", "fe80::1%eth0", true],
  ["10.0.0.7", "::ffff:10.0.0.7", true],
  ["::ffff:a00:7", "10.0.0.7", true],
  ["0:0:0:0:0:0:0:1", "1::", false],
  ["[::1]", "::1", true],
  ["::ffff:100.200.130.140", "100.200.130.140", true],
  ["::1:a00:7", "10.0.0.7", false],
  ["1:2:3", "1:2:03", false],
  ["::1x", "::1", false],
  ["::00001", "::1", false],
  ["1::2::3", "1::2", false]
])("a denial for the host %s and a client from %s: denied is %s", (host, client, isDenied) => {
  const authorizer = new Authorizer(none, [everything, { ...everything, host, permission: DENY }])
  expect(authorizer.authorize(from("alice", client), Operation.READ, TOPIC, "orders")).toBe(!isDenied)
})

it("does not cache the result for a long name", () => {
  const authorizer = new Authorizer(none, [everything])
  const explain = vi.spyOn(authorizer, "explain")
  const [alice, long] = [from("alice"), "x".repeat(16_000)]
  for (const name of ["orders", "orders", long, long])
    expect(authorizer.authorize(alice, Operation.READ, TOPIC, name)).toBe(true)
  expect(explain.mock.calls.map(([, , , name]) => name)).toEqual(["orders", long, long])
})

it("applies an ACL, and a cached decision, only if the principal, the host, the operation and the resource all fit", () => {
  const own = { ...everything, resourceName: "a", principal: "User:alice", host: "10.0.0.1", operation: Operation.READ }
  const authorizer = new Authorizer(none, [own])
  const alice = from("alice")
  const namesake = { ...alice, principal: { ...alice.principal, type: "Group" } }
  const { READ, WRITE } = Operation
  expect(authorizer.authorize(alice, READ, TOPIC, "a")).toBe(true)
  expect([
    authorizer.authorize(from("bob"), READ, TOPIC, "a"),
    authorizer.authorize(namesake, READ, TOPIC, "a"),
    authorizer.authorize({ ...alice, host: "10.0.0.2" }, READ, TOPIC, "a"),
    authorizer.authorize(alice, WRITE, TOPIC, "a"),
    authorizer.authorize(alice, READ, ResourceType.GROUP, "a"),
    authorizer.authorize(alice, READ, TOPIC, "ab")
  ]).not.toContain(true)
  expect(authorizer.operations(alice, TOPIC, "a")).toEqual([READ, Operation.DESCRIBE])
})

it.each<[string, (authorizer: Authorizer) => void]>([
  ["a denial is added", (authorizer) => authorizer.add({ ...everything, permission: DENY })],
  ["its ACL is removed", (authorizer) => authorizer.remove(everything)],
  ["all ACLs are replaced", (authorizer) => authorizer.reset([])]
])("forgets a decision if %s", (_, change) => {
  const [authorizer, alice] = [new Authorizer(none, [everything]), from("alice")]
  expect(authorizer.authorize(alice, Operation.READ, TOPIC, "a")).toBe(true)
  change(authorizer)
  expect(authorizer.authorize(alice, Operation.READ, TOPIC, "a")).toBe(false)
})

it.each([
  [nodePrincipal(1), true],
  [userPrincipal("root"), true],
  [{ ...userPrincipal("root"), type: "Group" }, false],
  [userPrincipal("1"), false]
])("%j overrides a denial: %s", (principal, overrides) => {
  const authorizer = new Authorizer({ ...none, superUsers: new Set(["User:root"]) }, [
    { ...everything, permission: DENY }
  ])
  const requester = { principal, host: "10.0.0.1" }
  expect(authorizer.authorize(requester, Operation.READ, TOPIC, "a")).toBe(overrides)
  expect(authorizer.authorizeSome(requester, Operation.READ, TOPIC)).toBe(overrides)
})

const literal = (resourceName: string, permission: number = ALLOW): Acl => ({ ...everything, resourceName, permission })
const prefixed = (name: string, permission: number = ALLOW): Acl => ({
  ...literal(name, permission),
  patternType: PatternType.PREFIXED
})

it.each<[string, boolean, ReadonlyArray<Acl>]>([
  ["a name", true, [literal("ab")]],
  ["a name, and a denial of all", false, [literal("ab"), literal("*", DENY)]],
  ["a name, and its denial", false, [literal("ab"), literal("ab", DENY)]],
  ["a name, and a denial of another", true, [literal("ab"), literal("a", DENY)]],
  ["a name, and a denial of its prefix", false, [literal("ab"), prefixed("a", DENY)]],
  ["a name, and its denial as a prefix", false, [literal("ab"), prefixed("ab", DENY)]],
  ["a name, and a denial of other prefixes", true, [literal("ab"), prefixed("b", DENY), prefixed("abc", DENY)]],
  ["a prefix, and a denial of a shorter one", false, [prefixed("ab"), prefixed("a", DENY)]],
  ["a prefix, and a denial of a longer one", true, [prefixed("a"), prefixed("ab", DENY)]],
  ["all names, and a denial of the prefix *", true, [literal("*"), prefixed("*", DENY)]]
])("with %s, some topic is allowed: %s", (_, isAllowed, acls) => {
  expect(new Authorizer(none, acls).authorizeSome(from("alice"), Operation.READ, TOPIC)).toBe(isAllowed)
})

it("a prefix still applies after another prefix of its length was removed", () => {
  const authorizer = new Authorizer(none, [literal("*"), prefixed("a", DENY), prefixed("b", DENY), literal("c")])
  for (const removed of [prefixed("b", DENY), literal("c")]) authorizer.remove(removed)
  const allowed = ["a1", "b1"].filter((name) => authorizer.authorize(from("alice"), Operation.READ, TOPIC, name))
  expect(allowed).toEqual(["b1"])
})

it("remembers a decision only for its own operation and resource type", () => {
  const pairs = Object.values(Operation).flatMap((operation) =>
    Object.values(ResourceType).map((resourceType) => ({ operation, resourceType }))
  )
  const [authorizer, alice] = [new Authorizer(none), from("alice")]
  using decisions = vi.spyOn(authorizer, "explain")
  for (const { operation, resourceType } of pairs) authorizer.authorize(alice, operation, resourceType, "a")
  expect(decisions).toHaveBeenCalledTimes(pairs.length)
})
