import { WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import { DETACHED_CHUNKS_MAX, RING_CHUNKS } from "@chronik-effect/server/storage/wal/CommitRing.ts"
import { expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { describe } from "vitest"
import { make as makeMemory } from "../../../src/io/disk/DiskMemory.ts"
import { payloadOf, range, startNode } from "./WalHarness.ts"

describe("reading", () => {
  it.effect("gives the same bytes from the ring and from the file, and from the file alone later", () =>
    Effect.gen(function* () {
      const node = yield* startNode(makeMemory(), { segmentsMax: 100 })
      const addresses = new Map<number, number>()
      for (const number of range(1, 60)) {
        const payload = payloadOf(number, 900)
        let address = -1
        while (address < 0) {
          address = node.wal.reserve(WalRecordKind.Batch, number % 7, payload.length, number + 1)
          if (address < 0) yield* node.wal.awaitSpace
        }
        node.wal.chunkAt(address).set(payload, node.wal.positionAt(address))
        addresses.set(number, address)
      }
      yield* node.wal.awaitDurable
      const into = new Uint8Array(1000)
      const chunkOf = (address: number) => Math.floor(address / 8192)
      let viewed = 0
      for (const [number, address] of addresses) {
        node.wal.read(address, 900, into, 50)
        expect(into.subarray(50, 950)).toEqual(payloadOf(number, 900))
        const view = node.wal.view(address, 900)
        if (view !== undefined) expect(view).toEqual(payloadOf(number, 900))
        viewed += view === undefined ? 0 : 1
        expect(view === undefined).toBe(chunkOf(address) <= chunkOf(node.wal.durableAddress() - 1) - RING_CHUNKS)
      }
      expect(viewed).toBeGreaterThan(20)
      expect(node.wal.view(node.wal.durableAddress(), 1)).toBeUndefined()
      expect(() => node.wal.read(77 * node.wal.segmentBytes, 1, into, 0)).toThrow("WAL address")
      yield* node.close
    })
  )

  it.effect("under a lease stays unchanged while the ring wraps, for a bounded number of chunks", () =>
    Effect.gen(function* () {
      const node = yield* startNode(makeMemory(), { segmentsMax: 100 })
      const held: Array<{ view: Uint8Array; copy: Uint8Array; release: () => void }> = []
      for (let number = 1; node.wal.stats().detachedChunks < DETACHED_CHUNKS_MAX; number++) {
        const address = node.wal.reserve(WalRecordKind.Batch, 1, 3000, number)
        node.wal.chunkAt(address).set(payloadOf(number, 3000), node.wal.positionAt(address))
        yield* node.wal.awaitDurable
        const view = node.wal.view(address, 3000)!
        const lease = node.wal.lease(address)
        if (lease !== undefined) held.push({ view, copy: view.slice(), release: lease.release })
        expect(number).toBeLessThan(200)
      }
      const address = node.wal.reserve(WalRecordKind.Batch, 1, 100, 0)
      expect(node.wal.lease(address)).toBeUndefined()
      for (const { view, copy } of held) expect(view).toEqual(copy)
      for (const { release } of held) {
        release()
        release()
      }
      expect(node.wal.stats().detachedChunks).toBe(0)
      expect(node.wal.lease(address)).toBeDefined()
      expect(node.wal.lease(0)).toBeUndefined()
      yield* node.close
    })
  )
})
