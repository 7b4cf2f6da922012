/** The list of consumer groups with their lag, for the whole cluster or for one topic. */

import { useState } from "preact/hooks"
import type { Success } from "../api/Calls.ts"
import { useCall } from "../api/Hooks.ts"
import { count, plural } from "../model/Format.ts"
import { hrefOf } from "../model/Route.ts"
import { Bar, Search } from "../parts/Fields.tsx"
import { Empty, Problem, Waiting } from "../parts/Notes.tsx"
import { ALL_ROWS, measuredRows, useOrder } from "../parts/Order.ts"
import { More, PAGE_SIZE, Table } from "../parts/Table.tsx"

const POLL_MS = 5_000

const lagText = (lag: number | undefined): string => (lag === undefined ? "–" : count(lag))

const toneOf = (state: string): string =>
  /stable/i.test(state) ? "good" : /rebalance|assigning|reconciling/i.test(state) ? "warn" : "soft"

export const GroupsPage = () => (
  <>
    <header>
      <h1>Groups</h1>
    </header>
    <GroupList />
  </>
)

export function GroupList({ topic }: { readonly topic?: string }) {
  const [search, setSearch] = useState("")
  const [limit, setLimit] = useState(PAGE_SIZE)
  const asked = { search, limit, ...(topic === undefined ? {} : { topic }) }
  const { value, error } = useCall("Groups", asked, POLL_MS)
  const lagColumn = topic === undefined ? "Lag" : "Lag in this topic"
  const order = useOrder<Success<"Groups">["groups"][number]>({
    Group: ({ group }) => group,
    State: ({ state }) => state,
    Protocol: ({ type }) => type,
    [lagColumn]: ({ lag }) => lag
  })
  // Lag takes longer to compute, so it is loaded by a separate call.
  const measured = useCall("Groups", { ...asked, limit: order.by ? ALL_ROWS : limit, lag: true }, POLL_MS)
  const figures = measured.value && { rows: measured.value.groups, leftOut: measured.value.leftOut }
  const rows = value && measuredRows(order, value.groups, figures, ({ group }) => group)
  const none = topic === undefined ? "No consumer groups yet." : "No consumer group reads this topic."
  return (
    <>
      <Bar>
        <Search label="Search groups" value={search} onValue={setSearch} />
        {value !== undefined && <span class="soft">{plural(value.groups.length + value.leftOut, "group")}</span>}
      </Bar>
      <Problem error={error ?? measured.error} />
      {figures?.rows.some(({ isLagPartial }) => isLagPartial) && (
        <p class="warn">A lag with ≥ leaves out partitions that are unavailable.</p>
      )}
      {value?.groups.length === 0 && <Empty>{search === "" ? none : `No group has “${search}” in its name.`}</Empty>}
      {value !== undefined && value.groups.length > 0 && (
        <Table columns={Object.keys(order.keys)} order={order} numbers={[lagColumn]}>
          {rows?.map(({ group, state, type, lag, isLagPartial }) => (
            <tr key={group}>
              <td>
                <a data-row href={hrefOf("groups", group)} class="code">
                  {group}
                </a>
              </td>
              <td class={toneOf(state)}>{state}</td>
              <td>{type}</td>
              <td class="number">
                {isLagPartial && "≥ "}
                {lagText(lag)}
              </td>
            </tr>
          ))}
        </Table>
      )}
      {rows === undefined && error === undefined && <Waiting />}
      <More leftOut={value?.leftOut ?? 0} onMore={() => setLimit(limit * 5)} />
    </>
  )
}
