/**
 * The edits that change a log's manifest, and their encoding as WAL records. Appends and relocations are not listed
 * here: their WAL record is the batch itself.
 *
 * **Format** One positional msgpack array, `[sequence, code, …fields]`, with the codes and fields of `LAYOUTS`. An
 * absent field is nil. Codes and positions are never reused.
 */

import { Packr } from "msgpackr/pack"
import { assert } from "../base/Assert.ts"
import { packing, rowsOf } from "../base/Packing.ts"
import type { Work } from "../base/Work.ts"

/** A segment file. Its first `size` bytes hold the offsets [baseOffset, endOffset), and are never overwritten. */
export interface FileEntry {
  readonly baseOffset: number
  /** Distinguishes files with the same base offset. 0 for the first one. */
  readonly id: number
  readonly endOffset: number
  readonly size: number
  /** The largest timestamp of the first batch, and of all batches. -1 if there is none. */
  readonly firstTimestamp: number
  readonly maxTimestamp: number
  /** The last offset of the first batch that has `maxTimestamp`. */
  readonly maxTimestampOffset: number
  /** Whether the file accepts no more batches. */
  readonly isClosed: boolean
}

/** The producer and transaction state. It has every batch below `fromOffset`, and none at or above `endOffset`. */
export interface SnapshotEntry {
  readonly fromOffset: number
  readonly endOffset: number
  /** The encoded state if it is small, or else the file that holds it. */
  readonly bytes?: Uint8Array | undefined
  readonly stored?: { readonly id: number; readonly size: number; readonly crc: number } | undefined
}

/** Bytes that are synced together with their edit instead of before it. Recovery may have to verify them. */
export interface DirectWrite {
  /** The name of the log's directory. */
  readonly directory: string
  readonly position: number
  /** The CRC-32 of the headers of all batches from `position` on. */
  readonly headersCrc: number
  /** The leader epoch of the last batch, and whether that batch has a producer id. */
  readonly epoch: number
  readonly hasProducer: boolean
}

/** The directory of a failed replica, which is kept until a healthy copy exists. */
export interface KeptDirectory {
  readonly name: string
  /** The metadata offset at which the replica was dropped. */
  readonly at: number
}

export type Edit =
  /** Adds or grows the last file. The offsets from `fromOffset` on leave the WAL, or are new if `direct` is set. */
  | {
      readonly _tag: "ExtendFile"
      readonly file: FileEntry
      readonly fromOffset: number
      readonly direct?: DirectWrite | undefined
    }
  /** Replaces the files that hold exactly the offsets of `file`. */
  | { readonly _tag: "ReplaceFiles"; readonly file: FileEntry }
  | { readonly _tag: "CloseFile" }
  /** Each key occurs once below `offset`. The first tombstone there may be removed at `deleteHorizonMillis`. */
  | { readonly _tag: "Cleaned"; readonly offset: number; readonly deleteHorizonMillis: number }
  /**
   * Removes the batches from `offset` on, and the epochs after `epoch`. If `epoch` is -1, it removes the epochs that
   * have no batch left. `file` is what remains of the file that contains `offset`.
   */
  | {
      readonly _tag: "Truncate"
      readonly offset: number
      readonly epoch: number
      readonly file?: FileEntry | undefined
    }
  /** Moves the log start forward. If `offset` is beyond the log end, the log continues there. */
  | { readonly _tag: "AdvanceStart"; readonly offset: number }
  /** Replaces the log with an empty one at `offset`. */
  | {
      readonly _tag: "Reset"
      readonly offset: number
      readonly epoch: number
      readonly isUnclean: boolean
      readonly snapshot?: SnapshotEntry | undefined
    }
  /** Forgets the WAL's batches below `offset`, because their WAL segment is missing. This leaves a gap. */
  | { readonly _tag: "LoseBatches"; readonly offset: number }
  | { readonly _tag: "BeginEpoch"; readonly epoch: number; readonly isUnclean: boolean }
  /** The replica rejects all requests from leader epochs below `epoch`. */
  | { readonly _tag: "Promise"; readonly epoch: number }
  | { readonly _tag: "HighWatermark"; readonly offset: number }
  | { readonly _tag: "Snapshot"; readonly snapshot: SnapshotEntry }
  /** The empty log was created by the metadata entry that ends at `at`. */
  | { readonly _tag: "Host"; readonly at: number }
  /** The replica has left this node. The next incarnation of the log inherits its promise. */
  | { readonly _tag: "Drop"; readonly at: number; readonly kept?: KeptDirectory | undefined }
  | { readonly _tag: "ReleaseKept" }
  /** The topic was deleted. */
  | { readonly _tag: "Delete" }
  /** The node has created these paths below `topics/`, and may delete them. Both edits belong to no log. */
  | { readonly _tag: "Claim"; readonly names: ReadonlyArray<string> }
  | { readonly _tag: "Release"; readonly names: ReadonlyArray<string> }
  /** Changes nothing. Its block proves that the earlier blocks were durable. */
  | { readonly _tag: "Noop" }

