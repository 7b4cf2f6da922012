/** Rule 42: a leader never assigns an offset below the end of its tier, and never serves other records there. */
import { EPOCHS_MAX, type LeaderEpochs } from "../log/LeaderEpochs.ts"
import type { OffsetAndEpoch } from "./OffsetAndEpoch.ts"

/** Returns whether a log must restart at the tier's end before it leads. An empty tier's epoch is -1. */
export const lacksTierEnd = (
  { logStartOffset, logEndOffset }: { readonly logStartOffset: number; readonly logEndOffset: number },
  epochs: Pick<LeaderEpochs, "epochAt" | "latestEpoch" | "size">,
  { epoch, offset }: OffsetAndEpoch,
  isUnclean: boolean
): boolean => {
  if (logEndOffset < offset) return true
  // With so many epochs, some replica may have evicted the oldest, and a difference proves nothing.
  const isComparable = epoch >= 0 && logStartOffset < offset && epochs.size < EPOCHS_MAX / 2
  const own = epochs.epochAt(offset - 1)
  // A clean election must never cost records, so it trusts only the latest epoch, like the election itself.
  return isComparable && own !== epoch && (isUnclean || own === epochs.latestEpoch || epochs.latestEpoch < epoch)
}
