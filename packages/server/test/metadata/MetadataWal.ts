/** Inspects a node's WAL, fills it, and recycles it as the flusher would. For tests of the metadata log. */
import { WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import { METADATA_LOG_ID, readEntryRecord, readVoteRecord } from "@chronik-effect/server/metadata/RaftRecords.ts"
import { expect } from "@effect/vitest"
import { Effect } from "effect"
import { SimulatedDisk } from "../../../../test/durability/SimulatedDisk.ts"
import type { MetadataNode } from "./MetadataHarness.ts"

interface FoundFrame {
  readonly kind: number
  readonly term: number
  readonly address: number
}

/** Returns the WAL records that the node found at startup. */
export const framesOf = (node: MetadataNode, ...kinds: ReadonlyArray<number>): ReadonlyArray<FoundFrame> => {
  const found: Array<FoundFrame> = []
  node.wal.recovered.frames((kind, stream, address, payload, at, length) => {
    if (stream !== METADATA_LOG_ID || !kinds.includes(kind)) return
    const read = kind === WalRecordKind.Vote ? readVoteRecord : readEntryRecord
    found.push({ kind, term: read(payload, at, length).term, address })
  })
  return found
}

/** Writes a WAL record of another log. Returns false if there is no space. */
const fillSome = (node: MetadataNode, length: number): boolean => {
  const address = node.wal.reserve(WalRecordKind.Mark, 7, length, 0)
  if (address < 0) return false
  const place = node.wal.positionAt(address)
  node.wal.chunkAt(address).fill(0, place, place + length)
  return true
}

/** Writes until the initial segment is sealed. */
export const fillSegment = (node: MetadataNode) =>
  Effect.gen(function* () {
    while (!node.wal.segments().some((segment) => segment.sealed)) {
      if (!fillSome(node, 8 * 1024)) yield* node.wal.awaitSpace
      yield* node.wal.awaitDurable
    }
  })

/** Holds three WAL segments, the reserve and a snapshot. Only a full disk stops metadata, which may exceed `segmentsMax`. */
export const smallDisk = () => {
  const disk = new SimulatedDisk(1)
  disk.capacityBytes = (3 * 128 + 64 + 8) * 1024
  return disk.service
}

/** Fills a `smallDisk` until even the smallest WAL record does not fit and no pending work can free space. */
export const fillLog = (node: MetadataNode) =>
  Effect.gen(function* () {
    let rejections = 0
    while (rejections < 200) {
      yield* node.wal.awaitDurable
      const isPlaced = fillSome(node, 8 * 1024) || fillSome(node, 1)
      rejections = isPlaced ? 0 : rejections + 1
      yield* Effect.yieldNow
    }
    // The fourth segment is created from the reserve.
    expect(node.wal.segments()).toHaveLength(4)
  })

/** Recycles every sealed segment as the flusher does. */
export const recycle = (node: MetadataNode) =>
  Effect.gen(function* () {
    const sealed = node.wal.segments().filter((segment) => segment.sealed)
    expect(sealed.length).toBeGreaterThan(0)
    for (const segment of sealed) {
      yield* node.store.releaseSegment(segment)
      node.wal.release(segment.sequence)
    }
    yield* recycled(node)
  })

/** The WAL recycles released segments in the background. */
const recycled = (node: MetadataNode) =>
  Effect.gen(function* () {
    for (let turn = 0; turn < 5_000 && node.wal.segments().filter((segment) => segment.sealed).length > 0; turn++) {
      yield* Effect.yieldNow
    }
    expect(node.wal.segments().some((segment) => segment.sealed)).toBe(false)
  })
