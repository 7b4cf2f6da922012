/** The `fibers`, `metrics` and `events` commands. */
import type { ClusterEvent, FiberView, Metric } from "../admin/AdminApi.ts"
import type { Parsed } from "../args/Command.ts"
import { renderTable } from "../render/table.ts"
import { milliseconds } from "../render/waterfall.ts"
import { isSet, print } from "./Flags.ts"
import { countOf, withAdmin } from "./WithAdmin.ts"

const FIBERS = [
  { title: "FIBER" },
  { title: "STATE" },
  { title: "SINCE", align: "right" },
  { title: "MAILBOX", align: "right" },
  { title: "RESTARTS", align: "right" }
] as const

const stateOf = ({ status, waitsFor }: FiberView): string => (waitsFor === null ? status : `waiting for ${waitsFor}`)

export const fibers = (parsed: Parsed): Promise<number> =>
  withAdmin(parsed, async ({ admin }) => {
    const limit = countOf(parsed.flags.get("limit")?.[0], "--limit") ?? 40
    const found = await admin.fibers({ search: parsed.flags.get("search")?.[0], limit })
    if (isSet(parsed, "json")) return print(JSON.stringify(found))
    const rows = found.fibers.map((fiber) => [
      fiber.name,
      stateOf(fiber),
      milliseconds(fiber.sinceMs),
      fiber.mailbox === null ? "" : String(fiber.mailbox),
      String(fiber.restarts)
    ])
    print(renderTable(FIBERS, rows))
    for (const { name, lastFailure } of found.fibers) {
      if (lastFailure !== null) print(`\n${name} failed ${milliseconds(lastFailure.agoMs)} ago: ${lastFailure.cause}`)
    }
    if (found.leftOut > 0) print(`and ${found.leftOut} more; use --search or --limit to see them`)
  })

const labelled = (labels: Readonly<Record<string, string>>): string => {
  const pairs = Object.entries(labels).map(([name, value]) => `${name}=${value}`)
  return pairs.length === 0 ? "" : `{${pairs.join(",")}}`
}

const metricLines = ({ name, samples }: Metric): ReadonlyArray<string> =>
  samples.map(({ labels, value, sum }) =>
    sum === undefined
      ? `${name}${labelled(labels)}  ${value}`
      : `${name}${labelled(labels)}  count ${value}, mean ${value === 0 ? 0 : (sum / value).toPrecision(3)}`
  )

export const metrics = (parsed: Parsed): Promise<number> =>
  withAdmin(parsed, async ({ admin }) => {
    const found = await admin.metrics({ search: parsed.flags.get("search")?.[0] })
    print(isSet(parsed, "json") ? JSON.stringify(found) : found.metrics.flatMap(metricLines).join("\n"))
  })

const eventLine = ({ atMs, node, kind, text }: ClusterEvent): string =>
  `${new Date(atMs).toISOString().slice(11, 23)}  node ${node}  ${kind.padEnd(15)}  ${text}`

export const events = (parsed: Parsed): Promise<number> =>
  withAdmin(parsed, async ({ admin }) => {
    const request = {
      last: countOf(parsed.flags.get("last")?.[0], "--last") ?? 20,
      follow: parsed.flags.get("follow")?.[0] !== "false",
      kinds: parsed.flags.get("kind")
    }
    for await (const event of admin.events(request)) {
      print(isSet(parsed, "json") ? JSON.stringify(event) : eventLine(event))
    }
  })
