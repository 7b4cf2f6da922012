/**
 * Tracks when a timeline last took a write (docs/internals/timelines.md). A write is a record that a client has produced.
 * Group offsets, configs and deletions are none, so an operator can inspect a restored cluster without making it history.
 */
import { assert } from "../base/Assert.ts"
import { utf8Bytes } from "../base/Bytes.ts"
import { crc32c } from "../base/Crc32c.ts"
import { hasRole } from "../model/TopicRoles.ts"
import { type ArchivedLog, type Catalog, endOffsetOf, type LogName } from "./Catalog.ts"
import type { ArchivedTopic, ClusterState } from "./ClusterState.ts"
import type { LastWrite, Timeline } from "./Format.ts"
import type { EntryName } from "./Names.ts"

export const NO_WRITE: LastWrite = { sequence: 0, timeMs: 0 }

/** A catalog, or a draft of the next one. */
export interface Contents {
  readonly state: ClusterState
  log(name: LogName): ArchivedLog
}

/** A restore itself appends to the topics that mark redriven jobs. */
export const takesWrites = ({ internal, name }: ArchivedTopic): boolean => !internal && !hasRole(name, "redrive")

/** Returns a checksum of the end offsets. It goes by names, because a restored topic has a new id. */
export const endsOf = (contents: Contents): number => {
  const ends: Array<string> = []
  for (const { name, topicId, partitions } of contents.state.topics.filter(takesWrites))
    for (let partition = 0; partition < partitions; partition++) {
      const endOffset = endOffsetOf(contents.log({ topicId, partition }))
      if (endOffset > 0) ends.push(`${name} ${partition} ${endOffset}`)
    }
  const bytes = utf8Bytes(ends.sort().join())
  return crc32c(bytes, 0, bytes.length)
}

export interface NextEntry {
  readonly timeline: Timeline
  readonly name: Pick<EntryName, "sequence" | "timeMs" | "kind">
  /** Whether an earlier entry was a point in which no log was behind. */
  readonly hasPoint: boolean
  readonly before: Catalog
  readonly after: Contents
  /** The least time of a write in this entry. The first entry stores it even without one. */
  readonly floorMs?: number
  /** The logs that may differ between the two. */
  readonly changed: ReadonlyArray<LogName>
}

/** A decision to commit adds records too, although no offset moves. */
const hasNewRecords = (before: ArchivedLog, after: ArchivedLog): boolean =>
  endOffsetOf(after) !== endOffsetOf(before) || (after.committing ?? []).some((id) => !before.committing?.includes(id))

/** Returns the `lastWrite` of an entry. If it is unknown whether there was a write, the entry itself counts as one. */
export const lastWriteOf = ({
  timeline,
  name,
  hasPoint,
  before,
  after,
  changed,
  floorMs = 0
}: NextEntry): LastWrite => {
  const known = name.sequence === 1 ? { ...NO_WRITE, timeMs: floorMs } : before.lastWrite
  // The time never falls, so the order of two timelines outlasts the entries that showed it.
  const own = { sequence: name.sequence, timeMs: Math.max(name.timeMs, known?.timeMs ?? 0, floorMs) }
  const previous = known ?? own
  assert(previous.sequence <= own.sequence, "a write must not follow the entry that names it")
  const restore = timeline.start?.restore
  // Until its first point, a restored cluster uploads the restored records, so only the result shows a write.
  if (restore !== undefined && !hasPoint) {
    if (name.kind === "progress") return previous
    return endsOf(after) === restore.ends ? { ...NO_WRITE, timeMs: previous.timeMs } : own
  }
  const topicIds = new Set(after.state.topics.filter(takesWrites).map(({ topicId }) => topicId))
  const isWrite = (log: LogName): boolean => topicIds.has(log.topicId) && hasNewRecords(before.log(log), after.log(log))
  return changed.some(isWrite) ? own : previous
}
