/** The records that the kit writes and reads. */

import type { DecodedView } from "@chronik-effect/core/admin/RecordRpcs.ts"
import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"

/** The parts of a record that name a schema. */
export interface DecodedViews {
  readonly decodedKey?: DecodedView | undefined
  readonly decodedValue?: DecodedView | undefined
}

export interface OutgoingRecord extends RecordInput {
  readonly partition?: number | undefined
}
