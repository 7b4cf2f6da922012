/** Finds the state of the model that a store holds, and checks that every error in reading it has a cause. */
import { HEADER_BYTES } from "@chronik-effect/core/record/RecordBatch.ts"
import type { PartitionStore } from "@chronik-effect/server/storage/log/PartitionStore.ts"
import type { History, LogHistory } from "./History.ts"
import { differenceOf, type Finding, seenIn } from "./LogComparison.ts"
import { type LogState, notableOffsets } from "./LogModel.ts"
import type { StorageProcess } from "./StorageProcess.ts"
import { type Contents, readLog } from "./StoredLog.ts"

const outlineOf = (log: Pick<LogState, "start" | "end" | "hostedAt" | "highWatermark">): string =>
  `${log.start}-${log.end}@${log.hostedAt} (committed ${Math.max(log.start, log.highWatermark)})`

/** Returns the one of `logs` that the store holds. Throws if there is none. */
export const matchingState = (
  history: History,
  process: StorageProcess,
  model: LogHistory,
  store: PartitionStore,
  logs: ReadonlyArray<LogState>
): LogState => {
  const { startOffset: start, endOffset: end, highWatermark, hostedAt, promised, cleanedOffset } = store.manifest.state
  const outline = outlineOf({ start, end, highWatermark, hostedAt })
  const files = store.segments.files.map((file) => `${file.baseOffset}-${file.endOffset}`)
  history.say(`${model.logId}: found ${outline}, files ${files.join(" ")}, clean to ${cleanedOffset}`)
  const alike = logs.filter((log) => outlineOf(log) === outline)
  if (alike.length === 0)
    throw new Error(`the log is ${outline}, not ${[...new Set(logs.map(outlineOf))].join(" or ")}`)
  // A promise outlasts the loss of the changes before it.
  if (!logs.some((log) => log.promised === promised))
    throw new Error(`the promise is ${promised}, not ${logs[0]!.promised}`)
  const offsets = notableOffsets(...alike)
  const after = (offset: number): number => offsets.find((one) => one > offset)!
  const contents = history.untroubled(() => process.run("a read", readLog(store, model.mayFail, after)))
  checkErrors(history, model, store, contents)
  // The replica has reported this, and gives the state up for good once the unreadable records are deleted.
  const mayLack = model.isUnverified || (store.failure !== undefined && model.damage.length > 0)
  if (store.storedProducers.isPartial || mayLack) for (const log of alike) model.excuses.snapshotLost(log)
  const found: Finding = {
    store,
    seen: seenIn(store, contents.bytes),
    unreadable: new Set(contents.errors.keys()),
    hasProducers: !(store.storedProducers.isPartial && store.failure !== undefined)
  }
  const differences = new Set<string>()
  // Unreadable records match anything, including the later records that never replaced them.
  for (const log of found.unreadable.size > 0 ? alike : alike.toReversed()) {
    const difference = differenceOf(found, log, model.excuses)
    if (difference === undefined) return log.promised === promised ? log : { ...log, promised }
    differences.add(difference)
  }
  throw new Error([...differences].join("; or "))
}

const checkErrors = (history: History, model: LogHistory, store: PartitionStore, { errors }: Contents): void => {
  const { failure } = store
  if (failure !== undefined && !model.mayFail) throw new Error(`a replica has failed without cause: ${failure.reason}`)
  if (failure !== undefined) history.reached(`outcome: a replica has failed as ${failure.kind}`)
  if (errors.size > 0) history.reached("outcome: a read reports damage")
  for (const [offset, error] of errors) {
    // A read passes over a file in which compaction has left only an empty batch.
    const later = store.segments.files.filter((file) => file.endOffset > offset)
    const read = later.filter((_, i) => later.slice(0, i).every((file) => file.size === HEADER_BYTES))
    const isDamaged =
      model.damage.some(({ paths }) => read.some((file) => paths.includes(file.logPath))) ||
      history.nodeDamage.length > 0 ||
      (model.isUnverified && failure !== undefined)
    if (!isDamaged) throw new Error(`an intact record cannot be read, at ${offset}: ${error.message}`)
    if (error.isDamage !== true && failure === undefined) throw new Error(`damage is not reported: ${error.message}`)
  }
}
