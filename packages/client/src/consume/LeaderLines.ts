/** A `Reader`'s fetches at one leader. Each of the two lines of `FetchPlan.ts` has its own fiber and connection. */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { monotonicMs } from "@chronik-effect/platform/runtime/MonotonicTime.ts"
import * as Effect from "effect/Effect"
import * as Latch from "effect/Latch"
import * as Scheduler from "effect/Scheduler"
import type * as Scope from "effect/Scope"
import type { ClientError } from "../connection/ClientError.ts"
import { type Address, keyOf } from "../connection/ClientOptions.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { SharedConnection } from "../connection/SharedConnection.ts"
import { asLeader, inRole } from "../connection/Silence.ts"
import { type FetchPlan, planFetch } from "./FetchPlan.ts"
import type { Lane } from "./Lane.ts"
import { type Read, type ReadOptions, readAt } from "./RangeReader.ts"

const RESPONSE_BYTES = 4 * 1024 * 1024

const copy = (records: Uint8Array): Uint8Array => new Uint8Array(records)

export interface Owner<L extends Lane> {
  readonly client: KafkaClient
  readonly scope: Scope.Scope
  readonly options: Omit<ReadOptions, "maxBytes"> & { readonly isPaused?: () => boolean }
  readonly shareBytes: () => number
  readonly isFull: () => boolean
  /** Gets a result for each range of a fetch that began at `startMs`. */
  readonly settle: (
    lanes: ReadonlyArray<L>,
    reads: ReadonlyArray<Read | ClientError>,
    startMs: number
  ) => Effect.Effect<void>
}

export class LeaderLines<L extends Lane> {
  /** The range that was served least recently is first. */
  readonly lanes: Set<L> = new Set()
  readonly #owner: Owner<L>
  readonly #address: Address
  readonly #work = { main: Latch.makeUnsafe(), side: Latch.makeUnsafe() }
  #isMainWaiting = false
  #isRetired = false

  constructor(owner: Owner<L>, address: Address) {
    this.#owner = owner
    this.#address = address
  }

  /** Call it if a range has arrived, or has room again. */
  wake(): void {
    this.#work[this.#isMainWaiting ? "side" : "main"].openUnsafe()
  }

  /** Ends both lines. It requires that no range is left. */
  retire(): void {
    assert(this.lanes.size === 0, "a leader with ranges keeps its lines")
    this.#isRetired = true
    for (const work of Object.values(this.#work)) work.openUnsafe()
  }

  run(line: "main" | "side"): Effect.Effect<void> {
    return Effect.scopedWith((scope) => this.#serve(line, scope))
  }

  #serve(line: "main" | "side", scope: Scope.Scope): Effect.Effect<void> {
    const { client, options, shareBytes, isFull } = this.#owner
    const connection = new SharedConnection(
      (onNegotiated) => client.dedicated(this.#address, { onNegotiated, reuseFrames: true }),
      scope
    )
    return Effect.gen({ self: this }, function* (this: LeaderLines<L>) {
      while (!this.#isRetired) {
        yield* this.#work[line].await
        // The ranges that are opened or taken from in this turn share the request.
        yield* Effect.yieldNow
        this.#work[line].closeUnsafe()
        if (options.isPaused?.()) continue
        const situation = { shareBytes: shareBytes(), isFull: isFull(), isMainWaiting: this.#isMainWaiting }
        const plan = planFetch(line, this.lanes, situation)
        if (plan === undefined) continue
        for (const lane of plan.lanes) lane.isFetching = true
        if (plan.maxWaitMs > 0) this.#isMainWaiting = true
        // A second range of one partition is left over.
        if (plan.maxWaitMs > 0 && plan.lanes.length < this.lanes.size) this.wake()
        yield* this.#fetch(connection, plan)
        if (line === "main") this.#isMainWaiting = false
        this.wake()
      }
    })
  }

  #fetch(shared: SharedConnection, { lanes, maxWaitMs }: FetchPlan<L>): Effect.Effect<void> {
    const { options, shareBytes, settle } = this.#owner
    const share = shareBytes()
    const ranges = lanes.map(({ range, batchBytes }) => ({ ...range, maxBytes: Math.max(share, batchBytes) }))
    const limits = { copy, ...options, maxBytes: share, responseBytes: RESPONSE_BYTES, maxWaitMs }
    const reading = Effect.flatMap(shared.get(), (connection) =>
      // The connection may still owe the response, and a later fetch would wait for it.
      Effect.tapError(readAt(connection, ranges, limits), (error) => Effect.sync(() => connection.close(error)))
    ).pipe(
      // The records must be copied before the socket is read again, because the connection reuses its buffers.
      Effect.provideService(Scheduler.PreventSchedulerYield, true)
    )
    return Effect.gen({ self: this }, function* (this: LeaderLines<L>) {
      const startMs = Math.max(yield* monotonicMs, shared.ready?.throttledUntilMs ?? Number.NEGATIVE_INFINITY)
      const reads = yield* Effect.catch(inRole(asLeader(keyOf(this.#address), ranges), reading), (error) =>
        Effect.succeed(ranges.map(() => error))
      )
      for (const [at, lane] of lanes.entries()) {
        const read = reads[at]!
        if ("state" in read && read.state === "advanced" && this.lanes.delete(lane)) this.lanes.add(lane)
      }
      yield* settle(lanes, reads, startMs)
    })
  }
}
