/** The topics page: a searchable list of topics, and a dialog to create one. */

import { unitFindings } from "@chronik-effect/core/config/RetentionChange.ts"
import type { Finding } from "@chronik-effect/core/model/Reason.ts"
import { configPairOf } from "@chronik-effect/core/text/Pair.ts"
import { useState } from "preact/hooks"
import { useAllowed } from "../api/Allowed.ts"
import { call, type Payload, type Success } from "../api/Calls.ts"
import { useAction, useCall } from "../api/Hooks.ts"
import { bytes, count, plural } from "../model/Format.ts"
import { goTo, hrefOf } from "../model/Route.ts"
import { Dialog } from "../parts/Dialog.tsx"
import { Bar, Check, Field, Search } from "../parts/Fields.tsx"
import { useVisible } from "../parts/Filtered.tsx"
import { InternalSwitch, isInternal, useInternalChoice } from "../parts/Internal.tsx"
import { Empty, Findings, Problem, Waiting } from "../parts/Notes.tsx"
import { ALL_ROWS, measuredRows, type Order, useOrder } from "../parts/Order.ts"
import { usePlan } from "../parts/PlanDialog.tsx"
import { More, PAGE_SIZE, Table } from "../parts/Table.tsx"
import { pairsOf } from "../text/Lines.ts"

const POLL_MS = 5_000

type Summary = Success<"Topics">["topics"][number]

const KEYS: Order<Summary>["keys"] = {
  Topic: ({ topic }) => topic,
  Records: ({ records }) => records,
  Partitions: ({ partitions }) => partitions,
  Replicas: ({ replicationFactor }) => replicationFactor,
  Size: ({ diskBytes }) => diskBytes,
  Cleanup: ({ cleanupPolicy }) => cleanupPolicy,
  State: ({ offline, underReplicated }) => (offline > 0 ? 0 : underReplicated > 0 ? 1 : 2)
}
const COLUMNS = Object.keys(KEYS)

const sizeText = ({ diskBytes, missingNodes = [] }: Summary): string =>
  diskBytes === undefined ? "–" : `${missingNodes.length > 0 ? "≥ " : ""}${bytes(diskBytes)}`

/** An empty policy removes no records. */
const policyText = ({ cleanupPolicy = "–" }: Summary): string => cleanupPolicy.replace(/\s*,\s*/g, ", ") || "none"

function emptyText(search: string, hidden: number, visible: string, mayCreate: boolean): string {
  if (search === "")
    return `No topics${visible || " yet"}.${mayCreate ? " Create one here, or produce to a new topic." : ""}`
  return hidden > 0
    ? `Only internal topics${visible} have “${search}” in their name.`
    : `No topic${visible} has “${search}” in its name.`
}

const countText = (records: number | null | undefined): string => (typeof records === "number" ? count(records) : "–")

export function TopicsPage() {
  const [search, setSearch] = useState("")
  const [limit, setLimit] = useState(PAGE_SIZE)
  const [isCreating, setCreating] = useState(false)
  const internal = useInternalChoice()
  const asked = { search, limit, hideInternal: !internal.isShown, hideLibrary: !internal.isShown }
  const { value, error } = useCall("Topics", asked, POLL_MS)
  const may = useAllowed("cluster")
  const visible = useVisible("topics")
  const order = useOrder(KEYS)
  // The counts and sizes come from other nodes, so they are loaded by a separate call.
  const measured = useCall(
    "Topics",
    { ...asked, limit: order.by ? ALL_ROWS : limit, records: true, diskUsage: true },
    POLL_MS
  )
  const figures = measured.value && { rows: measured.value.topics, leftOut: measured.value.leftOut }
  const rows = value && measuredRows(order, value.topics, figures, ({ id }) => id)
  const missing = [...new Set(figures?.rows.flatMap(({ missingNodes = [] }) => missingNodes))].sort((a, b) => a - b)
  return (
    <>
      <header class="line">
        <h1>Topics</h1>
        {may("CreateTopic") && (
          <button type="button" class="main" onClick={() => setCreating(true)}>
            New topic
          </button>
        )}
      </header>
      <Bar>
        <Search label="Search topics" value={search} onValue={setSearch} />
        <InternalSwitch {...internal} />
        {value !== undefined && (
          <span class="soft">
            {plural(value.topics.length + value.leftOut, "topic") + visible}
            {(value.hidden ?? 0) > 0 && `, ${value.hidden} internal hidden`}
          </span>
        )}
      </Bar>
      <Problem error={error ?? measured.error} />
      {missing.length > 0 && (
        <p class="warn">
          The sizes leave out {missing.length === 1 ? "node" : "nodes"} {missing.join(", ")}, which did not respond.
        </p>
      )}
      {value?.topics.length === 0 && (
        <Empty>{emptyText(search, value.hidden ?? 0, visible, may("CreateTopic") === true)}</Empty>
      )}
      {value !== undefined && value.topics.length > 0 && <TopicTable rows={rows ?? []} order={order} />}
      {rows === undefined && error === undefined && <Waiting />}
      <More leftOut={value?.leftOut ?? 0} onMore={() => setLimit(limit * 5)} />
      {rows?.[0]?.diskBytes !== undefined && (
        <p class="note">A size includes all replicas on all nodes, but not the archive.</p>
      )}
      {isCreating && <NewTopic onClose={() => setCreating(false)} />}
    </>
  )
}

