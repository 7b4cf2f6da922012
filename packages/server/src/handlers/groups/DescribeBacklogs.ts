/** DescribeBacklogs (private): tells a group's coordinator what lies beyond its offsets in the logs that this node leads. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  DescribeBacklogsApi,
  type DescribeBacklogsRequest,
  type DescribeBacklogsResponse
} from "@chronik-effect/core/protocol/private/DescribeBacklogs.ts"
import { forEachInSlices } from "@chronik-effect/platform/runtime/Slices.ts"
import { Clock, Effect } from "effect"
import { type BacklogQuery, backlogIn, searchBacklogs } from "../../progress/Backlogs.ts"
import { ClientQuotas } from "../../quota/ClientQuotas.ts"
import { Partitions } from "../../replication/Partitions.ts"
import type { Handler } from "../request/Handler.ts"

type Row = Partial<DescribeBacklogsResponse["backlogs"][number]>

export const make = Effect.gen(function* () {
  const [partitions, quotas] = [yield* Partitions, yield* ClientQuotas]
  const handle = Effect.fnUntraced(function* (request: DescribeBacklogsRequest) {
    const nowMs = yield* Clock.currentTimeMillis
    const aheadMs = nowMs - request.nowMs
    const told = (ms: number): number => (ms === 0 ? 0 : Math.round(ms - aheadMs))
    const queries = request.backlogs.map((query) => ({ ...query, earlierMs: query.earlierMs + aheadMs }))
    const served = function* () {
      for (const query of queries) {
        const log = partitions.serving(query.topic, query.partition)
        if (typeof log !== "number") yield [log, query] as const
      }
    }
    const rowOf = (query: BacklogQuery): Row => {
      const log = partitions.serving(query.topic, query.partition)
      if (typeof log === "number") return { errorCode: log }
      // A new leader's high watermark may lag.
      if (!log.isEpochCommitted) return { errorCode: ErrorCode.OFFSET_NOT_AVAILABLE }
      const { history, producerId = -1, ...offsets } = backlogIn(log, query, nowMs)
      if (history?.fetches === undefined) return { ...offsets, producerId }
      const { next, earlierEnd, fetches } = history
      return {
        ...offsets,
        producerId,
        next,
        earlierEnd,
        startMs: told(history.startMs),
        nextMs: told(history.nextMs),
        stableMs: told(history.stableMs),
        lastMs: told(history.lastMs),
        leadsSinceMs: told(fetches.startMs),
        endFetchedMs: told(fetches.atEndMs)
      }
    }
    const startOf = ({ topic, partition, earlierMs }: BacklogQuery): Row => {
      const log = partitions.serving(topic, partition)
      if (typeof log === "number" || !request.includeStarts) return {}
      const { start, sinceMs } = log.earlierStart(earlierMs)
      const hasTransactions = !log.store.producers.transactions.isEmpty
      return { earlierStart: start, earlierStartAgeMs: Math.floor(nowMs - sinceMs), hasTransactions }
    }
    yield* searchBacklogs(served())
    const backlogs: Array<Row> = []
    yield* forEachInSlices(queries, (query) => backlogs.push({ ...rowOf(query), ...startOf(query) }))
    return request.includeThrottled ? { backlogs, ...quotas.throttled() } : { backlogs }
  })
  return { api: DescribeBacklogsApi, handle } satisfies Handler<DescribeBacklogsRequest, DescribeBacklogsResponse>
})
