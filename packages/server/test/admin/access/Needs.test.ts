/** The admin calls' rows of the permission matrix, at the table of needs alone. */
import { needsOf } from "@chronik-effect/core/admin/Needs.ts"
import { Authorizer } from "@chronik-effect/core/security/Authorizer.ts"
import { userPrincipal } from "@chronik-effect/core/security/Principal.ts"
import { expect, it } from "vitest"
import { ADMIN_ROWS, isDecidedByNeeds } from "../../../../../test/access/matrix/AdminRows.ts"
import { Fixture } from "../../../../../test/access/matrix/Fixture.ts"
import { aclOf, trialsOf } from "../../../../../test/access/matrix/Grants.ts"
import { titleOf } from "../../../../../test/access/matrix/KafkaRows.ts"
import { allowsOf } from "../../../src/admin/caller/Permissions.ts"

const guest = { principal: userPrincipal("guest"), host: "127.0.0.1" }

for (const row of ADMIN_ROWS.filter(isDecidedByNeeds)) {
  it(titleOf(row.tag, row), () => {
    const f = new Fixture(undefined as never)
    const needs = needsOf(row.tag, row.input(f), "User:guest")
    const wrong = Object.values(trialsOf(row.needs))
      .flat()
      .filter(({ grants, lacks }) => {
        const acls = [...new Set(grants)].map((grant) => aclOf(grant, f))
        const authorizer = new Authorizer({ superUsers: new Set(), allowUnlisted: false }, acls)
        return needs.every(allowsOf(authorizer, guest)) !== (lacks === undefined)
      })
    expect(wrong).toEqual([])
  })
}

it("without an authorizer, a user has only the calls that Kafka's protocol offers too", () => {
  const f = new Fixture(undefined as never)
  const denied = ADMIN_ROWS.filter(({ tag, input }) => !needsOf(tag, input(f), "").every(allowsOf(undefined, guest)))
  expect(denied.map(({ tag }) => tag).join(" ")).toBe(
    "Traces ClusterTraces InFlight Fibers Metrics Throughput DevNodes FollowTraces FollowClusterTraces ReplicaWrites RecordWay TraceWays Events ClusterEvents ClusterFibers ClusterMetrics ClusterLoad DevOrder"
  )
})
