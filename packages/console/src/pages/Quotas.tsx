/** The client quotas, as a section of the users page. */
import { useState } from "preact/hooks"
import { useCall } from "../api/Hooks.ts"
import { bytes } from "../model/Format.ts"
import { Problem } from "../parts/Notes.tsx"
import { More, PAGE_SIZE, Table } from "../parts/Table.tsx"

const POLL_MS = 5_000

const valueText = (key: string, value: number): string =>
  key === "request_percentage" ? `${value} %` : `${key.endsWith("_byte_rate") ? bytes(value) : value}/s`

export function Quotas({ search }: { readonly search: string }) {
  const { value = [], error } = useCall("Quotas", undefined, POLL_MS)
  const [limit, setLimit] = useState(PAGE_SIZE)
  const rows = value.flatMap(({ entity: { user, clientId, ip }, values }) => {
    const who = [user, clientId, ip].map((name) => (name === null ? "(default)" : (name ?? "–")))
    if (!who.some((name) => name.toLowerCase().includes(search.trim().toLowerCase()))) return []
    return Object.entries(values).map(([key, amount = 0]) => [...who, key, valueText(key, amount)])
  })
  return (
    <section>
      <h2>Quotas</h2>
      <p class="soft">
        Limits per node. Set them with <code>chronik-effect quota set</code>.
      </p>
      <Problem error={error} />
      {rows.length > 0 && (
        <Table columns={["User", "Client ID", "IP address", "Limit", "Value"]}>
          {rows.slice(0, limit).map((cells) => (
            <tr key={cells.join()}>
              {cells.map((cell, i) => (
                <td key={i} class="code">
                  {cell}
                </td>
              ))}
            </tr>
          ))}
        </Table>
      )}
      <More leftOut={rows.length - limit} onMore={() => setLimit(limit * 5)} />
    </section>
  )
}