type Layouts = { readonly [E in Edit as E["_tag"]]: readonly [code: number, ...fields: Array<keyof E>] }

const LAYOUTS: Layouts = {
  ExtendFile: [1, "file", "fromOffset", "direct"],
  ReplaceFiles: [2, "file"],
  CloseFile: [3],
  Cleaned: [4, "offset", "deleteHorizonMillis"],
  Truncate: [5, "offset", "epoch", "file"],
  AdvanceStart: [6, "offset"],
  Reset: [7, "offset", "epoch", "isUnclean", "snapshot"],
  LoseBatches: [8, "offset"],
  BeginEpoch: [9, "epoch", "isUnclean"],
  Promise: [10, "epoch"],
  HighWatermark: [11, "offset"],
  Snapshot: [12, "snapshot"],
  Host: [13, "at"],
  Drop: [14, "at", "kept"],
  ReleaseKept: [15],
  Delete: [16],
  Noop: [17],
  Claim: [18, "names"],
  Release: [19, "names"]
}

const FILE_FIELDS: ReadonlyArray<keyof FileEntry> = [
  "baseOffset",
  "id",
  "endOffset",
  "size",
  "firstTimestamp",
  "maxTimestamp",
  "maxTimestampOffset",
  "isClosed"
]

/** The fields whose value is itself a positional array. The value of `files` is a list of such arrays. */
const NESTED: Readonly<Record<string, ReadonlyArray<string>>> = {
  file: FILE_FIELDS,
  files: FILE_FIELDS,
  snapshot: ["fromOffset", "endOffset", "bytes", "stored"],
  stored: ["id", "size", "crc"],
  direct: ["directory", "position", "headersCrc", "epoch", "hasProducer"],
  kept: ["name", "at"]
}

const FIELDS = new Map(Object.entries(LAYOUTS).map(([tag, [code, ...fields]]) => [code, { tag, fields }]))

const packr = new Packr({ useRecords: false, encodeUndefinedAsNil: true })

const toRow = (record: object, fields: ReadonlyArray<string>): Array<unknown> =>
  fields.map((field) => {
    const value = Reflect.get(record, field)
    const nested = NESTED[field]
    if (nested === undefined || value === undefined) return value
    return field === "files" ? rowsOf(value, (file: FileEntry) => toRow(file, nested)) : toRow(value, nested)
  })

const fromRow = (row: ReadonlyArray<unknown>, fields: ReadonlyArray<string>): Record<string, unknown> => {
  assert(row.length === fields.length, "a stored record must have the fields of its layout")
  const record: Record<string, unknown> = {}
  for (let i = 0; i < fields.length; i++) {
    const [field, value] = [fields[i]!, row[i]]
    const nested = NESTED[field]
    // Copy bytes, because the buffer that they were read from is reused.
    if (value instanceof Uint8Array) record[field] = new Uint8Array(value)
    else if (nested === undefined || !Array.isArray(value)) record[field] = value ?? undefined
    else record[field] = field === "files" ? value.map((file) => fromRow(file, nested)) : fromRow(value, nested)
  }
  return record
}

/** Encodes the given fields of a record as a positional array, and appends the bytes to `parts`. */
export const encodeFields = <A extends object>(
  record: A,
  fields: ReadonlyArray<keyof A & string>,
  parts: Array<Uint8Array>
): Work<void> => packing(toRow(record, fields), (value) => packr.pack(value), parts)

/** The caller has verified a checksum, so the fields have the types that they were encoded with. */
export const decodeFields = <A>(bytes: Uint8Array, fields: ReadonlyArray<keyof A & string>): A =>
  fromRow(packr.unpack(bytes), fields) as A

/** `sequence` numbers the edits of all logs of a node, so that recovery notices a missing one. */
export const encodeEdit = (sequence: number, edit: Edit): Uint8Array => {
  // Every direct write needs one of these, and `toRow` is several times slower.
  if (edit._tag === "ExtendFile" && edit.direct !== undefined) {
    const { baseOffset, id, endOffset, size, firstTimestamp, maxTimestamp, maxTimestampOffset, isClosed } = edit.file
    const { directory, position, headersCrc, epoch, hasProducer } = edit.direct
    const file = [baseOffset, id, endOffset, size, firstTimestamp, maxTimestamp, maxTimestampOffset, isClosed]
    const direct = [directory, position, headersCrc, epoch, hasProducer]
    return packr.pack([sequence, LAYOUTS.ExtendFile[0], file, edit.fromOffset, direct])
  }
  const [code, ...fields] = LAYOUTS[edit._tag]
  return packr.pack([sequence, code, ...toRow(edit, fields)])
}

export const decodeEdit = (bytes: Uint8Array): { readonly sequence: number; readonly edit: Edit } => {
  const [sequence, code, ...row] = packr.unpack(bytes)
  const layout = FIELDS.get(code)
  assert(layout !== undefined, "an edit must have a known code")
  // The WAL has verified a checksum, so the fields have the types that they were encoded with.
  return { sequence, edit: { _tag: layout.tag, ...fromRow(row, layout.fields) } as Edit }
}
