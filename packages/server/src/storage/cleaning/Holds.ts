/** Lets a higher layer keep records from expiring. */
import type { Hold } from "@chronik-effect/core/group/share/UnfinishedWork.ts"
import type { PartitionStore } from "../log/PartitionStore.ts"

export type { Hold }

export type Holds = (store: PartitionStore) => Hold | undefined
