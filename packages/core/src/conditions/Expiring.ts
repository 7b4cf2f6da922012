/** What the conditions about disk space say once the operator has lowered a retention. */
import { sizeText } from "../text/Units.ts"

export type Expiring = {
  /** What the recent changes of retention delete from the node's disk when their undo delay ends. */
  readonly expiringBytes?: number | undefined
}

export const whileExpiring = ({ expiringBytes }: Expiring): string | undefined =>
  expiringBytes
    ? `A changed retention is deleting ${sizeText(expiringBytes)}, which takes a minute or two. If that is too little, free more space.`
    : undefined
