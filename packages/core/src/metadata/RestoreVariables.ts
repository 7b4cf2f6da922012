/** The variables that record the restore of a whole cluster from an archive. */
import type { MetadataImage } from "./MetadataImage.ts"
import { type RestoreSource, VARIABLES } from "./Variables.ts"

export const RESTORE_PLAN: string = VARIABLES.restorePlan.nameOf()
export const RESTORED_FROM: string = VARIABLES.restoredFrom.nameOf()

/** Returns the id of the timeline that the cluster was restored from, or is being restored from. */
export const sourceTimeline = (image: MetadataImage): string | undefined =>
  VARIABLES.restoredFrom.read(image) ?? VARIABLES.restorePlan.read(image)?.timeline

export const isRestoring = (image: MetadataImage): boolean =>
  VARIABLES.restorePlan.isSet(image) && !VARIABLES.restoredFrom.isSet(image)

/** The plan of a restore that continues on the packs of its point. */
export interface Adoption extends RestoreSource {
  readonly heir: string
}

/** Returns undefined unless the cluster continues on the packs of the point that it is restored from. */
export const adoptionOf = (image: MetadataImage): Adoption | undefined => {
  const plan = VARIABLES.restorePlan.read(image)
  return plan?.heir === undefined ? undefined : { ...plan, heir: plan.heir }
}

/** Returns undefined unless the cluster was restored, or is being restored. */
export const restoredPointOf = (image: MetadataImage): RestoreSource | undefined => VARIABLES.restorePlan.read(image)
