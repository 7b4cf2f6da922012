/**
 * The migration steps that upgrade a data directory from each supported format to the next
 * (`storage/directory/Migration`).
 */
import { Effect } from "effect"
import type { MetadataStore } from "../metadata/MetadataStore.ts"
import type { Partitions } from "../replication/Partitions.ts"
import type { MigrationStep } from "../storage/directory/Migration.ts"
import { relocate } from "./GroupRelocation.ts"

export const DIRECTORY_STEPS: ReadonlyArray<MigrationStep<MetadataStore | Partitions>> = [
  {
    from: 2,
    what: "consumer groups are copied to the partitions where Kafka's tools look for them",
    run: relocate((relocation) => relocation.copies())
  },
  {
    from: 3,
    what: "consumer groups are removed from their former partitions",
    run: relocate((relocation) => relocation.endings())
  },
  {
    from: 4,
    what: "from now on it may hold transactions, which older versions would forget",
    run: Effect.void
  },
  {
    from: 5,
    what: "from now on large batches are written to their files only, where older versions would not look for them",
    run: Effect.void
  },
  {
    from: 6,
    what: "from now on it may hold damaged replicas and conflicting records, which older versions would not report",
    run: Effect.void
  }
]
