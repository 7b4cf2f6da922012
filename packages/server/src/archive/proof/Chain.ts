/** Reads back the documents of the newest point: its checkpoint, and the entries after it. */
import { type EntryName, formatEntryName, keyOf, parseEntryName } from "@chronik-effect/core/archive/Names.ts"
import { healCopies } from "@chronik-effect/transfer/archive/Copies.ts"
import { listEntries } from "@chronik-effect/transfer/archive/Journal.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Effect } from "effect"
import type { JournalError, JournalWriter } from "../journal/JournalWriter.ts"

const CONCURRENT_ENTRIES = 8

/** Handles a document without an intact copy. If the newest point needs it, the next round writes a checkpoint. */
export const noteLostDocument = (journal: JournalWriter, key: string): Effect.Effect<void> => {
  const [timeline, , ...rest] = key.split("/")
  const name = parseEntryName(rest.join("/"))
  if (timeline !== journal.timeline.id || name === undefined) return Effect.void
  if (name.sequence >= (journal.checkpoint?.sequence ?? 0)) journal.lost.entries = true
  return journal.warnOfLostPoints()
}

/** Returns whether the catalog can be loaded from the store. It reads only the new documents, unless `isThorough`. */
export const proveChain = Effect.fnUntraced(function* (
  store: ObjectStore,
  journal: JournalWriter,
  isThorough: boolean
): Effect.fn.Return<boolean, JournalError> {
  const { head, checkpoint, findings, timeline } = journal
  if (head === undefined) return true
  const { provenHead, provenCheckpoint } = isThorough ? {} : findings
  const base = Math.max(checkpoint?.sequence ?? 0, provenHead?.sequence ?? 0)
  const listed = head.sequence > base + 1 ? yield* listEntries(store, timeline.id, "journal", base + 1) : []
  const byId = new Map(listed.map((name) => [name.id, name]))
  const keys: Array<string> = []
  for (let name: EntryName | undefined = head; name && name.sequence > base; name = byId.get(name.parent))
    keys.push(keyOf(timeline.id, "journal", formatEntryName(name)))
  const isWhole = base + keys.length === head.sequence
  if (checkpoint !== undefined && checkpoint !== provenCheckpoint)
    keys.push(keyOf(timeline.id, "checkpoints", formatEntryName(checkpoint)))
  const healed = yield* Effect.forEach(keys, (key) => healCopies(store, key), { concurrency: CONCURRENT_ENTRIES })
  const isIntact = isWhole && !healed.includes(false)
  findings.provenHead = isIntact ? head : undefined
  findings.provenCheckpoint = isIntact ? checkpoint : undefined
  // After a newer checkpoint, a sweeper may have deleted these documents.
  if (!isIntact && journal.checkpoint === checkpoint && (yield* journal.isCurrent)) {
    journal.lost.entries = true
    yield* journal.warnOfLostPoints()
  }
  return isIntact
})
