/** Makes the coordinators of one node run their periodic checks now. Each effect completes when the results are committed. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { monotonicMs } from "@chronik-effect/platform/runtime/MonotonicTime.ts"
import type { CoordinatorShard } from "@chronik-effect/server/coordinator/CoordinatorShard.ts"
import { GroupCoordinator } from "@chronik-effect/server/coordinator/GroupCoordinator.ts"
import { TransactionCoordinator } from "@chronik-effect/server/coordinator/TransactionCoordinator.ts"
import { Effect } from "effect"

/** Reads a shard once it has loaded. Returns nothing if the shard has closed. Each attempt waits for the load. */
const readLoaded = <Machine, Command, Record, Response, A>(
  shard: CoordinatorShard<Machine, Command, Record, Response>,
  view: (machine: Machine) => ReadonlyArray<A>
): Effect.Effect<ReadonlyArray<A>> =>
  Effect.flatMap(
    shard.read<ReadonlyArray<A> | ErrorCode>(view, (errorCode) => errorCode),
    (result) => {
      if (result === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS) return readLoaded(shard, view)
      return Effect.succeed(typeof result === "number" ? [] : result)
    }
  )

const runOnAll = <Machine, Command, Record, Response>(
  shards: ReadonlyArray<CoordinatorShard<Machine, Command, Record, Response>>,
  command: Command
): Effect.Effect<void> =>
  Effect.forEach(
    shards,
    (shard) =>
      Effect.suspend(() => {
        shard.tell(command)
        return Effect.repeat(
          readLoaded(shard, () => [shard.isSweeping]),
          { while: ([isSweeping]) => isSweeping === true }
        )
      }),
    { concurrency: "unbounded", discard: true }
  )

const allTransactions = Effect.gen(function* () {
  const { shards } = yield* TransactionCoordinator
  return (yield* Effect.forEach(shards(), (shard) =>
    readLoaded(shard, (machine) => [...machine.transactions()])
  )).flat()
})

/** Returns the time until each open transaction times out. */
export const transactionDeadlinesMs = Effect.gen(function* () {
  const { shards } = yield* TransactionCoordinator
  const timeouts = yield* Effect.forEach(shards(), (shard) => readLoaded(shard, (machine) => machine.timeouts()))
  const nowMs = yield* monotonicMs
  return timeouts.flat().map((timeoutMs) => Math.max(1, timeoutMs - nowMs))
})

/** Waits for the markers of all transactions that are committing or aborting. */
export const awaitMarkers = Effect.gen(function* () {
  const { ending } = yield* TransactionCoordinator
  for (const [transactionalId] of yield* allTransactions) yield* ending(transactionalId) ?? Effect.void
})

export const abortTimedOut = Effect.gen(function* () {
  yield* runOnAll((yield* TransactionCoordinator).shards(), { _tag: "CheckTimeouts" })
  yield* awaitMarkers
})

export const expireOffsetsAndIds = Effect.gen(function* () {
  yield* runOnAll((yield* GroupCoordinator).shards(), { _tag: "ExpireOffsets" })
  yield* runOnAll((yield* TransactionCoordinator).shards(), { _tag: "Forget" })
})
