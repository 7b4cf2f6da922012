import { MemoryAccount } from "@chronik-effect/core/memory/MemoryAccount.ts"
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { emptyImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { MetadataMemory } from "@chronik-effect/core/metadata/MetadataMemory.ts"
import { APPLIED } from "@chronik-effect/core/metadata/Outcome.ts"
import { expect, it } from "@effect/vitest"
import { Effect, Fiber, Latch } from "effect"
import { TestClock } from "effect/testing"
import { topicIdOf } from "../../../core/test/metadata/Arbitrary.ts"
import { withRoom } from "../../src/metadata/ProposalRoom.ts"

const create = (partitions: number): Command => ({
  ...{ _tag: "CreateTopic", name: "t", topicId: topicIdOf(0), internal: false, configs: [] },
  partitions: Array.from({ length: partitions }, () => ({ replicas: [1], isr: [1], leader: 1 }))
})

it.effect("while a shard loads, a small topic passes, and a large one waits until its timeout", () =>
  Effect.gen(function* () {
    const [account, image, loaded] = [new MemoryAccount({ limitBytes: 1e6 }), emptyImage("c"), Latch.makeUnsafe()]
    const state = { image, memory: new MetadataMemory(account, 1, image) }
    account.open(() => ({}))
    const propose = (partitions: number, timeoutMs: number) =>
      Effect.succeed(APPLIED).pipe(
        withRoom(state, { account, nextLoaded: loaded.await }, 1)(create(partitions), timeoutMs),
        Effect.match({ onSuccess: ({ _tag }) => _tag, onFailure: ({ message }) => message }),
        Effect.forkChild({ startImmediately: true })
      )
    const calls = [yield* propose(1, 1_000), yield* propose(10, 1_000), yield* propose(10, 2_000)]
    yield* TestClock.adjust(1_000)
    yield* loaded.open
    expect(yield* Fiber.joinAll(calls)).toEqual(["Applied", expect.stringContaining("still loading"), "Applied"])
  })
)
