/**
 * The payloads of the WAL records that store Raft's log and hard state. Both use log id 0.
 *
 * ```
 *   Metadata   index u64   term u64   kind u8 (`EntryKind`)   the entry's payload
 *   Metadata   index u64   term u64 = 0   kind u8 = 3: truncation; removes the entries from the index on
 *   Vote       term u64    flags u8   node u32   [committed index u64]   directory id, UTF-8, up to the record's end
 * ```
 * The flags are 1 if the node has voted, and 2 if the committed index is present (since format 8). That index is
 * durable on this node, so a shorter log means that a snapshot is missing.
 *
 * Integers are little-endian. The WAL provides checksums and lengths. The last Vote record wins. A Metadata record
 * replaces all earlier entries at and after its index. `RaftShell` decides when records are written.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { utf8Text } from "@chronik-effect/core/base/Bytes.ts"
import { type Entry, EntryKind, type HardState } from "@chronik-effect/core/raft/Entry.ts"

/** The log id of the metadata log in the WAL. */
export const METADATA_LOG_ID = 0

/** The size of the header that precedes the entry's payload in a Metadata record. */
export const ENTRY_HEADER_BYTES = 17

const VOTE_HEADER_BYTES = 13
const HAS_VOTED = 1
const HAS_COMMITTED_INDEX = 2
const TWO_32 = 2 ** 32

export const entryRecordBytes = (entry: Entry): number => ENTRY_HEADER_BYTES + entry.payload.length

export const writeEntryRecord = (into: Uint8Array, at: number, entry: Entry): void => {
  writeUint64(into, at, entry.index)
  writeUint64(into, at + 8, entry.term)
  into[at + 16] = entry.kind
  into.set(entry.payload, at + ENTRY_HEADER_BYTES)
}

/** The kind of a truncation record, which holds no entry. */
const TRUNCATION = 3
export const TRUNCATION_RECORD_BYTES = ENTRY_HEADER_BYTES

export const writeTruncationRecord = (into: Uint8Array, at: number, index: number): void => {
  writeUint64(into, at, index)
  writeUint64(into, at + 8, 0)
  into[at + 16] = TRUNCATION
}

/** Returns the index of a truncation record, or undefined if the record holds an entry. */
export const readTruncationRecord = (bytes: Uint8Array, at: number): number | undefined =>
  bytes[at + 16] === TRUNCATION ? readUint64(bytes, at) : undefined

/** Reads an entry. The payload is copied, because a recovered record's bytes are valid only during the visitor call. */
export const readEntryRecord = (bytes: Uint8Array, at: number, length: number): Entry => {
  assert(length >= ENTRY_HEADER_BYTES, "a metadata log record must have an index, a term and a kind")
  return {
    index: readUint64(bytes, at),
    term: readUint64(bytes, at + 8),
    kind: entryKind(bytes[at + 16]!),
    payload: bytes.slice(at + ENTRY_HEADER_BYTES, at + length)
  }
}

const entryKind = (kind: number): EntryKind => {
  assert(
    kind === EntryKind.Noop || kind === EntryKind.Command || kind === EntryKind.Configuration,
    `a metadata log entry has the unknown kind ${kind}`
  )
  return kind
}

export const encodeHardState = ({ term, vote }: HardState, committedIndex = 0): Uint8Array => {
  const directoryId = new TextEncoder().encode(vote?.directoryId ?? "")
  const flags = (vote === null ? 0 : HAS_VOTED) | (committedIndex === 0 ? 0 : HAS_COMMITTED_INDEX)
  const bytes = new Uint8Array(directoryIdPosition(flags) + directoryId.length)
  writeUint64(bytes, 0, term)
  bytes[8] = flags
  writeUint32(bytes, 9, vote?.node ?? 0)
  if (committedIndex > 0) writeUint64(bytes, VOTE_HEADER_BYTES, committedIndex)
  bytes.set(directoryId, directoryIdPosition(flags))
  return bytes
}

export const readVoteRecord = (bytes: Uint8Array, at: number, length: number): HardState => {
  const flags = bytes[at + 8] ?? 0
  assert(length >= directoryIdPosition(flags), "a vote record must have a term and a node")
  const term = readUint64(bytes, at)
  if ((flags & HAS_VOTED) === 0) return { term, vote: null }
  const directoryId = utf8Text(bytes.subarray(at + directoryIdPosition(flags), at + length))
  return { term, vote: { node: readUint32(bytes, at + 9), directoryId } }
}

/** Returns the committed index in a Vote record, or 0 if it has none. */
export const readCommittedIndex = (bytes: Uint8Array, at: number): number =>
  (bytes[at + 8]! & HAS_COMMITTED_INDEX) === 0 ? 0 : readUint64(bytes, at + VOTE_HEADER_BYTES)

const directoryIdPosition = (flags: number): number => VOTE_HEADER_BYTES + ((flags & HAS_COMMITTED_INDEX) === 0 ? 0 : 8)

const writeUint32 = (into: Uint8Array, at: number, value: number): void => {
  into[at] = value
  into[at + 1] = value >>> 8
  into[at + 2] = value >>> 16
  into[at + 3] = value >>> 24
}

const readUint32 = (bytes: Uint8Array, at: number): number =>
  (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0

const writeUint64 = (into: Uint8Array, at: number, value: number): void => {
  assert(Number.isSafeInteger(value) && value >= 0, "indexes and terms must be safe integers")
  writeUint32(into, at, value % TWO_32)
  writeUint32(into, at + 4, Math.floor(value / TWO_32))
}

const readUint64 = (bytes: Uint8Array, at: number): number => readUint32(bytes, at) + readUint32(bytes, at + 4) * TWO_32
