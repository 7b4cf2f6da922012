/** The documents in an archive (docs/internals/archive.md). Each is stored as gzipped JSON, with the format number. */
import * as Schema from "effect/Schema"
import { Boolean as Flag, Int, Array as List, optionalKey, Struct, String as Text } from "effect/Schema"
import { ClusterState } from "./ClusterState.ts"

/** The format that this release writes. It reads all older ones. */
export const ARCHIVE_FORMAT = 4

/** The first format with pages, and with timelines that use each other's objects. */
export const PAGED_FORMAT = 3

/** The first format that records what a timeline continues, and which topics were deleted. */
export const LINEAGE_FORMAT = 4

/** What a restored or forked timeline continues. It is decided once, before the timeline's first entry. */
export const Start = Struct({
  /** The name of the entry whose records the cluster began with. */
  point: Text,
  /** The number of the parent's newest entry at that time. With a later one, both clusters were running. */
  parentHead: Int,
  /** Whether the parent had taken no write after `point`. */
  isComplete: Flag,
  /** Set if the parent had taken no write at all, which its own entries show only until it expires. */
  isParentUnwritten: optionalKey(Flag),
  /**
   * After a restore: the timeline of `point`, which may be in another archive, and the checksum of its end offsets.
   * `atMs` is the value of `--restore-at`, and `isNamed` says whether `--restore-timeline` was set.
   */
  restore: optionalKey(Struct({ timeline: Text, ends: Int, atMs: optionalKey(Schema.Finite), isNamed: Flag }))
})
export type Start = typeof Start.Type

/** The history of one cluster. A restored cluster starts its own, so it never changes the one that it came from. */
export const Timeline = Struct({
  id: Text,
  clusterId: Text,
  /** The timeline that this one continues. */
  parent: optionalKey(Text),
  /**
   * Why it has a parent. Before format 3, it is absent, and was a restore or a repair.
   * - `restore`: the cluster was restored from the parent.
   * - `repair`: the parent is this cluster's, and is damaged.
   * - `copy`: the cluster runs on a copy of its data directories, or they were moved to other disks.
   * - `move`: the same, but the archive has a new location too, so it is probably a copy as well.
   * - `recovery`: `cluster recover` or `salvage` may have rolled the cluster back.
   * - `conflict`: the parent has entries that this cluster did not write.
   */
  origin: optionalKey(Schema.Literals(["restore", "repair", "copy", "move", "recovery", "conflict"])),
  /** The name of the parent's entry at which the timeline branches off. Without it, the timeline inherits nothing. */
  base: optionalKey(Text),
  /** For the operator: why the cluster has forked, and which records only the parent has. */
  note: optionalKey(Text),
  /** After a restore or a repair: the number of the parent's newest entry. With a later one, the parent is a rival. */
  succeeds: optionalKey(Int),
  /** From format 4 on, unless the cluster is new or has repaired its own timeline. */
  start: optionalKey(Start)
})
export type Timeline = typeof Timeline.Type

export const OpenTransaction = Struct({ producerId: Int, firstOffset: Int })
export type OpenTransaction = typeof OpenTransaction.Type

/** `lastOffset` is the offset of the abort marker. */
export const AbortedTransaction = Struct({ producerId: Int, firstOffset: Int, lastOffset: Int })
export type AbortedTransaction = typeof AbortedTransaction.Type

export const PageSummary = Struct({
  /** 1 if the page lists only extents in packs. Otherwise it is above the level of every page that it lists. */
  level: Int,
  /** The number of extents that the page lists. One with many transactions counts as several. */
  size: Int,
  /** Whether an extent below this page has no timestamp. */
  hasUntimed: optionalKey(Flag),
  /** By timeline, pairs of a first and a last sequence number. They include every pack and page below this page. */
  uses: Schema.Record(Text, List(Int))
})
export type PageSummary = typeof PageSummary.Type

