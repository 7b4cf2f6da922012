/**
 * Closes a topic to clients with `import.source`, for a restore from an archive or from a one-time backup.
 *
 * **Invariant** A topic gets its final source only while it is empty and has its groups' offsets. All its records
 * therefore come from that source, and its end offsets say how far the restore has got.
 */

import { alterConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import * as Admin from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ConfigSource } from "@chronik-effect/core/config/BrokerConfig.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import * as Effect from "effect/Effect"
import { TransferError } from "../errors/TransferError.ts"
import { warnOf } from "../import/CopyReason.ts"
import { importedEnd } from "../import/Importer.ts"
import { importSources, isOpenRestore, setImportSources } from "../import/ImportState.ts"
import { preparing } from "../import/RestoreSource.ts"
import type { Progress } from "./Progress.ts"
import { setting } from "./RestoreConfigs.ts"
import { hasHeldRecords, isBegun, type Marked, newTopic, type TopicShape } from "./RestorePlan.ts"

/** Returns why the cluster rejects `import.source`, if it does. No topic may have the name. Later steps report other errors. */
export const importObstacle = (client: KafkaClient, name: string): Effect.Effect<string | undefined> =>
  Effect.match(
    Admin.validateTopic(client, {
      name,
      replicationFactor: 1,
      partitions: 1,
      configs: new Map([[IMPORT_SOURCE, "check"]])
    }),
    {
      onSuccess: () => undefined,
      onFailure: ({ code, message }) => (code === ErrorCode.INVALID_CONFIG ? message : undefined)
    }
  )

/**
 * Creates the topic or takes over an empty one, such as one that a client has created automatically. `isHarmful` chooses
 * which of that topic's other configs are removed. A short retention, for example, could delete the restored records.
 */
export const closeTopic = Effect.fnUntraced(function* (
  client: KafkaClient,
  plan: TopicShape & Marked,
  progress: Progress,
  isHarmful: (config: string) => boolean = () => true
): Effect.fn.Return<void, ClientError | TransferError> {
  const { name, existing, configs } = plan
  const source = preparing(plan)
  if (existing === undefined)
    return void (yield* Admin.createTopic(client, newTopic(plan, { ...configs, [IMPORT_SOURCE]: source })))
  if ((yield* importSources(client, [existing])).get(name) !== plan.current)
    return yield* new TransferError({ _tag: "other-restore-running", topic: name })
  if (!isBegun(plan)) {
    yield* setImportSources(client, [[name, source]])
    const { topicId, partitions } = existing
    const endOf = (partition: number) => importedEnd(client, { topic: name, topicId, partition, source })
    if ((yield* Effect.forEach(partitions.keys(), endOf, { concurrency: 16 })).some((end) => end > 0)) {
      yield* setImportSources(client, [[name, undefined]])
      return yield* Effect.fail(hasHeldRecords(plan))
    }
    if (partitions.length < plan.partitions.length) yield* Admin.addPartitions(client, name, plan.partitions.length)
  }
  const found = isBegun(plan) ? [] : yield* Admin.topicConfigs(client, name)
  const leftover = found
    .filter((one) => one.source === ConfigSource.TOPIC && one.name !== IMPORT_SOURCE && !(one.name in configs))
    .filter((one) => isHarmful(one.name))
    .map((one) => ({ _tag: "Unset", name: one.name }) as const)
  // An open restore has set these configs itself.
  if (!isOpenRestore(found))
    for (const one of leftover) warnOf(progress, { _tag: "config-removed", topic: name, config: one.name })
  yield* alterConfigs(client, { kind: "topic", name }, [...setting(configs), ...leftover])
})

/** Gives the closed topics their final sources. */
export const beginImports = (client: KafkaClient, plans: ReadonlyArray<Marked>): Effect.Effect<void, ClientError> =>
  setImportSources(
    client,
    plans.filter((plan) => !isBegun(plan)).map(({ name, source }) => [name, source])
  )
