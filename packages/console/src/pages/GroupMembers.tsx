/** The sections of a group's page about its members, their topics and their rebalances. */

import {
  byAttention,
  rebalanceText,
  subscriptionText,
  throttleText,
  UNREAD_LABELS
} from "@chronik-effect/core/model/GroupMembers.ts"
import { useState } from "preact/hooks"
import type { Success } from "../api/Calls.ts"
import { count } from "../model/Format.ts"
import { Findings } from "../parts/Notes.tsx"
import { useOrder } from "../parts/Order.ts"
import { More, Table } from "../parts/Table.tsx"
import { withVisibleControls } from "../text/Bytes.ts"

const ROWS = 100

type Props = { readonly view: Success<"Group"> }

const LABELS: Readonly<Record<string, string>> = UNREAD_LABELS

export function UnreadTopics({ view: { unreadTopics = [] } }: Props) {
  if (unreadTopics.length === 0) return null
  return (
    <section>
      <h2>Other subscribed topics</h2>
      <Table columns={["Topic", "State"]}>
        {unreadTopics.map(({ topic, state }) => (
          <tr key={topic}>
            <td class="code">{withVisibleControls(topic)}</td>
            <td class="warn">{LABELS[state] ?? state}</td>
          </tr>
        ))}
      </Table>
    </section>
  )
}

export function Members({ view }: Props) {
  const members = view.members.map(({ subscribed = [], throttled = null, ...one }) => ({
    ...one,
    subscribed,
    throttled
  }))
  const [limit, setLimit] = useState(ROWS)
  const order = useOrder<(typeof members)[number]>({
    Member: ({ member }) => member,
    Client: ({ clientId }) => clientId,
    Host: ({ host }) => host,
    Partitions: ({ partitions }) => partitions,
    Subscribes: subscriptionText,
    Throttled: throttleText
  })
  if (members.length === 0) return null
  const rows = order.sorted(members.length > ROWS ? members.sort(byAttention) : members).slice(0, limit)
  return (
    <section>
      <h2>Members</h2>
      <Findings findings={view.notes?.map((message) => ({ message }))} />
      <Table columns={Object.keys(order.keys)} numbers={["Partitions"]} order={order}>
        {rows.map((one) => (
          <tr key={one.member}>
            <td class="code">{withVisibleControls(one.member)}</td>
            <td>{withVisibleControls(one.clientId)}</td>
            <td class="code">{one.host}</td>
            <td class="number">{count(one.partitions)}</td>
            <td class="code">{withVisibleControls(subscriptionText(one))}</td>
            <td class={one.throttled ? "warn" : "soft"}>{throttleText(one)}</td>
          </tr>
        ))}
      </Table>
      <More leftOut={members.length - rows.length} onMore={() => setLimit(limit * 5)} />
    </section>
  )
}

export function Rebalances({ view: { rebalances = [] } }: Props) {
  if (rebalances.length === 0) return null
  return (
    <section>
      <h2>Last rebalances</h2>
      {rebalances.map((one, at) => (
        <p key={`${at} ${one.epoch}`}>{withVisibleControls(rebalanceText(one))}</p>
      ))}
    </section>
  )
}
