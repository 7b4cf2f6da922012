/**
 * The configs of a topic during and after an open restore, which produces its records because it cannot import them.
 *
 * During the restore, temporary configs make the topic accept every record unchanged and delete none. One temporary
 * value also marks the restore as unfinished, so a resumed restore needs no state outside the cluster. At the end, one
 * atomic change replaces all temporary values.
 */

import { alterConfigs, type ConfigChange, RESOURCE_TYPES } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { OPEN_RESTORE } from "@chronik-effect/core/config/MirrorSource.ts"
import { fittedLocalRetention } from "@chronik-effect/core/config/RestoredTier.ts"
import {
  DECOMPRESSED_BYTES,
  MAX_MESSAGE_BYTES_LIMIT,
  RECORD_BYTES_UNLIMITED,
  VALIDATION_CONFIGS
} from "@chronik-effect/core/config/TopicConfig.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import * as Effect from "effect/Effect"
import { isOpenRestore } from "../import/ImportState.ts"
import type { Configs } from "../import/TopicRequests.ts"

/** `limitsRecords` says that the cluster has a record size limit for the topic. Older clusters lack that config. */
export const duringRestore = (configs: Configs, limitsRecords: boolean): Configs => ({
  ...configs,
  [OPEN_RESTORE.name]: OPEN_RESTORE.value,
  "message.timestamp.after.max.ms": "9223372036854775807",
  "message.timestamp.type": "CreateTime",
  // Turn compaction off, because a compacted topic rejects records without a key. The backup may have such records from
  // before compaction was enabled.
  "cleanup.policy": "delete",
  "retention.ms": "-1",
  "retention.bytes": "-1",
  ...fittedLocalRetention({ ...configs, "retention.ms": "-1", "retention.bytes": "-1" }, () => undefined),
  "compression.type": "producer",
  "max.message.bytes": String(MAX_MESSAGE_BYTES_LIMIT),
  ...(limitsRecords || DECOMPRESSED_BYTES in configs ? { [DECOMPRESSED_BYTES]: String(RECORD_BYTES_UNLIMITED) } : {}),
  // A record's schema may have been deleted, or not be restored yet.
  ...Object.fromEntries(VALIDATION_CONFIGS.filter((name) => name in configs).map((name) => [name, "false"])),
  // Raise a small segment size, because a batch must fit into a segment.
  ...(Number(configs["segment.bytes"]) < MAX_MESSAGE_BYTES_LIMIT
    ? { "segment.bytes": String(MAX_MESSAGE_BYTES_LIMIT) }
    : {})
})

export const setting = (configs: Configs): ReadonlyArray<ConfigChange> =>
  Object.entries(configs).map(([name, value]) => ({ _tag: "Set", name, value }))

/** Gives an existing topic the temporary configs, and waits until every broker uses them. */
export const beginRestore = Effect.fnUntraced(function* (
  client: KafkaClient,
  name: string,
  temporary: Configs
): Effect.fn.Return<void, ClientError> {
  yield* alterConfigs(client, { kind: "topic", name }, setting(temporary))
  const resources = [{ resourceType: RESOURCE_TYPES.topic, resourceName: name, configurationKeys: [OPEN_RESTORE.name] }]
  yield* client.atEach((connection) =>
    Effect.flatMap(connection.request(DescribeConfigsApi, { resources }), ({ results }) =>
      isOpenRestore(results[0]?.configs ?? [])
        ? Effect.void
        : clientError("timeout", `A broker has not applied the new configs of topic ${name}.`)
    )
  )
})

export function finishRestore(
  client: KafkaClient,
  name: string,
  configs: Configs,
  temporary: Configs
): Effect.Effect<void, ClientError> {
  const added = Object.keys(temporary).filter((key) => !(key in configs))
  const unset = added.map((key): ConfigChange => ({ _tag: "Unset", name: key }))
  return alterConfigs(client, { kind: "topic", name }, [...setting(configs), ...unset])
}
