import { DescribePermissionApi } from "@chronik-effect/core/protocol/private/DescribePermission.ts"
import { type Need, onCluster, onTopic } from "@chronik-effect/core/security/Denial.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { on, play } from "../../../client/test/MemoryCluster.ts"
import type { Kind, Look } from "../../src/engine/Plan.ts"
import { type SchemaChange, withSchemaAccess } from "../../src/kinds/SchemaAccess.ts"

const READ = onTopic("READ", "/subjects/a")
const isSame = (a: Need, b: Need) =>
  a.operation === b.operation && a.resourceType === b.resourceType && a.name === b.name

/** Returns what a plan sees and says. Its kind looks at a schema and at something else, and has a warning of its own. */
function planOf(change: SchemaChange, isPermitted: (need: Need) => boolean, failing?: string) {
  const inner: Kind<SchemaChange, unknown, unknown, undefined, never> = {
    observe: (_target, _change, look) =>
      Effect.forEach(["schema", "other"], (_tag) => look({ _tag } as never, Effect.succeed(_tag))),
    decide: (seen) => ({ basis: seen, warnings: [{ reason: { _tag: "own" } }] }) as never,
    perform: () => Effect.void
  }
  const look: Look = ({ _tag }, observation) =>
    _tag === failing ? Effect.undefined : Effect.orElseSucceed(observation, () => undefined)
  return play([on(DescribePermissionApi, (need) => ({ isPermitted: isPermitted(need as Need) }))], (client) => {
    const kind = withSchemaAccess(inner, client)
    return Effect.map(kind.observe(undefined, change, look), (seen) => kind.decide(seen, change))
  }).result
}

const OWN = { reason: { _tag: "own" } }

it.each<[SchemaChange, Need, string]>([
  [{ call: "deleteSubject", subject: "a" }, onTopic("DELETE", "/subjects/a"), '"delete" on the subject'],
  [
    { call: "deleteSchemaVersion", subject: "a", version: 1 },
    onTopic("DELETE", "/subjects/a"),
    '"delete" on the subject'
  ],
  [
    { call: "setCompatibility", subject: "a", compatibility: "NONE" },
    onTopic("ALTER_CONFIGS", "/subjects/a"),
    '"alter-configs" on the subject'
  ],
  [
    { call: "setCompatibility", subject: null, compatibility: "NONE" },
    onCluster("ALTER_CONFIGS"),
    '"alter-configs" on the cluster'
  ]
])("the plan of %j warns only if its user lacks the permission of that change", (change, need, named) => {
  expect(planOf(change, (asked) => isSame(asked, need)).warnings).toEqual([OWN])
  expect(planOf(change, (asked) => !isSame(asked, need)).warnings).toMatchObject([
    OWN,
    { reason: { _tag: "not-permitted" }, message: expect.stringContaining(named) }
  ])
})

const DELETION: SchemaChange = { call: "deleteSubject", subject: "a" }

it("a plan looks at a schema only if its user may read the subject", () => {
  expect(planOf(DELETION, (asked) => isSame(asked, READ)).basis).toEqual(["schema", "other"])
  expect(planOf(DELETION, (asked) => !isSame(asked, READ)).basis).toEqual([undefined, "other"])
})

it("a plan names no missing permission if it could not ask", () => {
  expect(planOf(DELETION, () => false, "acceptance").warnings).toEqual([OWN])
})
