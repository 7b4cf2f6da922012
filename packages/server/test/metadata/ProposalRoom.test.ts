import { MemoryAccount } from "@chronik-effect/core/memory/MemoryAccount.ts"
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { emptyImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { additionOf, MetadataMemory } from "@chronik-effect/core/metadata/MetadataMemory.ts"
import { APPLIED } from "@chronik-effect/core/metadata/Outcome.ts"
import { expect, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { TestClock } from "effect/testing"
import { topicIdOf } from "../../../core/test/metadata/Arbitrary.ts"
import { withRoom } from "../../src/metadata/ProposalRoom.ts"

const create = (partitions: number): Command => ({
  ...{ _tag: "CreateTopic", name: "t", topicId: topicIdOf(0), internal: false, configs: [] },
  partitions: Array.from({ length: partitions }, () => ({ replicas: [1], isr: [1], leader: 1 }))
})

it.effect("a proposal is repeated while a node loads, until its timeout", () =>
  Effect.gen(function* () {
    const [account, image] = [new MemoryAccount({ limitBytes: 1e6 }), emptyImage("c")]
    const memory = new MetadataMemory(account.open(), 1, image)
    const shard = account.open()
    const propose = (partitions: number, timeoutMs: number) =>
      Effect.sync(() => memory.problem(image, additionOf(image, create(partitions))!) ?? APPLIED).pipe(
        withRoom({ image }, account, 1)(create(partitions), timeoutMs),
        Effect.match({ onSuccess: ({ _tag }) => _tag, onFailure: ({ message }) => message }),
        Effect.forkChild({ startImmediately: true })
      )
    const calls = [yield* propose(1, 0), yield* propose(10, 1_000), yield* propose(10, 2_000)]
    yield* TestClock.adjust(1_000)
    account.loaded(shard)
    yield* TestClock.adjust(100)
    expect(yield* Fiber.joinAll(calls)).toEqual(["Applied", expect.stringContaining("still loading"), "Applied"])
  })
)
