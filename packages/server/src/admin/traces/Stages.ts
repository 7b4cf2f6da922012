/** The stages of a request, as the flight recorder's row has them: one after the other, each with who was at work. */
import type { TraceSpan } from "@chronik-effect/core/admin/TraceRpcs.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { CreatePartitionsApi } from "@chronik-effect/core/protocol/messages/37_CreatePartitions.ts"
import { AskedOf } from "../../observe/Recorder.ts"
import { At } from "../../observe/Rows.ts"

export interface Stage {
  readonly name: string
  readonly by: string
  /** What was done, without its subject: behind "… took 12 ms: ". */
  readonly text: string
  readonly untilMicros: number
  /** Waited for because the client wants it. */
  readonly onPurpose?: boolean
}

const produced = (row: Float64Array, partition: string, replicated: boolean): ReadonlyArray<Stage> => [
  {
    name: "append",
    by: partition,
    text: "Its records were checked, waited for the partition, and came into the log's memory.",
    untilMicros: row[At.first]!
  },
  {
    name: "write",
    by: "write-ahead log",
    text: "They waited for the blocks before theirs, and were written.",
    untilMicros: row[At.second]!
  },
  { name: "sync", by: "disk", text: "The disk made them durable.", untilMicros: row[At.third]! },
  replicated
    ? {
        name: "replicate",
        by: "replicas",
        text: "They waited for enough replicas to have them.",
        untilMicros: row[At.fourth]!
      }
    : { name: "commit", by: "batch proposer", text: "They were committed.", untilMicros: row[At.fourth]! }
]

const fetched = (row: Float64Array, partition: string): ReadonlyArray<Stage> => [
  { name: "look", by: partition, text: "The node looked for records.", untilMicros: row[At.first]! },
  {
    name: "wait",
    by: partition,
    text: "It waited for new records, as long as its client wants to.",
    untilMicros: row[At.second]!,
    onPurpose: true
  },
  { name: "read", by: "log", text: "The records were read.", untilMicros: row[At.answered]! }
]

const ASKED: Readonly<Record<number, Omit<Stage, "untilMicros">>> = {
  [AskedOf.metadata]: {
    name: "commit",
    by: "metadata log",
    text: "The cluster's metadata log committed the change, and this node applied it."
  },
  [AskedOf.coordinator]: {
    name: "coordinate",
    by: "group coordinator",
    text: "The group's coordinator waited for the other members, or for its records to be committed."
  }
}

const handled = (row: Float64Array): ReadonlyArray<Stage> => {
  const asked = ASKED[row[At.fourth]!]
  return [
    { name: "begin", by: "connection", text: "It waited for its turn.", untilMicros: row[At.first]! },
    ...(asked === undefined
      ? []
      : [
          { name: "decide", by: "handler", text: "The node looked at what was asked.", untilMicros: row[At.second]! },
          { ...asked, untilMicros: row[At.third]! }
        ])
  ]
}

/** What new partitions wait for between the apply and the answer. */
const started = (row: Float64Array): ReadonlyArray<Stage> => {
  const key = row[At.apiKey]!
  if ((key !== CreateTopicsApi.key && key !== CreatePartitionsApi.key) || row[At.third] === 0) return []
  const text = "The leaders of the new partitions made their replicas and began to serve."
  return [{ name: "start", by: "leaders", text, untilMicros: row[At.answered]! }]
}

/** With the client's own part at the end, where it had one. A stage that was not passed is left out. */
export const stagesOf = (
  row: Float64Array,
  partition: string,
  client: string,
  replicated: boolean
): ReadonlyArray<Stage> => {
  const key = row[At.apiKey]!
  const own =
    key === ProduceApi.key
      ? produced(row, partition, replicated)
      : key === FetchApi.key
        ? fetched(row, partition)
        : handled(row)
  return [
    ...own,
    ...started(row),
    { name: "answer", by: "handler", text: "The answer was made.", untilMicros: row[At.answered]! },
    { name: "send", by: client, text: "The client did not take its answer.", untilMicros: row[At.sent]! }
  ]
}

/** From one stage to the next; what took no time at all is no span. */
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
