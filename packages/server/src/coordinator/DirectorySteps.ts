/**
 * The migration steps that upgrade a data directory from each format below 14 to the next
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
    what: "copying consumer groups to the partitions where Kafka's tools expect them",
    run: relocate((relocation) => relocation.copies())
  },
  {
    from: 3,
    what: "removing consumer groups from their old partitions",
    run: relocate((relocation) => relocation.tombstones())
  },
  {
    from: 4,
    what: "it can now contain transactions, which older versions would lose",
    run: Effect.void
  },
  {
    from: 5,
    what: "large batches are now written directly to segment files, where older versions would not find them",
    run: Effect.void
  },
  {
    from: 6,
    what: "it can now contain damaged replicas and conflicting records, which older versions would not report",
    run: Effect.void
  },
  {
    from: 7,
    what: "its checkpoint now lists all files of each partition, in a form that older versions cannot read",
    run: Effect.void
  },
  {
    from: 8,
    what: "its topics can now require registered schemas, which older versions would not enforce",
    run: Effect.void
  },
  {
    from: 9,
    what: "it can now contain share groups, which older versions would ignore",
    run: Effect.void
  },
  {
    from: 10,
    what: "it can now contain files that were set aside, and a record of each node's former directories",
    run: Effect.void
  },
  {
    from: 11,
    what: "its metadata can now record an archive and an unfinished restore, which older versions cannot read",
    run: Effect.void
  },
  {
    from: 12,
    what: "its topics can now keep old records only in the archive, where older versions would not find them",
    run: Effect.void
  },
  {
    from: 13,
    what: "its metadata can now have mirrored topics, which older versions would keep closed after a cutover",
    run: Effect.void
  }
]
