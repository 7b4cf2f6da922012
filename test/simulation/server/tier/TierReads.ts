/** Fetches and searches of tiered logs, whose responses are compared with what the leaders have written. */

import { isDeepStrictEqual } from "node:util"
import { EARLIEST, LATEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { type Fetched, type FetchFrom, fetchOnce, visitBatches } from "@chronik-effect/client/consume/Fetch.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toBroker } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { partitionLeaderEpoch, sizeInBytes } from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect } from "effect"
import { listOffset } from "../../../support/Offsets.ts"
import { chainOf, parseBatch } from "../archive/WrittenLogs.ts"
import type { TierModel } from "./TierModel.ts"
import { replicaAt, type TierWatch } from "./TierWatch.ts"

type Read = Required<Pick<FetchFrom, "offset" | "isolationLevel" | "maxBytes">>

/** Returns the next offset. The node that has responded knows that the tier reaches `tierEnd`. */
const checkBatches = (watch: TierWatch, log: TierModel, read: Read, fetched: Fetched, tierEnd: number): number => {
  const { records } = fetched
  const visible = new Set<number>()
  const end = visitBatches(fetched, read.offset, (_, at) => void visible.add(at))
  if (typeof end !== "number") throw log.broken("tier-read-wrong", end.message)
  for (let at = 0, offset = read.offset; offset < end; at += sizeInBytes(records, at)) {
    const batch = parseBatch(records, at)
    const what = `responds to ${JSON.stringify(read)} with [${batch.baseOffset}, ${batch.endOffset})`
    if (at === 0 ? batch.baseOffset > offset : batch.baseOffset !== offset) throw log.broken("tier-read-gap", what)
    offset = batch.endOffset
    const written = log.written.batches.get(`${partitionLeaderEpoch(records, at)}/${offset}`)
    if (written?.committedMs === undefined || !isDeepStrictEqual(written.records, batch.records))
      throw log.broken("tier-read-wrong", `${what}, which no leader has committed`)
    if (offset <= tierEnd && !log.agreesWith(written)) throw log.broken("tier-changed", `${what} of another epoch`)
    if (batch.marker !== undefined || batch.producerId === undefined || read.isolationLevel === 0) continue
    const outcome = visible.has(at) ? "commit" : "abort"
    if (offset <= tierEnd) watch.cluster.kernel.cover(`tier.read of ${outcome}`)
    const markers = written.markers.filter(({ committedMs }) => committedMs !== undefined)
    // If an unclean election has lost the marker, the records are hidden until the producer's next marker decides.
    const mayBeLost = log.isUnclean && !chainOf(log.pinned).includes(markers[0]!)
    if (!markers.some(({ marker }) => marker === outcome) && !(mayBeLost && outcome === "abort"))
      throw log.broken("tier-read-aborted", `${what}, as if its transaction had ended with ${outcome}`)
  }
  return end
}

/** Sends one Fetch to a node, whether it leads or not, and returns the next offset. */
export const fetchAt = Effect.fnUntraced(function* (
  watch: TierWatch,
  kafka: KafkaClient,
  log: TierModel,
  node: number,
  read: Read
): Effect.fn.Return<number, ClientError> {
  const { cluster } = watch
  const { topic, topicId, partition } = log.written
  const { offset } = read
  const replica = replicaAt(cluster.node(node), log.written)
  const { localStartOffset = 0, highWatermark = 0, leads = false, tier } = replica ?? {}
  const result = yield* kafka.at(toBroker(node), (connection) =>
    Effect.result(fetchOnce(connection, { topic, topicId, partition, minBytes: 1, maxWaitMs: 50, ...read }))
  )
  const isCold = offset >= log.startOffset && offset < localStartOffset
  const isSame = replica === replicaAt(cluster.node(node), log.written)
  const tierEnd = isSame ? (tier?.endOffset ?? 0) : 0
  if (result._tag === "Failure") {
    const { code, retriable, message } = result.failure
    if (isCold) cluster.kernel.cover(leads ? "tier.cold read failed" : "tier.cold read at a follower")
    const exists = offset >= log.startOffset && offset < Math.max(tierEnd, isSame && !log.isUnclean ? highWatermark : 0)
    if (code === ErrorCode.OFFSET_OUT_OF_RANGE ? exists : isCold && !retriable)
      throw log.broken("tier-read-rejected", `fails on its ${leads ? "leader" : "follower"} ${node}: ${message}`)
    return yield* result.failure
  }
  watch.noteCommits()
  watch.starts(log, result.success.logStartOffset, `in a response of node ${node}`)
  const next = checkBatches(watch, log, read, result.success, leads ? tierEnd : 0)
  if (isCold) cluster.kernel.cover(next > offset ? "tier.cold read" : "tier.cold read failed")
  return next
})

export const leaderOf = ({ image }: TierWatch, { written }: TierModel): number =>
  image!.topicById(written.topicId)!.partitions[written.partition]!.leader

/** A deposed leader may not have the newest records, but a search skips none that are before its result or its end. */
export const search = Effect.fnUntraced(function* (
  watch: TierWatch,
  kafka: KafkaClient,
  log: TierModel,
  timestamp: number
): Effect.fn.Return<void, ClientError> {
  const { written, pinned } = log
  const leaders = watch.cluster.nodes.flatMap((node) => replicaAt(node, written) ?? []).filter(({ leads }) => leads)
  const end = Math.min(written.last?.endOffset ?? 0, ...leaders.map(({ highWatermark }) => highWatermark))
  const found = yield* listOffset(kafka, written.topic, written.partition, timestamp)
  const records = chainOf(log.isUnclean ? pinned : written.last).flatMap((batch) => batch.records)
  const wrong = records.find(
    ({ offset, timestamp: own }) =>
      offset >= log.startOffset && (own >= timestamp ? offset < (found < 0 ? end : found) : offset === found)
  )
  if (wrong !== undefined)
    throw log.broken("tier-search", `finds ${found} for ${timestamp}, but ${wrong.offset} has ${wrong.timestamp}`)
  if (found >= 0 && found < (leaders[0]?.localStartOffset ?? 0)) watch.cluster.kernel.cover("tier.cold search")
})

/** Reads every log of a healthy cluster from its start to its end. */
export const readTiered = Effect.fnUntraced(function* (
  watch: TierWatch,
  kafka: KafkaClient
): Effect.fn.Return<void, ClientError> {
  for (const log of watch.logs.values()) {
    const { topic, partition, last } = log.written
    const end = yield* listOffset(kafka, topic, partition, LATEST, 1)
    for (let offset = 0; offset < end;) {
      const start = yield* listOffset(kafka, topic, partition, EARLIEST)
      watch.starts(log, start, "for a client")
      const read = { offset: Math.max(offset, start), isolationLevel: 1, maxBytes: 1_000_000 }
      offset = yield* Effect.catch(fetchAt(watch, kafka, log, leaderOf(watch, log), read), () =>
        Effect.as(Effect.sleep(50), offset)
      )
    }
    const records = chainOf(last).flatMap((batch) => batch.records)
    yield* search(watch, kafka, log, Math.max(0, records[records.length >> 1]?.timestamp ?? 0))
  }
})
