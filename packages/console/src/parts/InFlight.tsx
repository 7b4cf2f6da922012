/** The requests that are waiting on any node right now, and what each one waits for. */

import type { Payload, Success } from "../api/Calls.ts"
import { useCall } from "../api/Hooks.ts"
import { formatDuration } from "../model/Format.ts"
import { Empty, NodeProblems, Problem, Waiting } from "./Notes.tsx"
import { SCROLLABLE } from "./Scrollable.ts"

const POLL_MS = 1_000
const SHOWN = 100

export function InFlight({ only }: { readonly only: Pick<Payload<"InFlight">, "api"> }) {
  const { value, error } = useCall("InFlight", { ...only, limit: SHOWN, everywhere: true }, POLL_MS)
  if (value === undefined) return error === undefined ? <Waiting /> : <Problem error={error} />
  return (
    <>
      <Problem error={error} />
      <NodeProblems nodes={value.nodes} />
      {value.requests.length === 0 ? <Empty>No requests are waiting.</Empty> : <Requests requests={value.requests} />}
      {value.omitted > 0 && <p class="soft">And {value.omitted} more.</p>}
    </>
  )
}

function Requests({ requests }: Pick<Success<"InFlight">, "requests">) {
  return (
    <div class="wide" {...SCROLLABLE}>
      <table>
        <thead>
          <tr>
            <th class="number">Age</th>
            <th class="number">Node</th>
            <th>Request</th>
            <th>Client</th>
            <th>Stage</th>
            <th>Held by</th>
            <th>Waits for</th>
          </tr>
        </thead>
        <tbody>
          {requests.map(({ ageMs, node, api, topic, partition, clientId, stage, heldBy, waitsFor, intended }, i) => (
            <tr key={i} class={intended ? "soft" : ""}>
              <td class="number">{formatDuration(ageMs)}</td>
              <td class="number">{node}</td>
              <td>{topic === null ? api : `${api} ${topic}-${partition}`}</td>
              <td>{clientId ?? "(unnamed)"}</td>
              <td>{intended ? `${stage} (intended)` : stage}</td>
              <td>{heldBy}</td>
              <td>{waitsFor}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  )
}
