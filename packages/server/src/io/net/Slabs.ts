/**
 * Slabs are the memory that received requests are kept in. They are pooled, pre-touched and reference-counted.
 *
 * All sockets read into one `receive` buffer, which stays hot in the CPU cache. Each read starts at the same address.
 * (The address cannot advance from read to read: Node asks for a socket's next address as soon as its previous read
 * ends, before other sockets have read.) Complete frames are copied from there into the current *slab*, with one copy
 * per read, before any reader sees them. A frame therefore never moves while it is being read.
 *
 * A slab with no references left is rewound to its start. A slab that is still referenced when it fills up is set
 * aside, and returns to the pool when its last reference is released. Frames larger than one read are assembled in
 * dedicated slabs of a suitable size class.
 *
 * Slabs come from the CRC module's WebAssembly memory (`crcMemory`) while it lasts, so that record batches can be
 * checksummed in place. That memory is never freed, so the free lists belong to the process and not to a listener.
 *
 * **Ownership** A new slab has one reference, held by the caller that acquired it. After the last `release`, its memory
 * may be reused.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { crcMemory, isCrcMemory } from "@chronik-effect/core/base/Crc32c.ts"
import { MEMORY } from "@chronik-effect/platform/memory/MemoryBudgets.ts"

/** A reference that keeps pooled memory from being reused. Call `release` exactly once per lease. */
export interface Lease {
  readonly release: () => void
}

const KIB = 1024
export const SLAB_BYTES = 256 * KIB
/** Space in front of the read target, for the first bytes of a frame that the previous read left incomplete. */
export const RECEIVE_LEAD_BYTES = 16 * KIB
/** The 1 MiB and 4 MiB classes have extra space for the rest of a request that carries a batch of that size. */
const SIZE_CLASSES = [KIB, 16 * KIB, 64 * KIB, SLAB_BYTES, 1088 * KIB, 4160 * KIB]
const SLAB_CLASS = SIZE_CLASSES.indexOf(SLAB_BYTES)
const NO_CLASS = -1
/** The number of free slabs that a listener reuses without going through the process-wide free lists. */
const FREE_SLABS_MAX = 4
/** The slabs' share of the CRC module's memory, which is 64 MiB for the whole process. */
const CRC_BYTES_MAX = (MEMORY.keptRequestBytes * 5) / 9
/** How much ordinary memory is kept for the next burst. Any excess is left to the garbage collector. */
const FREE_BYTES_MAX = MEMORY.keptRequestBytes - CRC_BYTES_MAX

const freeRegions: ReadonlyArray<Array<Uint8Array>> = SIZE_CLASSES.map(() => [])
let crcBytes = 0
let freeOrdinaryBytes = 0

function acquireRegion(sizeClass: number): Uint8Array {
  const region = freeRegions[sizeClass]!.pop()
  if (region !== undefined) {
    if (!isCrcMemory(region)) freeOrdinaryBytes -= region.length
    return region
  }
  const bytes = SIZE_CLASSES[sizeClass]!
  // Small regions use ordinary memory: they hold only the first bytes of a frame, so no batch is ever checksummed in
  // them.
  if (bytes < 16 * KIB || crcBytes + bytes > CRC_BYTES_MAX) return new Uint8Array(bytes)
  crcBytes += bytes
  return crcMemory(bytes)
}

function releaseRegion(sizeClass: number, region: Uint8Array): void {
  if (!isCrcMemory(region)) {
    if (freeOrdinaryBytes + region.length > FREE_BYTES_MAX) return
    freeOrdinaryBytes += region.length
  }
  freeRegions[sizeClass]!.push(region)
}

/** Leases at least `bytes` bytes, with arbitrary content, from the process-wide free lists. */
export function leaseRegion(bytes: number): Lease & { readonly bytes: Uint8Array } {
  const sizeClass = SIZE_CLASSES.findIndex((size) => size >= bytes)
  if (sizeClass === NO_CLASS) return { bytes: new Uint8Array(bytes), release: () => {} }
  const region = acquireRegion(sizeClass)
  return { bytes: region, release: () => releaseRegion(sizeClass, region) }
}

/** A reference-counted region of memory. */
export class Slab implements Lease {
  readonly bytes: Uint8Array
  readonly sizeClass: number
  private readonly owner: Slabs
  references = 1
  /** The bytes used so far. Meaningful only for the current slab. */
  used = 0

