/** How far the scrub has come, and when it runs. */
import { assert } from "../base/Assert.ts"
import type { ScrubPass, ScrubStage } from "../metadata/Variables.ts"

export const SCRUB_RATE = "archive.scrub.bytes.per.second"

/** A small archive would otherwise be downloaded over and over. */
const PASSES_SHARE = 1 / 1_000
const PERIOD_MS_MAX = 30 * 86_400_000

/** Returns the stage after `ended`, or the first one. The sorted `owners` may change during a pass. */
export const nextStage = (ended: ScrubStage | undefined, owners: ReadonlyArray<string>): ScrubStage => {
  assert(ended?._tag !== "Ended", "a pass that has ended has no next stage")
  if (ended?._tag === "Documents")
    return ended.folder === "checkpoints" ? { _tag: "Documents", folder: "journal" } : { _tag: "Ended" }
  const owner = owners.find((one) => ended === undefined || one > ended.owner)
  return owner === undefined ? { _tag: "Documents", folder: "checkpoints" } : { _tag: "Objects", owner }
}

/** A pass that seems to have begun in the future must not hold up the next one. */
export const isPassDue = ({ startedMs, bytes }: ScrubPass, bytesPerSecond: number, wallMs: number): boolean => {
  assert(bytesPerSecond > 0, "a scrub that is off has no passes")
  return Math.abs(wallMs - startedMs) >= Math.min((1_000 * bytes) / bytesPerSecond / PASSES_SHARE, PERIOD_MS_MAX)
}
