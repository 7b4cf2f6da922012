/** Rule 42: a leader never assigns an offset below the end of its tier, and never serves other records there. */
import { AFTER_MERGED_MIN, type LeaderEpochs } from "../log/LeaderEpochs.ts"
import type { OffsetAndEpoch } from "./OffsetAndEpoch.ts"

/** Returns whether a log must restart at the tier's end before it leads. An empty tier's epoch is -1. */
export const lacksTierEnd = (
  { logStartOffset, logEndOffset }: { readonly logStartOffset: number; readonly logEndOffset: number },
  epochs: Pick<LeaderEpochs, "epochAt" | "latestEpoch" | "size">,
  { epoch, offset }: OffsetAndEpoch,
  isUnclean: boolean
): boolean => {
  if (logEndOffset < offset) return true
  const own = epochs.epochAt(offset - 1)
  // A replica that was stored up to format 14 may have merged such old epochs, so a difference proves nothing.
  const mayBeMerged = Math.min(epochs.size, epochs.latestEpoch - Math.max(own, epoch)) >= AFTER_MERGED_MIN
  const isComparable = epoch >= 0 && logStartOffset < offset && !mayBeMerged
  // A clean election must never cost records, so it trusts only the latest epoch, like the election itself.
  return isComparable && own !== epoch && (isUnclean || own === epochs.latestEpoch || epochs.latestEpoch < epoch)
}