function TopicTable({ rows, order }: { readonly rows: ReadonlyArray<Summary>; readonly order: Order<Summary> }) {
  const trouble = useCall("Cluster", undefined, POLL_MS).value?.trouble ?? []
  const rejecting = (topic: string) => trouble.filter((one) => one.rejectsWrites && one.topic === topic).length
  return (
    <Table columns={COLUMNS} numbers={COLUMNS.slice(1, -2)} order={order}>
      {rows.map((one) => (
        <tr key={one.id}>
          <td>
            <a data-row href={hrefOf("topics", one.topic)} class={isInternal(one.topic) ? "code soft" : "code"}>
              {one.topic}
            </a>
          </td>
          <td class="number">{countText(one.records)}</td>
          <td class="number">{count(one.partitions)}</td>
          <td class="number">{one.replicationFactor}</td>
          <td class="number">{sizeText(one)}</td>
          <td class="short">{policyText(one)}</td>
          <State offline={one.offline} rejecting={rejecting(one.topic)} behind={one.underReplicated} />
        </tr>
      ))}
    </Table>
  )
}

const State = ({ offline, rejecting, behind }: Readonly<Record<"offline" | "rejecting" | "behind", number>>) => {
  if (offline > 0) return <td class="bad">{plural(offline, "partition")} without a leader</td>
  if (rejecting > 0) return <td class="bad">{plural(rejecting, "partition rejects", "partitions reject")} writes</td>
  if (behind > 0) return <td class="warn">{plural(behind, "partition")} under-replicated</td>
  return <td class="good short">in sync</td>
}

const CONFIG_EXAMPLE = "retention.ms=86400000"

function NewTopic({ onClose }: { readonly onClose: () => void }) {
  const [topic, setTopic] = useState("")
  const [partitions, setPartitions] = useState("")
  const [replicas, setReplicas] = useState("")
  const [configs, setConfigs] = useState("")
  const { busy, error, run } = useAction()
  const [missed, setMissed] = useState<ReadonlyArray<Finding>>()
  const { pairs, problem } = pairsOf(configs, configPairOf, CONFIG_EXAMPLE)
  const payload: Payload<"CreateTopic"> = {
    topic,
    ...(partitions === "" ? {} : { partitions: Number(partitions) }),
    ...(replicas === "" ? {} : { replicationFactor: Number(replicas) }),
    configs: Object.fromEntries(pairs)
  }
  // The creation does not wait for the check, and reports an invalid input itself.
  const { plan, error: planError } = usePlan("CheckTopic", topic === "" || missed ? undefined : payload, 0)
  const warnings = Object.entries(Object.fromEntries(pairs)).flatMap(([name, text]) => unitFindings(name, text))
  const shown = plan?.findings ?? warnings
  const [acceptedConfigs, setAcceptedConfigs] = useState<string>()
  const isAccepted = acceptedConfigs === configs
  const accept = (isOn: boolean) => setAcceptedConfigs(isOn ? configs : undefined)
  const create = () =>
    run(async () => {
      const { findings = [] } = await call("CreateTopic", payload)
      if (findings.length > shown.length) setMissed(findings)
      else goTo("topics", topic)
    })
  if (missed) return <Created topic={topic} findings={missed} onClose={onClose} />
  return (
    <Dialog
      title="New topic"
      action="Create"
      busy={busy}
      error={error}
      ready={topic !== "" && problem === undefined && (warnings.length === 0 || isAccepted)}
      onAction={create}
      onClose={onClose}
    >
      <Field label="Name" value={topic} onValue={setTopic} isFirst />
      <div class="pair">
        <Field label="Partitions" type="number" value={partitions} onValue={setPartitions} hint="broker default" />
        <Field label="Replicas" type="number" value={replicas} onValue={setReplicas} hint="broker default" />
      </div>
      <Field label="Configs, one per line" rows={3} value={configs} onValue={setConfigs} hint={CONFIG_EXAMPLE} />
      {problem && <p class="warn">{problem}</p>}
      <div aria-live="polite" aria-busy={topic !== "" && !plan && !planError}>
        <Findings findings={shown} />
      </div>
      {warnings.length > 0 && <Check label="Continue despite the warning" value={isAccepted} onValue={accept} />}
    </Dialog>
  )
}

interface CreatedProps {
  readonly topic: string
  readonly findings: ReadonlyArray<Finding>
  readonly onClose: () => void
}

const Created = ({ topic, findings, onClose }: CreatedProps) => (
  <Dialog
    title="New topic"
    action="Open the topic"
    busy={false}
    error={undefined}
    ready
    onAction={() => goTo("topics", topic)}
    onClose={onClose}
  >
    <p class="good" role="status">
      Topic {topic} was created.
    </p>
    <Findings findings={findings} />
  </Dialog>
)
