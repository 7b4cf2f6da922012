/** Describes an archive's lag. */
import { isReadOnly } from "@chronik-effect/client/health/ArchiveHealth.ts"
import type { ArchiveStatus } from "@chronik-effect/core/archive/Status.ts"
import { ageText, sizeText } from "@chronik-effect/core/text/Units.ts"

/** The size is also 0 while the node cannot read the archive. */
export const pointText = ({ pointTimeMs, bytes }: ArchiveStatus): string =>
  pointTimeMs === null
    ? ""
    : ` Its newest point is ${new Date(pointTimeMs).toISOString()}${bytes > 0 ? ` (${sizeText(bytes)})` : ""}.`

const stateText = (status: ArchiveStatus): string => {
  if (isReadOnly(status)) return "read-only"
  return status.lagMs === null ? "not complete yet" : `${ageText(status.lagMs)} behind`
}

export const lagText = (status: ArchiveStatus): string =>
  `The archive ${status.location} is ${stateText(status)}.${pointText(status)}`
