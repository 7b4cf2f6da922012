/** A node with only a WAL. It writes numbered WAL records and compares them with the recovered ones. Tests only. */
import { crc32c } from "@chronik-effect/core/base/Crc32c.ts"
import { WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import type { BatchNotification, Wal, WalCorrupt, WalOptions } from "@chronik-effect/server/storage/wal/Wal.ts"
import { make } from "@chronik-effect/server/storage/wal/WalLayer.ts"
import { Effect, Exit, Layer, Scope } from "effect"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import { turns, until } from "../../../../../test/support/Until.ts"
import { Disk, type DiskError } from "../../../src/io/disk/Disk.ts"
import { withAmbient } from "../../Ambient.ts"
import { observedProposer } from "./ObservedProposer.ts"

export const DIRECTORY = "/data/wal"
export const SMALL: WalOptions = {
  directory: DIRECTORY,
  durability: "durable",
  chunkBytes: 8192,
  segmentChunks: 2,
  blockBytesMax: 4096,
  metadataReserveBytes: 2048
}

export interface WalNode {
  readonly wal: Wal["Service"]
  /** The numbers of the WAL records reported durable, in notification order. */
  readonly notified: Array<number>
  /** `sealed 3`, `failed …`, in the order of the calls. */
  readonly events: Array<string>
  readonly blocks: Array<Pick<BatchNotification, "sequence" | "count" | "endAddress">>
  onSealed: (sequence: number) => void
  readonly close: Effect.Effect<void>
}

export const startNode = (
  disk: Disk["Service"],
  options: Partial<WalOptions> = {}
): Effect.Effect<WalNode, WalCorrupt | DiskError> =>
  Effect.gen(function* () {
    const scope = yield* Scope.make()
    const node: Omit<WalNode, "wal" | "close"> = { notified: [], events: [], blocks: [], onSealed: () => {} }
    const proposer = observedProposer({
      committed: (n) => {
        node.blocks.push({ sequence: n.sequence, count: n.count, endAddress: n.endAddress })
        for (let i = 0; i < n.count; i++) node.notified.push(n.endOffsets[i]! - 1)
      },
      failed: (error) => node.events.push(`failed ${error.reason}`),
      sealed: (sequence) => {
        node.events.push(`sealed ${sequence}`)
        node.onSealed(sequence)
      }
    })
    const events = yield* Layer.buildWithScope(proposer, scope)
    const made = yield* make({ ...SMALL, ...options }).pipe(
      Effect.provideService(Disk, disk),
      Effect.provideContext(events),
      Scope.provide(scope),
      Effect.exit
    )
    if (Exit.isFailure(made)) {
      yield* Scope.close(scope, made)
      return yield* Effect.failCause(made.cause)
    }
    return Object.assign(node, { wal: made.value, close: Scope.close(scope, Exit.void) })
  }).pipe(withAmbient)

/** Creates a payload that carries its number: in a record batch with a CRC, or plain for other kinds. */
export function payloadOf(number: number, length: number, kind: number = WalRecordKind.Batch): Uint8Array {
  const bytes = new Uint8Array(Math.max(length, kind === WalRecordKind.Batch ? 69 : 8)).fill(number)
  const view = new DataView(bytes.buffer)
  if (kind !== WalRecordKind.Batch) {
    view.setUint32(0, number)
    return bytes
  }
  view.setUint32(61, number)
  view.setInt32(8, bytes.length - 12)
  view.setUint8(16, 2)
  view.setUint32(17, crc32c(bytes, 21, bytes.length))
  return bytes
}

/** Returns false if there was no space. */
export function write(node: WalNode, number: number, length: number, kind: number = WalRecordKind.Batch): boolean {
  const payload = payloadOf(number, length, kind)
  const address = node.wal.reserve(kind, number % 7, payload.length, number + 1)
  if (address < 0) return false
  node.wal.chunkAt(address).set(payload, node.wal.positionAt(address))
  return true
}

/** Returns the numbers of the WAL records found at startup, and checks the bytes of each. */
export function recoveredOf(node: WalNode): Array<number> {
  const numbers: Array<number> = []
  node.wal.recovered.frames((kind, logId, _address, bytes, at, length) => {
    const payload = bytes.slice(at, at + length)
    const number = new DataView(payload.buffer).getUint32(kind === WalRecordKind.Batch ? 61 : 0)
    if (logId !== number % 7 || Buffer.compare(payload, payloadOf(number, length, kind)) !== 0) {
      throw new Error(`frame ${number} was read back with other bytes than were written`)
    }
    numbers.push(number)
  })
  return numbers
}

export { turns, until }

export const manual = (seed = 1) => {
  const disk = new SimulatedDisk(seed)
  disk.manualSyncs = true
  return disk
}

/** Completes every sync that zeroes the spare segment, and holds back the syncs of blocks. */
const flushSegments = Effect.fnUntraced(function* (disk: SimulatedDisk) {
  for (let i = 0; i < 20; i++) {
    yield* turns(2)
    while (disk.pendingSyncs.length > 0) disk.finishSync()
  }
})

export const startManual = Effect.fnUntraced(function* (disk: SimulatedDisk) {
  const node = yield* startNode(disk.service)
  yield* flushSegments(disk)
  return node
})

export const finishAll = Effect.fnUntraced(function* (disk: SimulatedDisk, node: WalNode) {
  disk.manualSyncs = false
  while (disk.pendingSyncs.length > 0) disk.finishSync()
  yield* node.close
})

/** Writes until the number is reached, waiting for space. */
export const writeAll = Effect.fnUntraced(function* (node: WalNode, from: number, to: number, length: number) {
  for (let number = from; number <= to; number++) {
    while (!write(node, number, length)) yield* node.wal.awaitSpace
  }
  yield* node.wal.awaitDurable
})

export const range = (from: number, to: number) => Array.from({ length: to - from + 1 }, (_, i) => from + i)
