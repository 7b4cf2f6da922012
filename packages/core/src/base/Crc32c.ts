/**
 * CRC-32C (Castagnoli), the checksum of Kafka's record batches.
 *
 * It is WebAssembly of our own (`Crc32cBank.ts`), so the package needs no native part.
 * Its memory is exported in regions: bytes that were received into a
 * region of `crcMemory` are checked where they lie, all others are copied through a small window. The memory comes in
 * banks, each an instance with a fixed memory of its own, made when the one before is used up: memory in one piece of 64 MiB
 * makes V8 collect garbage at once, in the middle of a start.
 *
 * It deliberately knows nothing of batches; CRC-32 (IEEE) of the WAL is injected there by io.
 */
import { assert } from "./Assert.ts"
import { BANK_BYTES, CrcBank, OWN_BYTES } from "./Crc32cBank.ts"

const BANKS_MAX = 4
const REGION_ALIGNMENT = 4096

const banks = [new CrcBank()]
/** In the newest bank. */
let regionsEnd = alignUp(OWN_BYTES)

/** CRC-32C of `bytes[start, end)` as an unsigned number; `seed` is the CRC of what came before, for large data in pieces. */
export function crc32c(bytes: Uint8Array, start: number, end: number, seed = 0): number {
  // A range outside `bytes` would silently check foreign memory.
  assert(start >= 0 && start <= end && end <= bytes.length, "a CRC range must lie inside its bytes")
  const { buffer } = bytes
  for (let i = 0; i < banks.length; i++) {
    const bank = banks[i]!
    if (bank.buffer === buffer) return bank.crc(bytes, start, end, seed, true)
  }
  return banks[0]!.crc(bytes, start, end, seed, false)
}

/**
 * A region of `bytes` bytes for receive buffers, zeroed, which CRCs are computed on in place. Regions are never given back:
 * take a few large ones and keep them. When the 64 MiB of all banks are used up, and for what is larger than a bank, an
 * ordinary array is returned, which works the same at the price of a copy a check.
 */
export function crcMemory(bytes: number): Uint8Array {
  assert(Number.isInteger(bytes) && bytes >= 0, "a memory region needs a size in bytes")
  if (regionsEnd + bytes > BANK_BYTES) {
    if (banks.length === BANKS_MAX || alignUp(OWN_BYTES) + bytes > BANK_BYTES) return new Uint8Array(bytes)
    banks.push(new CrcBank())
    regionsEnd = alignUp(OWN_BYTES)
  }
  const region = new Uint8Array(banks.at(-1)!.buffer, regionsEnd, bytes)
  regionsEnd = alignUp(regionsEnd + bytes)
  return region
}

/** Whether `bytes` lies in a region of `crcMemory`. */
export function isCrcMemory(bytes: Uint8Array): boolean {
  return banks.some((bank) => bank.buffer === bytes.buffer)
}

function alignUp(position: number): number {
  return Math.ceil(position / REGION_ALIGNMENT) * REGION_ALIGNMENT
}
