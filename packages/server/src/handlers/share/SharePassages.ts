/** Notes which offsets a share request has finished and acquired, for a record's way. */
import type { ShareAcknowledgeRequest } from "@chronik-effect/core/protocol/messages/79_ShareAcknowledge.ts"
import { AcknowledgeType } from "@chronik-effect/core/share/Acknowledgements.ts"
import type { ShareResult } from "@chronik-effect/core/share/ShareRequest.ts"
import { Effect } from "effect"
import { monotonicMicros } from "../../io/process/EventLoopTick.ts"
import type { Request } from "../../network/RequestHandler.ts"
import { FlightRecorder } from "../../observe/Recorder.ts"
import { Partitions } from "../../replication/Partitions.ts"

export const makeSharePassages = Effect.gen(function* () {
  const { passages } = yield* FlightRecorder
  const { findById } = yield* Partitions
  return (request: Request, { groupId, topics }: ShareAcknowledgeRequest, result: ShareResult): void => {
    if (groupId === null || result.error !== undefined) return
    const { connection, clientId, receivedAtMicros } = request
    const reader = passages.readerOf(connection, clientId, connection.remoteAddress, groupId)
    for (const { topicId, partition, acquired } of result.partitions) {
      const log = acquired.length > 0 ? findById(topicId, partition) : undefined
      if (log === undefined) continue
      const nowMicros = monotonicMicros()
      for (const range of acquired)
        passages.fetched(reader, log.logId, range.firstOffset, range.lastOffset + 1, nowMicros)
    }
    // An error is rare, and the request's other partitions then only lack a time.
    if (result.partitions.some(({ acknowledgeError }) => acknowledgeError !== undefined)) return
    for (const { topicId, partitions } of topics) {
      for (const { partitionIndex, acknowledgementBatches } of partitions) {
        const log = findById(topicId, partitionIndex)
        if (log === undefined) continue
        for (const { firstOffset, lastOffset, acknowledgeTypes: types } of acknowledgementBatches) {
          for (let at = 0; at < types.length; at++) {
            if (types[at] !== AcknowledgeType.ACCEPT && types[at] !== AcknowledgeType.REJECT) continue
            const end = (types.length === 1 ? lastOffset : firstOffset + at) + 1
            // The response may follow a long poll, but the acknowledgments took effect before it.
            passages.acknowledged(reader, log.logId, firstOffset + at, end, receivedAtMicros)
          }
        }
      }
    }
  }
})
