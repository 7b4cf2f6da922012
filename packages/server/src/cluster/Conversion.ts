/**
 * Ends an upgrade that the previous release holds below `FORMAT_BASE`, because this release cannot write such a format.
 * A controller of this release does that before any registration (`conversionBefore`), so this is for the other case.
 * Every node can still return to the previous release afterward.
 */

import { FORMAT_BASE } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { upgradeObstacles } from "@chronik-effect/core/metadata/Upgrade.ts"
import { nodeList } from "@chronik-effect/core/text/Plural.ts"
import { Effect, Schedule } from "effect"

import { type Attempt, attempt, makeParts, serveRelease, UpgradeUnconfirmed } from "./UpgradeAttempt.ts"

/** How long the startup waits for nodes that do not respond. Meanwhile, this node may lead partitions that it does not serve. */
const WAIT_MS_MAX = 10_000
const RETRY_MS = 200

const isConverted = ({ status, hasEnded }: Attempt): boolean => hasEnded || status.format >= FORMAT_BASE

const obstacleOf = ({ status }: Attempt): string =>
  status.older.length > 0
    ? `The release on ${nodeList(status.older)} does not support it. Stop all nodes, and then start them with this release.`
    : `${upgradeObstacles(status).join(" ")} Then start this node again. Or stop all nodes, and start them with this release.`

/** Run it after the node's registration, and before the node flushes or serves. */
export const convertCluster = Effect.fnUntraced(function* () {
  const parts = yield* makeParts()
  if (parts.metadata.image().format >= FORMAT_BASE) return
  // Another node may be converting too.
  yield* serveRelease(parts)
  const schedule = Schedule.upTo(Schedule.spaced(RETRY_MS), { duration: WAIT_MS_MAX })
  const last = yield* attempt(parts, true).pipe(
    Effect.retry(schedule),
    Effect.repeat({ schedule, until: (one) => isConverted(one) || one.status.older.length > 0 })
  )
  if (!isConverted(last)) {
    const cause = `The cluster uses data format ${last.status.format}, and this release needs format ${FORMAT_BASE}.`
    return yield* new UpgradeUnconfirmed({
      message: `${cause} No data was lost. ${obstacleOf(last)}`
    })
  }
  yield* Effect.logInfo(`The cluster's held upgrade has ended, because this release needs data format ${FORMAT_BASE}.`)
}, Effect.scoped)
