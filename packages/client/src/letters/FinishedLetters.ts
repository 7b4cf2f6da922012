/**
 * Tells the broker which dead letters may expire, because it reads neither letters nor marks. The start offset of the
 * topic's letters group moves to the first letter that its own group has neither redriven nor discarded.
 *
 * The offset follows the marks. If it lags after a crash or a failure, letters only stay longer, until the next call.
 */

import { UNFINISHED } from "@chronik-effect/core/config/TopicConfig.ts"
import { lettersGroupOf } from "@chronik-effect/core/model/LettersGroup.ts"
import { onTopic } from "@chronik-effect/core/security/Denial.ts"
import { DEAD_LETTER_HEADER_PREFIX } from "@chronik-effect/core/share/DeadLetterBatch.ts"
import * as Effect from "effect/Effect"
import { isChronik } from "../admin/FeatureAdmin.ts"
import { ifPermitted } from "../admin/Permitted.ts"
import { setShareOffsets, shareOffsets } from "../admin/ShareGroupAdmin.ts"
import type { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import type { Page } from "../consume/Page.ts"
import { headerText } from "../jobs/JobHeaders.ts"
import { redriveLogOf } from "../jobs/JobTopics.ts"
import { ownConfigsOf } from "../jobs/KeptJobs.ts"
import { type Range, rangesOf } from "../jobs/Pages.ts"
import { walkPages } from "./LetterPages.ts"
import { Marks } from "./Marks.ts"
import { loadMarks } from "./RedriveLog.ts"

/** Several groups can share the topic, and a group's marks also cover the letters of the others. */
const firstUnfinishedIn = Effect.fnUntraced(function* (
  client: KafkaClient,
  { records }: Page,
  range: Range,
  marksByGroup: Map<string, Marks>
): Effect.fn.Return<number | undefined, ClientError> {
  for (const { headers, offset } of records) {
    const group = headerText(headers, `${DEAD_LETTER_HEADER_PREFIX}group`)
    if (group === undefined) continue
    if (!marksByGroup.has(group))
      marksByGroup.set(
        group,
        yield* ifPermitted(
          client,
          onTopic("READ", redriveLogOf(group)),
          loadMarks(client, group, range.topic),
          new Marks("")
        )
      )
    if (marksByGroup.get(group)!.remaining({ ...range, from: offset, end: offset + 1 }).length > 0) return offset
  }
  return undefined
})

const advance = Effect.fnUntraced(function* (client: KafkaClient, topic: string): Effect.fn.Return<void, ClientError> {
  const own = yield* ownConfigsOf(client, topic)
  if (own === undefined ? !(yield* isChronik(client)) : own.get(UNFINISHED) !== "keep") return
  const group = lettersGroupOf(topic)
  const stored = (yield* shareOffsets(client, group)).filter((one) => one.topic === topic)
  const before = new Map(stored.map(({ partition, offset }) => [partition, offset]))
  const ranges = (yield* rangesOf(client, topic)).map((range) => ({
    ...range,
    from: Math.max(range.from, before.get(range.partition) ?? 0)
  }))
  const marksByGroup = new Map<string, Marks>()
  const unfinished = new Map<number, number>()
  yield* walkPages(client, ranges, (page, range) =>
    Effect.map(firstUnfinishedIn(client, page, range, marksByGroup), (offset) => {
      if (offset === undefined) return page.end
      unfinished.set(range.partition, offset)
      return range.end
    })
  )
  const moved = ranges
    .map(({ partition, end }) => ({ topic, partition, offset: unfinished.get(partition) ?? end }))
    .filter(({ partition, offset }) => offset > (before.get(partition) ?? 0))
  if (moved.length > 0) yield* setShareOffsets(client, group, moved)
})

/** Never fails, because the redrive or the discard before it has succeeded. */
export const releaseFinishedLetters = (client: KafkaClient, topic: string): Effect.Effect<void> =>
  Effect.catch(advance(client, topic), ({ message }) =>
    Effect.sync(() =>
      process.emitWarning(
        `chronik-effect/queue: The finished letters in ${topic} may stay on disk until a later redrive or discard. ${message}`,
        { code: "CHRONIK_QUEUE_RETENTION" }
      )
    )
  )
