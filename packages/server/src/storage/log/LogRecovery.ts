/**
 * Opens one log: compares its directory with its manifest (`FILE_CASES`), and restores its producer state.
 *
 * A missing, short or unreadable file fails only this replica. The log keeps its offsets, and reads of the affected
 * offsets fail.
 */
import { decide, FILE_CASES, sizeOf } from "@chronik-effect/core/log/RecoveryCases.ts"
import type { Recovered } from "../manifest/Recovery.ts"
import { gapProblem, sizeOnDisk, sizeProblem } from "../segment/FileCheck.ts"
import { baseOffsetIn, directoryName, LOG_SUFFIX, segmentName } from "../segment/Names.ts"
import type { SegmentFile } from "../segment/SegmentFile.ts"
import { Segments } from "../segment/Segments.ts"
import { damageIn } from "../segment/StorageError.ts"
import { FAILURE_MARKER, savedFailure } from "./FailureMarker.ts"
import { claimUnfinished, clearFiles, clearTail } from "./Leftovers.ts"
import { PartitionStore } from "./PartitionStore.ts"
import type { PartitionIdentity, StoreContext } from "./StoreContext.ts"

export interface Startup extends Omit<Recovered, "journal" | "skipped"> {
  /** The names in `topics/` at startup. */
  readonly directories: ReadonlySet<string>
  readonly hasPeers: boolean
}

/** Throws `StorageError` if the node lacks memory or descriptors. */
export const openStore = (context: StoreContext, identity: PartitionIdentity, startup: Startup): PartitionStore => {
  const { disk } = context
  const manifest = context.journal.log(identity.logId)
  const { state } = manifest
  const name = directoryName(identity, state.incarnation)
  let problem = startup.unverified.get(manifest)
  const tolerateDamage = <A>(read: () => A): A | undefined => {
    try {
      return read()
    } catch (error) {
      const damage = damageIn(disk.join(context.directory, name), error)
      problem ??= damage
      return undefined
    }
  }
  const names = new Set(
    startup.directories.has(name) ? tolerateDamage(() => disk.list(disk.join(context.directory, name))) : []
  )
  let { unnamedFrom } = state
  for (const one of names) unnamedFrom = Math.max(unnamedFrom, baseOffsetIn(one) + 1)
  const store = new PartitionStore(identity, context, new Segments(context, name, state.files, unnamedFrom))
  // A crash between a truncation and its filler leaves the epochs that started within the filler.
  store.truncateTo(state.endOffset, store.epochs.epochAt(state.endOffset))

  const sizes = new Map<SegmentFile, number | undefined>()
  for (const file of store.segments.files) {
    const size = names.has(segmentName(file.entry) + LOG_SUFFIX)
      ? tolerateDamage(() => sizeOnDisk(disk, file.logPath))
      : undefined
    sizes.set(file, size)
    const facts = { isListed: true, size: sizeOf(size, file.size), hasFailed: false, isClaimed: true }
    const decision = decide(FILE_CASES, facts)
    if (decision === "damage") problem ??= sizeProblem(file, size)
    // Decide this before a failure closes the file.
    if (decision === "trim") claimUnfinished(context, file)
  }
  if (names.has(FAILURE_MARKER)) store.fail(savedFailure(store))
  problem ??= gapProblem(store.manifest, store.segments.directory)
  // A write that looked torn in a damaged log may have been acknowledged, so other replicas must not rely on this one.
  const kind = startup.hasPeers && startup.torn.has(identity.logId) ? "incomplete" : "damaged"
  if (problem !== undefined) store.fail({ kind, reason: problem })
  const producerProblem = store.storedProducers.recover(startup.headers)
  if (producerProblem !== undefined) store.fail({ kind, reason: producerProblem })

  if (startup.directories.has(name) || state.files.length > 0) clearFiles(store, [...names])
  for (const [file, size] of sizes) clearTail(store, file, size)
  if (store.manifest.awaitsSnapshot) store.storedProducers.save()
  if (store.logEndOffset > 0 && identity.settings().compacts) context.pending.uncleaned.add(identity.logId)
  return store
}
