/** Metrics for client requests, their latency by stage, and network traffic. */
import { errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { apiName } from "@chronik-effect/core/protocol/ApiKeys.ts"
import type { TrafficStats } from "../../network/Traffic.ts"
import type { MeasureSet } from "../../observe/Measures.ts"
import type { MetricPage } from "../../observe/MetricPage.ts"

const MICROS = 1e-6

export const requestMetrics = (page: MetricPage, measures: MeasureSet): void => {
  page.histograms(
    "chronik_request_duration_seconds",
    "Time from receiving a complete request until its response is ready, by API. Excludes intended " +
      "waits: long polls, and a rebalance's wait for other members.",
    MICROS,
    measures.requests().map(([key, histogram]) => [{ api: apiName(key) }, histogram] as const)
  )
  page.labelled(
    "chronik_request_errors_total",
    "counter",
    "Failed requests, by API and error code. A response with several errors counts once. An error code that only " +
      "answers a question, such as whether a topic exists, does not count.",
    measures.errors().map(([key, code, count]) => [{ api: apiName(key), error: errorName(code) }, count] as const)
  )
  page.histograms(
    "chronik_produce_stage_seconds",
    "Produce latency by stage: append (to the in-memory log), write (until the WAL block is written), sync " +
      "(until fsync completes), replicate (until a majority has the records).",
    MICROS,
    [
      [{ stage: "append" }, measures.produceAppend],
      [{ stage: "write" }, measures.produceWrite],
      [{ stage: "sync" }, measures.produceSync],
      [{ stage: "replicate" }, measures.produceCommit]
    ]
  )
  page.histograms("chronik_fetch_wait_seconds", "Time that fetch requests spent waiting for new records.", MICROS, [
    [{}, measures.fetchDelayed]
  ])
}

export const networkMetrics = (page: MetricPage, stats: TrafficStats, muted: number): void => {
  page.gauge("chronik_connections", "Open client connections.", stats.connectionsOpen)
  page.counter("chronik_connections_accepted_total", "Client connections accepted.", stats.connectionsAccepted)
  page.counter(
    "chronik_connections_refused_total",
    "Client connections rejected because of a connection limit.",
    stats.connectionsRejected
  )
  page.labelled("chronik_connections_closed_total", "counter", "Client connections closed by the node, by reason.", [
    [{ reason: "malformed" }, stats.closedMalformed],
    [{ reason: "stuck" }, stats.closedStuck],
    [{ reason: "idle" }, stats.closedIdle],
    [{ reason: "failed" }, stats.closedFailed]
  ])
  page.gauge("chronik_connections_throttled", "Client connections currently throttled by a quota.", muted)
  page.counter("chronik_received_bytes_total", "Bytes received from clients.", stats.bytesIn)
  page.counter("chronik_sent_bytes_total", "Bytes sent to clients.", stats.bytesOut)
  page.gauge("chronik_unsent_bytes", "Response bytes waiting for clients to read them.", stats.outputBytes)
}
