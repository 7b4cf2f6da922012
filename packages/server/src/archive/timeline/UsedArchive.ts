/** Keeps a node whose data directory is missing from starting an empty cluster beside the archive of its old one. */
import { VARIABLES } from "@chronik-effect/core/metadata/Variables.ts"
import { endSentence } from "@chronik-effect/core/text/Sentence.ts"
import { localCommand } from "@chronik-effect/platform/terminal/LocalCommand.ts"
import { readTimelines } from "@chronik-effect/transfer/archive/Journal.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Effect, HashMap, Result, Schedule } from "effect"
import { InvalidNodeConfig, NodeConfig } from "../../config/NodeConfig.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"

const CHECK_MS = 10_000
/** The store or its bucket may come up beside a new node. */
const STORE_WAIT_MS = 30_000
const RETRY_MS = 500

type Failure = { readonly message: string }

const SILENT: Failure = { message: `The store did not respond within ${STORE_WAIT_MS / 1_000} s.` }

const awaitTimelines = (store: ObjectStore): Effect.Effect<ReadonlyArray<unknown>, Failure> =>
  Effect.suspend(() => {
    let last = SILENT
    const note = (failure: Failure): Effect.Effect<void> => {
      const isFirst = last === SILENT
      last = failure
      return isFirst ? Effect.logWarning(`Waiting for the archive's store. ${failure.message}`) : Effect.void
    }
    return readTimelines(store).pipe(
      Effect.tapError(note),
      Effect.retry(Schedule.spaced(RETRY_MS)),
      Effect.timeout(STORE_WAIT_MS),
      Effect.mapError(() => last)
    )
  })

/** A store that cannot be read may be such an archive. It stops only a node that has no data to serve. */
export const rejectUsedArchive = Effect.fnUntraced(function* (
  store: ObjectStore
): Effect.fn.Return<void, InvalidNodeConfig, NodeConfig | MetadataStore> {
  const { restore, dataDir, durability } = yield* NodeConfig
  const { image, shared, awaitOffset } = yield* MetadataStore
  const isNew = (): boolean =>
    HashMap.isEmpty(image().fields.topicsByName) &&
    VARIABLES.ownership.keys(image()).length === 0 &&
    !VARIABLES.restorePlan.isSet(image())
  if (restore !== undefined || !isNew()) return
  // Once the other nodes have begun, this one may lead partitions, whose clients must not wait for the store.
  const begun = Effect.gen(function* () {
    while (isNew()) yield* awaitOffset(image().offset + 1)
    return []
  })
  const timelines = yield* Effect.result(Effect.raceFirst(awaitTimelines(store), begun))
  if (Result.isSuccess(timelines) && timelines.success.length === 0) return
  // Another node of a new cluster may have begun the archive meanwhile.
  if (shared !== undefined && !(yield* shared.awaitCurrent(CHECK_MS))) return
  if (!isNew()) return
  if (Result.isFailure(timelines)) {
    const problem =
      `This node has no data, and cannot check whether ${store.location} is the archive of an earlier cluster. ` +
      `${endSentence(timelines.failure.message)} Start again when the store can be read.`
    return yield* new InvalidNodeConfig({ problems: [problem] })
  }
  const check =
    durability === "ephemeral" ? "" : ` Check that ${dataDir} is the right directory, and that its volume is mounted.`
  const problem =
    `This node has no data, but ${store.location} is the archive of an earlier cluster.${check} To continue that ` +
    `cluster from its archive, add ${localCommand("--restore-from", store.location)}. For a new cluster, set --archive to an empty location.`
  return yield* new InvalidNodeConfig({ problems: [problem] })
})
