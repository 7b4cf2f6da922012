/** `trace`: prints request traces as waterfalls, or the requests in flight, from all nodes of the cluster. */

import { foldSameWaits, latencyMs, normalized } from "@chronik-effect/core/admin/TraceTime.ts"
import type { AdminApi, Trace, TracesAsked } from "../admin/AdminApi.ts"
import type { Parsed } from "../args/Command.ts"
import { CliFailure, EXIT_FAILED, usage } from "../CliFailure.ts"
import { renderInFlight } from "../render/inFlight.ts"
import { print, stderr, stdout } from "../render/Output.ts"
import { renderTrace } from "../render/waterfall.ts"
import { isSet } from "./Flags.ts"
import { type AdminTarget, countOf, timeOf, withAdmin } from "./WithAdmin.ts"

const ORDERS = ["slowest", "last", "failed"] as const
const MODES = [...ORDERS, "follow", "in-flight"]
/** The most traces that a node returns. */
const TRACES_MAX = 200
const NODE_TIMEOUT_MS = 1_000
/** The time that the queried node gets in addition to the time that it waits for the other nodes. */
const OWN_TIMEOUT_MS = 3_000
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
      stderr.print(`The requests of node ${node} (${address}) are not shown. ${problem}`)
      return []
    })
  )
  return [admin, ...responses.flat()]
}

type Filter = Pick<TracesAsked, "api" | "topic">

/** Asks one node, which asks the others over the peer port. A frozen node can therefore be named by any other node. */
const inFlight = (parsed: Parsed, filter: Filter, limit: number | undefined): Promise<number> => {
  const timeoutMs = timeOf(parsed, "node-timeout") ?? NODE_TIMEOUT_MS
  return withAdmin(parsed, async ({ admin, address }) => {
    const signal = AbortSignal.timeout(timeoutMs + OWN_TIMEOUT_MS)
    const request = { ...filter, limit, timeoutMs, everywhere: !isSet(parsed, "one-node"), signal }
    const found = await admin.inFlight(request).catch((error: unknown) => {
      if (error !== signal.reason) throw error
      throw new CliFailure(
        `The node at ${address} did not respond within ${(timeoutMs + OWN_TIMEOUT_MS) / 1_000} s. Its process is ` +
          "stopped, its event loop is blocked, or the network drops its packets. Ask another node with --admin.",
        EXIT_FAILED
      )
    })
    print(isSet(parsed, "json") ? JSON.stringify(found) : renderInFlight(found, stdout.paint))
  })
}

const checkFlags = (parsed: Parsed): void => {
  if (MODES.filter((mode) => isSet(parsed, mode)).length > 1) {
    throw usage("Use only one of --slowest, --last, --failed, --follow and --in-flight.")
  }
  const isInFlight = isSet(parsed, "in-flight")
  const misplaced = (isInFlight ? ["since", "slower-than"] : ["node-timeout"]).find((flag) => parsed.flags.has(flag))
  if (misplaced !== undefined)
    throw usage(`--${misplaced} cannot be used ${isInFlight ? "with" : "without"} --in-flight.`)
}

export async function trace(parsed: Parsed): Promise<number> {
  checkFlags(parsed)
  const count = countOf(parsed.arguments[0], "The count")
  const filter = { api: parsed.flags.get("api")?.[0], topic: parsed.flags.get("topic")?.[0] }
  if (isSet(parsed, "in-flight")) return inFlight(parsed, filter, count)
  const order: Order = ORDERS.find((one) => isSet(parsed, one)) ?? "slowest"
  const limit = count ?? (order === "last" ? 1 : 10)
  const isJson = isSet(parsed, "json")
  const { paint } = stdout
  const show = (one: Trace, others = 0) =>
    print(isJson ? JSON.stringify(one) : [...renderTrace(one, paint, others), ""])
  return withAdmin(parsed, async (target) => {
    const nodes = await everyNode(target, isSet(parsed, "one-node"))
    if (isSet(parsed, "follow")) {
      const request = { ...filter, slowerThanMs: timeOf(parsed, "slower-than") }
      const showAll = async (admin: AdminApi) => {
        for await (const one of admin.followTraces(request)) show(normalized(one))
      }
      await Promise.all(nodes.map(showAll))
      return
    }
    const folds = order === "slowest" && !isJson
    const request = { ...filter, order, limit: folds ? TRACES_MAX : limit, sinceMs: timeOf(parsed, "since") }
    const found = (await Promise.all(nodes.map((admin) => admin.traces(request)))).flat().map(normalized)
    found.sort(order === "slowest" ? (a, b) => latencyMs(b) - latencyMs(a) : (a, b) => b.atMs - a.atMs)
    const shown = folds ? foldSameWaits(found) : found.map((one) => ({ trace: one, others: 0 }))
    for (const { trace: one, others } of shown.slice(0, limit)) show(one, others)
    if (found.length === 0 && !isJson) print("No requests match.")
  })
}
