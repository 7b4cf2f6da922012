/** `trace`: prints request traces as waterfalls, or the requests in flight, from all nodes of the cluster. */

import type { AdminApi, AdminResults, Trace, TracesAsked } from "@chronik-effect/admin/api/AdminApi.ts"
import { isAdminError } from "@chronik-effect/admin/NodeClient.ts"
import { cannotFilter, IN_FLIGHT_MAX, isClient, ofClient, TRACES_MAX } from "@chronik-effect/core/admin/ClientFilter.ts"
import { foldSameWaits, latencyMs, normalized } from "@chronik-effect/core/admin/TraceTime.ts"
import { listed } from "@chronik-effect/plans/engine/Wording.ts"
import { CliFailure, EXIT_FAILED, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print, stdout, warn } from "@chronik-effect/platform/terminal/Output.ts"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { countOf, timeOf, withAdmin } from "../../connect/WithAdmin.ts"
import { renderInFlight } from "../../render/inFlight.ts"
import { renderTrace } from "../../render/waterfall.ts"

const ORDERS = ["slowest", "last", "failed"] as const
const MODES = [...ORDERS, "follow", "in-flight"]
const IN_FLIGHT_SHOWN = 20
const NODE_TIMEOUT_MS = 1_000
/** The time that the queried node gets in addition to the time that it waits for the other nodes. */
const OWN_TIMEOUT_MS = 3_000
type Order = NonNullable<TracesAsked["order"]>

type Found = AdminResults["clusterTraces"]

const warnOfMissing = ({ node, problem, partial }: Found["missing"][number]): void =>
  warn(partial ? problem : `The requests of node ${node} are not shown. ${problem}`)

const recentOfCluster = (admin: AdminApi, request: TracesAsked): Promise<ReadonlyArray<Trace>> =>
  admin.clusterTraces(request).then(
    ({ traces, missing }) => {
      missing.forEach(warnOfMissing)
      return traces
    },
    (error: unknown) => {
      if (!isAdminError(error, "Unsupported")) throw error
      warn("This node runs an older release, which does not name the nodes that did not respond.")
      return admin.traces({ ...request, everywhere: true })
    }
  )

async function* followCluster(admin: AdminApi, request: Filter): AsyncIterable<Trace> {
  let known: ReadonlyArray<number> = []
  try {
    for await (const { traces, missing } of admin.followClusterTraces(request)) {
      missing.filter(({ node }) => !known.includes(node)).forEach(warnOfMissing)
      known = missing.map(({ node }) => node)
      yield* traces
    }
  } catch (error) {
    if (!isAdminError(error, "Unsupported")) throw error
    warn("This node runs an older release, so only its own requests are shown.")
    yield* admin.followTraces(request)
  }
}

type Filter = Pick<TracesAsked, "api" | "topic" | "clientId">

/** Leaves out the client if the node rejects that field. The command then filters the results itself. */
export const supportedFilter = async (
  admin: Pick<AdminApi, "traces">,
  filter: Filter,
  signal?: AbortSignal
): Promise<Filter> => {
  const { clientId, ...others } = filter
  if (clientId === undefined) return filter
  return admin.traces({ clientId, limit: 0, signal }).then(
    () => filter,
    (error: unknown) => {
      if (!isAdminError(error, "InvalidInput")) throw error
      return others
    }
  )
}

type Waiting = AdminResults["inFlight"]

/** Applies the filter and the limit to the longest list that a node returns, because an older node does not filter. */
const waitingOfClient = (all: Waiting, { clientId }: Filter, limit = IN_FLIGHT_SHOWN): Waiting => {
  const matching = ofClient(clientId, all.requests)
  const isFiltered = matching.length === all.requests.length
  if (!isFiltered && all.omitted > 0) warn(cannotFilter("This node", all.requests.length))
  const requests = matching.slice(0, limit)
  return { ...all, requests, omitted: (isFiltered ? all.omitted : 0) + matching.length - requests.length }
}

