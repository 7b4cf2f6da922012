/**
 * Derives the consecutive stages of a request, each with the component that did the work. The input is the request's
 * row of timestamps in the flight recorder (`observe/Recorder`).
 */
import type { TraceSpan } from "@chronik-effect/core/admin/TraceRpcs.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { CreatePartitionsApi } from "@chronik-effect/core/protocol/messages/37_CreatePartitions.ts"
import { Dependency } from "../../observe/Recorder.ts"
import { At } from "../../observe/Rows.ts"

export interface Stage {
  readonly name: string
  readonly by: string
  /** A short label for the stage, such as "Waiting for fsync". */
  readonly text: string
  readonly untilMicros: number
}

const produceStages = (row: Float64Array, partition: string, replicated: boolean): ReadonlyArray<Stage> => [
  {
    name: "append",
    by: partition,
    text: "Validation and append",
    untilMicros: row[At.first]!
  },
  {
    name: "write",
    by: "write-ahead log",
    text: "WAL queue",
    untilMicros: row[At.second]!
  },
  { name: "sync", by: "disk", text: "Waiting for fsync", untilMicros: row[At.third]! },
  replicated
    ? {
        name: "replicate",
        by: "replicas",
        text: "Waiting for replicas",
        untilMicros: row[At.fourth]!
      }
    : { name: "commit", by: "batch proposer", text: "Commit", untilMicros: row[At.fourth]! }
]

const fetchStages = (row: Float64Array, partition: string): ReadonlyArray<Stage> => [
  { name: "look", by: partition, text: "Record lookup", untilMicros: row[At.first]! },
  {
    name: "wait",
    by: partition,
    text: "Long poll for new records",
    untilMicros: row[At.second]!
  },
  { name: "read", by: "log", text: "Log read", untilMicros: row[At.responded]! }
]

const DEPENDENCY_STAGES: Readonly<Record<number, Omit<Stage, "untilMicros">>> = {
  [Dependency.metadata]: {
    name: "commit",
    by: "metadata log",
    text: "Metadata commit"
  },
  [Dependency.coordinator]: {
    name: "coordinate",
    by: "group coordinator",
    text: "Waiting for group members or a coordinator write"
  }
}

const handlerStages = (row: Float64Array): ReadonlyArray<Stage> => {
  const dependency = DEPENDENCY_STAGES[row[At.fourth]!]
  return [
    { name: "begin", by: "connection", text: "Request queue", untilMicros: row[At.first]! },
    ...(dependency === undefined
      ? []
      : [
          { name: "decide", by: "handler", text: "Request handling", untilMicros: row[At.second]! },
          { ...dependency, untilMicros: row[At.third]! }
        ])
  ]
}

/** Returns the stage in which new partitions start, between applying the metadata change and responding. */
const startupStages = (row: Float64Array): ReadonlyArray<Stage> => {
  const key = row[At.apiKey]!
  if ((key !== CreateTopicsApi.key && key !== CreatePartitionsApi.key) || row[At.third] === 0) return []
  const text = "Partition startup"
  return [{ name: "start", by: "leaders", text, untilMicros: row[At.responded]! }]
}

/**
 * Returns the stages of a request, ending with the wait for the client to read the response. Stages that did not occur
 * produce no span.
 */
export const stagesOf = (
  row: Float64Array,
  partition: string,
  client: string,
  replicated: boolean
): ReadonlyArray<Stage> => {
  const key = row[At.apiKey]!
  const own =
    key === ProduceApi.key
      ? produceStages(row, partition, replicated)
      : key === FetchApi.key
        ? fetchStages(row, partition)
        : handlerStages(row)
  return [
    ...own,
    ...startupStages(row),
    { name: "answer", by: "handler", text: "Response encoding", untilMicros: row[At.responded]! },
    { name: "send", by: client, text: "Waiting for the client to read the response", untilMicros: row[At.sent]! }
  ]
}

/** Converts stages to consecutive spans. A stage that took no time gets no span. */
export const stageSpans = (
  stages: ReadonlyArray<Stage>,
  receivedMicros: number,
  node: number
): ReadonlyArray<TraceSpan> => {
  const spans: Array<TraceSpan> = []
  let from = receivedMicros
  for (const { name, by, text, untilMicros } of stages) {
    if (untilMicros <= from) continue
    const fromMs = (from - receivedMicros) / 1_000
    spans.push({ name, by, text, node, kind: "stage", fromMs, toMs: (untilMicros - receivedMicros) / 1_000 })
    from = untilMicros
  }
  return spans
}
