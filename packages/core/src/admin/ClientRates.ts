/** Computes the load by client and topic between two results of `ClusterLoad`. No figure is above the true one. */
import { busiest, type ClientCounts, type Counts } from "../quota/ClientLoads.ts"

export interface NodeCounts {
  readonly node: number
  readonly run: number
  readonly clockMs: number
  readonly totals: Readonly<Counts>
  readonly entries: ReadonlyArray<ClientCounts>
}

export interface Rates {
  readonly requestsPerSecond: number
  readonly bytesInPerSecond: number
  readonly bytesOutPerSecond: number
}

export interface ClientRate extends Rates, Pick<ClientCounts, "clientId" | "user" | "topic"> {
  /** The share of the time in which a quota paused the client, on the node where it is largest. */
  readonly throttledShare: number
}

export interface ClientRates {
  readonly busiest: ReadonlyArray<ClientRate>
  /** The rest of the load, including that of clients without an entry. */
  readonly others: Rates
}

export interface Missing {
  readonly node: number
  readonly problem: string
}

interface OfNodes<A> {
  readonly nodes: ReadonlyArray<A>
  readonly missing: ReadonlyArray<Missing>
}

/** Pairs each node's two results. A node without an earlier one of the same run has no rates, so it is missing. */
export function pairsOf<A extends { readonly node: number; readonly run: number }>(
  before: OfNodes<A>,
  now: OfNodes<A>
): OfNodes<readonly [before: A, now: A]> {
  const missing = [...now.missing]
  const nodes = now.nodes.flatMap((one) => {
    const earlier = before.nodes.find(({ node, run }) => node === one.node && run === one.run)
    if (earlier !== undefined) return [[earlier, one] as const]
    const problem = `Node ${one.node} has only just started or responded, so its rates are not known yet.`
    missing.push({ node: one.node, problem })
    return []
  })
  return { nodes, missing }
}

const NONE: Rates = { requestsPerSecond: 0, bytesInPerSecond: 0, bytesOutPerSecond: 0 }

const ratesOf = (before: Readonly<Counts> | undefined, now: Readonly<Counts>, seconds: number): Rates => ({
  requestsPerSecond: (now.requests - (before?.requests ?? 0)) / seconds,
  bytesInPerSecond: (now.bytesIn - (before?.bytesIn ?? 0)) / seconds,
  bytesOutPerSecond: (now.bytesOut - (before?.bytesOut ?? 0)) / seconds
})

const sumOf = (all: ReadonlyArray<Rates>): Rates =>
  all.reduce(
    (sum, one) => ({
      requestsPerSecond: sum.requestsPerSecond + one.requestsPerSecond,
      bytesInPerSecond: sum.bytesInPerSecond + one.bytesInPerSecond,
      bytesOutPerSecond: sum.bytesOutPerSecond + one.bytesOutPerSecond
    }),
    NONE
  )

/** Rounding must not leave a remainder that looks like load. */
const less = (all: number, part: number): number => (all - part > all * 1e-9 ? all - part : 0)

const MEASURES: ReadonlyArray<(rate: ClientRate) => number> = [
  (rate) => rate.bytesInPerSecond + rate.bytesOutPerSecond,
  (rate) => rate.requestsPerSecond,
  (rate) => rate.throttledShare
]

/** Returns the `count` busiest pairs of client and topic: the first by bytes, by requests and by throttling, and so on. */
export function clientRates(pairs: ReadonlyArray<readonly [NodeCounts, NodeCounts]>, count: number): ClientRates {
  const totals: Array<Rates> = []
  const perNode = pairs.flatMap(([before, now]) => {
    const ms = Math.max(1, now.clockMs - before.clockMs)
    const earlier = new Map(before.entries.map((entry) => [entry.id, entry]))
    totals.push(ratesOf(before.totals, now.totals, ms / 1_000))
    return now.entries.map((entry): ClientRate => {
      const [{ clientId, user, topic }, old] = [entry, earlier.get(entry.id)]
      const throttledMs = Math.round(entry.throttledMs - (old?.throttledMs ?? 0))
      return {
        clientId,
        user,
        topic,
        ...ratesOf(old, entry, ms / 1_000),
        throttledShare: Math.min(1, throttledMs / ms)
      }
    })
  })
  const groups = Map.groupBy(perNode, ({ clientId, user, topic }) => JSON.stringify([clientId, user, topic]))
  const merged = Array.from(groups.values(), (group) => ({
    ...group[0]!,
    ...sumOf(group),
    throttledShare: Math.max(0, ...group.map(({ throttledShare }) => throttledShare))
  }))
  const chosen = [...busiest(merged, count, MEASURES)]
  const [all, shown] = [sumOf(totals), sumOf(chosen)]
  const others = {
    requestsPerSecond: less(all.requestsPerSecond, shown.requestsPerSecond),
    bytesInPerSecond: less(all.bytesInPerSecond, shown.bytesInPerSecond),
    bytesOutPerSecond: less(all.bytesOutPerSecond, shown.bytesOutPerSecond)
  }
  return { busiest: chosen, others }
}

export const hasLoad = (rates: Rates): boolean =>
  rates.requestsPerSecond + rates.bytesInPerSecond + rates.bytesOutPerSecond > 0

export const clientText = ({ clientId, user }: ClientRate): string =>
  `${clientId === "" ? "(no ID)" : clientId}${user === null ? "" : ` (user ${user})`}`

export const throttledText = ({ throttledShare }: ClientRate): string =>
  throttledShare === 0 ? "" : throttledShare < 0.01 ? "<1%" : `${Math.round(throttledShare * 100)}%`
