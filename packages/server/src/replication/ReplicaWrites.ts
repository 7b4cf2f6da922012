/**
 * Writes of the replicas' machines on their way into the write-ahead log, in the order in which the machines made them.
 *
 * A machine has changed its state when it emits a write: it cannot be told that there is no room. What finds none waits here, and
 * everything behind it too, until the log has room again. Bounded by whoever hands frames to the machines (`isWaiting`).
 */
import { Deferred, Effect, Exit, Queue, type Scope } from "effect"
import { supervise } from "../actor/Supervisor.ts"
import type { Wal } from "../storage/wal/Wal.ts"

/** Puts a write into the log, or what is left of it. False: no room, it is called again. */
export type Attempt = () => boolean

/** Each attempt makes the log try to grow, and its failure wakes the next attempt. Without a pause that is a busy loop. */
const FULL_DISK_RETRY_MS = 50

export class ReplicaWrites {
  readonly #waiting: Array<Attempt> = []
  readonly #stalls: Queue.Queue<void>
  readonly #wal: Wal["Service"]
  #written: Deferred.Deferred<void> | undefined
  /** What waited is in the log. */
  onRoom: () => void = () => {}

  constructor(wal: Wal["Service"], stalls: Queue.Queue<void>) {
    this.#wal = wal
    this.#stalls = stalls
  }

  get isWaiting(): boolean {
    return this.#waiting.length > 0
  }

  /** Completes when nothing waits here, or when the disk turns out to be full or stalled. */
  readonly written: Effect.Effect<void> = Effect.suspend(() => {
    if (!this.isWaiting) return Effect.void
    this.#written ??= Deferred.makeUnsafe<void>()
    return Deferred.await(this.#written)
  })

  put(attempt: Attempt): void {
    if (this.#waiting.length === 0 && attempt()) return
    this.#waiting.push(attempt)
    if (this.#waiting.length === 1) Queue.offerUnsafe(this.#stalls, undefined)
  }

  #resume(): void {
    let done = 0
    try {
      while (done < this.#waiting.length && this.#waiting[done]!()) done++
    } finally {
      this.#waiting.splice(0, done)
    }
    if (done > 0) this.onRoom()
    const written = this.#written
    if (written === undefined || (this.isWaiting && this.#wal.problem() === undefined)) return
    this.#written = undefined
    Deferred.doneUnsafe(written, Exit.void)
  }

  /** Waits for room as long as something waits here. Ends with the log. */
  readonly run: Effect.Effect<void, never, Scope.Scope> = Effect.suspend(() =>
    Effect.asVoid(
      supervise(
        {
          name: "replica writes",
          part: "partitions",
          waits: { queue: "a write that found no room", deferred: "room in the log" },
          restart: "always"
        },
        Effect.forever(
          Effect.gen({ self: this }, function* (this: ReplicaWrites) {
            if (!this.isWaiting) yield* Queue.take(this.#stalls)
            this.#wal.insist()
            yield* this.#wal.room
            this.#resume()
            if (this.isWaiting && this.#wal.full()) yield* Effect.sleep(FULL_DISK_RETRY_MS)
          })
        ).pipe(Effect.catchTag("WalFailed", () => Effect.void))
      )
    )
  )
}
