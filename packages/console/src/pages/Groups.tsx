/** The groups page: all consumer groups, with their lag. */
import { useMemo, useState } from "preact/hooks"
import { useCall } from "../api/Hooks.ts"
import { count, plural } from "../Format.ts"
import { Bar, Search } from "../parts/Fields.tsx"
import { Empty, Problem, Waiting } from "../parts/Notes.tsx"
import { hrefOf } from "../Route.ts"
import { More, PAGE_SIZE } from "./Topics.tsx"

const POLL_MS = 5_000

const lagText = (lag: number | undefined): string => (lag === undefined ? "–" : count(lag))

export function GroupsPage() {
  const [search, setSearch] = useState("")
  const [limit, setLimit] = useState(PAGE_SIZE)
  const { value, error } = useCall("Groups", { search, limit }, POLL_MS)
  // Lag takes longer to compute, so it is loaded by a separate call.
  const lags = useCall("Groups", { search, limit, lag: true }, POLL_MS).value?.groups
  const lagOf = useMemo(() => new Map(lags?.map(({ group, lag }) => [group, lag])), [lags])
  return (
    <>
      <header>
        <h1>Groups</h1>
      </header>
      <Bar>
        <Search label="Search groups" value={search} onValue={setSearch} />
        {value !== undefined && <span class="soft">{plural(value.groups.length + value.leftOut, "group")}</span>}
      </Bar>
      <Problem error={error} />
      {value === undefined && error === undefined && <Waiting />}
      {value?.groups.length === 0 && (
        <Empty>{search === "" ? "No consumer groups yet." : `No group has “${search}” in its name.`}</Empty>
      )}
      {value !== undefined && value.groups.length > 0 && (
        <div class="wide">
          <table>
            <thead>
              <tr>
                <th>Group</th>
                <th>State</th>
                <th>Protocol</th>
                <th class="number">Lag</th>
              </tr>
            </thead>
            <tbody>
              {value.groups.map(({ group, state, type }) => (
                <tr key={group}>
                  <td>
                    <a data-row href={hrefOf("groups", group)} class="code">
                      {group}
                    </a>
                  </td>
                  <td
                    class={
                      /stable/i.test(state) ? "good" : /rebalance|assigning|reconciling/i.test(state) ? "warn" : "soft"
                    }
                  >
                    {state}
                  </td>
                  <td>{type}</td>
                  <td class="number">{lagText(lagOf.get(group))}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
      {value !== undefined && value.leftOut > 0 && <More leftOut={value.leftOut} onMore={() => setLimit(limit * 5)} />}
    </>
  )
}
