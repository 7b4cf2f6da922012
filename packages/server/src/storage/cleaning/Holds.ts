/** Lets a higher layer keep records from expiring. */
import type { PartitionStore } from "../log/PartitionStore.ts"

/** Says that a log's records from `offset` on do not expire by age, because a share group may need them. */
export interface Hold {
  readonly offset: number
  readonly group: string
  readonly areOffsetsKnown: boolean
}

export type Holds = (store: PartitionStore) => Hold | undefined
