/**
 * Frames of leaders elsewhere that cannot be taken yet, in the order of each partition.
 *
 * They wait for one of two things. While the write-ahead log has no room nothing is taken. And while a good part of it is in use, frames
 * wait that only tell of what is committed elsewhere: nobody waits for a replica that catches up, and it must not fill the log
 * before the records that clients write here.
 *
 * Bounded: what is beyond `HELD_BYTES_MAX` is dropped as on a broken connection, and its leader sends it again. So are records while
 * the disk is full or stalled. Frames without records are still taken, because they tell what may be deleted.
 */
import { ownedFrame } from "@chronik-effect/core/peer/ReplicaCodec.ts"
import type { Frame } from "@chronik-effect/core/replication/Frame.ts"
import { Effect, Queue, type Scope } from "effect"
import { supervise } from "../actor/Supervisor.ts"
import type { Wal } from "../storage/wal/Wal.ts"
import type { ReplicaWrites } from "./ReplicaWrites.ts"

type PeerFrame = Frame<Uint8Array>

export const HELD_BYTES_MAX = 64 * 1024 * 1024
/** Of a frame without records. */
const FRAME_BYTES = 512

export class FrameQueue {
  /** By topic and partition; each has at least one. */
  readonly #held = new Map<string, Array<PeerFrame>>()
  #heldBytes = 0
  readonly #wal: Wal["Service"]
  readonly #writes: ReplicaWrites
  readonly #stalls: Queue.Queue<void>
  /** Takes a frame whose turn it is. */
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

  /** One of each partition in turn, so that none waits for another one's history. */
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

  /** Looks again whenever the log has got on. Ends with the log. */
  readonly run: Effect.Effect<void, never, Scope.Scope> = Effect.suspend(() =>
    Effect.asVoid(
      supervise(
        {
          name: "frames of leaders",
          part: "partitions",
          waits: { queue: "a frame that must wait", deferred: "the log to get on" },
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
