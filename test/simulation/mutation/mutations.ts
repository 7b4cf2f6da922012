/**
 * The mutations of the state machines: one for each rule, plus the well-known consensus mistakes. Each must be detected
 * within its number of seeds, and `Mutation` documents the fields. A few mutate the simulated driver, if the driver
 * enforces the rule.
 */
import type { Mutation } from "./Mutation.ts"
import { CONTROLLER_MUTATIONS } from "./mutations/controller.ts"
import { KEPT_MUTATIONS } from "./mutations/kept.ts"
import { METADATA_MUTATIONS } from "./mutations/metadata.ts"
import { MOVE_MUTATIONS } from "./mutations/moves.ts"
import { RAFT_MUTATIONS } from "./mutations/raft.ts"
import { REPLICATION_MUTATIONS } from "./mutations/replication.ts"

export const MUTATIONS: ReadonlyArray<Mutation> = [
  ...RAFT_MUTATIONS,
  ...REPLICATION_MUTATIONS,
  ...CONTROLLER_MUTATIONS,
  ...METADATA_MUTATIONS,
  ...MOVE_MUTATIONS,
  ...KEPT_MUTATIONS
]
