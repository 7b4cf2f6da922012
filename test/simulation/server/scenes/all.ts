/**
 * Lists every scenario, and defines a simulation in which the seed is a scenario's number, so that a mutation can be
 * run against its scenario.
 */

import type { RunResult, RunSimulation } from "../../kernel/RunResult.ts"
import { TIMELINE_SCENES } from "../../timelines/scenes.ts"
import { CLOCK_STEP_SCENES } from "../expiry/ClockSteps.ts"
import { EXPIRY_SCENES } from "../expiry/ExpiryRun.ts"
import { MOVER_SCENES } from "../mover/MoverRun.ts"
import { ADDRESS_SCENES } from "./addresses.ts"
import { ADOPTION_SCENES } from "./adoptions.ts"
import { AGE_SCENES } from "./ages.ts"
import { ARCHIVE_SCENES } from "./archives.ts"
import { BOOTSTRAP_SCENES } from "./bootstrap.ts"
import { CATCH_UP_SCENES } from "./catchUp.ts"
import { CHANGED_DIRECTORY_SCENES } from "./changedDirectories.ts"
import { CONTROLLER_DEFECT_SCENES } from "./controllerDefects.ts"
import { CREATION_SCENES } from "./creation.ts"
import { DAMAGE_SCENES } from "./damage.ts"
import { DAMAGED_ARCHIVE_SCENES } from "./damagedArchives.ts"
import { DAMAGED_DIRECTORY_SCENES } from "./damagedDirectories.ts"
import { DEFAULT_SCENES } from "./defaults.ts"
import { DELETION_SCENES } from "./deletion.ts"
import { DISK_SCENES } from "./disks.ts"
import { EMPTY_DISK_SCENES } from "./emptyDisks.ts"
import { FAILOVER_SCENES } from "./failovers.ts"
import { FLAPPING_SCENES } from "./flapping.ts"
import { FORK_SCENES } from "./forks.ts"
import { GROUP_SCENES } from "./groups.ts"
import { INCARNATION_SCENES } from "./incarnations.ts"
import { JOURNAL_SCENES } from "./journal.ts"
import { LAST_NODE_SCENES } from "./lastNodes.ts"
import { LATE_PARTITION_SCENES } from "./latePartitions.ts"
import { MAJORITY_SCENES } from "./majorities.ts"
import { MEMBER_SESSION_SCENES } from "./memberSessions.ts"
import { METADATA_SCENES } from "./metadata.ts"
import { NODE_SCENES } from "./nodes.ts"
import { PAGE_SCENES } from "./pages.ts"
import { PAUSE_SCENES } from "./pauses.ts"
import { PLACEMENT_SCENES } from "./placement.ts"
import { REASSIGNMENT_SCENES } from "./reassignments.ts"
import { RECOVERY_SCENES } from "./recovery.ts"
import { REMOVAL_SCENES } from "./removals.ts"
import { REPLICA_SCENES } from "./replicas.ts"
import { RESET_SCENES } from "./resets.ts"
import { RESTORED_SNAPSHOT_SCENES } from "./restoredSnapshots.ts"
import { ROT_SCENES } from "./rot.ts"
import { type Play, playScene } from "./Scene.ts"
import { SHARE_SCENES } from "./shares.ts"
import { SLICE_SCENES } from "./slices.ts"
import { SLOW_HOST_SCENES } from "./slowHosts.ts"
import { SNAPSHOT_SCENES } from "./snapshots.ts"
import { STALE_DIRECTORY_SCENES } from "./staleDirectories.ts"
import { STANDING_SCENES } from "./standings.ts"
import { STATUS_SCENES } from "./status.ts"
import { THIN_LINK_SCENES } from "./thinLinks.ts"
import { TIER_REPAIR_SCENES } from "./tierRepairs.ts"
import { TIER_SCENES } from "./tiers.ts"
import { TRANSACTION_SCENES } from "./transactions.ts"
import { UNCLEAN_SCENES } from "./unclean.ts"
import { UPGRADE_SCENES } from "./upgrades.ts"

export const SCENES: ReadonlyArray<Play> = [
  ...NODE_SCENES,
  ...STATUS_SCENES,
  ...UPGRADE_SCENES,
  ...METADATA_SCENES,
  ...CREATION_SCENES,
  ...DELETION_SCENES,
  ...REPLICA_SCENES,
  ...REASSIGNMENT_SCENES,
  ...GROUP_SCENES,
  ...SLICE_SCENES,
  ...TRANSACTION_SCENES,
  ...FAILOVER_SCENES,
  ...SNAPSHOT_SCENES,
  ...EMPTY_DISK_SCENES,
  ...DISK_SCENES,
  ...BOOTSTRAP_SCENES,
  ...INCARNATION_SCENES,
  ...DAMAGED_ARCHIVE_SCENES,
  ...ADOPTION_SCENES,
  ...TIER_REPAIR_SCENES,
  ...UNCLEAN_SCENES,
  ...RESTORED_SNAPSHOT_SCENES,
  ...STALE_DIRECTORY_SCENES,
  ...RECOVERY_SCENES,
  ...RESET_SCENES,
  ...PLACEMENT_SCENES,
  ...DEFAULT_SCENES,
  ...MAJORITY_SCENES,
  ...LATE_PARTITION_SCENES,
  ...REMOVAL_SCENES,
  ...JOURNAL_SCENES,
  ...DAMAGE_SCENES,
  ...DAMAGED_DIRECTORY_SCENES,
  ...SHARE_SCENES,
  ...MOVER_SCENES,
  ...CHANGED_DIRECTORY_SCENES,
  ...ADDRESS_SCENES,
  ...LAST_NODE_SCENES,
  ...CATCH_UP_SCENES,
  ...THIN_LINK_SCENES,
  ...AGE_SCENES,
  ...SLOW_HOST_SCENES,
  ...PAUSE_SCENES,
  ...FLAPPING_SCENES,
  ...MEMBER_SESSION_SCENES,
  ...CONTROLLER_DEFECT_SCENES,
  ...ARCHIVE_SCENES,
  ...FORK_SCENES,
  ...TIMELINE_SCENES,
  ...PAGE_SCENES,
  ...ROT_SCENES,
  ...TIER_SCENES,
  ...EXPIRY_SCENES,
  ...CLOCK_STEP_SCENES,
  ...STANDING_SCENES
]

export const runSimulation: RunSimulation = (seed, _options, { trace }) => {
  const scene = SCENES[seed - 1]
  if (scene === undefined) throw new Error(`there is no scene ${seed}`)
  let violation: RunResult["violation"]
  try {
    playScene(scene, trace)
  } catch (error) {
    const { name, message } = error as Error
    violation = { rule: `${name === "Violation" ? "" : "defect in "}scene: ${scene.name}`, message, atMs: 0 }
  }
  return { seed, ok: violation === undefined, violation, events: 1, virtualMs: 0, coverage: {}, hash: 0 }
}
