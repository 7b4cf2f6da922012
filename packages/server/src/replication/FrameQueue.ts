/**
 * Queues append requests from remote leaders that cannot be accepted yet, preserving their order within each partition.
 *
 * A request waits for one of two reasons. While the write-ahead log is full, no request is accepted. While it is under
 * pressure, requests that contain only committed records wait: no client is waiting for a replica that is catching up,
 * so it must not fill the WAL ahead of the records that clients write to this node.
 *
 * The queue is bounded. Requests beyond `HELD_BYTES_MAX` are dropped as if the connection had broken, and the leader
 * resends them. Requests with records are also dropped while the disk is full or stalled. Requests without records are
 * still accepted, because they say which data may be deleted.
 */
import { ownedFrame } from "@chronik-effect/core/peer/ReplicaCodec.ts"
import type { Frame } from "@chronik-effect/core/replication/Frame.ts"
import { Effect, Queue, type Scope } from "effect"
import { supervise } from "../actor/Supervisor.ts"
import type { Wal } from "../storage/wal/Wal.ts"
import type { ReplicaWrites } from "./ReplicaWrites.ts"

type PeerFrame = Frame<Uint8Array>

export const HELD_BYTES_MAX = 64 * 1024 * 1024
/** The size charged for a request, excluding its records. */
const FRAME_BYTES = 512

export class FrameQueue {
  /** The queued requests, by topic and partition. No list is empty. */
  readonly #held = new Map<string, Array<PeerFrame>>()
  #heldBytes = 0
  readonly #wal: Wal["Service"]
  readonly #writes: ReplicaWrites
  readonly #stalls: Queue.Queue<void>
  /** Receives each request when it may proceed. */
  take: (frame: PeerFrame) => void = () => {}

  constructor(wal: Wal["Service"], writes: ReplicaWrites, stalls: Queue.Queue<void>) {
    this.#wal = wal
    this.#writes = writes
    this.#stalls = stalls
  }

  get heldBytes(): number {
    return this.#heldBytes
  }

  receive(frame: PeerFrame): void {
    if (this.#isDropped(frame)) return
    if (this.#held.size === 0 && this.#mayGo(frame)) return this.take(frame)
    const key = keyOf(frame)
    const before = this.#held.get(key)
    if (before === undefined && this.#mayGo(frame)) return this.take(frame)
    const bytes = bytesOf(frame)
    if (this.#heldBytes + bytes > HELD_BYTES_MAX) return
    this.#heldBytes += bytes
    if (before !== undefined) return void before.push(ownedFrame(frame))
    this.#held.set(key, [ownedFrame(frame)])
    if (this.#held.size === 1) Queue.offerUnsafe(this.#stalls, undefined)
  }

  #isDropped({ previous, end }: PeerFrame): boolean {
    return this.#wal.problem() !== undefined && end.offset > previous.offset
  }

  #mayGo(frame: PeerFrame): boolean {
    if (this.#writes.isWaiting) return false
    const isOld = frame.batches.length > 0 && frame.end.offset <= frame.highWatermark
    return !isOld || !this.#wal.isPressed()
  }

  /** Releases requests round-robin, so that no partition waits for another partition's backlog. */
  #resume(): void {
    for (let went = true; went; ) {
      went = false
      for (const [key, frames] of this.#held) {
        const isDropped = this.#isDropped(frames[0]!)
        if (!isDropped && !this.#mayGo(frames[0]!)) continue
        const frame = frames.shift()!
        if (frames.length === 0) this.#held.delete(key)
        this.#heldBytes -= bytesOf(frame)
        if (!isDropped) this.take(frame)
        went = true
      }
    }
  }

  /** Retries the queued requests whenever the WAL makes progress. Ends when the WAL fails. */
  readonly run: Effect.Effect<void, never, Scope.Scope> = Effect.suspend(() =>
    Effect.asVoid(
      supervise(
        {
          name: "replica append queue",
          part: "partitions",
          waits: { queue: "a delayed append request", deferred: "space in the write-ahead log" },
          restart: "always"
        },
        Effect.forever(
          Effect.gen({ self: this }, function* (this: FrameQueue) {
            if (this.#held.size === 0) yield* Queue.take(this.#stalls)
            this.#resume()
            if (this.#held.size > 0) yield* this.#wal.progress
          })
        ).pipe(Effect.catchTag("WalFailed", () => Effect.void))
      )
    )
  )
}

const keyOf = ({ topicId, partition }: PeerFrame): string => `${topicId}/${partition}`

const bytesOf = ({ batches }: PeerFrame): number => {
  let bytes = FRAME_BYTES
  for (const { data } of batches) bytes += data.length
  return bytes
}
