/** Removes bytes that were written for an edit that was never recorded. */
import { DiskError } from "../../io/disk/Disk.ts"
import type { SegmentFile } from "../segment/SegmentFile.ts"
import type { LogView } from "./StoreContext.ts"

/**
 * Removes a new file, or the unlisted end of a listed one. An error is only logged, so that it does not hide the reason
 * for the removal. The next startup clears away what is left.
 */
export const discardWritten = ({ segments, context }: LogView, files: ReadonlyArray<SegmentFile>): void => {
  const { disk, handles, garbage } = context
  for (const file of files.filter(({ isRemoved }) => !isRemoved)) {
    try {
      if (!segments.files.includes(file)) {
        file.markRemoved()
        handles.close(file.logPath)
        for (const path of file.paths) disk.remove(path)
        // This releases the claim.
        garbage.remove(file.logPath)
        continue
      }
      file.follow(file.entry)
      // A truncation may have closed the file meanwhile. Its bytes must then stay until that edit is durable.
      if (file.entry.isClosed) garbage.trim(file.logPath, file.size)
      else if (handles.get(file.logPath).size() > file.size) {
        handles.get(file.logPath).truncate(file.size)
        // Nothing claims these bytes, so they must not return after a power loss.
        handles.get(file.logPath).datasyncNow()
      }
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      context.warn(`Unused bytes stay in ${file.logPath} until the next start. ${error.message}`)
    }
  }
}
