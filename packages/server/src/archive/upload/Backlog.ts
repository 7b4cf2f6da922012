/** Tells a restore when to wait, so that it cannot fill the disk faster than the archiver offloads it. */
import { Effect, type Scope } from "effect"
import { Partitions } from "../../replication/Partitions.ts"
import { backlogBytesOf } from "../../storage/cleaning/Retention.ts"
import type { ArchiveService, SyncFailed } from "../service/Archive.ts"
import { Tuning } from "../service/Tuning.ts"
import { isServing } from "./LedLog.ts"

/** A round starts at half of this backlog, so that it overlaps with the restore. */
const BACKLOG_PACKS_MAX = 8
const RETRY_MS = 2_000

export const makeBacklog = Effect.fnUntraced(function* (
  round: Effect.Effect<unknown, SyncFailed>
): Effect.fn.Return<ArchiveService["backlog"], never, Partitions | Scope.Scope> {
  const partitions = yield* Partitions
  const scope = yield* Effect.scope
  const bytesMax = BACKLOG_PACKS_MAX * (yield* Tuning).packBytes
  let [isRunning, problem] = [false, ""]
  const runRound = Effect.gen(function* () {
    problem = yield* Effect.match(round, { onSuccess: () => "", onFailure: ({ message }) => ` ${message}` })
    if (problem !== "") yield* Effect.sleep(RETRY_MS)
    isRunning = false
  })
  return Effect.fnUntraced(function* (topic) {
    const logs = [...partitions.all()].filter(
      (log) => log.settings.isTiered && (log.topic === topic || log.settings.importSource !== "")
    )
    const bytes = logs.reduce(
      (sum, log) => sum + (isServing(log, log.leaderEpoch) ? backlogBytesOf(log.store, log.tier?.endOffset) : 0),
      0
    )
    if (bytes < bytesMax / 2) problem = ""
    else if (!isRunning) {
      isRunning = true
      yield* Effect.forkIn(runRound, scope)
    }
    return bytes < bytesMax ? undefined : `${Math.ceil(bytes / 1e6)} MB must move to the archive first.${problem}`
  })
})
