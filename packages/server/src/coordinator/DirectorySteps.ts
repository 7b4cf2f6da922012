/** The migration steps of a data directory (`storage/directory/Migration`). */

import type { MetadataStore } from "../metadata/MetadataStore.ts"
import type { Partitions } from "../replication/Partitions.ts"
import type { MigrationStep } from "../storage/directory/Migration.ts"
import { relocate } from "./GroupRelocation.ts"

export const DIRECTORY_STEPS: ReadonlyArray<MigrationStep<MetadataStore | Partitions>> = [
  {
    from: 2,
    what: "copying consumer groups to the partitions where Kafka's tools expect them",
    run: relocate((relocation) => relocation.copies())
  },
  {
    from: 3,
    what: "removing consumer groups from their old partitions",
    run: relocate((relocation) => relocation.tombstones())
  }
]
