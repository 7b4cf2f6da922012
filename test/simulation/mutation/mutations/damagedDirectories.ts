/** Bugs in the refill of a node with a damaged data directory. Each has a scene of `server/scenes/damagedDirectories.ts` that must see it. */
import type { Mutation } from "../Mutation.ts"
import { mutationsByScene } from "./define.ts"

const seenBy = mutationsByScene("damaged directories")

const PLAN = "core/src/metadata/Refill.ts"
const START = "server/src/cluster/DamagedStart.ts"
const FILES = "server/src/storage/directory/DamagedFiles.ts"
const kept = seenBy("a refilled node keeps its old files until its replicas count")

export const DAMAGED_DIRECTORY_MUTATIONS: ReadonlyArray<Mutation> = [
  seenBy("a damaged node with the only replica of a partition is not refilled")(
    "a refill gives up the only replica",
    PLAN,
    "if (others.length === 0) {",
    "if (false) {"
  ),
  seenBy("a damaged node is not refilled while another replica is down")(
    "a refill counts on a replica that is down",
    PLAN,
    "isLive(brokers, other) && ",
    ""
  ),
  seenBy("a damaged node is not refilled while another replica has failed")(
    "a refill asks only the controller",
    START,
    "if (response.obstacle !== null) return",
    "if (response.node === controller.node && response.obstacle !== null) return"
  ),
  seenBy("a damaged node is not refilled on the word of a controller without a majority")(
    "a refill trusts an unconfirmed controller",
    START,
    "return control.confirmedMs > firstAskedMs.get(control.term)!",
    "return true"
  ),
  seenBy("a node is not refilled after an error that proves no damage")(
    "a refill takes an unknown format for damage",
    "server/src/storage/wal/Wal.ts",
    "this.isForeign ? undefined : this.finding",
    "this.finding"
  ),
  seenBy("a refilled node survives a power cut at each step of the move")(
    "a refill does not sync its renames",
    FILES,
    "      disk.syncDirectory(directory)\n",
    ""
  ),
  kept("a refill deletes the old files at once", PLAN, 'if (!isWhole(placed, self)) state = "copying"', ""),
  kept("a refill deletes salvaged replicas", FILES, "if (!isKept) yield*", "yield*"),
  seenBy("a refilled node keeps its old files if the source of a copy is lost")(
    "a refill deletes the old files after a reset",
    PLAN,
    'if (placed.unclean && placed.electedAt > since) return "source-lost"',
    ""
  ),
  seenBy("a node is refilled after its checkpoint is deleted")(
    "a start does not miss its checkpoint",
    "server/src/Layers.ts",
    "else if (hasPeers) yield* expectFiles(directory, wal)",
    ""
  ),
  seenBy("a node is refilled after its log is cut short")(
    "a start accepts a log that ends before its checkpoint",
    "server/src/storage/wal/WalRecovery.ts",
    "if (position > 0 && ",
    "if (false && "
  )
]
