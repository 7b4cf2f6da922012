/** The admin handler that waits for the archive. */
import { InvalidInput, Unavailable } from "@chronik-effect/core/admin/AdminErrors.ts"
import type { ArchiveStatus } from "@chronik-effect/core/archive/Status.ts"
import { Effect } from "effect"
import type { ArchiveService } from "../../archive/service/Archive.ts"

export const archiveHandlers = (archive: ArchiveService | undefined) => ({
  SyncArchive: (): Effect.Effect<ArchiveStatus, InvalidInput | Unavailable> =>
    archive === undefined
      ? Effect.fail(new InvalidInput({ message: "This node has no archive. Start all nodes with --archive." }))
      : Effect.mapError(archive.sync, ({ message }) => new Unavailable({ message }))
})
