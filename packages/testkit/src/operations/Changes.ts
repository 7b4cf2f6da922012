/**
 * Reports the changes that no response to a client announces: records of the kit and the admin API, writes with
 * `acks=0`, transaction markers, expired members and new metadata. Each of them reaches a log, so a wait watches all
 * logs, as a delayed fetch does. Nothing is watched while no test waits.
 */
import { ByteWait } from "@chronik-effect/core/purgatory/ByteWait.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Effect, type Scope } from "effect"
import type { Harness } from "../harness/Harness.ts"

/** Calls `changed` at the next change of any log on one node. Returns a function that stops watching. */
const watchNode = Effect.fnUntraced(function* (changed: () => void) {
  const partitions = yield* Partitions
  const unsubscribe = [(yield* MetadataStore).subscribe(changed), partitions.onLeadership(changed)]
  const wait = new ByteWait(changed)
  for (const partition of partitions.all()) {
    if (partition.leads) wait.addPartition(partition.readable(false), 1)
  }
  wait.waitFor(1)
  return () => {
    wait.cancel()
    for (const stop of unsubscribe) stop()
  }
})

/** Reports the next change of any log to the harness, until the scope closes. */
export const watchLogs = (harness: Harness): Effect.Effect<void, never, Scope.Scope> =>
  Effect.forEach(
    harness.nodes,
    (node) =>
      Effect.suspend(() =>
        node.isServing
          ? Effect.acquireRelease(
              Effect.promise(() => node.run(watchNode(() => harness.changed()))),
              (stop) => Effect.sync(stop)
            )
          : Effect.void
      ),
    { discard: true }
  )
