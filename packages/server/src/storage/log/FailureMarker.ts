/**
 * `replica-failed.json` in a partition's directory: `{ kind, reason }`. It keeps a failure across restarts, and it leaves with the
 * directory, so it never applies to the next log of the partition.
 */
import { utf8Text } from "@chronik-effect/core/base/Bytes.ts"
import type { ReplicaFailure } from "@chronik-effect/core/node/ReplicaFailure.ts"
import { DiskError, readWhole, writeWhole } from "../../io/Disk.ts"
import type { Segments } from "./Segments.ts"

export const FAILURE_MARKER = "replica-failed.json"

/** Synchronous: the marker must be on disk before the controller hears of the failure. Without a failure it removes the marker. */
export const saveFailure = ({ context, directory }: Segments, failure: ReplicaFailure | undefined): void => {
  const { disk } = context
  try {
    if (failure === undefined) return disk.remove(disk.join(directory, FAILURE_MARKER))
    disk.makeDirectory(directory)
    writeWhole(disk, directory, FAILURE_MARKER, new TextEncoder().encode(`${JSON.stringify(failure)}\n`))
    disk.syncDirectory(context.directory)
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    context.warn(
      `Cannot update ${FAILURE_MARKER} in ${directory}, so the next start has to check again. ${error.message}`
    )
  }
}

/** The failure that an earlier process recorded. A marker that cannot be read counts as the most severe one. */
export const savedFailure = ({ context: { disk }, directory }: Segments): ReplicaFailure | undefined => {
  const path = disk.join(directory, FAILURE_MARKER)
  try {
    if (!disk.exists(path)) return undefined
    const { kind, reason } = JSON.parse(utf8Text(readWhole(disk, path))) as ReplicaFailure
    // A restart replaces the memory of a broken replica, as it does after a crash.
    return { kind: kind === "damaged" || kind === "broken" ? "damaged" : "incomplete", reason: String(reason) }
  } catch (error) {
    return { kind: "incomplete", reason: `Cannot read ${path}: ${String(error)}` }
  }
}
