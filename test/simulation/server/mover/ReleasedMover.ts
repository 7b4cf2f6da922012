/** Moves jobs as 4fcd69e does: it reads uncommitted records and unstable offsets, and overwrites intents. */
import { groupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { EARLIEST, listOffset } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { recordsIn } from "@chronik-effect/client/consume/Fetch.ts"
import { readRound } from "@chronik-effect/client/consume/RangeReader.ts"
import { splitWait } from "@chronik-effect/client/jobs/JobHeaders.ts"
import { CLOCK_PARTITION, STAY_MS, waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { recover } from "@chronik-effect/client/share/ShareSession.ts"
import { hopOf } from "@chronik-effect/queue/mover/Copies.ts"
import { Election, type Term } from "@chronik-effect/queue/mover/Election.ts"
import type { MoverOptions } from "@chronik-effect/queue/mover/Mover.ts"
import { rangesFrom } from "@chronik-effect/queue/mover/WaitReader.ts"
import { Deferred, Effect } from "effect"

const POLL_MS = 500

const moveDue = Effect.fnUntraced(function* ({ client, producer, destination }: MoverOptions, term: Term) {
  const name = waitTopicOf(destination)
  const topic = { name, topicId: (yield* client.placement(name)).topicId }
  const stored = yield* groupOffsets(client, name)
  const { appendTimeMs: nowMs } = yield* producer.send(name, { value: null }, { partition: CLOCK_PARTITION })
  for (let partition = 1; partition < STAY_MS.length; partition++) {
    const start = yield* listOffset(client, name, partition, EARLIEST)
    const offset = Math.max(start, stored.find((one) => one.partition === partition)?.offset ?? 0)
    const ranges = rangesFrom(topic, [{ partition, offset }])
    const [read] = yield* readRound(client, ranges, { maxBytes: 65_536, isolationLevel: 0 })
    const records = read instanceof ClientError ? read : recordsIn(read!.batches, ranges[0]!)
    if (records instanceof ClientError) return yield* records
    for (const record of records) {
      const job = splitWait(record)
      const leftMs = job.wait.sinceMs + job.wait.delayMs + 1 - nowMs
      if (leftMs > 0 && nowMs <= record.timestamp + STAY_MS[partition]!) break
      const hop = hopOf(job, leftMs)
      yield* leftMs > 0
        ? producer.send(name, hop.record, { partition: hop.partition })
        : producer.send(destination, job.content)
      yield* term.commit(topic, [{ partition, offset: record.offset + 1, metadata: "" }])
    }
  }
})

export const runReleasedMover = Effect.fnUntraced(function* (options: MoverOptions, stopped: Deferred.Deferred<void>) {
  const election = new Election(options.client, waitTopicOf(options.destination))
  const oneTerm = Effect.gen(function* () {
    const term = yield* election.nextTerm
    while (!Deferred.isDoneUnsafe(term.ending)) {
      if (term.isLeader) yield* moveDue(options, term)
      yield* Effect.sleep(POLL_MS)
    }
  }).pipe(Effect.scoped, recover(options.onError), Effect.delay(POLL_MS))
  yield* Effect.raceFirst(Effect.forever(oneTerm), Deferred.await(stopped))
  yield* election.leave.pipe(recover(options.onError))
})
