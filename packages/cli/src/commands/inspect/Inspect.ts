/** The `fibers` and `metrics` commands. In their JSON, the top-level fields are those of the node that was asked. */

import type { AdminApi, AdminRequests, AdminResults, Metric } from "@chronik-effect/admin/api/AdminApi.ts"
import type { Missing } from "@chronik-effect/core/admin/ClientRates.ts"
import { printable } from "@chronik-effect/core/base/Printable.ts"
import { print } from "@chronik-effect/platform/terminal/Output.ts"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { countOf, withAdmin } from "../../connect/WithAdmin.ts"
import { renderFibers } from "../../render/fibers.ts"
import { aloneOf, ifSupported, scopeOf, warnOfMissing } from "./Scope.ts"

type Lines = ReadonlyArray<string>

/** `labeled` adds the node to its lines, if the cluster has several. */
function printNodes<A extends { readonly node: number }>(
  parsed: Parsed,
  found: { readonly nodes: ReadonlyArray<A>; readonly missing: ReadonlyArray<Missing> },
  render: (one: A) => Lines,
  labeled: (node: number, lines: Lines) => Lines
): void {
  const { nodes, missing } = found
  if (isSet(parsed, "json")) print(JSON.stringify({ ...nodes[0], ...found }))
  else if (nodes.length + missing.length === 1) print(render(nodes[0]!))
  else print(nodes.toSorted((a, b) => a.node - b.node).flatMap((one) => labeled(one.node, render(one))))
  warnOfMissing(missing)
}

async function fibersOf(parsed: Parsed, admin: AdminApi): Promise<AdminResults["clusterFibers"]> {
  const limit = countOf(parsed.flags.get("limit")?.[0], "--limit") ?? 40
  const request = { search: parsed.flags.get("search")?.[0], limit }
  const found = await ifSupported(admin.clusterFibers({ ...request, ...scopeOf(parsed) }))
  if (found !== undefined) return found
  const { node, missing } = await aloneOf(parsed, admin)
  return { nodes: [{ node, ...(await admin.fibers(request)) }], missing }
}

export const fibers = (parsed: Parsed): Promise<number> =>
  withAdmin(parsed, async ({ admin }) =>
    printNodes(parsed, await fibersOf(parsed, admin), renderFibers, (node, lines) => [`Node ${node}`, ...lines, ""])
  )

const labelled = (labels: Readonly<Record<string, string>>): string => {
  const pairs = Object.entries(labels).map(([name, value]) => `${name}=${printable(value)}`)
  return pairs.length === 0 ? "" : `{${pairs.join(",")}}`
}

const metricLines = ({ name, samples }: Metric): Lines =>
  samples.map(({ labels, value, sum }) =>
    sum === undefined
      ? `${name}${labelled(labels)}  ${value}`
      : `${name}${labelled(labels)}  count ${value}, mean ${value === 0 ? 0 : (sum / value).toPrecision(3)}`
  )

export async function metricsOf(
  parsed: Parsed,
  admin: AdminApi,
  filter: AdminRequests["clusterMetrics"]
): Promise<AdminResults["clusterMetrics"]> {
  const found = await ifSupported(admin.clusterMetrics({ ...filter, ...scopeOf(parsed) }))
  if (found !== undefined) return found
  const { node, missing } = await aloneOf(parsed, admin)
  return { nodes: [{ node, run: 0, ...(await admin.metrics({ search: filter.search })) }], missing }
}

export const metrics = (parsed: Parsed): Promise<number> =>
  withAdmin(parsed, async ({ admin }) =>
    printNodes(
      parsed,
      await metricsOf(parsed, admin, { search: parsed.flags.get("search")?.[0] }),
      (one) => one.metrics.flatMap(metricLines),
      (node, lines) => lines.map((line) => `node ${node}  ${line}`)
    )
  )
