/** Reads a range of a topic without a group. Each partition's pages come in order, and the partitions take turns. */
import { readOffsets, STABLE, START } from "@chronik-effect/client/admin/LogOffsets.ts"
import { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { Range } from "@chronik-effect/client/consume/RangeRead.ts"
import { Reader } from "@chronik-effect/client/consume/Reader.ts"
import { TopicFeeds } from "@chronik-effect/client/consume/TopicFeeds.ts"
import { ensureTopic } from "@chronik-effect/client/produce/BatchingProducer.ts"
import type * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import * as Pull from "effect/Pull"
import * as Queue from "effect/Queue"
import type * as Scope from "effect/Scope"
import type { Bound, Page, Problem, Scan, ScanOptions } from "../api/Engine.ts"
import { pagesOf } from "./Pages.ts"
import { CLOSED, run } from "./Problems.ts"
import { stillExisting, warnOfWaits } from "./Waiting.ts"

type Failure = ClientError | Problem

/** How often a scan that follows a whole topic looks for new partitions. */
const DISCOVERY_MS = 5_000

const advice = (start: number): string => `To go on without them, read the partition from offset ${start}.`

const missingPartition = (topic: string, partition: number, count: number): Problem => ({
  _tag: "Problem",
  code: "CONFIG",
  message: `Topic ${topic} has no partition ${partition}. It has ${count}, numbered from 0.`,
  reason: { _tag: "invalid-config" }
})

/** Returns the ranges as they are now. An end beyond the log means the log's end. */
const rangesOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  { topic, partitions, from, to }: ScanOptions
): Effect.fn.Return<ReadonlyArray<Range>, Failure> {
  const { topicId, partitions: all } = yield* ensureTopic(client, topic, { create: false })
  const named = [from, to].flatMap((bound) => (typeof bound === "object" ? [...bound.keys()] : []))
  const unknown = [...(partitions ?? []), ...named].find((partition) => partition >= all.length)
  if (unknown !== undefined) return yield* Effect.fail(missingPartition(topic, unknown, all.length))
  const places = [...new Set(partitions ?? all.keys())].map((partition) => ({ topic, partition }))
  const logs = yield* readOffsets(client, places, { earliest: START, latest: STABLE })
  const offsetsAt = Effect.fnUntraced(function* (bound: Bound, otherwise: "earliest" | "latest") {
    if (typeof bound === "string") return logs.map((log) => log[bound])
    if (typeof bound === "object")
      return places.map(({ partition }, at) => bound.get(partition) ?? logs[at]![otherwise])
    const found = yield* readOffsets(client, places, { first: { ...STABLE, timestamp: bound } })
    return found.map(({ first }, at) => (first < 0 ? logs[at]!.latest : first))
  })
  const starts = yield* offsetsAt(from, "earliest")
  const ends = to === undefined ? undefined : yield* offsetsAt(to, "latest")
  return places.map(({ partition }, at) => {
    const end = ends === undefined ? Number.POSITIVE_INFINITY : Math.min(ends[at]!, logs[at]!.latest)
    return { topic, topicId, partition, from: starts[at]!, end }
  })
})

/** Offers each read undecoded, so that only the caller's current page takes memory. */
const scanInto = Effect.fnUntraced(function* (
  client: KafkaClient,
  options: ScanOptions,
  reads: Queue.Queue<Iterator<Page | Problem>, Failure | Cause.Done>
): Effect.fn.Return<void, Failure, Scope.Scope> {
  const { topic, partitions, to, onWarning } = options
  const ranges = yield* rangesOf(client, options)
  const reader = new Reader(client, yield* Effect.scope, { onWaiting: warnOfWaits(onWarning) })
  const feeds = new TopicFeeds(reader)
  for (const range of ranges) feeds.open(range)
  const pump = Effect.gen(function* () {
    while (feeds.size > 0)
      for (const { range, read } of yield* Effect.andThen(feeds.ready, feeds.round))
        yield* read instanceof ClientError ? read : Queue.offer(reads, pagesOf(range, read, advice))
  })
  if (to !== undefined || partitions !== undefined) return yield* pump
  const { topicId } = ranges[0]!
  let known = ranges.length
  const discover = Effect.gen(function* () {
    yield* Effect.sleep(DISCOVERY_MS)
    const now = yield* stillExisting(client, { topic, topicId }, onWarning)
    for (; known < now.partitions.length; known++)
      feeds.open({ topic, topicId, partition: known, from: 0, end: Number.POSITIVE_INFINITY })
  })
  yield* Effect.raceFirst(pump, Effect.forever(discover))
})

/** The scan ends with `scope` at the latest, and then fails. */
export function startScan(client: KafkaClient, scope: Scope.Scope, options: ScanOptions): Scan {
  const reads = Effect.runSync(Queue.bounded<Iterator<Page | Problem>, Failure | Cause.Done>(1))
  const scan = Effect.scoped(scanInto(client, options, reads)).pipe(
    Effect.matchCauseEffect({ onSuccess: () => Queue.end(reads), onFailure: (cause) => Queue.failCause(reads, cause) }),
    Effect.onInterrupt(() => Queue.fail(reads, CLOSED))
  )
  const fiber = Fiber.runIn(Effect.runFork(scan), scope)
  let pages: Iterator<Page | Problem> | undefined
  const take = async (): Promise<Page | undefined> => {
    for (;;) {
      const next = pages?.next()
      if (next?.done === false) {
        if ("_tag" in next.value) throw next.value
        return next.value
      }
      pages = await run(Pull.catchDone(Queue.take(reads), () => Effect.undefined))
      if (pages === undefined) return undefined
    }
  }
  return { take, close: () => run(Fiber.interrupt(fiber)) }
}
