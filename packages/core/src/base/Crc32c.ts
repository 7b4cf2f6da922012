/**
 * CRC-32C (Castagnoli), the checksum of Kafka's record batches.
 *
 * The implementation is a small WebAssembly module (`Crc32cBank.ts`), so the package needs no native code. `crcMemory`
 * hands out regions of the module's memory. Bytes received into such a region are checksummed in place; all other bytes
 * are copied through a small window. The memory is divided into banks, each an instance with its own fixed-size memory,
 * created when the previous bank is full. Allocating all 64 MiB at once would trigger a V8 garbage collection during
 * startup.
 *
 * This module knows nothing about batches. The WAL uses CRC-32 (IEEE) instead, which the I/O layer injects.
 */
import { assert } from "./Assert.ts"
import { BANK_BYTES, CrcBank, OWN_BYTES } from "./Crc32cBank.ts"

const BANKS_MAX = 4
const REGION_ALIGNMENT = 4096

const banks = [new CrcBank()]
/** The end of the allocated regions in the newest bank. */
let regionsEnd = alignUp(OWN_BYTES)

/**
 * Returns the CRC-32C of `bytes[start, end)` as an unsigned number. To checksum data in chunks, pass the CRC of the
 * preceding chunks as `seed`.
 */
export function crc32c(bytes: Uint8Array, start: number, end: number, seed = 0): number {
  // A range outside `bytes` would silently checksum unrelated memory.
  assert(start >= 0 && start <= end && end <= bytes.length, "a CRC range must be within the bounds of its array")
  const { buffer } = bytes
  for (let i = 0; i < banks.length; i++) {
    const bank = banks[i]!
    if (bank.buffer === buffer) return bank.crc(bytes, start, end, seed, true)
  }
  return banks[0]!.crc(bytes, start, end, seed, false)
}

/**
 * Allocates a zeroed region for receive buffers, in which CRCs are computed in place. Regions are never freed, so
 * allocate a few large ones and keep them. If all 64 MiB are in use or the size exceeds one bank, returns an ordinary
 * array, which works the same but costs one copy per checksum.
 */
export function crcMemory(bytes: number): Uint8Array {
  assert(Number.isInteger(bytes) && bytes >= 0, "the size of a memory region must be a non-negative integer")
  if (regionsEnd + bytes > BANK_BYTES) {
    if (banks.length === BANKS_MAX || alignUp(OWN_BYTES) + bytes > BANK_BYTES) return new Uint8Array(bytes)
    banks.push(new CrcBank())
    regionsEnd = alignUp(OWN_BYTES)
  }
  const region = new Uint8Array(banks.at(-1)!.buffer, regionsEnd, bytes)
  regionsEnd = alignUp(regionsEnd + bytes)
  return region
}

/** Whether `bytes` is in a region allocated by `crcMemory`. */
export function isCrcMemory(bytes: Uint8Array): boolean {
  return banks.some((bank) => bank.buffer === bytes.buffer)
}

function alignUp(position: number): number {
  return Math.ceil(position / REGION_ALIGNMENT) * REGION_ALIGNMENT
}
