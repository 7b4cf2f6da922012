/** The job queue marks redriven and discarded dead letters by topic id and offset, and a restore changes both. */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { Marks } from "@chronik-effect/client/letters/Marks.ts"
import { readRedriveLog } from "@chronik-effect/client/letters/RedriveLog.ts"
import { BatchingProducer } from "@chronik-effect/client/produce/BatchingProducer.ts"
import { REDRIVE_PREFIX } from "@chronik-effect/core/model/TopicRoles.ts"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import { warnOf } from "../import/CopyReason.ts"
import type { Progress } from "./Progress.ts"
import type { VerifiedTopic } from "./Verify.ts"

/** Writes the marks that the restored topics lack. `topics` has them by their new names. */
export const restoreMarks = Effect.fnUntraced(function* (
  client: KafkaClient,
  topics: ReadonlyMap<string, VerifiedTopic>,
  progress: Progress
): Effect.fn.Return<void, ClientError, Scope.Scope> {
  for (const log of topics.keys()) {
    if (!log.startsWith(REDRIVE_PREFIX)) continue
    const producer = new BatchingProducer(client, yield* Effect.scope)
    const all = yield* readRedriveLog(client, log)
    for (const [name, saved] of topics) {
      const original = all.get(saved.topicId)
      if (original === undefined) continue
      if (saved.partitions.some(({ startOffset, endOffset, records }) => records !== endOffset - startOffset)) {
        warnOf(progress, { _tag: "redrive-marks-lost", topic: name })
        continue
      }
      const { topicId } = yield* client.retry(() => client.placement(name, true))
      const marks = all.get(topicId) ?? new Marks(topicId)
      const missing = saved.partitions.flatMap(({ startOffset, endOffset }, partition) =>
        marks.inherit(original, partition, endOffset, startOffset)
      )
      yield* Effect.forEach(missing, (one) => producer.send(log, one, { create: false }), { concurrency: "unbounded" })
    }
  }
}, Effect.scoped)