/** Asks one node, which asks the others over the peer port. A frozen node can therefore be named by any other node. */
const inFlight = (parsed: Parsed, filter: Filter, limit: number | undefined): Promise<number> => {
  const timeoutMs = timeOf(parsed, "node-timeout") ?? NODE_TIMEOUT_MS
  return withAdmin(parsed, async ({ admin, address }) => {
    // The node rejects a timeout that is too long for a timer.
    const signal = AbortSignal.timeout(Math.min(2 ** 31 - 1, timeoutMs + OWN_TIMEOUT_MS))
    const wanted = filter.clientId === undefined ? limit : Math.max(limit ?? 0, IN_FLIGHT_MAX)
    const request = { limit: wanted, timeoutMs, everywhere: !isSet(parsed, "one-node"), signal }
    const asked = supportedFilter(admin, filter, signal).then((sent) => admin.inFlight({ ...sent, ...request }))
    const all = await asked.catch((error: unknown) => {
      if (error !== signal.reason) throw error
      throw new CliFailure(
        `The node at ${address} did not respond within ${(timeoutMs + OWN_TIMEOUT_MS) / 1_000} s. Its process is ` +
          "stopped, its event loop is blocked, or the network drops its packets. Ask another node with --admin.",
        EXIT_FAILED
      )
    })
    const found = waitingOfClient(all, filter, limit)
    print(isSet(parsed, "json") ? JSON.stringify(found) : renderInFlight(found, stdout.paint))
  })
}

async function suggestClients(admin: AdminApi, wanted: string): Promise<void> {
  const recent = await admin.traces({ order: "last", limit: TRACES_MAX })
  const ids = [...new Set(recent.map(({ clientId }) => JSON.stringify(clientId ?? "")))]
  if (ids.length > 0 && ofClient(wanted, recent).length === 0)
    warn(`--client takes an exact client ID. This node's recent clients include ${listed(ids)}.`)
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
  const clientId = parsed.flags.get("client")?.[0]
  const filter = {
    api: parsed.flags.get("api")?.[0],
    topic: parsed.flags.get("topic")?.[0],
    ...(clientId !== undefined && { clientId })
  }
  if (isSet(parsed, "in-flight")) return inFlight(parsed, filter, count)
  const order: Order = ORDERS.find((one) => isSet(parsed, one)) ?? "slowest"
  const limit = count ?? (order === "last" ? 1 : 10)
  const isJson = isSet(parsed, "json")
  const { paint } = stdout
  const show = (one: Trace, others = 0) =>
    print(isJson ? JSON.stringify(one) : [...renderTrace(one, paint, others), ""])
  const [isOneNode, slowerThanMs] = [isSet(parsed, "one-node"), timeOf(parsed, "slower-than")]
  return withAdmin(parsed, async ({ admin }) => {
    const sent = await supportedFilter(admin, filter)
    if (isSet(parsed, "follow")) {
      if (parsed.flags.has("since")) warn("--since has no effect with --follow, which shows only new requests.")
      const request = { ...sent, slowerThanMs }
      for await (const one of isOneNode ? admin.followTraces(request) : followCluster(admin, request))
        if (isClient(clientId, one.clientId)) show(normalized(one))
      return
    }
    const folds = order === "slowest" && !isJson
    const wanted =
      (order !== "last" && !isJson) || clientId !== undefined || slowerThanMs !== undefined
        ? Number.POSITIVE_INFINITY
        : limit
    const request = { ...sent, order, limit: wanted, sinceMs: timeOf(parsed, "since") }
    const all = await (isOneNode ? admin.traces(request) : recentOfCluster(admin, request))
    const matching = ofClient(clientId, all)
    if (matching.length < all.length && all.length >= TRACES_MAX) warn(cannotFilter("This node", all.length))
    const found = matching.map(normalized).filter((one) => slowerThanMs === undefined || latencyMs(one) >= slowerThanMs)
    found.sort(order === "slowest" ? (a, b) => latencyMs(b) - latencyMs(a) : (a, b) => b.atMs - a.atMs)
    const shown = folds ? foldSameWaits(found) : found.map((one) => ({ trace: one, others: 0 }))
    for (const { trace: one, others } of shown.slice(0, limit)) show(one, others)
    if (count === undefined && order !== "last" && shown.length > limit && !isJson)
      print(`and at least ${shown.length - limit} more. To see them, give a count.`)
    if (found.length > 0 || isJson) return
    print("No requests match.")
    if (order === "last")
      warn(
        "--last covers only each node's last 2,048 requests. Without it, the search covers the slowest of the last hour."
      )
    if (clientId !== undefined) await suggestClients(admin, clientId)
  })
}
