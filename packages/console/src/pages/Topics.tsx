/** The topics page: a searchable list of topics, and a dialog to create one. */
import { useMemo, useState } from "preact/hooks"
import { call, type Payload } from "../api/Calls.ts"
import { useAction, useCall } from "../api/Hooks.ts"
import { bytes, count, plural } from "../Format.ts"
import { Dialog } from "../parts/Dialog.tsx"
import { Bar, Field, Search } from "../parts/Fields.tsx"
import { InternalSwitch, isInternal, useInternalChoice } from "../parts/Internal.tsx"
import { Empty, Problem, Waiting } from "../parts/Notes.tsx"
import { More, PAGE_SIZE, Table } from "../parts/Table.tsx"
import { goTo, hrefOf } from "../Route.ts"

const POLL_MS = 5_000

const COLUMNS = ["Topic", "Records", "Partitions", "Replicas", "Size on this node", "State"]

const countText = (records: number | null | undefined): string => (typeof records === "number" ? count(records) : "–")

export function TopicsPage() {
  const [search, setSearch] = useState("")
  const [limit, setLimit] = useState(PAGE_SIZE)
  const [isCreating, setCreating] = useState(false)
  const internal = useInternalChoice()
  const asked = { search, limit, hideInternal: !internal.isShown }
  const { value, error } = useCall("Topics", asked, POLL_MS)
  // The counts come from the partitions' leaders, so they are loaded by a separate call.
  const counted = useCall("Topics", { ...asked, records: true }, POLL_MS).value?.topics
  const recordsOf = useMemo(() => new Map(counted?.map(({ id, records }) => [id, records])), [counted])
  const trouble = useCall("Cluster", undefined, POLL_MS).value?.trouble ?? []
  const rejecting = (topic: string) => trouble.filter((one) => one.rejectsWrites && one.topic === topic).length
  return (
    <>
      <header class="line">
        <h1>Topics</h1>
        <button type="button" class="main" onClick={() => setCreating(true)}>
          New topic
        </button>
      </header>
      <Bar>
        <Search label="Search topics" value={search} onValue={setSearch} />
        <InternalSwitch {...internal} />
        {value !== undefined && (
          <span class="soft">
            {plural(value.topics.length + value.leftOut, "topic")}
            {(value.hidden ?? 0) > 0 && `, ${value.hidden} internal hidden`}
          </span>
        )}
      </Bar>
      <Problem error={error} />
      {value === undefined && error === undefined && <Waiting />}
      {value?.topics.length === 0 && (
        <Empty>
          {search === ""
            ? "No topics yet. Create one here, or produce to a new topic."
            : `No topic has “${search}” in its name.`}
        </Empty>
      )}
      {value !== undefined && value.topics.length > 0 && (
        <Table columns={COLUMNS} numbers={COLUMNS.slice(1, -1)}>
          {value.topics.map((one) => (
            <tr key={one.id}>
              <td>
                <a data-row href={hrefOf("topics", one.topic)} class={isInternal(one.topic) ? "code soft" : "code"}>
                  {one.topic}
                </a>
              </td>
              <td class="number">{countText(recordsOf.get(one.id))}</td>
              <td class="number">{count(one.partitions)}</td>
              <td class="number">{one.replicationFactor}</td>
              <td class="number">{one.bytesHere < 0 ? "–" : bytes(one.bytesHere)}</td>
              <State offline={one.offline} rejecting={rejecting(one.topic)} behind={one.underReplicated} />
            </tr>
          ))}
        </Table>
      )}
      <More leftOut={value?.leftOut ?? 0} onMore={() => setLimit(limit * 5)} />
      {isCreating && <NewTopic onClose={() => setCreating(false)} />}
    </>
  )
}

const State = ({ offline, rejecting, behind }: Readonly<Record<"offline" | "rejecting" | "behind", number>>) => {
  if (offline > 0) return <td class="bad">{plural(offline, "partition")} without a leader</td>
  if (rejecting > 0) return <td class="bad">{plural(rejecting, "partition rejects", "partitions reject")} writes</td>
  if (behind > 0) return <td class="warn">{plural(behind, "partition")} under-replicated</td>
  return <td class="good">in sync</td>
}

const configsOf = (text: string): Record<string, string> =>
  Object.fromEntries(
    text
      .split("\n")
      .map((line) => line.trim())
      .filter(Boolean)
      .map((line) => {
        const at = line.indexOf("=")
        return at === -1 ? [line, ""] : [line.slice(0, at).trim(), line.slice(at + 1).trim()]
      })
  )

function NewTopic({ onClose }: { readonly onClose: () => void }) {
  const [topic, setTopic] = useState("")
  const [partitions, setPartitions] = useState("")
  const [replicas, setReplicas] = useState("")
  const [configs, setConfigs] = useState("")
  const { busy, error, run } = useAction()
  const create = () =>
    run(async () => {
      const payload: Payload<"CreateTopic"> = {
        topic,
        ...(partitions === "" ? {} : { partitions: Number(partitions) }),
        ...(replicas === "" ? {} : { replicationFactor: Number(replicas) }),
        configs: configsOf(configs)
      }
      await call("CreateTopic", payload)
      goTo("topics", topic)
    })
  return (
    <Dialog
      title="New topic"
      action="Create"
      busy={busy}
      error={error}
      ready={topic !== ""}
      onAction={create}
      onClose={onClose}
    >
      <Field label="Name" value={topic} onValue={setTopic} isFirst />
      <div class="pair">
        <Field label="Partitions" type="number" value={partitions} onValue={setPartitions} hint="broker default" />
        <Field label="Replicas" type="number" value={replicas} onValue={setReplicas} hint="broker default" />
      </div>
      <Field label="Configs, one per line" rows={3} value={configs} onValue={setConfigs} hint="retention.ms=86400000" />
    </Dialog>
  )
}
