/** The variables that record the restore of a whole cluster from an archive. */
import type { MetadataImage } from "./MetadataImage.ts"

/** Set when the restore begins. It stays afterward, so that a slow node cannot begin a second one. */
export const RESTORE_PLAN = "restore-plan"
/** Set when the restore is complete, to the id of the timeline that it came from. */
export const RESTORED_FROM = "restored-from"

/** Returns the id of the timeline that the cluster was restored from, or is being restored from. */
export const sourceTimeline = ({ variables }: MetadataImage): string | undefined =>
  variables.get(RESTORED_FROM) ?? JSON.parse(variables.get(RESTORE_PLAN) ?? "{}").timeline

export const isRestoring = ({ variables }: MetadataImage): boolean =>
  variables.has(RESTORE_PLAN) && !variables.has(RESTORED_FROM)
