/** The page of one topic: its records, consumers, partitions and configs. */

import { useState } from "preact/hooks"
import { useAllowed } from "../api/Allowed.ts"
import type { Success } from "../api/Calls.ts"
import { useCall } from "../api/Hooks.ts"
import { count, plural } from "../model/Format.ts"
import { goTo, hrefOf } from "../model/Route.ts"
import { Field } from "../parts/Fields.tsx"
import { Problem, Unloaded } from "../parts/Notes.tsx"
import { useOrder } from "../parts/Order.ts"
import { PlanDialog } from "../parts/PlanDialog.tsx"
import { Table } from "../parts/Table.tsx"
import { Produce } from "../records/Produce.tsx"
import { Records } from "../records/Records.tsx"
import { settingsOf, useView } from "../records/View.ts"
import { ConfigTable } from "./Configs.tsx"
import { GroupList } from "./Groups.tsx"
import { PartitionActions } from "./PartitionActions.tsx"

const POLL_MS = 2_000
const TABS = ["records", "consumers", "partitions", "configs"] as const

type TopicView = Success<"Topic">

/** Counts offsets, some of which may have no record. */
function recordsText({ partitions }: TopicView): string {
  const sizes = partitions.flatMap(({ startOffset, endOffset }) =>
    startOffset === null || endOffset === null ? [] : endOffset - startOffset
  )
  if (sizes.length === 0) return "an unknown number of records"
  const known = `up to ${plural(
    sizes.reduce((a, b) => a + b),
    "record"
  )}`
  const unknown = partitions.length - sizes.length
  return unknown === 0 ? known : `${known}, not counting ${plural(unknown, "unavailable partition")}`
}

const hasTier = ({ partitions }: TopicView): boolean =>
  partitions.some(({ startOffset, localStartOffset }) => (localStartOffset ?? 0) > (startOffset ?? 0))

export function TopicPage({ topic, tab = "records" }: { readonly topic: string; readonly tab?: string | undefined }) {
  const { value, error, refresh } = useCall("Topic", { topic }, POLL_MS)
  const [open, setOpen] = useState<"produce" | "delete" | undefined>(undefined)
  const may = useAllowed("topic", topic)
  const [view, change] = useView()
  if (value === undefined) return <Unloaded title={topic} error={error} />
  // Every tab keeps the settings of the record browser in its address.
  const tabHref = (name: string) => [hrefOf("topics", topic, name), String(settingsOf(view))].filter(Boolean).join("?")
  const resending = { isAllowed: may("ResendRecord") === true, cleanupPolicy: value.cleanupPolicy }
  return (
    <>
      <header class="line">
        <div>
          <p class="path">
            <a href={hrefOf("topics")}>Topics</a>
          </p>
          <h1 class="code">{topic}</h1>
          <p class="soft">
            {plural(value.partitions.length, "partition")}, {recordsText(value)}
          </p>
        </div>
        <div class="buttons">
          {may("DeleteTopic") && (
            <button type="button" onClick={() => setOpen("delete")}>
              Delete
            </button>
          )}
          {may("Produce") && (
            <button type="button" class="main" onClick={() => setOpen("produce")}>
              Produce
            </button>
          )}
        </div>
      </header>
      <Problem error={error} />
      <div class="tabs" role="tablist">
        {TABS.map((one) => (
          <a key={one} role="tab" aria-selected={one === tab} href={tabHref(one)}>
            {one}
          </a>
        ))}
      </div>
      {tab === "records" && (
        <Records
          topic={topic}
          partitions={value.partitions.length}
          hasTier={hasTier(value)}
          resending={resending}
          view={view}
          change={change}
        />
      )}
      {tab === "consumers" && <GroupList topic={topic} />}
      {tab === "partitions" && <PartitionActions view={value} may={may} onDone={refresh} />}
      {tab === "partitions" && <Partitions view={value} />}
      {tab === "configs" && <ConfigTable kind="topic" name={topic} />}
      {open === "produce" && (
        <Produce topic={topic} partitions={value.partitions.length} onClose={() => setOpen(undefined)} />
      )}
      {open === "delete" && <DeleteTopic topic={topic} onClose={() => setOpen(undefined)} />}
    </>
  )
}

function Partitions({ view: { partitions } }: { readonly view: TopicView }) {
  const maxEndOffset = Math.max(1, ...partitions.map(({ endOffset }) => endOffset ?? 0))
  const isTiered = partitions[0]?.localStartOffset !== undefined
  const share = (offset: number) => `${((offset / maxEndOffset) * 100).toFixed(2)}%`
  const order = useOrder<TopicView["partitions"][number]>({
    Partition: ({ partition }) => partition,
    Leader: ({ leader }) => leader,
    "Start offset": ({ startOffset }) => startOffset,
    "End offset": ({ endOffset }) => endOffset
  })
  const numbers = ["Start offset", ...(isTiered ? ["Local start"] : []), "End offset"]
  return (
    <Table columns={["Partition", "Leader", "Replicas", ...numbers, "Log"]} numbers={numbers} order={order}>
      {order
        .sorted(partitions)
        .map(({ partition, leader, replicas, startOffset, localStartOffset = null, endOffset, ...state }) => (
          <tr key={partition}>
            <th scope="row">{partition}</th>
            <td class={leader === -1 ? "bad" : ""}>{leader === -1 ? "none" : `node ${leader}`}</td>
            <td>
              {replicas.map((node, i) => (
                <span key={node} class={state.inSync.includes(node) ? "" : "warn"}>
                  {i > 0 && ", "}
                  {node}
                  {replicaNote(node, state)}
                </span>
              ))}
            </td>
            <td class="number">{startOffset === null ? "–" : count(startOffset)}</td>
            {isTiered && <td class="number">{localStartOffset === null ? "–" : count(localStartOffset)}</td>}
            <td class="number">{endOffset === null ? "–" : count(endOffset)}</td>
            <td class="log">
              <span class="track">
                <i style={{ left: share(startOffset ?? 0), width: share((endOffset ?? 0) - (startOffset ?? 0)) }} />
              </span>
            </td>
          </tr>
        ))}
    </Table>
  )
}

function DeleteTopic({ topic, onClose }: { readonly topic: string; readonly onClose: () => void }) {
  const [typed, setTyped] = useState("")
  return (
    <PlanDialog
      title={`Delete ${topic}`}
      action="Delete permanently"
      change={{ call: "deleteTopic", topic }}
      ready={typed === topic}
      onDone={() => goTo("topics")}
      onClose={onClose}
    >
      <p>Type the topic's name to confirm.</p>
      <Field label="Name" value={typed} onValue={setTyped} isFirst />
    </PlanDialog>
  )
}

function replicaNote(
  node: number,
  { inSync, adding, removing }: Pick<TopicView["partitions"][number], "inSync" | "adding" | "removing">
): string {
  if (removing?.includes(node)) return " (removing)"
  if (adding?.includes(node)) return inSync.includes(node) ? " (adding)" : " (adding, out of sync)"
  return inSync.includes(node) ? "" : " (out of sync)"
}
