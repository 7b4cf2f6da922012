/** `test/durability/directoryFormats.test.ts` migrates real directories. A real cluster cannot skip the time limit. */
import { expect, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { TestClock } from "effect/testing"
import { relocate } from "../../src/coordinator/GroupRelocation.ts"
import { MetadataStore } from "../../src/metadata/MetadataStore.ts"
import { Partitions } from "../../src/replication/Partitions.ts"

const WRITABLE = { topic: "__consumer_offsets", partition: 7, leads: true, isEpochCommitted: true, isIsolated: false }

it.effect.each([{ leads: false }, { isEpochCommitted: false }, { isIsolated: true }])(
  "the migration of groups gives up after 60 s on a partition with %o",
  (obstacle) =>
    Effect.gen(function* () {
      const image = () => ({ topic: () => ({ partitions: [{ partition: 7 }] }) })
      const migration = yield* relocate((relocation) => relocation.copies()).pipe(
        Effect.provideService(MetadataStore, { image } as never),
        Effect.provideService(Partitions, { find: () => ({ ...WRITABLE, ...obstacle }) } as never),
        Effect.flip,
        Effect.forkChild
      )
      yield* TestClock.adjust(59_999)
      expect(migration.pollUnsafe()).toBeUndefined()
      yield* TestClock.adjust(1)
      const { message } = yield* Fiber.join(migration)
      expect(message).toBe("the cluster has not let this node lead __consumer_offsets-7 within 60 s")
    })
)
