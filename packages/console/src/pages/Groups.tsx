/** The list of consumer groups with their lag, for the whole cluster or for one topic. */

import { lagText, MEASURED_GROUPS_MAX } from "@chronik-effect/core/model/Lag.ts"
import { useState } from "preact/hooks"
import type { Success } from "../api/Calls.ts"
import { useCall } from "../api/Hooks.ts"
import { count, plural } from "../model/Format.ts"
import { hrefOf } from "../model/Route.ts"
import { Bar, Search } from "../parts/Fields.tsx"
import { useVisible } from "../parts/Filtered.tsx"
import { Empty, Findings, Problem, Waiting } from "../parts/Notes.tsx"
import { ALL_ROWS, measuredRows, useOrder } from "../parts/Order.ts"
import { More, PAGE_SIZE, Table } from "../parts/Table.tsx"
import { concernOf, StateCell } from "./GroupStates.tsx"

const POLL_MS = 5_000

export const GroupsPage = () => (
  <>
    <header>
      <h1>Groups</h1>
    </header>
    <GroupList />
  </>
)

const Unsorted = ({ leftOut }: { readonly leftOut: number }) => (
  <p class="warn">
    The order covers only the first {count(MEASURED_GROUPS_MAX)} groups by name, and leaves out {count(leftOut)}. Search
    to narrow the list.
  </p>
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
    Progress: concernOf,
    [lagColumn]: ({ lag, lagMin }) => lagMin ?? lag
  })
  // Lag takes longer to compute, so it is loaded by a separate call.
  const measured = useCall("Groups", { ...asked, limit: order.by ? ALL_ROWS : limit, lag: true }, POLL_MS)
  const isCut =
    order.by !== undefined && (measured.value?.leftOut ?? 0) > 0 && measured.value!.groups.length >= MEASURED_GROUPS_MAX
  const figures = measured.value && { rows: measured.value.groups, leftOut: isCut ? 0 : measured.value.leftOut }
  const rows = value && measuredRows(order, value.groups, figures, ({ group }) => group)
  const visible = useVisible(topic === undefined ? "group-ids" : "groups")
  const none =
    topic === undefined ? `No consumer groups${visible || " yet"}.` : `No consumer group${visible} reads this topic.`
  return (
    <>
      <Bar>
        <Search label="Search groups" value={search} onValue={setSearch} />
        {value !== undefined && (
          <span class="soft">{plural(value.groups.length + value.leftOut, "group") + visible}</span>
        )}
      </Bar>
      <Problem error={error ?? measured.error} />
      {figures?.rows.some(({ isLagPartial, lagMax }) => isLagPartial && lagMax === undefined) && (
        <p class="warn">A lag that is unknown or has ≥ leaves out partitions. The group's page says why.</p>
      )}
      {isCut && <Unsorted leftOut={measured.value!.leftOut} />}
      <Findings findings={value?.findings} />
      {value?.groups.length === 0 && value.findings === undefined && (
        <Empty>{search === "" ? none : `No group${visible} has “${search}” in its name.`}</Empty>
      )}
      {value !== undefined && value.groups.length > 0 && (
        <Table columns={Object.keys(order.keys)} order={order} numbers={[lagColumn]}>
          {rows?.map(({ group, state, type, lag, lagMin, isLagPartial, deleted, diagnosis }) => (
            <tr key={group}>
              <td>
                <a data-row href={hrefOf("groups", group)} class="code">
                  {group}
                </a>
              </td>
              <td>{state}</td>
              <td>{type}</td>
              <StateCell diagnosis={diagnosis} />
              <td class="number">
                {deleted !== undefined && (
                  <>
                    <span class="tag bad">{count(deleted)} deleted</span>{" "}
                  </>
                )}
                {lag === undefined ? "–" : lagText({ lag, lagMin, isLagPartial }, count)}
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
