/** Asks the nodes what a change of configs would make them delete. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toBroker } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { PreviewConfigsApi, type PreviewConfigsResponse } from "@chronik-effect/core/protocol/private/PreviewConfigs.ts"
import { chunksOf } from "effect/Array"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { atEveryLeader, type LeaderCall, type Place } from "../connection/Leaders.ts"
import { type ConfigResource, RESOURCE_TYPES } from "./ConfigAdmin.ts"
import { PARTITIONS_PER_REQUEST, STORAGE_HINT } from "./LogOffsets.ts"

export type LogPreview = PreviewConfigsResponse["replicas"][number] &
  Pick<PreviewConfigsResponse, "undoMs" | "cleanerBackoffMs">

/**
 * Returns the preview of each place, or undefined if a broker cannot give one. A null value resets a config. The
 * configs of one broker affect only its own replicas, so that broker is asked instead of the leaders.
 */
export const previewConfigs = Effect.fnUntraced(function* (
  client: KafkaClient,
  { kind, name: resourceName }: ConfigResource,
  edits: ReadonlyMap<string, string | null>,
  places: ReadonlyArray<Place>
): Effect.fn.Return<ReadonlyArray<LogPreview> | undefined, ClientError> {
  const configs = Array.from(edits, ([name, value]) => ({ name, value }))
  const call: LeaderCall<LogPreview | null> = Effect.fnUntraced(function* (connection, led) {
    const replicas = led.map(({ topic, partition }) => ({ topic, partition }))
    const request = { resourceType: RESOURCE_TYPES[kind], resourceName, configs, replicas }
    const response = yield* connection.requestIfOffered(PreviewConfigsApi, request)
    if (response === undefined) return led.map(() => null)
    const { errorCode, errorMessage, undoMs, cleanerBackoffMs } = response
    if (errorCode !== ErrorCode.NONE) return yield* brokerError(errorCode, "Previewing the change", errorMessage)
    return led.map(({ topic, partition }, at) => {
      const row = response.replicas[at]
      if (row?.errorCode === ErrorCode.NONE) return { ...row, undoMs, cleanerBackoffMs }
      const code = row?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
      const hint = code === ErrorCode.KAFKA_STORAGE_ERROR ? STORAGE_HINT : undefined
      return brokerError(code, `Previewing ${topic}-${partition}`, hint)
    })
  })
  const atBroker = Effect.forEach(chunksOf(places, PARTITIONS_PER_REQUEST), (some) =>
    client.at(toBroker(Number(resourceName)), (connection) => call(connection, some))
  )
  const results =
    kind === "broker" && resourceName !== ""
      ? (yield* atBroker).flat()
      : yield* atEveryLeader(client, places, { call, partitionsMax: PARTITIONS_PER_REQUEST })
  const previews: Array<LogPreview> = []
  for (const result of results) {
    if (result === null) return undefined
    previews.push("expiredOffset" in result ? result : yield* result)
  }
  return previews
})
