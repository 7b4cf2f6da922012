/** `trace`: prints request traces as waterfalls, from all reachable nodes of the cluster. */
import { latencyMs } from "@chronik-effect/core/admin/TraceTime.ts"
import type { AdminApi, Trace, TracesAsked } from "../admin/AdminApi.ts"
import type { Parsed } from "../args/Command.ts"
import { usage } from "../CliFailure.ts"
import { paintFor } from "../render/paint.ts"
import { renderTrace } from "../render/waterfall.ts"
import { isSet, print } from "./Flags.ts"
import { type AdminTarget, countOf, timeOf, withAdmin } from "./WithAdmin.ts"

const ORDERS = ["slowest", "last", "failed"] as const
type Order = NonNullable<TracesAsked["order"]>

/** Returns a client for the given node and for every other reachable node. Prints one warning per unreachable node. */
const everyNode = async ({ admin, at }: AdminTarget, oneNode: boolean): Promise<ReadonlyArray<AdminApi>> => {
  if (oneNode) return [admin]
  const { node: own, nodes } = await admin.status()
  const others = nodes.filter(({ node, admin: address, fenced }) => node !== own && address !== undefined && !fenced)
  const responses = await Promise.all(
    others.map(async ({ node, admin: address }) => {
      const other = at(address!)
      const problem = await other.status().then(
        (status) => (status.node === node ? undefined : `Node ${status.node} responds at that address.`),
        (error: Error) => error.message
      )
      if (problem === undefined) return [other]
      process.stderr.write(`The requests of node ${node} (${address}) are not shown. ${problem}\n`)
      return []
    })
  )
  return [admin, ...responses.flat()]
}

export async function trace(parsed: Parsed): Promise<number> {
  const orders = ORDERS.filter((order) => isSet(parsed, order))
  const follow = isSet(parsed, "follow")
  if (orders.length + (follow ? 1 : 0) > 1) throw usage("Use only one of --slowest, --last, --failed and --follow.")
  const order: Order = orders[0] ?? "slowest"
  const limit = countOf(parsed.arguments[0], "The count") ?? (order === "last" ? 1 : 10)
  const filter = { api: parsed.flags.get("api")?.[0], topic: parsed.flags.get("topic")?.[0] }
  const paint = paintFor(process.stdout, process.env)
  const show = (one: Trace) => print(isSet(parsed, "json") ? JSON.stringify(one) : `${renderTrace(one, paint)}\n`)
  return withAdmin(parsed, async (target) => {
    const nodes = await everyNode(target, isSet(parsed, "one-node"))
    if (follow) {
      const request = { ...filter, slowerThanMs: timeOf(parsed, "slower-than") }
      const showAll = async (admin: AdminApi) => {
        for await (const one of admin.followTraces(request)) show(one)
      }
      await Promise.all(nodes.map(showAll))
      return
    }
    const request = { ...filter, order, limit, sinceMs: timeOf(parsed, "since") }
    const found = (await Promise.all(nodes.map((admin) => admin.traces(request)))).flat()
    found.sort(order === "slowest" ? (a, b) => latencyMs(b) - latencyMs(a) : (a, b) => b.atMs - a.atMs)
    for (const one of found.slice(0, limit)) show(one)
    if (found.length === 0 && !isSet(parsed, "json")) print("No requests match.")
  })
}
