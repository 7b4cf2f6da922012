/**
 * The two steps of a node's start that restore a cluster from an archive (docs/internals/restore.md). The first node
 * to record a plan does the work, and the others wait. A failure fails that node's start, and its next start continues.
 */

import { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { parseEntryName } from "@chronik-effect/core/archive/Names.ts"
import { isRestoring } from "@chronik-effect/core/metadata/RestoreVariables.ts"
import { ArchiveError } from "@chronik-effect/transfer/archive/Documents.ts"
import { timeText } from "@chronik-effect/transfer/archive/Points.ts"
import { TransferError } from "@chronik-effect/transfer/errors/TransferError.ts"
import { type ObjectStore, StoreError } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { openStore } from "@chronik-effect/transfer/objects/Open.ts"
import { outlastOutages } from "@chronik-effect/transfer/objects/Outages.ts"
import { Cause, Deferred, Effect, type Schedule } from "effect"
import { supervise } from "../actor/Supervisor.ts"
import { NodeConfig } from "../config/NodeConfig.ts"
import type { RestoreSetting } from "../config/NodeSettings.ts"
import { processEnvironment } from "../io/process/Environment.ts"
import { MetadataError, MetadataStore } from "../metadata/MetadataStore.ts"
import { BatchProposer } from "../replication/BatchProposer.ts"
import { checkRestored, claim } from "./Claim.ts"
import { type OpenStore, type Plan, planOf, until, withReminder } from "./Plan.ts"
import { restoreCluster } from "./Restore.ts"
import { asRestoreFailed, type RestoreFailed, restoreFailed } from "./RestoreFailed.ts"
import { readSource, requireSettings } from "./Review.ts"
import { FIRST_RETRIES, RETRIES } from "./Sharing.ts"

export interface RestoreHost {
  readonly objectStore?: ((location: string) => ObjectStore) | undefined
  /** Completes with the reason if the node has to leave its cluster. */
  readonly rejected?: Effect.Effect<string> | undefined
}

export const opener =
  ({ objectStore }: RestoreHost): OpenStore =>
  (location) =>
    objectStore ? Effect.sync(() => objectStore(location)) : openStore(location, processEnvironment.env)

/** Returns an opener whose stores outlast an outage. */
export const patiently =
  (open: OpenStore, hasResponded = false): OpenStore =>
  (location) =>
    Effect.map(open(location), (store) => outlastOutages(store, { onWait: Effect.logWarning, hasResponded }))

/** The cluster's own trouble is waited out without an end. A store that fails has already been waited for. */
const isTransient = (error: Error): boolean =>
  (error instanceof ClientError && error.retriable) ||
  (error instanceof MetadataError && error.reason !== "stopped" && error.reason !== "too-large")

const isUnreachable = (error: Error): boolean =>
  isTransient(error) || (error instanceof StoreError && error.reason === "unavailable")

const retried = <A, E extends Error, R>(
  step: Effect.Effect<A, E, R>,
  schedule: Schedule.Schedule<unknown>,
  mayPass: (error: Error) => boolean
): Effect.Effect<A, E, R> =>
  step.pipe(
    Effect.tapError((error) =>
      mayPass(error) ? Effect.logWarning(`The restore has to wait: ${error.message}`) : Effect.void
    ),
    Effect.retry({ schedule, while: (error): boolean => mayPass(error) })
  )

/** Runs a step under the supervisor. Nothing else watches for a failure of the node before its start has ended. */
const run = Effect.fnUntraced(function* <R>(host: RestoreHost, step: Effect.Effect<void, Error, R>) {
  const outcome = yield* Deferred.make<void, RestoreFailed>()
  yield* supervise(
    {
      name: "cluster restore",
      part: "metadata",
      restart: "never",
      onGiveUp: (cause) => Effect.asVoid(Deferred.die(outcome, Cause.squash(cause)))
    },
    Effect.matchEffect(step, {
      onFailure: (error) => Deferred.fail(outcome, asRestoreFailed(error)),
      onSuccess: () => Deferred.succeed(outcome, undefined)
    })
  )
  const stopped = Effect.raceAllFirst([
    Effect.map((yield* BatchProposer).failure, (error) => error.message),
    (yield* MetadataStore).failure,
    host.rejected ?? Effect.never
  ])
  yield* Effect.raceFirst(
    Deferred.await(outcome),
    Effect.flatMap(stopped, (detail) => restoreFailed({ _tag: "restore-stopped", detail }))
  )
}, Effect.scoped)

export const beginRestore = Effect.fnUntraced(function* (setting: RestoreSetting, host: RestoreHost) {
  const { nodeId } = yield* NodeConfig
  yield* run(
    host,
    retried(claim(yield* MetadataStore, nodeId, setting, patiently(opener(host))), FIRST_RETRIES, isUnreachable)
  )
})

const withAdvice = (error: Error): RestoreFailed => {
  // Each obstacle of a list has its own advice.
  if (error instanceof TransferError) return asRestoreFailed(error)
  const advice =
    error instanceof ArchiveError
      ? "Start this node again with an intact copy of the archive, or with another --restore-at."
      : "The restore continues when this node starts again."
  return asRestoreFailed(error, [`Cannot restore the cluster. ${error.message} ${advice}`])
}

/** A point that cannot be read stops the node that restores it, which then says what to do. */
const checkOwnSettings = (store: ReturnType<OpenStore>, plan: Plan) =>
  Effect.matchEffect(
    Effect.flatMap(store, (opened) => readSource(opened, plan)),
    {
      onSuccess: ({ point }) => requireSettings(point.catalog.state),
      onFailure: ({ message }) =>
        Effect.logWarning(`Cannot compare this node's settings with the archive's. ${message}`)
    }
  )

const complete = Effect.fnUntraced(function* (open: OpenStore) {
  const { nodeId, restore } = yield* NodeConfig
  const metadata = yield* MetadataStore
  const plan = planOf(metadata.image())
  const isUnfinished = plan !== undefined && isRestoring(metadata.image())
  if (isUnfinished) {
    if (plan.node !== nodeId) {
      if (restore !== undefined) yield* checkOwnSettings(patiently(open)(restore.from), plan)
      yield* Effect.logInfo(
        `Node ${plan.node} is restoring the cluster from ${plan.from}. This node serves clients when it has finished. If node ${plan.node} stops, start it again.`
      )
      const remind = Effect.suspend(() =>
        metadata.image().brokers.get(plan.node)?.fenced === false
          ? Effect.logInfo(`Node ${plan.node} is still restoring the cluster. Its log shows the progress.`)
          : Effect.logWarning(`Node ${plan.node} has stopped during the restore. Start it again with --restore-from.`)
      )
      yield* withReminder(
        until(metadata, (image) => !isRestoring(image)),
        remind
      )
    } else if (restore === undefined) {
      return yield* restoreFailed({ _tag: "restore-setting-missing", from: plan.from })
    } else {
      const store = yield* patiently(open, true)(restore.from)
      yield* Effect.mapError(retried(restoreCluster(store, open), RETRIES, isTransient), withAdvice)
    }
  }
  if (restore === undefined) return
  yield* checkRestored(metadata.image(), restore, open)
  if (!isUnfinished)
    yield* Effect.logInfo(
      `This cluster was already restored as of ${timeText(parseEntryName(plan!.entry)!.timeMs)}, so it keeps its data and skips the restore. To restore again, start all nodes with empty data directories.`
    )
})

export const completeRestore = (host: RestoreHost) => run(host, complete(opener(host)))
