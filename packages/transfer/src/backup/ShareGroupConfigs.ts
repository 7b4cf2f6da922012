/** Saves and restores the configs of share groups, which decide when a record is retried and where it ends up. */

import { askingFirst } from "@chronik-effect/client/admin/AskingFirst.ts"
import { alterConfigs, describeConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import * as Effect from "effect/Effect"
import { TransferError } from "../errors/TransferError.ts"
import { warnOf } from "../import/CopyReason.ts"
import type { SavedShareGroup } from "./Manifest.ts"
import type { Progress } from "./Progress.ts"

/** Kafka's `ConfigSource` of a config that is set on the group. */
export const SET_ON_GROUP = 8
export const DEAD_LETTER_TOPIC = "errors.deadletterqueue.topic.name"

export const ownConfigs = (
  client: KafkaClient,
  group: string
): Effect.Effect<SavedShareGroup["configs"], ClientError> =>
  Effect.map(describeConfigs(client, { kind: "group", name: group }), (configs) =>
    Object.fromEntries(
      configs.flatMap(({ name, value, configSource }) =>
        configSource === SET_ON_GROUP && value !== null ? [[name, value]] : []
      )
    )
  )

/** Without its configs, a restored group would discard the records that fail. */
export const saveShareGroup = (
  client: KafkaClient,
  group: string
): Effect.Effect<SavedShareGroup, ClientError | TransferError> =>
  askingFirst(ownConfigs(client, group)).pipe(
    Effect.mapError((error) =>
      error.code === ErrorCode.GROUP_AUTHORIZATION_FAILED
        ? new TransferError({ _tag: "group-configs-denied", group })
        : error
    ),
    Effect.map((configs) => ({ group, configs }))
  )

/** Sets the saved configs that the group lacks. `renamed` has the new names of the restored topics. */
export const restoreShareConfigs = Effect.fnUntraced(function* (
  client: KafkaClient,
  { group, configs }: SavedShareGroup,
  renamed: ReadonlyMap<string, string>,
  progress: Progress
): Effect.fn.Return<void, ClientError | TransferError> {
  if (Object.keys(configs).length === 0) return
  const current = yield* ownConfigs(client, group)
  const changes = Object.entries(configs).flatMap(([name, saved]) => {
    const value = name === DEAD_LETTER_TOPIC ? (renamed.get(saved) ?? saved) : saved
    if (current[name] === undefined) return [{ _tag: "Set", name, value } as const]
    if (current[name] !== value)
      warnOf(progress, { _tag: "group-config-kept", group, config: name, value: current[name], saved: value })
    return []
  })
  if (changes.length === 0) return
  yield* Effect.mapError(alterConfigs(client, { kind: "group", name: group }, changes), (error) =>
    error.retriable ? error : new TransferError({ _tag: "group-configs-rejected", group, detail: error.message })
  )
})
