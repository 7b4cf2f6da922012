/**
 * Mutations in the rebuild of a node with a damaged data directory. Each must be detected by a scenario in
 * `server/scenes/damagedDirectories.ts`.
 */
import type { Mutation } from "../Mutation.ts"
import { mutationsByScene } from "./define.ts"

const seenBy = mutationsByScene("damaged directories")

const PLAN = "core/src/metadata/Rebuild.ts"
const CASES = "core/src/log/RecoveryCases.ts"
const START = "server/src/cluster/DamagedStart.ts"
const FILES = "server/src/storage/directory/DamagedFiles.ts"
const kept = seenBy("a rebuilt node keeps its old files until its replicas count")

export const DAMAGED_DIRECTORY_MUTATIONS: ReadonlyArray<Mutation> = [
  seenBy("a damaged node with the only replica of a partition is not rebuilt")(
    "a rebuild gives up the only replica",
    PLAN,
    "if (others.length === 0) {",
    "if (false) {"
  ),
  seenBy("a damaged node is not rebuilt while another replica is down")(
    "a rebuild counts on a replica that is down",
    PLAN,
    "isLive(brokers, other) &&",
    ""
  ),
  seenBy("a damaged node is not rebuilt while another replica has failed")(
    "a rebuild asks only the controller",
    START,
    "if (response.obstacle !== null) return",
    "if (response.node === controller.node && response.obstacle !== null) return"
  ),
  seenBy("a damaged node is not rebuilt on the approval of a controller without a majority")(
    "a rebuild trusts an unconfirmed controller",
    START,
    "return control.confirmedMs > firstResponseMs.getOrInsert(control.term, control.nowMs)",
    "return true"
  ),
  seenBy("a node is not rebuilt after an error that proves no damage")(
    "a rebuild mistakes an unknown format for damage",
    "server/src/storage/wal/Wal.ts",
    "this.isForeign ? undefined : this.finding",
    "this.finding"
  ),
  seenBy("a rebuilt node survives a power failure at each step of moving its files")(
    "a rebuild does not sync its renames",
    FILES,
    "      disk.syncDirectory(directory)\n",
    ""
  ),
  kept("a rebuild deletes the old files at once", PLAN, 'if (!isRebuilt(partitionImage, self)) state = "copying"', ""),
  kept("a rebuild deletes salvaged replicas", FILES, "if (!isKept) yield*", "yield*"),
  seenBy("a rebuilt node keeps its old files if the source of a copy is lost")(
    "a rebuild deletes the old files after a reset",
    PLAN,
    'if (hasLostSource(partitionImage, self.node, since)) return "source-lost"',
    ""
  ),
  seenBy("a node is rebuilt after its checkpoint is deleted")(
    "a start does not notice a missing checkpoint",
    CASES,
    '[{ startsInTime: false }, "checkpointLost"]',
    '[{ startsInTime: false }, "replay"]',
    [{ file: `packages/${CASES}`, find: '"later" }, "checkpointLost"]', replace: '"later" }, "ignore"]' }]
  ),
  seenBy("a node is rebuilt after its log is cut short")(
    "a start accepts a log that ends before its checkpoint",
    "server/src/storage/wal/WalRecovery.ts",
    "if (position > 0 && ",
    "if (false && "
  )
]
