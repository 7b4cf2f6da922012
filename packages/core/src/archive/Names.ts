/**
 * The keys of an archive's objects (docs/internals/archive.md). No key is ever written with two different contents.
 *
 * Many stores read a whole folder to list any part of it. A **sharded** name therefore has a slash before the last three
 * digits of its sequence number. A timeline changes from flat to sharded names once, at the start of a shard, so its
 * names still sort by sequence number.
 */
import { assert } from "../base/Assert.ts"
import type { Extent } from "./Format.ts"

/**
 * - `point`: the entry completes a consistent restore point.
 * - `partial`: it completes a point that lacks the newest records of some logs, and so may have part of a transaction.
 * - `progress`: it only records uploads toward the next point.
 */
export type EntryKind = "point" | "partial" | "progress"

/** The name of a journal entry. A listing alone is enough to follow the journal and to find a point by its time. */
export interface EntryName {
  /** 1 for the first entry of a timeline. */
  readonly sequence: number
  /** Nothing in the entry happened after this time. */
  readonly timeMs: number
  readonly kind: EntryKind
  /** The archiver that wrote the entry. */
  readonly writer: string
  readonly id: string
  /** The id of the previous entry, or `NO_PARENT`. */
  readonly parent: string
  readonly isSharded?: boolean
}

export const NO_PARENT = "0"
export const SHARD_ENTRIES = 1_000
export const TIMELINES = "timelines/"
export type Folder = "journal" | "checkpoints" | "packs" | "pages"

/**
 * A stored timeline with shards may have an empty checkpoint of this name. It is not a restore point.
 */
const SHARD_GUARD = "999999999999-0-point-0-0-0"

const ENTRY_NAME = /^(\d{9}\/?\d{3})-(\d+)-(point|partial|progress)-([0-9a-f]+)-([0-9a-f]+)-([0-9a-f]+)$/
const PACK_NAME = /^(\d{9}\/?\d{3})-[0-9a-f]+$/
const TIMELINE_ID = /^[0-9a-f]{16}$/

/** Names start with this, so that they sort by sequence number. */
export const sequenceText = (sequence: number, isSharded: boolean): string => {
  assert(!isSharded || sequence >= SHARD_ENTRIES, "the first names of a timeline must be flat")
  const digits = String(sequence).padStart(12, "0")
  return isSharded ? `${digits.slice(0, -3)}/${digits.slice(-3)}` : digits
}

const parseSequence = (text: string): number => Number(text.replace("/", ""))

/** Returns a text that precedes all names from `sequence` on. Earlier flat names of the same shard follow it too. */
export const listingStart = (sequence: number): string => sequenceText(sequence, sequence >= SHARD_ENTRIES)

export const keyOf = (timeline: string, folder: Folder, name = ""): string => `${timeline}/${folder}/${name}`

/** Stands in for the timeline in the keys of the second copies of its entries and checkpoints. */
export const spareOf = (timeline: string): string => `${timeline}/spare`

/** Returns the key of the pack that has an extent's batches. `timeline` is that of the extent's catalog. */
export const packKey = (timeline: string, extent: Extent): string => {
  assert(extent.page === undefined, "a sealed extent has no pack")
  return keyOf(extent.timeline ?? timeline, "packs", extent.pack)
}

/** Returns the keys of both copies of a sealed extent's page. Pages are named like packs. */
export const pageKeys = (timeline: string, extent: Extent): readonly [string, string] => {
  assert(extent.page !== undefined, "only a sealed extent has a page")
  const owner = extent.timeline ?? timeline
  return [keyOf(owner, "pages", extent.pack), keyOf(spareOf(owner), "pages", extent.pack)]
}

export const isTimelineId = (text: string): boolean => TIMELINE_ID.test(text)

export const formatEntryName = ({ sequence, timeMs, kind, writer, id, parent, isSharded }: EntryName): string =>
  `${sequenceText(sequence, isSharded === true)}-${timeMs}-${kind}-${writer}-${id}-${parent}`

/** Returns undefined for a name that no archiver writes. */
export const parseEntryName = (text: string): EntryName | undefined => {
  const [, sequence, timeMs, kind, writer = "", id = "", parent = ""] = ENTRY_NAME.exec(text) ?? []
  if (sequence === undefined || text === SHARD_GUARD) return undefined
  const name = {
    sequence: parseSequence(sequence),
    timeMs: Number(timeMs),
    kind: kind as EntryKind,
    writer,
    id,
    parent
  }
  return sequence.includes("/") ? { ...name, isSharded: true } : name
}

/** `sequence` is the number of the next entry at the time of the upload. */
export const packName = (sequence: number, id: string, isSharded = false): string =>
  `${sequenceText(sequence, isSharded)}-${id}`

/** A pack with several topics has a digit after its random id of 16, so that it can be freed when one is deleted. */
export const mixedPackId = (id: string): string => `${id}0`
export const isMixedPack = (name: string): boolean => /-[0-9a-f]{16}0$/.test(name)

/** Returns undefined for a name that no uploader writes. */
export const sequenceOfPack = (name: string): number | undefined => {
  const match = PACK_NAME.exec(name)
  return match === null ? undefined : parseSequence(match[1]!)
}

/** Returns the sequence number of a name in any folder, or undefined if the archive never writes that name. */
export const sequenceOfName = (name: string): number | undefined =>
  sequenceOfPack(name) ?? parseEntryName(name)?.sequence
