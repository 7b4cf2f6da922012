/** `restore` from an archive: its flags and its summary. */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { sizeText } from "@chronik-effect/core/text/Units.ts"
import { CliFailure, EXIT_FAILED, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { ArchiveError } from "@chronik-effect/transfer/archive/Documents.ts"
import { listTimelines } from "@chronik-effect/transfer/archive/Journal.ts"
import { verifyArchive } from "@chronik-effect/transfer/archive/Verify.ts"
import {
  type ArchiveOptions,
  type Choice,
  chooseTopics,
  partsOf,
  timeOf
} from "@chronik-effect/transfer/backup/ArchiveChoice.ts"
import { archivedBytes, checkArchiveRestore } from "@chronik-effect/transfer/backup/ArchiveRestore.ts"
import { openForLongJob } from "@chronik-effect/transfer/backup/LongJob.ts"
import type { Progress } from "@chronik-effect/transfer/backup/Progress.ts"
import type { RestoreOptions } from "@chronik-effect/transfer/backup/RestorePlan.ts"
import { Obstacles } from "@chronik-effect/transfer/errors/Obstacles.ts"
import type { TransferError } from "@chronik-effect/transfer/errors/TransferError.ts"
import { lossSummary } from "@chronik-effect/transfer/import/Losses.ts"
import { outlineOf } from "@chronik-effect/transfer/import/Outline.ts"
import { type ObjectStore, StoreError } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { withClient } from "../../connect/WithClient.ts"
import type { Summary, TerminalProgress } from "../../render/TerminalProgress.ts"
import { readPointTime, readTimeline } from "../../settings/ArchiveSettings.ts"
import { runRestore } from "./RestorePlan.ts"

const withStore = <A>(
  location: string,
  use: (store: ObjectStore) => Effect.Effect<A, ArchiveError | StoreError | ClientError | CliFailure | TransferError>
): Effect.Effect<A, ClientError | CliFailure | TransferError> =>
  Effect.mapError(Effect.scoped(Effect.flatMap(openForLongJob(location), use)), (error) =>
    error instanceof ArchiveError || error instanceof StoreError
      ? new CliFailure(error.message, EXIT_FAILED, { cause: error })
      : error
  )

export const isArchive = (location: string): Promise<boolean> =>
  Effect.runPromise(withStore(location, (store) => Effect.map(listTimelines(store), (ids) => ids.length > 0)))

const verify = Effect.fnUntraced(function* (
  store: ObjectStore,
  options: ArchiveOptions,
  progress: Progress
): Effect.fn.Return<Choice, ArchiveError | StoreError | CliFailure | TransferError> {
  const { obstacles, ...choice } = yield* chooseTopics(store, options, new Map(), progress)
  yield* new Obstacles<TransferError | ArchiveError>(obstacles).requireNone
  const warned = new Set<string>()
  for (const { point } of partsOf(choice)) {
    const request = { timeline: point.timeline, atMs: point.name.timeMs }
    const { isPointIntact, problems, findings } = yield* verifyArchive(store, request, progress)
    if (!isPointIntact) return yield* Effect.fail(new CliFailure(problems))
    for (const { level, message, reason } of findings) {
      if (level === "problem" && !warned.has(message)) progress.warn(message, reason)
      warned.add(message)
    }
  }
  return choice
})

const contentOf = (choice: Choice): { readonly text: string; readonly fields: object } => {
  const [topics, bytes, time] = [choice.targets.map(({ name }) => name), archivedBytes(choice), timeOf(choice.point)]
  const points = choice.targets.map(({ name, point }) => ({ topic: name, ...outlineOf(point) }))
  const asOf = partsOf(choice).length > 1 ? "their last points" : time
  return {
    text: `${plural(topics.length, "topic")} (${sizeText(bytes)}) as of ${asOf}`,
    fields: { topics, bytes, time, timeline: choice.point.timeline, points }
  }
}

export async function restoreArchive(
  parsed: Parsed,
  location: string,
  common: RestoreOptions,
  progress: TerminalProgress
): Promise<Summary | undefined> {
  if (IMPORT_SOURCE in common.configs) throw usage(`--config cannot set ${IMPORT_SOURCE}, which the restore uses.`)
  const [atMs] = parsed.flags.get("at")?.map((text) => readPointTime(text, "--at")) ?? []
  const [timeline] = parsed.flags.get("timeline")?.map((text) => readTimeline(text, "--timeline")) ?? []
  const options = {
    ...common,
    atMs,
    timeline,
    skipsDamaged: isSet(parsed, "skip-damaged"),
    allowUnprotected: isSet(parsed, "allow-unprotected")
  }
  if (isSet(parsed, "verify-only")) {
    if (options.skipsDamaged) throw usage("--verify-only restores nothing, so remove --skip-damaged.")
    const verified = await Effect.runPromise(withStore(location, (store) => verify(store, options, progress)))
    const { text, fields } = contentOf(verified)
    return {
      sentence: `The restore ${partsOf(verified).length > 1 ? "points are" : "point is"} intact: ${text}.`,
      fields
    }
  }
  const restored = await withClient(parsed, (client) =>
    withStore(location, (store) => {
      const check = checkArchiveRestore(client, store, options, progress)
      return runRestore(parsed, { call: "restore", location: store.location }, check, progress)
    })
  )
  if (restored === undefined) return undefined
  const { groups, lost, ...choice } = restored
  const { text, fields } = contentOf(choice)
  return {
    sentence: `Restored ${text}, and the offsets of ${plural(groups, "group")}.${lossSummary(lost)}`,
    fields: { ...fields, groups, lost }
  }
}
