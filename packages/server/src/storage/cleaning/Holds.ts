/** Lets a higher layer keep records from expiring. */
import type { Hold } from "@chronik-effect/core/group/share/UnfinishedWork.ts"
import type { PartitionStore } from "../log/PartitionStore.ts"

export type { Hold }

/** For a tiered log, `startOffset` is the start of its tier. */
export type Holds = (store: PartitionStore, startOffset: number) => Hold | undefined
