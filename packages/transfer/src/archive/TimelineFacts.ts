/** Reads what decides whether a timeline expires, and what it keeps of others (docs/internals/timelines.md). */

import { hasExpired, type Root, type TimelineFacts } from "@chronik-effect/core/archive/Expiry.ts"
import { ARCHIVE_FORMAT, type Entry, type LastWrite, type LogChange } from "@chronik-effect/core/archive/Format.ts"
import { type EntryName, spareOf } from "@chronik-effect/core/archive/Names.ts"
import { isFence, type Notice, noticeCopies, noticesOf, parseNotice } from "@chronik-effect/core/archive/Notices.ts"
import { localCommand } from "@chronik-effect/platform/terminal/LocalCommand.ts"
import { Effect } from "effect"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import { type ArchiveError, ifIntact, orSpare, putDocument } from "./Documents.ts"
import type { History } from "./History.ts"
import { forEachObject, listEntries, readTimelines, scanEntry } from "./Journal.ts"
import type { FoundTimeline } from "./TimelineDocuments.ts"

export const retireAdvice = ({ location }: ObjectStore, id: string): string =>
  `If no cluster uses it, not even a stopped one, and you need none of its points, run "${localCommand("archive retire", location, { "--timeline": id })}".`

export const readNotices = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string
): Effect.fn.Return<ReadonlyArray<Notice>, StoreError> {
  const names: Array<string> = []
  yield* forEachObject(store, noticesOf(timeline), undefined, (name) => names.push(name))
  return names.flatMap((name) => parseNotice(name) ?? [])
})

export const writeNotice = (store: ObjectStore, timeline: string, notice: Notice): Effect.Effect<void, StoreError> =>
  Effect.forEach(noticeCopies(timeline, notice), (key) => putDocument(store, ARCHIVE_FORMAT, key, {}), {
    discard: true
  })

/** Reads an entry or a checkpoint without keeping it. `visit` gets a log in parts, in any order, and maybe twice. */
export const scanLogs = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  { folder, name }: Root,
  visit?: (part: LogChange) => void
): Effect.fn.Return<Omit<Entry, "logs">, ArchiveError | StoreError> {
  const visitAll = (parts: ReadonlyArray<LogChange>): void => {
    for (const part of parts) visit?.(part)
  }
  const scan = (copy: string) => scanEntry(store, copy, folder, name, visitAll)
  const { logs, ...rest } = yield* orSpare(scan(timeline), scan(spareOf(timeline)))
  visitAll(logs)
  return rest
})

/** Returns the `lastWrite` of a timeline's newest point, unless that point is older than format 4 or may be lost. */
export const readLastWrite = (
  store: ObjectStore,
  timeline: string,
  { newest, missing }: History
): Effect.Effect<LastWrite | undefined, ArchiveError | StoreError> =>
  newest === undefined || missing !== undefined
    ? Effect.undefined
    : Effect.map(ifIntact(scanLogs(store, timeline, { folder: "journal", name: newest })), (one) => one?.lastWrite)

const readNewest = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  head: EntryName | undefined
): Effect.fn.Return<Pick<TimelineFacts, "terms" | "lastWrite" | "hasSkipped">, ArchiveError | StoreError> {
  const newest = head && (yield* ifIntact(scanLogs(store, timeline, { folder: "journal", name: head })))
  return { terms: newest?.terms, lastWrite: newest?.lastWrite, hasSkipped: newest?.hasSkipped }
})

/** Returns both ends of a journal. A first entry is a root only once it is known to be committed. */
export const readEnds = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string
): Effect.fn.Return<{ root: Root | undefined; head: EntryName | undefined }, StoreError> {
  const early = (yield* listEntries(store, timeline, "journal", 1, 2)).filter((name) => !isFence(name))
  const checkpoints = yield* listEntries(store, timeline, "checkpoints")
  const late = yield* listEntries(store, timeline, "journal", checkpoints.at(-1))
  const head = late.findLast((name) => !isFence(name)) ?? checkpoints.at(-1)
  const [first, oldest] = [early.find(({ id }) => early.some(({ parent }) => parent === id)), checkpoints[0]]
  if (first !== undefined && oldest?.sequence !== 1) return { head, root: { folder: "journal", name: first } }
  return { head, root: oldest && { folder: "checkpoints", name: oldest } }
})

/** Returns whether sweepers still keep what an entry uses. If so, they will also see any claim that was written before. */
export const isRetained = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  { sequence }: Pick<EntryName, "sequence">
): Effect.fn.Return<boolean, StoreError> {
  const { root, head } = yield* readEnds(store, timeline)
  const oldest = root?.name ?? head
  if (oldest === undefined || oldest.sequence > sequence) return false
  return !hasExpired({ notices: yield* readNotices(store, timeline) })
})

/** `own` is the caller's timeline, which is always in the result. Its journal is listed only if there are others. */
export const readFacts = Effect.fnUntraced(function* (
  store: ObjectStore,
  own: Pick<TimelineFacts, "id" | "document" | "head" | "hasSkipped">,
  timelines?: ReadonlyArray<FoundTimeline>
): Effect.fn.Return<ReadonlyArray<TimelineFacts>, ArchiveError | StoreError> {
  const others: Array<TimelineFacts> = []
  for (const timeline of timelines ?? (yield* readTimelines(store))) {
    const { id } = timeline
    if (id === own.id) continue
    const known = { id, document: timeline.isUnreadable ? undefined : timeline, notices: yield* readNotices(store, id) }
    const ends = hasExpired(known) ? undefined : yield* readEnds(store, id)
    others.push({ ...known, ...ends, ...(yield* readNewest(store, id, ends?.head)) })
  }
  const ends = others.length > 0 && (yield* readEnds(store, own.id))
  const newest = !others.every(hasExpired) && (yield* readNewest(store, own.id, own.head))
  return [{ ...ends, ...newest, ...own, notices: yield* readNotices(store, own.id) }, ...others]
})
