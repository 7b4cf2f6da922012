/**
 * The mutations of the state machines: one for each rule, plus the well-known consensus mistakes. Each must be detected
 * within its number of seeds, and `Mutation` documents the fields. A few mutate the simulated driver, if the driver
 * enforces the rule.
 */

import type { Mutation } from "./Mutation.ts"
import { AGE_MUTATIONS } from "./mutations/age.ts"
import { CONTROLLER_MUTATIONS } from "./mutations/controller.ts"
import { METADATA_MUTATIONS } from "./mutations/metadata.ts"
import { PROPOSAL_MUTATIONS } from "./mutations/proposals.ts"
import { RAFT_MUTATIONS } from "./mutations/raft.ts"
import { REASSIGNMENT_MUTATIONS } from "./mutations/reassignments.ts"
import { REGRESSION_MUTATIONS } from "./mutations/regressions.ts"
import { REPLICATION_MUTATIONS } from "./mutations/replication.ts"
import { SLOW_DISK_MUTATIONS } from "./mutations/slowHosts.ts"

export const MUTATIONS: ReadonlyArray<Mutation> = [
  ...AGE_MUTATIONS,
  ...RAFT_MUTATIONS,
  ...REPLICATION_MUTATIONS,
  ...PROPOSAL_MUTATIONS,
  ...CONTROLLER_MUTATIONS,
  ...METADATA_MUTATIONS,
  ...REASSIGNMENT_MUTATIONS,
  ...REGRESSION_MUTATIONS,
  ...SLOW_DISK_MUTATIONS
]
