/** The list of consumer groups with their lag, for the whole cluster or for one topic. */
import { useMemo, useState } from "preact/hooks"
import { useCall } from "../api/Hooks.ts"
import { count, plural } from "../Format.ts"
import { Bar, Search } from "../parts/Fields.tsx"
import { Empty, Problem, Waiting } from "../parts/Notes.tsx"
import { More, PAGE_SIZE, Table } from "../parts/Table.tsx"
import { hrefOf } from "../Route.ts"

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
  // Lag takes longer to compute, so it is loaded by a separate call.
  const lags = useCall("Groups", { ...asked, lag: true }, POLL_MS).value?.groups
  const lagOf = useMemo(() => new Map(lags?.map(({ group, lag }) => [group, lag])), [lags])
  const none = topic === undefined ? "No consumer groups yet." : "No consumer group reads this topic."
  const lagColumn = topic === undefined ? "Lag" : "Lag in this topic"
  return (
    <>
      <Bar>
        <Search label="Search groups" value={search} onValue={setSearch} />
        {value !== undefined && <span class="soft">{plural(value.groups.length + value.leftOut, "group")}</span>}
      </Bar>
      <Problem error={error} />
      {value === undefined && error === undefined && <Waiting />}
      {value?.groups.length === 0 && <Empty>{search === "" ? none : `No group has “${search}” in its name.`}</Empty>}
      {value !== undefined && value.groups.length > 0 && (
        <Table columns={["Group", "State", "Protocol", lagColumn]} numbers={[lagColumn]}>
          {value.groups.map(({ group, state, type }) => (
            <tr key={group}>
              <td>
                <a data-row href={hrefOf("groups", group)} class="code">
                  {group}
                </a>
              </td>
              <td class={toneOf(state)}>{state}</td>
              <td>{type}</td>
              <td class="number">{lagText(lagOf.get(group))}</td>
            </tr>
          ))}
        </Table>
      )}
      <More leftOut={value?.leftOut ?? 0} onMore={() => setLimit(limit * 5)} />
    </>
  )
}
