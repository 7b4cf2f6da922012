/** Renders one refresh of `top`. */

import {
  type ClientRates,
  clientText,
  hasLoad,
  type Missing,
  type Rates,
  throttledText
} from "@chronik-effect/core/admin/ClientRates.ts"
import type { ApiLoad, Load } from "@chronik-effect/core/admin/Load.ts"
import { printable } from "@chronik-effect/core/base/Printable.ts"
import { lagText } from "@chronik-effect/core/model/Lag.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { elapsedText, sizeText } from "@chronik-effect/core/text/Units.ts"
import { type Column, numberColumns, renderTable } from "./table.ts"

const ROWS_MAX = 8

export interface ClusterLoad {
  /** The total of `nodes`. */
  readonly cluster: Load
  readonly nodes: ReadonlyArray<Load & { readonly node: number }>
  /** Null if the node does not count by client. */
  readonly clients: ClientRates | null
  readonly missing: ReadonlyArray<Missing>
}

type Row = ReadonlyArray<string>

const amount = (value: number): string => {
  const units = ["", "k", "M", "G"]
  const power = Math.min(units.length - 1, value < 1_000 ? 0 : Math.floor(Math.log10(value) / 3))
  return `${(value / 1_000 ** power).toFixed(power === 0 ? 0 : 1)}${units[power]}`
}

const percent = (share: number): string => `${(share * 100).toFixed(0)}%`

const section = (columns: ReadonlyArray<Column>, rows: ReadonlyArray<Row>): Row =>
  rows.length === 0 ? [] : ["", ...renderTable(columns, rows)]

const firstRows = (columns: ReadonlyArray<Column>, rows: ReadonlyArray<Row>, noun: string): Row => [
  ...section(columns, rows.slice(0, ROWS_MAX)),
  ...(rows.length > ROWS_MAX ? [`and ${plural(rows.length - ROWS_MAX, `more ${noun}`)}`] : [])
]

const apiRow = ({ api, perSecond, p50Ms, p99Ms }: ApiLoad): Row => [
  api,
  amount(perSecond),
  elapsedText(p50Ms),
  elapsedText(p99Ms)
]

const lagRow = ({ group, records, isPartial }: Load["lags"][number]): Row => [
  group,
  lagText({ lag: records, isLagPartial: isPartial }, amount)
]

const totalLines = (load: Load): Row => [
  `in ${amount(load.recordsInPerSecond)} records/s, ${sizeText(load.bytesInPerSecond)}/s   out ${sizeText(load.bytesOutPerSecond)}/s   errors ${amount(load.errorsPerSecond)}/s`,
  `partitions ${load.partitionsLed} led, ${load.underReplicated} under-replicated, ${load.offline} offline   ` +
    `replica lag ${amount(load.replicaLagRecords)} records`,
  `disk ${amount(load.syncsPerSecond)} syncs/s, p50 ${elapsedText(load.syncP50Ms)}, p99 ${elapsedText(load.syncP99Ms)}`,
  `event loop delay p99 ${elapsedText(load.loopDelayP99Ms)}   CPU ${percent(load.cpuShare)}   ` +
    `memory ${sizeText(load.memoryBytes)}   connections ${load.connections}`
]

const NODES = [
  { title: "NODE" },
  ...numberColumns(
    "REQUESTS/S",
    "IN/S",
    "OUT/S",
    "LEADS",
    "SYNCS/S",
    "SYNC-p99",
    "LOOP-p99",
    "CPU",
    "MEMORY",
    "CONNECTIONS"
  )
]

const nodeRow = (load: ClusterLoad["nodes"][number]): Row => [
  String(load.node),
  amount(load.apis.reduce((sum, { perSecond }) => sum + perSecond, 0)),
  sizeText(load.bytesInPerSecond),
  sizeText(load.bytesOutPerSecond),
  String(load.partitionsLed),
  amount(load.syncsPerSecond),
  elapsedText(load.syncP99Ms),
  elapsedText(load.loopDelayP99Ms),
  percent(load.cpuShare),
  sizeText(load.memoryBytes),
  String(load.connections)
]

function nodeLines({ nodes, missing }: ClusterLoad): Row {
  const rows = [...nodes.map(nodeRow), ...missing.map(({ node }) => [String(node), "unknown"])]
  return section(
    NODES,
    rows.sort((a, b) => Number(a[0]) - Number(b[0]))
  )
}

const CLIENTS = [{ title: "CLIENT" }, { title: "TOPIC" }, ...numberColumns("REQUESTS/S", "IN/S", "OUT/S", "THROTTLED")]

const rateCells = ({ requestsPerSecond: requests, bytesInPerSecond, bytesOutPerSecond }: Rates): Row => [
  requests > 0 && requests < 0.5 ? "<1" : amount(requests),
  sizeText(bytesInPerSecond),
  sizeText(bytesOutPerSecond)
]

const clientLines = ({ busiest, others }: ClientRates): Row =>
  section(CLIENTS, [
    ...busiest.map((one) => [clientText(one), one.topic ?? "-", ...rateCells(one), throttledText(one)]),
    ...(hasLoad(others) ? [["(others)", "", ...rateCells(others)]] : [])
  ])

export function renderLoad(load: ClusterLoad): Row {
  const { cluster, nodes, clients, missing } = load
  const all = nodes.length + missing.length
  const problems = missing.map(({ problem }) => printable(problem))
  if (nodes.length === 0) return problems
  return [
    ...(missing.length > 0 ? [`These figures cover only ${nodes.length} of ${all} nodes.`, ...problems] : []),
    ...(nodes.length > 1 ? [`Totals of ${nodes.length} nodes, with the worst node's disk and event loop times:`] : []),
    ...totalLines(cluster),
    ...(all === 1 ? [] : nodeLines(load)),
    ...(clients === null ? ["", "The load by client is unknown."] : clientLines(clients)),
    ...firstRows([{ title: "API" }, ...numberColumns("REQUESTS/S", "p50", "p99")], cluster.apis.map(apiRow), "API"),
    ...firstRows([{ title: "GROUP" }, ...numberColumns("LAG")], cluster.lags.map(lagRow), "group")
  ]
}
