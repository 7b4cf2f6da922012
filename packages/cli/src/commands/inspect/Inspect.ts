/** The `fibers`, `metrics` and `events` commands. */

import type { ClusterEvent, Metric } from "@chronik-effect/admin/api/AdminApi.ts"
import { printable } from "@chronik-effect/core/base/Printable.ts"
import { print } from "@chronik-effect/platform/terminal/Output.ts"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { countOf, withAdmin } from "../../connect/WithAdmin.ts"
import { renderFibers } from "../../render/fibers.ts"

export const fibers = (parsed: Parsed): Promise<number> =>
  withAdmin(parsed, async ({ admin }) => {
    const limit = countOf(parsed.flags.get("limit")?.[0], "--limit") ?? 40
    const found = await admin.fibers({ search: parsed.flags.get("search")?.[0], limit })
    if (isSet(parsed, "json")) return print(JSON.stringify(found))
    print(renderFibers(found))
  })

const labelled = (labels: Readonly<Record<string, string>>): string => {
  const pairs = Object.entries(labels).map(([name, value]) => `${name}=${printable(value)}`)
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
    print(isSet(parsed, "json") ? JSON.stringify(found) : found.metrics.flatMap(metricLines))
  })

const eventLine = ({ atMs, node, kind, text }: ClusterEvent): string =>
  `${new Date(atMs).toISOString().slice(11, 23)}  node ${node}  ${kind.padEnd(15)}  ${printable(text)}`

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
