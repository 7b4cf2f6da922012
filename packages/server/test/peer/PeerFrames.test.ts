import { concatBytes } from "@chronik-effect/core/base/Bytes.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import {
  FRAME_BYTES_MAX,
  FrameType,
  frame,
  IncomingFrames,
  pingFrame,
  timeInPing
} from "@chronik-effect/server/peer/PeerFrames.ts"
import { describe, expect, it } from "vitest"
import { leaseRegion } from "../../src/io/net/Slabs.ts"

const NOISE = new Prng(1).bytes(3_100_000)

/** Sends payloads of these sizes in reads of at most `readBytes`, and returns the buffers that were read into. */
const carry = (sizes: ReadonlyArray<number>, readBytes: number, isPooled = false): ReadonlyArray<ArrayBufferLike> => {
  const payloads = sizes.map((size, i) => NOISE.subarray(i, i + size))
  const wire = concatBytes(payloads.flatMap((payload) => frame(FrameType.Payload, [payload])))
  let received = 0
  const frames = new IncomingFrames((_type, bytes, start, end) => {
    expect(Buffer.compare(bytes.subarray(start, end), payloads[received++]!)).toBe(0)
  }, isPooled)
  frames.maxBytes = FRAME_BYTES_MAX
  const memories = new Set<ArrayBufferLike>()
  for (let at = 0; at < wire.length;) {
    const target = frames.target()
    const piece = wire.subarray(at, at + Math.min(target.length, readBytes))
    if (piece.length === 0) throw new Error("there is no room for a read")
    memories.add(target.buffer)
    target.set(piece)
    frames.read(piece.length)
    at += piece.length
  }
  expect(received).toBe(sizes.length)
  memories.add(frames.target().buffer)
  frames.close()
  // A socket may ask for its next buffer after it has closed.
  frames.target()
  return [...memories]
}

describe("frames of a peer", () => {
  it.each([37, 4_096, 65_537, 10_000_000])("arrive whole with reads of %i bytes", (readBytes) => {
    for (const isPooled of [false, true])
      carry([0, 1, 4_080, 4_091, 9, 262_139, 262_140, 3, 3_000_000, 70, 1_000_000, 100_000], readBytes, isPooled)
  })

  it("are read into the same memory again and again", () => {
    const sizes = Array.from({ length: 60 }, (_, i) => [1_000_000, 300, 130_000][i % 3]!)
    expect(carry(sizes, 200_000).length).toBeLessThan(4)
  })

  it("give each pooled buffer back, once", () => {
    const firstFree = () =>
      [200_000, 1_000_000].map((bytes) => {
        const [first, second] = [leaseRegion(bytes), leaseRegion(bytes)]
        expect(first.bytes === second.bytes).toBe(false)
        second.release()
        first.release()
        return first.bytes
      })
    const before = firstFree()
    expect(carry([262_139, 1_000_000], 200_000, true).includes(before[1]!.buffer)).toBe(true)
    expect(firstFree().map((bytes, i) => bytes === before[i])).toEqual([true, true])
  })

  it("do not keep the memory of a very large one", () => {
    expect(carry([3_000_000], 200_000).at(-1)!.byteLength).toBeLessThan(300_000)
  })
})

it("carries the time and each of its flags in a ping", () => {
  for (const isVouched of [false, true])
    for (const mayFollowGap of [false, true]) {
      const told = { wallMs: 1_800_000_000_123, isVouched, mayFollowGap }
      expect(timeInPing(pingFrame(told)[1]!, 0)).toEqual(told)
    }
})
