/** `top`: shows the cluster's load at intervals. In a terminal, each refresh replaces the previous one. */

import { setTimeout as pause } from "node:timers/promises"
import type { AdminApi, AdminResults } from "@chronik-effect/admin/api/AdminApi.ts"
import { clientRates, pairsOf } from "@chronik-effect/core/admin/ClientRates.ts"
import { LOAD_METRICS, loadBetween, loadOfAll } from "@chronik-effect/core/admin/Load.ts"
import { print, stdout } from "@chronik-effect/platform/terminal/Output.ts"
import { CLEAR_SCREEN } from "@chronik-effect/platform/terminal/Paint.ts"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { type AdminTarget, countOf, timeOf, withAdmin } from "../../connect/WithAdmin.ts"
import { type ClusterLoad, renderLoad } from "../../render/load.ts"
import { metricsOf } from "./Inspect.ts"
import { ifSupported, POLL_TIMEOUT_MS, persistent, scopeOf } from "./Scope.ts"

const INTERVAL_MS = 1_000
const TIMER_MS_MAX = 2 ** 31 - 1
const CLIENTS = 10

type Sample = readonly [AdminResults["clusterMetrics"], AdminResults["clusterLoad"] | undefined]

const sampleOf = (parsed: Parsed, admin: AdminApi): Promise<Sample> =>
  Promise.all([metricsOf(parsed, admin, { names: LOAD_METRICS }), ifSupported(admin.clusterLoad(scopeOf(parsed)))])

function loadOf([metricsBefore, countsBefore]: Sample, [metrics, counts]: Sample, clientsMax: number): ClusterLoad {
  const measured = pairsOf(metricsBefore, metrics)
  const counted = countsBefore && counts && pairsOf(countsBefore, counts)
  // All tables cover the same nodes.
  const missing = new Map([...(counted?.missing ?? []), ...measured.missing].map((one) => [one.node, one]))
  const isCovered = ([{ node }]: readonly [{ readonly node: number }, unknown]): boolean => !missing.has(node)
  const pairs = measured.nodes.filter(isCovered)
  return {
    cluster: loadOfAll(pairs),
    nodes: pairs.map(([before, now]) => ({ node: now.node, ...loadBetween(before, now) })),
    clients: counted === undefined ? null : clientRates(counted.nodes.filter(isCovered), clientsMax),
    missing: [...missing.values()]
  }
}

async function watch(parsed: Parsed, target: AdminTarget): Promise<void> {
  const intervalMs = timeOf(parsed, "interval", TIMER_MS_MAX) ?? INTERVAL_MS
  const count = countOf(parsed.flags.get("count")?.[0], "--count") ?? Number.POSITIVE_INFINITY
  const clientsMax = countOf(parsed.flags.get("clients")?.[0], "--clients") ?? CLIENTS
  const clear = stdout.isTerminal ? CLEAR_SCREEN : ""
  const call = persistent(target)
  let before = await sampleOf(parsed, target.admin)
  for (let refresh = 0; refresh < count; refresh++) {
    await pause(intervalMs)
    const now = await call((admin) => sampleOf(parsed, admin))
    const [load, asked] = [loadOf(before, now, Math.min(clientsMax, 10_000)), now[0].nodes[0]!]
    const time = new Date(asked.atMs).toISOString().slice(11, 19)
    // The top-level figures are those of the node that was asked.
    if (isSet(parsed, "json")) print(JSON.stringify({ ...load.nodes.find(({ node }) => node === asked.node), ...load }))
    else print([`${clear}${target.address}  ${time}`, ...renderLoad(load), ""])
    before = now
  }
}

export const top = (parsed: Parsed): Promise<number> =>
  withAdmin(parsed, (target) => watch(parsed, target), { timeoutMs: POLL_TIMEOUT_MS })
