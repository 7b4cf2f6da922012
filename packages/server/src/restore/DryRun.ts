/** `serve --restore-from --dry-run`: makes the checks and the plan of a cluster's restore without a node. */

import { planRestore } from "@chronik-effect/plans/kinds/Restore.ts"
import { Obstacles } from "@chronik-effect/transfer/errors/Obstacles.ts"
import { Effect } from "effect"
import { layerLogging } from "../config/Logging.ts"
import { NodeConfig } from "../config/NodeConfig.ts"
import type { NodeConfigValues, RestoreSetting } from "../config/NodeSettings.ts"
import { Disk } from "../io/disk/Disk.ts"
import { disk } from "../io/disk/DiskNode.ts"
import { choose } from "./Claim.ts"
import { previewRestore } from "./Preview.ts"
import { asRestoreFailed, restoreFailed } from "./RestoreFailed.ts"
import { writtenArchive } from "./Sharing.ts"
import { opener, patiently } from "./Startup.ts"

const UNPROBED =
  "A dry run writes nothing, so it does not know whether --archive accepts writes, and takes a copy of the restored archive for that archive."

const plan = Effect.fnUntraced(function* (setting: RestoreSetting) {
  const open = opener({})
  const obstacles = new Obstacles<Error>()
  if ((yield* NodeConfig).joinsOnly) obstacles.add(restoreFailed({ _tag: "node-only-joins" }))
  const chosen = yield* choose(setting, patiently(open), obstacles)
  const store = yield* patiently(open)(setting.from)
  const outline = yield* previewRestore(store, chosen, open, { obstacles, mayWrite: false })
  const check = Effect.succeed({ outline, run: Effect.void })
  const { effects, unknowns } = (yield* planRestore({ call: "restore", location: store.location }, check, [])).plan
  return { effects, unknowns: (yield* writtenArchive) === undefined ? unknowns : [...unknowns, UNPROBED] }
}, Effect.scoped)

/** Logs the warnings that the node would log. `values.dataDir` must be a folder that exists on the node's disk. */
export const planWithoutNode = (values: NodeConfigValues, setting: RestoreSetting) =>
  plan(setting).pipe(
    Effect.provideService(Disk, disk),
    Effect.provide(NodeConfig.layer(values)),
    Effect.provide(layerLogging(values)),
    Effect.mapError((error) => asRestoreFailed(error))
  )
