/** `events`: prints the events of all nodes in the order of time. What the list lacks goes to stderr. */

import { setTimeout as pause } from "node:timers/promises"
import type { ClusterEvent } from "@chronik-effect/admin/api/AdminApi.ts"
import { EventFeed, type Merged } from "@chronik-effect/core/admin/EventFeed.ts"
import { printable } from "@chronik-effect/core/base/Printable.ts"
import { print, warn } from "@chronik-effect/platform/terminal/Output.ts"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { type AdminTarget, countOf, withAdmin } from "../../connect/WithAdmin.ts"
import { aloneOf, ifSupported, POLL_TIMEOUT_MS, persistent, scopeOf, warnOfMissing } from "./Scope.ts"

const POLL_MS = 250
const LAST_MAX = 1_000

const eventLine = ({ atMs, node, kind, text }: ClusterEvent): string =>
  `${new Date(atMs).toISOString().slice(11, 23)}  node ${node}  ${kind.padEnd(15)}  ${printable(text)}`

async function printEvents(parsed: Parsed, target: AdminTarget): Promise<void> {
  const last = countOf(parsed.flags.get("last")?.[0], "--last") ?? 20
  const follow = parsed.flags.get("follow")?.[0] !== "false"
  const kinds = parsed.flags.get("kind")
  const show = ({ events, gaps }: Merged): void => {
    for (const gap of gaps) warn(gap)
    for (const event of events) print(isSet(parsed, "json") ? JSON.stringify(event) : eventLine(event))
  }
  const request = { kinds, ...scopeOf(parsed) }
  // With `--last 0`, the newest event marks the start for a node that responds only later.
  let found = await ifSupported(target.admin.clusterEvents({ ...request, last: Math.max(1, last) }))
  if (found === undefined) {
    warnOfMissing((await aloneOf(parsed, target.admin)).missing)
    for await (const event of target.admin.events({ kinds, last, follow })) show({ events: [event], gaps: [] })
    return
  }
  const [feed, call] = [new EventFeed(), persistent(target)]
  warnOfMissing(found.missing)
  if (last > LAST_MAX && found.nodes.some(({ events }) => events.length >= LAST_MAX))
    warn("The list has at most 1,000 events of each node. To see older ones, pass --kind.")
  show(feed.start(found.nodes, last))
  while (follow) {
    await pause(POLL_MS)
    const wasMissing = new Set(found.missing.map(({ node }) => node))
    found = await call((admin) => admin.clusterEvents({ ...request, last: LAST_MAX, after: feed.positions }))
    warnOfMissing(found.missing.filter(({ node }) => !wasMissing.has(node)))
    for (const { node } of found.nodes) if (wasMissing.has(node)) warn(`Node ${node} responds again.`)
    show(feed.advance(found.nodes))
  }
}

export const events = (parsed: Parsed): Promise<number> =>
  withAdmin(parsed, (target) => printEvents(parsed, target), { timeoutMs: POLL_TIMEOUT_MS })
