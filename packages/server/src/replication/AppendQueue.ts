/**
 * Queues append requests from remote leaders that cannot be accepted yet, preserving their order within each partition.
 *
 * A request waits for one of two reasons. While the write-ahead log (WAL) is full, all requests wait. While the WAL is
 * under pressure, requests that contain only committed records wait. Those requests are for a replica that is catching
 * up. No client is waiting for them, so they must not fill the WAL ahead of the records that clients write to this
 * node.
 *
 * The queue is bounded. Requests beyond `QUEUED_BYTES_MAX` are dropped as if the connection had broken, and the leader
 * resends them. Requests with records are also dropped while the disk is full or stalled. Requests without records are
 * still accepted then, because they tell the follower which data it may delete.
 *
 * Some commits lead to free space. If one needs a full follower, the follower accepts the uncommitted records, and takes
 * their space from its reserve.
 */
import { ownedAppendRequest } from "@chronik-effect/core/peer/ReplicaCodec.ts"
import type { AppendRequest } from "@chronik-effect/core/replication/AppendRequest.ts"
import { MEMORY } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import { Effect, Queue, type Scope } from "effect"
import { supervise, withBackoff } from "../actor/Supervisor.ts"
import type { Observability } from "../observe/Observability.ts"
import type { Wal } from "../storage/wal/Wal.ts"
import type { ReplicaWrites } from "./ReplicaWrites.ts"

type PeerAppend = AppendRequest<Uint8Array>

export const QUEUED_BYTES_MAX: number = MEMORY.replicationBytes
/** The size charged for a request, excluding its records. */
const REQUEST_OVERHEAD_BYTES = 512

export class AppendQueue {
  /** The queued requests, by topic and partition. No list is empty. */
  readonly #queued = new Map<string, Array<PeerAppend>>()
  #queuedBytes = 0
  readonly #wal: Wal["Service"]
  readonly #writes: ReplicaWrites
  readonly #stalls: Queue.Queue<void>
  readonly #accept: (request: PeerAppend) => void
  readonly #freesSpace: (request: PeerAppend) => boolean

  /** `accept` receives each request when it may proceed. `freesSpace` selects the commits that may use the reserve. */
  constructor(
    wal: Wal["Service"],
    writes: ReplicaWrites,
    stalls: Queue.Queue<void>,
    accept: (request: PeerAppend) => void,
    freesSpace: (request: PeerAppend) => boolean = () => false
  ) {
    this.#freesSpace = freesSpace
    this.#accept = accept
    this.#wal = wal
    this.#writes = writes
    this.#stalls = stalls
  }

  get heldBytes(): number {
    return this.#queuedBytes
  }

  /** Whether new records can be written without waiting. */
  get isOpen(): boolean {
    return !this.#writes.isWaiting && this.#wal.problem() === undefined
  }

  receive(request: PeerAppend): void {
    if (this.#isDropped(request)) return
    if (this.#queued.size === 0 && this.#mayProceed(request)) return this.#accept(request)
    const key = keyOf(request)
    const queuedBefore = this.#queued.get(key)
    if (queuedBefore === undefined && this.#mayProceed(request)) return this.#accept(request)
    const bytes = bytesOf(request)
    if (this.#queuedBytes + bytes > QUEUED_BYTES_MAX) return
    this.#queuedBytes += bytes
    if (queuedBefore !== undefined) return void queuedBefore.push(ownedAppendRequest(request))
    this.#queued.set(key, [ownedAppendRequest(request)])
    if (this.#queued.size === 1) Queue.offerUnsafe(this.#stalls, undefined)
  }

  #isDropped(request: PeerAppend): boolean {
    const { previous, end, highWatermark } = request
    const isUncommitted = previous.offset >= highWatermark
    if (isUncommitted && this.#wal.problem() === "full" && this.#freesSpace(request)) return false
    return this.#wal.problem() !== undefined && end.offset > previous.offset
  }

  #mayProceed(request: PeerAppend): boolean {
    if (this.#writes.isWaiting) return false
    const isCatchUp = request.batches.length > 0 && request.end.offset <= request.highWatermark
    return !isCatchUp || !this.#wal.isUnderPressure()
  }

  /** Releases requests round-robin, so that no partition waits for another partition's backlog. */
  #resume(): void {
    for (let progressed = true; progressed;) {
      progressed = false
      for (const [key, requests] of this.#queued) {
        const isDropped = this.#isDropped(requests[0]!)
        if (!isDropped && !this.#mayProceed(requests[0]!)) continue
        const request = requests.shift()!
        if (requests.length === 0) this.#queued.delete(key)
        this.#queuedBytes -= bytesOf(request)
        if (!isDropped) this.#accept(request)
        progressed = true
      }
    }
  }

  /** Retries the queued requests whenever the WAL makes progress. Ends when the WAL fails. */
  readonly run: Effect.Effect<void, never, Scope.Scope | Observability> = Effect.suspend(() =>
    Effect.asVoid(
      supervise(
        {
          name: "replica append queue",
          part: "partitions",
          waits: { queue: "a delayed append request", deferred: "space in the write-ahead log" },
          restart: withBackoff
        },
        Effect.forever(
          Effect.gen({ self: this }, function* (this: AppendQueue) {
            if (this.#queued.size === 0) yield* Queue.take(this.#stalls)
            this.#resume()
            if (this.#queued.size > 0) yield* this.#wal.progress
          })
        ).pipe(Effect.catchTag("WalFailed", () => Effect.void))
      )
    )
  )
}

const keyOf = ({ topicId, partition }: PeerAppend): string => `${topicId}/${partition}`

const bytesOf = ({ batches }: PeerAppend): number => {
  let bytes = REQUEST_OVERHEAD_BYTES
  for (const { data } of batches) bytes += data.length
  return bytes
}
