/** The busiest clients and their topics, on all nodes. */
import {
  clientRates,
  clientText,
  hasLoad,
  pairsOf,
  type Rates,
  throttledText
} from "@chronik-effect/core/admin/ClientRates.ts"
import { useMemo, useRef } from "preact/hooks"
import type { Success } from "../api/Calls.ts"
import { useCall } from "../api/Hooks.ts"
import { bytes, plural, short } from "../model/Format.ts"
import { withVisibleControls } from "../text/Bytes.ts"
import { Empty, Problem, Waiting } from "./Notes.tsx"
import { Table } from "./Table.tsx"

const POLL_MS = 2_000
const ROWS = 10
const NUMBERS = ["Requests/s", "In/s", "Out/s", "Throttled"]

const RateCells = ({ rates }: { readonly rates: Rates }) => (
  <>
    <td class="number">{short(rates.requestsPerSecond)}</td>
    <td class="number">{bytes(rates.bytesInPerSecond)}</td>
    <td class="number">{bytes(rates.bytesOutPerSecond)}</td>
  </>
)

function Busiest({ pairs: { nodes, missing } }: { readonly pairs: Pairs }) {
  const { busiest, others } = clientRates(nodes, ROWS)
  return (
    <>
      {missing.length > 0 && (
        <p class="warn">
          This list covers only {nodes.length} of {plural(nodes.length + missing.length, "node")}.{" "}
          {missing.map(({ problem }) => problem).join(" ")}
        </p>
      )}
      {busiest.length === 0 && !hasLoad(others) ? (
        nodes.length > 0 && <Empty>No requests in the last few seconds.</Empty>
      ) : (
        <Table columns={["Client", "Topic", ...NUMBERS]} numbers={NUMBERS}>
          {busiest.map((one) => (
            <tr key={JSON.stringify([one.clientId, one.user, one.topic])}>
              <th scope="row">{withVisibleControls(clientText(one))}</th>
              <td>{one.topic ?? "–"}</td>
              <RateCells rates={one} />
              <td class="number">{throttledText(one)}</td>
            </tr>
          ))}
          {hasLoad(others) && (
            <tr class="soft">
              <th scope="row">(others)</th>
              <td />
              <RateCells rates={others} />
              <td />
            </tr>
          )}
        </Table>
      )}
    </>
  )
}

type Counts = Success<"ClusterLoad">
type Pairs = ReturnType<typeof pairsOf<Counts["nodes"][number]>>

export function ClientLoad() {
  const { value, error } = useCall("ClusterLoad", {}, POLL_MS)
  const previous = useRef<Counts | undefined>(undefined)
  const pairs = useMemo(() => {
    const before = previous.current
    previous.current = value
    return before && value && pairsOf(before, value)
  }, [value])
  return (
    <section aria-label="Busiest clients">
      <h2>Busiest clients</h2>
      <Problem error={error} />
      {pairs === undefined ? error === undefined && <Waiting /> : <Busiest pairs={pairs} />}
    </section>
  )
}
