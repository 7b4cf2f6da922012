/** Deletes a group with the retries that it has finished, which a new group of the same name would run again. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { RETRY_PREFIX } from "@chronik-effect/core/model/TopicRoles.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import * as Effect from "effect/Effect"
import { describeConfigs } from "../admin/ConfigAdmin.ts"
import { deleteGroup } from "../admin/GroupAdmin.ts"
import { shareOffsets } from "../admin/ShareGroupAdmin.ts"
import { deleteRecordsBelow } from "../admin/TopicAdmin.ts"
import { type ClientError, clientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { findDeadLetterTopic } from "../jobs/GroupTopics.ts"
import { retryTopicOf } from "../jobs/JobTopics.ts"
import { rangesOf, scan } from "../jobs/Pages.ts"
import { letterOf } from "./Letters.ts"

const SCAN_BYTES_MAX = 64 * 1024 * 1024

/** The job topic may be deleted already, so its name comes from that of the retry topic. */
const jobTopicOf = (group: string, name: string): string =>
  name.slice(`${RETRY_PREFIX}${group}.`.length, name.lastIndexOf("-"))

/** Lowers each topic's end to the first record without which a dead letter could not be redriven. */
const spareOriginals = Effect.fnUntraced(function* (
  client: KafkaClient,
  name: string,
  ends: Map<string, number>
): Effect.fn.Return<void, ClientError> {
  // Without this permission, the dead-letter topic would be a guess.
  yield* describeConfigs(client, { kind: "group", name })
  const topic = yield* findDeadLetterTopic(client, name, undefined)
  if (topic === undefined) return
  const topics = [...ends.keys()].map((one) => jobTopicOf(name, one))
  const spare = (record: ReadRecord): void => {
    const at = letterOf({ name, topics }, record)?.original
    if (at !== undefined && at.offset < (ends.get(at.topic) ?? 0)) ends.set(at.topic, at.offset)
  }
  if (!(yield* scan(client, yield* rangesOf(client, topic), spare, SCAN_BYTES_MAX)))
    yield* clientError("unsupported", `Topic ${topic} is too large to check whether its dead letters need them.`)
})

const lacksShareGroups = ({ kind, code }: ClientError): boolean =>
  kind === "unsupported" || code === ErrorCode.UNSUPPORTED_VERSION

/** Returns the offset below which each retry topic goes with the group. */
export const finishedRetries = Effect.fnUntraced(function* (
  client: KafkaClient,
  group: string
): Effect.fn.Return<ReadonlyMap<string, number>, ClientError> {
  const offsets = yield* Effect.catchIf(shareOffsets(client, group), lacksShareGroups, () => Effect.succeed([]))
  const own = new Set(
    offsets.flatMap(({ topic }) => [topic, jobTopicOf(group, topic)]).map((topic) => retryTopicOf(group, topic))
  )
  const finished = offsets.filter((one) => one.partition === 0 && one.offset > 0 && own.has(one.topic))
  const ends = new Map(finished.map(({ topic, offset }) => [topic, offset]))
  if (ends.size > 0) yield* spareOriginals(client, group, ends)
  return ends
})

/** Deletes a group of any type. Returns a warning if finished retries may remain. */
export const deleteGroupAndRetries = Effect.fnUntraced(function* (
  client: KafkaClient,
  group: string
): Effect.fn.Return<string | undefined, ClientError> {
  const finished = yield* Effect.exit(finishedRetries(client, group))
  yield* deleteGroup(client, group)
  const deletions = Effect.flatMap(finished, (ends) =>
    Effect.forEach(ends, ([topic, offset]) => deleteRecordsBelow(client, topic, [{ partition: 0, offset }]))
  )
  const which = finished._tag === "Success" ? `in ${[...finished.value.keys()].join(", ")}` : `of group ${group}`
  return yield* Effect.match(deletions, {
    onSuccess: () => undefined,
    onFailure: ({ message }) =>
      `Any finished retries ${which} remain, and may run if a worker uses this group ID again. ${message}`
  })
})
