/** `trace --record` and `trace --trace-id`: print a record's way from its producer to each group's commit. */
import type { Way } from "@chronik-effect/admin/api/AdminApi.ts"
import { searchText, TRACE_ID_RULE, traceIdIn, wayView } from "@chronik-effect/core/admin/WayText.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print, stdout, warn } from "@chronik-effect/platform/terminal/Output.ts"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { countOf, timeOf, withAdmin } from "../../connect/WithAdmin.ts"
import { renderTable } from "../../render/table.ts"

const REQUEST_FLAGS = "slowest last failed follow in-flight api client slower-than node-timeout one-node".split(" ")
const COLUMNS = ["STEP", "GROUP", "TIME", "NOTE"].map((title) => ({ title }))

/** A timestamp may be beyond the range of dates. */
const dateText = (ms: number): string => new Date(ms).toJSON() ?? `timestamp ${ms}`

function printWay(way: Way): void {
  const { title, origin, rows, waits } = wayView(way, dateText)
  const cells = rows.map(({ step, group, time, note }) => [step, group ?? "-", time, note])
  print([stdout.paint("bold", title), ...waits, "", ...renderTable(COLUMNS, cells), origin])
  if (way.traceparent !== null) print(`traceparent: ${way.traceparent}`)
}

function printRecord(parsed: Parsed, text: string, group: string | undefined): Promise<number> {
  const [, topic, ...numbers] = /^(.+):(\d{1,9}):(\d{1,15})$/.exec(text) ?? []
  if (topic === undefined) throw usage(`--record takes TOPIC:PARTITION:OFFSET, such as orders:0:42, but got "${text}".`)
  if (parsed.arguments.length > 0) throw usage("A count cannot be used with --record.")
  return withAdmin(parsed, async ({ admin }) => {
    const way = await admin.recordWay({ topic, partition: Number(numbers[0]), offset: Number(numbers[1]), group })
    if (isSet(parsed, "json")) return print(JSON.stringify(way))
    printWay(way)
    for (const gap of way.gaps) warn(gap)
  })
}

function printTrace(parsed: Parsed, text: string, group: string | undefined): Promise<number> {
  const traceId = traceIdIn(text)
  if (traceId === undefined) throw usage(`--trace-id got "${text}". ${TRACE_ID_RULE}`)
  const [limit, sinceMs] = [countOf(parsed.arguments[0], "The count"), timeOf(parsed, "since")]
  return withAdmin(parsed, async ({ admin }) => {
    const found = await admin.traceWays({ traceId, topic: parsed.flags.get("topic")?.[0], sinceMs, group, limit })
    if (isSet(parsed, "json")) return print(JSON.stringify(found))
    for (const way of found.ways) {
      printWay(way)
      print("")
    }
    print(searchText(found, dateText))
    for (const gap of new Set([...found.ways.flatMap(({ gaps }) => gaps), ...found.gaps])) warn(gap)
    if (found.ways.length === 0 && found.gaps.length === 0)
      warn("Check the ID, and that the producer adds a traceparent header. To search older records, pass --since.")
  })
}

export function traceWay(parsed: Parsed): Promise<number> {
  const [record, traceId, group] = ["record", "trace-id", "group"].map((flag) => parsed.flags.get(flag)?.[0])
  if (record === undefined && traceId === undefined) throw usage("--group needs --record or --trace-id.")
  const unfit = record === undefined ? REQUEST_FLAGS : [...REQUEST_FLAGS, "trace-id", "topic", "since"]
  const misplaced = unfit.find((flag) => parsed.flags.has(flag))
  if (misplaced !== undefined)
    throw usage(`--${misplaced} cannot be used with --${record === undefined ? "trace-id" : "record"}.`)
  return record === undefined ? printTrace(parsed, traceId!, group) : printRecord(parsed, record, group)
}
