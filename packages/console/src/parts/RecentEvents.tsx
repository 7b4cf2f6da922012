/** The newest events of all nodes, and what the list lacks. */
import { EventFeed } from "@chronik-effect/core/admin/EventFeed.ts"
import type { Success } from "../api/Calls.ts"
import { useCall } from "../api/Hooks.ts"
import { formatTime } from "../model/Format.ts"
import { withVisibleControls } from "../text/Bytes.ts"
import { Empty, Problem, Waiting } from "./Notes.tsx"

const POLL_MS = 1_000
const EVENTS = 100

function EventList({ found: { nodes, missing } }: { readonly found: Success<"ClusterEvents"> }) {
  const { events, gaps } = new EventFeed().start(nodes, EVENTS)
  return (
    <>
      {missing.map(({ node, problem }) => (
        <p key={node} class="warn">
          This list lacks the events of node {node}. {problem}
        </p>
      ))}
      {events.length === 0 ? (
        <Empty>No events yet. Elections, rebalances, slow requests and restarts appear here as they happen.</Empty>
      ) : (
        <ol class="events">
          {events.toReversed().map(({ node, id, atMs, kind, text }) => (
            <li key={`${node} ${id}`}>
              <time>{formatTime(atMs)}</time>
              <span>
                {/^(slow-request|fiber-)/.test(kind) && `Node ${node}: `}
                {withVisibleControls(text)}
              </span>
            </li>
          ))}
        </ol>
      )}
      {gaps.length > 0 && <p class="note">{gaps.join(" ")}</p>}
    </>
  )
}

export function RecentEvents() {
  const { value, error } = useCall("ClusterEvents", { last: EVENTS }, POLL_MS)
  return (
    <section>
      <h2>Events</h2>
      <Problem error={error} />
      {value === undefined ? error === undefined && <Waiting /> : <EventList found={value} />}
    </section>
  )
}