  constructor(owner: Slabs, sizeClass: number, bytes: Uint8Array) {
    this.owner = owner
    this.sizeClass = sizeClass
    this.bytes = bytes
  }

  retain(): void {
    assert(this.references > 0, "a slab without references cannot be retained")
    this.references++
  }

  release(): void {
    assert(this.references > 0, "a slab must be released only once per reference")
    if (--this.references === 0) this.owner.reclaim(this)
  }
}

/** The slab pool of one listener. Tracks how much memory is held and cannot be reused. */
export class Slabs {
  /** The shared receive buffer. Reads start at `RECEIVE_LEAD_BYTES`. */
  readonly receive: Uint8Array
  /** The part of `receive` that sockets read into. */
  readonly receiveTarget: Uint8Array
  /** The total size of the slabs in use, excluding the current slab. Zero when nothing is in flight. */
  bytesInUse = 0
  /** Called whenever a slab returns to the pool. */
  onFree: () => void = () => {}
  private current: Slab
  private readonly freeSlabs: Array<Slab> = []
  private closed = false

  constructor() {
    this.receive = acquireRegion(SLAB_CLASS).fill(0)
    this.receiveTarget = this.receive.subarray(RECEIVE_LEAD_BYTES, RECEIVE_LEAD_BYTES + MEMORY.socketReadBytes)
    this.current = this.newSlab(SLAB_CLASS)
    this.current.bytes.fill(0)
    this.current.references = 0
  }

  /** Whether any slab is referenced, including the current slab. */
  get hasReferences(): boolean {
    return this.bytesInUse > 0 || this.current.references > 0
  }

  /**
   * Appends `source[start, end)`, at most `SLAB_BYTES`, to the current slab. The copy ends at `slab.used`, and the
   * caller holds one reference to it.
   */
  stage(source: Uint8Array, start: number, end: number): Slab {
    const length = end - start
    assert(length <= SLAB_BYTES, "staged bytes must fit into one slab")
    let slab = this.current
    if (slab.used + length > SLAB_BYTES) {
      // Set the full slab aside; it returns to the pool through `reclaim`. It must still be referenced, because a slab
      // without references has `used === 0`.
      this.bytesInUse += SLAB_BYTES
      slab = this.freeSlabs.pop() ?? this.newSlab(SLAB_CLASS)
      slab.references = 0
      this.current = slab
    }
    slab.bytes.set(source.subarray(start, end), slab.used)
    slab.used += length
    slab.references++
    return slab
  }

  /** Acquires a dedicated slab of at least `bytes` bytes. */
  acquire(bytes: number): Slab {
    const sizeClass = SIZE_CLASSES.findIndex((size) => size >= bytes)
    const slab = this.newSlab(sizeClass, bytes)
    this.bytesInUse += slab.bytes.length
    return slab
  }

  /** Returns a slab to the pool. Only `Slab.release` calls this. */
  reclaim(slab: Slab): void {
    slab.used = 0
    if (slab === this.current) {
      if (this.closed) releaseRegion(slab.sizeClass, slab.bytes)
      return
    }
    this.bytesInUse -= slab.bytes.length
    assert(this.bytesInUse >= 0, "more memory was released than acquired")
    if (slab.sizeClass === SLAB_CLASS && this.freeSlabs.length < FREE_SLABS_MAX && !this.closed)
      this.freeSlabs.push(slab)
    else if (slab.sizeClass !== NO_CLASS) releaseRegion(slab.sizeClass, slab.bytes)
    this.onFree()
  }

  /**
   * Returns the memory to the process-wide free lists. A slab that is still referenced is returned when it is released.
   * Do not acquire slabs afterwards.
   */
  close(): void {
    this.closed = true
    releaseRegion(SLAB_CLASS, this.receive)
    if (this.current.references === 0) releaseRegion(SLAB_CLASS, this.current.bytes)
    for (const slab of this.freeSlabs) releaseRegion(SLAB_CLASS, slab.bytes)
    this.freeSlabs.length = 0
  }

  private newSlab(sizeClass: number, bytes = 0): Slab {
    return new Slab(this, sizeClass, sizeClass === NO_CLASS ? new Uint8Array(bytes) : acquireRegion(sizeClass))
  }
}
