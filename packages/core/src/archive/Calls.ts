/** What the archiver and the nodes exchange in a round. `peer/RequestRpcs.ts` makes calls of it. */
import {
  Finite,
  Boolean as Flag,
  Int,
  Array as List,
  Literals,
  NullOr,
  optionalKey,
  Struct,
  Record as Table,
  String as Text
} from "effect/Schema"
import { Extent, OpenTransaction } from "./Format.ts"
import { ArchiveWarning } from "./Status.ts"

/** Where a data directory is. A file system that does not keep a value across mounts leaves it out. */
export const Home = Struct({
  directoryId: Text,
  path: Text,
  device: optionalKey(Text),
  inode: optionalKey(Text),
  createdMs: optionalKey(Finite)
})
export type Home = typeof Home.Type

/** One log in a cut, as its leader reports it. */
export const LogCut = Struct({
  topicId: Text,
  partition: Int,
  leader: Int,
  leaderEpoch: Int,
  startOffset: Int,
  endOffset: Int,
  /** The leader epoch of the last offset. */
  epoch: Int,
  /** Whether the log was still mirrored or being restored when the cut began. */
  isImporting: Flag,
  /** Set for a compacted log. `source` changes whenever compaction rewrites a file. */
  compacted: optionalKey(Struct({ source: Text, bytes: Int })),
  /** Set if the log was tiered when the cut began. Its local retention lets the records below `offloadOffset` go. */
  tiered: optionalKey(Struct({ localOffset: Int, offloadOffset: Int, stableOffset: Int, retentionMs: Finite })),
  /** For a partition of `__transaction_state`, the producers whose commit markers are being written. */
  committing: optionalKey(List(Int))
})
export type LogCut = typeof LogCut.Type

export const CutStep = Literals(["hold", "groups", "records", "release"])
export type CutStep = typeof CutStep.Type

export const UploadRange = Struct({
  topicId: Text,
  partition: Int,
  leaderEpoch: Int,
  baseOffset: Int,
  endOffset: Int,
  /** The extent that the range continues. */
  previous: optionalKey(Struct({ epoch: Int, open: List(OpenTransaction) })),
  /** If set, batches that compaction may have changed are accepted only from this source. */
  source: optionalKey(Text),
  /** Whether even recently written batches are verified, because they will replace another copy. */
  verifies: optionalKey(Flag),
  /** If set, the batches come from these extents instead of the disk. */
  stored: optionalKey(List(Extent))
})
export type UploadRange = typeof UploadRange.Type

export const Upload = Struct({
  timeline: Text,
  sequence: Int,
  /** Whether the packs get sharded names. */
  isSharded: optionalKey(Flag),
  /** The uploader starts no further pack after this time, but always one. */
  budgetMs: Finite,
  /** Without any, the node only checks that it can read the archive. */
  ranges: List(UploadRange)
})
export type Upload = typeof Upload.Type

/** Why a range cannot be uploaded. After `diverged` or `compacted`, the copy that it continues has to be replaced. */
export const Obstacle = Literals(["moved", "deleted", "unreadable", "diverged", "compacted"])
export type Obstacle = typeof Obstacle.Type

export const UploadedRange = Struct({ extents: List(Extent), obstacle: optionalKey(Obstacle) })
export type UploadedRange = typeof UploadedRange.Type

/** `ranges` is in the order of the request, and may end early. `problem` is the store's error. */
export const Uploaded = Struct({ ranges: List(UploadedRange), problem: NullOr(Text) })
export type Uploaded = typeof Uploaded.Type

/** How far a round has come. The archiver tells every node. */
export const RoundReport = Struct({
  round: Text,
  /** `complete` is a point in which no log is behind. */
  outcome: Literals(["complete", "point", "progress", "failed"]),
  /** How long the round's poll took. */
  pollMs: Finite,
  /** The keys of the logs that are being copied again. Compacting one would make its copy start over. */
  copying: List(Text),
  timeline: NullOr(Text),
  pointTimeMs: NullOr(Finite),
  bytes: Finite,
  problem: NullOr(Text),
  /** Whether no retry can end the problem. */
  isBlocked: optionalKey(Flag),
  /** Whether the store has lost what it had, so that earlier rounds no longer count. */
  isLost: Flag,
  warnings: optionalKey(List(ArchiveWarning)),
  /** By log key, the offset below which records may leave the disks. */
  released: optionalKey(Table(Text, Int)),
  /** The key that a node reads to check its access. */
  oldestPack: optionalKey(Text)
})
export type RoundReport = typeof RoundReport.Type
