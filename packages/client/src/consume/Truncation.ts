/**
 * Notices a log that was truncated below a reader's offset and has grown past it again, as after an unclean election
 * (KIP-320). Its new batches have a later epoch, so only a read that begins a new epoch needs a request.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { OffsetForLeaderEpochApi } from "@chronik-effect/core/protocol/messages/23_OffsetForLeaderEpoch.ts"
import { command } from "@chronik-effect/core/text/Command.ts"
import * as Effect from "effect/Effect"
import { brokerError, ClientError, clientError } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"
import type { Range, RangeRead } from "./RangeRead.ts"

const beginsEpoch = ({ lastEpoch = -1 }: Range, read: RangeRead | ClientError): boolean =>
  lastEpoch >= 0 && "state" in read && (read.epochs?.first ?? -1) > lastEpoch

function truncatedError({ topic, partition, from }: Range, offset: number): ClientError {
  const flags = { "--topic": `${topic}:${partition}`, "--to-offset": offset, "--execute": true }
  return clientError(
    "protocol",
    `${topic}-${partition} was read up to offset ${from}, but has since been truncated, as after an unclean election. ` +
      `It has other records from offset ${offset} on, so read it again from there. For a group, stop its consumers, ` +
      `and run "${command("chronik-effect group reset", "GROUP", flags)}".`
  )
}

/** Replaces each read that does not continue what its range has read before. It sends at most one request. */
export const unlessTruncated = Effect.fnUntraced(function* (
  connection: Connection,
  ranges: ReadonlyArray<Range>,
  reads: Array<RangeRead | ClientError>
): Effect.fn.Return<Array<RangeRead | ClientError>, ClientError> {
  const doubted = new Set(ranges.filter((range, at) => beginsEpoch(range, reads[at]!)))
  if (doubted.size === 0 || connection.versionOf(OffsetForLeaderEpochApi) instanceof ClientError) return reads
  const topics = Array.from(
    Map.groupBy(doubted, ({ topic }) => topic),
    ([topic, own]) => ({
      topic,
      partitions: own.map(({ partition, lastEpoch = -1 }) => ({ partition, leaderEpoch: lastEpoch }))
    })
  )
  const response = yield* connection.request(OffsetForLeaderEpochApi, { topics })
  const rows = new Map(
    response.topics.flatMap(({ topic, partitions }) => partitions.map((row) => [`${topic} ${row.partition}`, row]))
  )
  return ranges.map((range, at) => {
    if (!doubted.has(range)) return reads[at]!
    const { topic, partition, from } = range
    const { errorCode = ErrorCode.UNKNOWN_SERVER_ERROR, endOffset = -1 } = rows.get(`${topic} ${partition}`) ?? {}
    if (errorCode !== ErrorCode.NONE) return brokerError(errorCode, `Checking ${topic}-${partition} for a truncation`)
    // A broker that does not know the epoch reports -1.
    return endOffset >= 0 && endOffset < from ? truncatedError(range, endOffset) : reads[at]!
  })
})
