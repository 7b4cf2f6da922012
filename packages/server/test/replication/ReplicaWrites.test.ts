/** State machine writes reach the log in the order in which they were made, even under backpressure. */
import { ReplicaWrites } from "@chronik-effect/server/replication/ReplicaWrites.ts"
import type { Wal } from "@chronik-effect/server/storage/wal/Wal.ts"
import { Deferred, Effect, Queue } from "effect"
import { expect, it } from "vitest"
import { withAmbient } from "../Ambient.ts"

it("a write that would fit waits behind the one that does not", () =>
  Effect.runPromise(
    Effect.scoped(
      Effect.gen(function* () {
        const space = Deferred.makeUnsafe<void>()
        const rested = Deferred.makeUnsafe<void>()
        const writes = new ReplicaWrites(
          {
            awaitSpace: Deferred.await(space),
            problem: () => undefined,
            demandSpace: () => {}
          } as unknown as Wal["Service"],
          yield* Queue.unbounded<void>(),
          () => Deferred.doneUnsafe(rested, Effect.void)
        )
        yield* writes.run
        const written: Array<string> = []
        let free = 1
        const write = (name: string, size: number) => () => {
          if (size > free) return false
          free -= size
          written.push(name)
          return true
        }
        writes.put(write("large", 3))
        writes.put(write("small", 1))
        expect([written, writes.isWaiting]).toEqual([[], true])
        free = 4
        Deferred.doneUnsafe(space, Effect.void)
        yield* Deferred.await(rested)
        expect([written, writes.isWaiting]).toEqual([["large", "small"], false])
      })
    ).pipe(withAmbient)
  ))
