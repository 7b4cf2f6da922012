import * as fc from "fast-check"
import { expect, it } from "vitest"
import { acksOf } from "../../src/metadata/Acknowledgement.ts"
import { membershipCommand } from "../../src/metadata/DesiredMembership.ts"
import { wantedReplicasCommand } from "../../src/metadata/WantedReplicas.ts"
import { command } from "./Arbitrary.ts"

it("membership and replica counts need a quorum, though they are stored as configs", () => {
  expect(acksOf(membershipCommand(3, "leaving"), "leader")).toBe("quorum")
  expect(acksOf(wantedReplicasCommand("id", 2), "leader")).toBe("quorum")
})

it("only commands that can safely be lost are acknowledged after the leader's fsync (rule 27)", async () => {
  await fc.assert(
    fc.property(command, (one) => {
      expect(acksOf(one, "quorum")).toBe("quorum")
      expect(acksOf(one, "leader")).toBe(
        one._tag === "AlterConfigs" || one._tag === "AlterClientQuotas" ? "leader" : "quorum"
      )
    }),
    { numRuns: 300 }
  )
})
