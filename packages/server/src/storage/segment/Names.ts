/**
 * The names of a log's directory and files. A name that the manifest has listed is never used again, so nothing is
 * renamed, and old files can be removed at any later time.
 *
 * - Directory: `<topic>-<partition>.<topic id>`, with `.incarnation-<n>` after the replica has been dropped once.
 * - Segment: `<base offset, 20 digits>.log`, `.index` and `.timeindex`, with `.<id>` before the suffix if the base
 *   offset has been used before.
 * - Producer snapshot: `producers.<id>.snapshot`.
 */
import type { FileEntry } from "@chronik-effect/core/log/Edit.ts"

/**
 * The limit of ext4, XFS, APFS, NTFS and nearly all other file systems. The names are ASCII, so one character is one
 * byte.
 */
const NAME_BYTES_MAX = 255

export const LOG_SUFFIX = ".log"
export const INDEX_SUFFIX = ".index"
export const TIME_INDEX_SUFFIX = ".timeindex"
export const SEGMENT_SUFFIXES = [LOG_SUFFIX, INDEX_SUFFIX, TIME_INDEX_SUFFIX]

export interface PartitionName {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
}

/** The partitions that a node's metadata knows, by log id. */
export interface LogNames {
  readonly partitions: ReadonlyMap<number, PartitionName>
  /** Any other log id below this one belongs to a deleted topic. */
  readonly nextLogId: number
}

/** The topic name is only for people, so it is shortened if the whole name would be too long. */
export const directoryName = ({ topic, partition, topicId }: PartitionName, incarnation: number): string => {
  const rest = `-${partition}.${topicId}${incarnation === 0 ? "" : `.incarnation-${incarnation}`}`
  return topic.slice(0, NAME_BYTES_MAX - rest.length) + rest
}

/** Returns the partition and the incarnation in a directory's name. */
export const incarnationIn = (name: string): { readonly key: string; readonly incarnation: number } | undefined => {
  const [, key, incarnation = 0] = /-(\d+\.[\w-]{22})(?:\.incarnation-(\d+))?$/.exec(name) ?? []
  return key === undefined ? undefined : { key, incarnation: Number(incarnation) }
}

/** Returns a segment's name without a suffix. */
export const segmentName = ({ baseOffset, id }: Pick<FileEntry, "baseOffset" | "id">): string =>
  String(baseOffset).padStart(20, "0") + (id === 0 ? "" : `.${id}`)

export const snapshotName = (id: number): string => `producers.${id}.snapshot`

/** Returns the base offset in the name of a segment or index file, or -1 for any other name. */
export const baseOffsetIn = (name: string): number =>
  /^\d{20}(?:\.\d+)?\.(?:log|index|timeindex)$/.test(name) ? Number.parseInt(name, 10) : -1

/** The other files that a broker of any format creates in a log's directory, except for the failure marker. */
const OTHER_FILES =
  /^(?:producers\.(?:\d+\.snapshot|[01])|leader-epoch-checkpoint|\d+\.start|\d{20}\..*(?:cleaned|swap|deleted))$/
/** A crash leaves these names while a file is being written. */
const TEMPORARY_FILES = /^(?:producers\.\d+\.snapshot|replica-failed\.json)\.tmp$/

/** Returns whether a broker created this file or directory. Other names belong to the operator, and are left alone. */
export const isOwnFile = (name: string): boolean =>
  baseOffsetIn(name) >= 0 || OTHER_FILES.test(name) || TEMPORARY_FILES.test(name)
export const isOwnDirectory = (name: string): boolean =>
  /^[\w.-]+-\d+\.[\w-]{22}(?:\.incarnation-\d+|\.deleted)?$|^\d+\.\d+\.(?:damaged|dropped\.deleted)$/.test(name)
