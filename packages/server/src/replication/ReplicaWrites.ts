/**
 * Passes the writes of the replica state machines to the write-ahead log, in the order in which they were emitted.
 *
 * A state machine has already changed its state when it emits a write, so the write cannot be rejected for lack of
 * space. A write that does not fit waits here, along with all later writes, until the WAL has space. The queue is
 * bounded because its callers stop feeding the state machines while `isWaiting` is true.
 */
import { Deferred, Effect, Exit, Queue, type Scope } from "effect"
import { supervise, withBackoff } from "../actor/Supervisor.ts"
import type { Observability } from "../observe/Observability.ts"
import type { Wal } from "../storage/wal/Wal.ts"

/** Writes the remaining part of a write to the WAL. Returns false if there is no space, and is then called again. */
export type Attempt = () => boolean

/**
 * The delay between attempts while the disk is full. Each attempt makes the WAL try to grow, and the failure to grow
 * triggers the next attempt. Without a delay, this would be a busy loop.
 */
const FULL_DISK_RETRY_MS = 50

export class ReplicaWrites {
  readonly #waiting: Array<Attempt> = []
  readonly #stalls: Queue.Queue<void>
  readonly #wal: Wal["Service"]
  #written: Deferred.Deferred<void> | undefined
  readonly #onSpace: () => void

  /** `onSpace` is called when queued writes have reached the WAL. */
  constructor(wal: Wal["Service"], stalls: Queue.Queue<void>, onSpace: () => void) {
    this.#onSpace = onSpace
    this.#wal = wal
    this.#stalls = stalls
  }

  get isWaiting(): boolean {
    return this.#waiting.length > 0
  }

  /** Completes when the queue is empty, or when the disk turns out to be full or stalled. */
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
    if (done > 0) this.#onSpace()
    const written = this.#written
    if (written === undefined || (this.isWaiting && this.#wal.problem() === undefined)) return
    this.#written = undefined
    Deferred.doneUnsafe(written, Exit.void)
  }

  /** Retries the queued writes whenever the WAL has space. Ends when the WAL fails. */
  readonly run: Effect.Effect<void, never, Scope.Scope | Observability> = Effect.suspend(() =>
    Effect.asVoid(
      supervise(
        {
          name: "replica writes",
          part: "partitions",
          waits: { queue: "a write that did not fit", deferred: "space in the write-ahead log" },
          restart: withBackoff
        },
        Effect.forever(
          Effect.gen({ self: this }, function* (this: ReplicaWrites) {
            if (!this.isWaiting) yield* Queue.take(this.#stalls)
            this.#wal.demandSpace()
            yield* this.#wal.awaitSpace
            this.#resume()
            if (this.isWaiting && this.#wal.full()) yield* Effect.sleep(FULL_DISK_RETRY_MS)
          })
        ).pipe(Effect.catchTag("WalFailed", () => Effect.void))
      )
    )
  )
}
