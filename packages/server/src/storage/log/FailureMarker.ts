/**
 * The failure marker is `replica-failed.json` in a partition's directory, with `{ kind, reason }`. It preserves a
 * replica's failure across restarts. The log's next incarnation has another directory, so the marker never
 * applies to it.
 */

import { rethrowAssertion } from "@chronik-effect/core/base/Assert.ts"
import { utf8Text } from "@chronik-effect/core/base/Bytes.ts"
import type { ReplicaFailure } from "@chronik-effect/core/node/ReplicaFailure.ts"
import { DiskError, readWhole, writeWhole } from "../../io/disk/Disk.ts"
import { FAILURE_MARKER } from "../segment/Names.ts"
import type { LogView } from "./StoreContext.ts"

export { FAILURE_MARKER }

/**
 * Writes the marker, or removes it if there is no failure. It is synchronous, because the marker must be on disk before
 * the controller learns of the failure.
 */
export const saveFailure = ({ context, segments }: LogView, failure: ReplicaFailure | undefined): void => {
  const { directory } = segments
  const { disk } = context
  try {
    if (failure === undefined) return disk.remove(disk.join(directory, FAILURE_MARKER))
    context.claims.add(directory)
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

/** Returns the failure that an earlier process recorded. An unreadable marker counts as the most severe failure. */
export const savedFailure = ({ context: { disk }, segments: { directory } }: LogView): ReplicaFailure => {
  const path = disk.join(directory, FAILURE_MARKER)
  try {
    const { kind, reason } = JSON.parse(utf8Text(readWhole(disk, path))) as ReplicaFailure
    // Load `broken` as `damaged`: the broken in-memory state does not survive a restart, so only the files are in
    // doubt.
    return { kind: kind === "damaged" || kind === "broken" ? "damaged" : "incomplete", reason: String(reason) }
  } catch (error) {
    rethrowAssertion(error)
    return { kind: "incomplete", reason: `Cannot read ${path}: ${String(error)}` }
  }
}
