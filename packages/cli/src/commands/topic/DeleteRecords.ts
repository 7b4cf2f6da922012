/** `topic delete-records`, for any Kafka-compatible cluster. */

import { findTopic, LATEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { Place } from "@chronik-effect/client/connection/Leaders.ts"
import { flagText } from "@chronik-effect/core/text/Command.ts"
import { offsetsAt } from "@chronik-effect/plans/engine/Logs.ts"
import { deleteRecords } from "@chronik-effect/plans/kinds/TopicKinds.ts"
import { readInt } from "@chronik-effect/platform/input/Values.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isGiven, isSet } from "../../args/Flags.ts"
import { readTime } from "../../args/Time.ts"
import { runChange } from "../../connect/Confirm.ts"
import { withClient } from "../../connect/WithClient.ts"

/** Returns the first offset to keep in each partition. */
type Bound = (client: KafkaClient, places: ReadonlyArray<Place>) => Effect.Effect<ReadonlyArray<number>, ClientError>

function timeBound(text: string): Bound {
  const ms = /^\d{4}-\d\d-\d\d/.test(text) ? readTime(text, "--before-time") : undefined
  if (ms === undefined)
    throw usage(`--before-time must be an ISO 8601 time, such as 2026-11-27T20:00:00Z, but is "${text}".`)
  if (ms > Date.now())
    throw usage(`${flagText({ "--before-time": text })} is in the future. To delete every record, use --all.`)
  return Effect.fnUntraced(function* (client, places) {
    // The end comes first, so that a record that arrives during the search stays.
    const ends = yield* offsetsAt(client, places, LATEST)
    return (yield* offsetsAt(client, places, ms)).map((found, at) => (found < 0 ? ends[at]! : found))
  })
}

function boundOf(parsed: Parsed): Bound {
  if (["before-offset", "before-time", "all"].filter((name) => isGiven(parsed, name)).length !== 1)
    throw usage("Specify exactly one of --before-offset, --before-time and --all.")
  const [text, time] = [parsed.flags.get("before-offset")?.[0], parsed.flags.get("before-time")?.[0]]
  if (time !== undefined) return timeBound(time)
  const offset = text === undefined ? LATEST : readInt(text, "--before-offset", 0, Number.MAX_SAFE_INTEGER, "an offset")
  return (_, places) => Effect.succeed(places.map(() => offset))
}

export async function remove(parsed: Parsed): Promise<number> {
  const topic = parsed.arguments[0]!
  const bound = boundOf(parsed)
  const wanted = parsed.flags.get("partition")?.map((one) => readInt(one, "--partition", 0, 2 ** 31 - 1, "a partition"))
  const program = Effect.fnUntraced(function* (client: KafkaClient) {
    const all = Array.from((yield* findTopic(client, topic)).partitions.keys())
    const missing = wanted?.find((partition) => partition >= all.length)
    if (missing !== undefined)
      return yield* Effect.fail(
        usage(`Topic ${topic} has no partition ${missing}. Its partitions are 0 to ${all.length - 1}.`)
      )
    if (wanted === undefined && all.length > 1 && parsed.flags.has("before-offset"))
      return yield* Effect.fail(
        usage(`Each partition of ${topic} has its own offsets, so --before-offset needs --partition.`)
      )
    const places = Array.from(new Set(wanted ?? all), (partition) => ({ topic, partition }))
    const offsets = (yield* bound(client, places)).map((offset, at) => ({ partition: places[at]!.partition, offset }))
    return yield* runChange(parsed, deleteRecords, client, { call: "deleteRecords", topic, offsets })
  })
  const done = await withClient(parsed, program, [topic])
  if (done === undefined) return 0
  const { startOffsets } = done.result
  if (isSet(parsed, "json")) print(JSON.stringify({ topic, startOffsets }))
  else print(startOffsets.map(({ partition, offset }) => `${topic}-${partition} now starts at offset ${offset}.`))
  return 0
}
