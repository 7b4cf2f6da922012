/** Compares the plans for random ACL changes with what the broker's authorizer decides before and after them. */
import {
  type Acl,
  aclKey,
  CLUSTER_NAME,
  Operation,
  PatternType,
  Permission,
  ResourceType
} from "@chronik-effect/core/security/Acl.ts"
import { Authorizer } from "@chronik-effect/core/security/Authorizer.ts"
import { userPrincipal } from "@chronik-effect/core/security/Principal.ts"
import * as fc from "fast-check"
import { expect, it } from "vitest"
import { decideAcls } from "../../src/kinds/AclEffects.ts"

const { TOPIC, CLUSTER } = ResourceType
const { LITERAL, PREFIXED } = PatternType
const caller = { principal: userPrincipal("alice"), host: "10.0.0.1" }

const resource = fc.constantFrom(
  ...[CLUSTER_NAME, "*"].map((resourceName) => ({ resourceType: CLUSTER, patternType: LITERAL, resourceName })),
  ...["a", "ab", "*"].map((resourceName) => ({ resourceType: TOPIC, patternType: LITERAL, resourceName })),
  ...["a", "ab"].map((resourceName) => ({ resourceType: TOPIC, patternType: PREFIXED, resourceName }))
)
const rule = fc.record({
  principal: fc.constantFrom("User:alice", "User:bob", "User:*"),
  host: fc.constantFrom("*", caller.host, "10.0.0.2"),
  operation: fc.constantFrom(Operation.ALL, Operation.ALTER, Operation.DESCRIBE),
  permission: fc.constantFrom(Permission.ALLOW, Permission.DENY)
})
const acl = fc.tuple(resource, rule).map(([one, other]): Acl => ({ ...one, ...other }))

it("warns exactly if the caller is locked out, or a resource opens or closes", async () => {
  const acls = fc.uniqueArray(acl, { selector: aclKey, maxLength: 6 })
  const property = fc.property(acls, fc.nat(3), fc.boolean(), fc.boolean(), (all, count, creates, allowUnlisted) => {
    const states = creates ? [all.slice(count), all] : [all, all.slice(count)]
    const [before, after] = states.map((some) => new Authorizer({ superUsers: new Set(), allowUnlisted }, some))
    const settings = { superUsers: [], allowUnlisted, runsRegistry: false }
    const { warnings } = decideAcls({ acls: states[0], settings, caller }, all.slice(0, count), creates)
    const reasons = warnings.map(({ reason }) => reason)
    const mayAlter = (one: Authorizer) => one.authorize(caller, Operation.ALTER, CLUSTER, CLUSTER_NAME)
    expect(reasons.some(({ _tag }) => _tag === "lockout")).toBe(mayAlter(before!) && !mayAlter(after!))
    const unlisted = (one: Authorizer) =>
      ["a", "ab", "ac", "abc", "b"]
        .filter((name) => one.explain(caller, Operation.READ, TOPIC, name)._tag === "Unlisted")
        .join()
    const opensOrCloses = reasons.some(
      ({ _tag, resource }) =>
        _tag === (creates ? "first-acl" : "last-acl") && Reflect.get(Object(resource), "resourceType") === "topic"
    )
    expect(opensOrCloses).toBe(allowUnlisted && unlisted(before!) !== unlisted(after!))
  })
  await fc.assert(property, { seed: 1, numRuns: 3_000 })
})
