/** The lasting conditions of the archive and its tiers. */
import type { Rows } from "./Row.ts"

export type ArchiveReason = never

export const ARCHIVE_CONDITIONS: Rows<ArchiveReason> = {}
