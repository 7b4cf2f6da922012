/**
 * The backstop behind the estimates of a node's memory: the heap is full if a full collection has left it nearly so.
 * The node then takes no new entries and no new waiting work, whatever fills it.
 */
import { conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import type { NodeReason } from "@chronik-effect/core/conditions/NodeConditions.ts"
import { collectGarbage, oldGeneration } from "@chronik-effect/platform/memory/HeapGarbage.ts"
import { Effect, Latch, type Scope } from "effect"
import { supervise, withBackoff } from "../actor/Supervisor.ts"
import { watchCollections } from "../io/process/ProcessProbes.ts"
import { asIdle } from "../observe/Fibers.ts"
import { deriveConditions } from "../observe/NodeHealth.ts"
import type { Observability } from "../observe/Observability.ts"

/** V8 collects again at half of the remaining room, so the node notices before 93%. */
const OBJECTS_SHARE = 0.85
/** V8's limit counts whole pages, which large objects fill only in part. They can run out between two full collections. */
const PAGES_SHARE = 0.95
/** A collection stops the node for about 2 ms per MiB, so the checks take at most a twentieth of its time. */
const RECHECK_MS_PER_BYTE = 40 / 2 ** 20

/** Returns a function that says whether the heap is full. */
export const watchHeap = Effect.fnUntraced(function* (
  bytesMax: number
): Effect.fn.Return<() => boolean, never, Scope.Scope | Observability> {
  const full = Latch.makeUnsafe(false)
  let reasons: ReadonlyArray<NodeReason> = []
  const measure = (isAfterFullCollection: boolean): void => {
    const { objectBytes: bytes, pageBytes } = oldGeneration()
    const isFull = pageBytes >= PAGES_SHARE * bytesMax || (isAfterFullCollection && bytes >= OBJECTS_SHARE * bytesMax)
    if (!isFull && !isAfterFullCollection) return
    reasons = isFull ? [{ _tag: "heap-full", bytes, bytesMax }] : []
    if (isFull) full.openUnsafe()
    else full.closeUnsafe()
  }
  yield* Effect.acquireRelease(
    Effect.sync(() => watchCollections((kind) => measure(kind === "major"))),
    (cancel) => Effect.sync(cancel)
  )
  yield* deriveConditions(() => reasons)
  // A node that rejects its work makes little garbage, so V8 would not find out that memory was freed.
  const recheck = Effect.gen(function* () {
    yield* asIdle(full.await)
    for (const reason of reasons) yield* Effect.logWarning(conditionOf(reason).message)
    while (reasons.length > 0) {
      yield* asIdle(Effect.sleep(RECHECK_MS_PER_BYTE * bytesMax))
      collectGarbage()
      measure(true)
    }
  })
  const waits = { latch: "a full heap", time: "its next check" }
  yield* supervise({ name: "heap watch", part: "node", waits, restart: withBackoff }, Effect.forever(recheck))
  return () => reasons.length > 0
})