/**
 * Consecutive batches of one log, stored together in a pack. The first batch may start below `baseOffset`.
 *
 * An extent with `page` is sealed: `pack` names a page, which lists the extents that it stands for. `bytes` is their sum,
 * `aborted` has only the transactions that began before it, and `packBytes`, `position` and `crc32c` are 0.
 */
export const Extent = Struct({
  baseOffset: Int,
  endOffset: Int,
  /** The leader epoch of the last offset. */
  epoch: Int,
  maxTimestamp: Schema.Finite,
  pack: Text,
  packBytes: Int,
  position: Int,
  bytes: Int,
  crc32c: Int,
  /** The transactions whose abort marker is in this extent. */
  aborted: optionalKey(List(AbortedTransaction)),
  /** The transactions that are open at `endOffset`. */
  open: optionalKey(List(OpenTransaction)),
  /** The timeline that has the object, unless it is the one that has this document. */
  timeline: optionalKey(Text),
  page: optionalKey(PageSummary)
})
export type Extent = typeof Extent.Type

/** `name` is the page's own, so that a misplaced object is detected. */
export const Page = Struct({ name: Text, extents: List(Extent) })
export type Page = typeof Page.Type

export const LogChange = Struct({
  topicId: Text,
  partition: Int,
  startOffset: Int,
  /** Whether all earlier extents are dropped. Otherwise each new extent replaces those that it overlaps. */
  replaces: optionalKey(Flag),
  extents: List(Extent),
  /** The producers whose open transaction was decided as committed. All other open transactions count as aborted. */
  committing: optionalKey(List(Int)),
  /** If the log could not be archived up to the entry's time: the time at which it last was, or 0. */
  behindSinceMs: optionalKey(Int),
  /** Identifies the files that a compacted log's copy began with. Only the archiver reads it. */
  source: optionalKey(Text)
})
export type LogChange = typeof LogChange.Type

/** A cluster's `archive.retention.ms` (-1 means no limit) and `archive.lag.max.ms`. Its timeline expires by them. */
export const Terms = Struct({ retentionMs: Schema.Finite, lagMaxMs: Schema.Finite })
export type Terms = typeof Terms.Type

const PointName = Struct({ sequence: Int, timeMs: Int })

export const DeletedTopic = Struct({ name: Text, topicId: Text, lastPoint: PointName })
export type DeletedTopic = typeof DeletedTopic.Type

/** A catalog's record of deleted topics (`Deletions.ts`). */
export const Deletions = Struct({
  /** `topics` has every deleted topic whose last point has at least this sequence number. */
  since: Int,
  /** Oldest first. */
  topics: List(DeletedTopic),
  /** The newest point from `since` on. */
  point: optionalKey(PointName),
  /** The ids of the present topics that cannot be restored from `point`. */
  unsaved: List(Text)
})
export type Deletions = typeof Deletions.Type

/** The newest entry that has added records of the timeline's own cluster. Its sequence number is 0 if there is none. */
export const LastWrite = Struct({ sequence: Int, timeMs: Schema.Finite })
export type LastWrite = typeof LastWrite.Type

/** A journal entry has what changed since its parent. A checkpoint has the same form, and starts from nothing. */
export const Entry = Struct({
  /** The entry's own name, so that a misplaced object is detected. */
  name: Text,
  /** Logs of topics that a new state lacks are dropped. */
  state: optionalKey(ClusterState),
  logs: List(LogChange),
  /** No later entry adds an extent from a pack with a lower sequence number. */
  packsFrom: Int,
  /** Only a checkpoint has them, from format 4 on. */
  deletions: optionalKey(Deletions),
  /** Every entry of format 4 has it. */
  lastWrite: optionalKey(LastWrite),
  /** Set in the journal if the restore that began the timeline has skipped damaged records. */
  hasSkipped: optionalKey(Flag),
  terms: optionalKey(Terms)
})
export type Entry = typeof Entry.Type
