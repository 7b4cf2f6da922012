/** What the shards of a node take from its memory while they load, and what they give back. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Deferred, Effect } from "effect"
import { expect } from "vitest"
import { StoredState } from "../../src/memory/StoredState.ts"
import { MemoryLog } from "./MemoryLog.ts"
import { commit, open, virtual } from "./ShardHarness.ts"

virtual("shards replay their logs one at a time, and a closed shard gives up its turn and its ledger", () =>
  Effect.gen(function* () {
    const { account } = yield* StoredState
    const started = yield* Effect.forEach([0, 1, 2], () => Deferred.make<void>())
    const finish = yield* Deferred.make<void>()
    const logs = started.map((begun) =>
      Object.assign(new MemoryLog(), {
        replay: () => Effect.andThen(Deferred.succeed(begun, undefined), Deferred.await(finish))
      })
    )
    const [first, , last] = yield* Effect.forEach(logs, open)
    const startedNow = Effect.forEach(started, Deferred.isDone)
    yield* Deferred.await(started[0]!)
    expect(yield* startedNow).toEqual([true, false, false])
    first!.close(ErrorCode.NOT_COORDINATOR)
    yield* Deferred.await(started[1]!)
    expect(yield* startedNow).toEqual([true, true, false])
    yield* Deferred.succeed(finish, undefined)
    yield* last!.ask(commit(1))
    yield* last!.ask(commit(2))
    expect([account.chargedBytes > 0, account.cache.bytes > 0]).toEqual([true, true])
    last!.close(ErrorCode.NOT_COORDINATOR)
    yield* Effect.yieldNow
    expect([account.chargedBytes, account.cache.bytes]).toEqual([0, 0])
  })
)
