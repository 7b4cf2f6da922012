/**
 * Allocates producer ids that are unique across the cluster. The node reserves them in blocks through the metadata log.
 * After a crash, the unused rest of a block is skipped, so no id is ever issued twice.
 *
 * `takeNow` serves callers that cannot wait. It returns an id from a reserved block, and requests the next block before
 * the ids run out.
 */
import { firstProducerId } from "@chronik-effect/core/metadata/ProducerIds.ts"
import { Context, Effect, Layer, Semaphore } from "effect"
import { NodeConfig } from "../config/NodeConfig.ts"
import type { MetadataError } from "../metadata/MetadataState.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"

/** The block size, the same as Kafka's controller uses. */
const BLOCK_IDS = 1000
const RESERVE_IDS = 100

interface Block {
  next: number
  readonly end: number
}

export class ProducerIds extends Context.Service<
  ProducerIds,
  {
    readonly take: Effect.Effect<number, MetadataError>
    /** Completes when ids are available. */
    readonly stocked: Effect.Effect<void, MetadataError>
    /** Returns an id without waiting, or -1 if none is available yet. More are then requested in the background. */
    readonly takeNow: () => number
  }
>()("chronik/ProducerIds") {
  static readonly layer: Layer.Layer<ProducerIds, never, MetadataStore | NodeConfig> = Layer.effect(
    ProducerIds,
    Effect.gen(function* () {
      const store = yield* MetadataStore
      const { nodeId } = yield* NodeConfig
      const oneAtATime = yield* Semaphore.make(1)
      const scope = yield* Effect.scope
      const runFork = Effect.runForkWith(yield* Effect.context<never>())
      const blocks: Array<Block> = []
      let isFilling = false

      const left = () => blocks.reduce((sum, { next, end }) => sum + end - next, 0)
      const takeNow = (): number => {
        const block = blocks[0]
        if (block === undefined) return -1
        const id = block.next++
        if (block.next === block.end) blocks.shift()
        return id
      }
      const allocate = Effect.gen(function* () {
        const result = yield* store.propose({ _tag: "AllocateProducerIds", nodeId, count: BLOCK_IDS })
        if (result._tag !== "ProducerIds") {
          return yield* Effect.die(
            new Error(`unexpected result ${result._tag} from the metadata log for a producer id allocation`)
          )
        }
        const next = firstProducerId(store.image().clusterId) + result.first
        blocks.push({ next, end: next + result.count })
      })
      /** Refills in the background. If the metadata log has no leader, the next caller that needs an id tries again. */
      const refill = Effect.ensuring(
        Effect.catch(allocate.pipe(oneAtATime.withPermits(1)), (error) =>
          Effect.logDebug(`Cannot preallocate producer ids: ${error.message}`)
        ),
        Effect.sync(() => {
          isFilling = false
        })
      )
      return ProducerIds.of({
        take: Effect.suspend(() => {
          const id = takeNow()
          return id >= 0 ? Effect.succeed(id) : Effect.map(allocate, takeNow)
        }).pipe(oneAtATime.withPermits(1)),
        stocked: Effect.suspend(() => (left() > 0 ? Effect.void : allocate)).pipe(oneAtATime.withPermits(1)),
        takeNow: () => {
          const id = takeNow()
          if (!isFilling && left() < RESERVE_IDS) {
            isFilling = true
            runFork(Effect.forkIn(refill, scope))
          }
          return id
        }
      })
    })
  )
}
