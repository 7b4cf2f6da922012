/** The dialogs that move a group's offsets: a reset by topic and partition, and skipping one record. */

import { useState } from "preact/hooks"
import type { Payload, Success } from "../api/Calls.ts"
import { useCallIf, useItems } from "../api/Hooks.ts"
import { count, formatTime, plural } from "../model/Format.ts"
import { ChoiceField, Field } from "../parts/Fields.tsx"
import { Problem } from "../parts/Notes.tsx"
import { ALL_ROWS } from "../parts/Order.ts"
import { type Change, PlanDialog } from "../parts/PlanDialog.tsx"
import { SCROLLABLE } from "../parts/Scrollable.ts"
import { useTopicId } from "../records/TopicId.ts"
import { recordLink } from "../records/View.ts"
import { withVisibleControls } from "../text/Bytes.ts"

interface Props {
  readonly view: Success<"Group">
  readonly onClose: () => void
}

type To = Payload<"ResetGroup">["to"]
type Kind = "earliest" | "latest" | "time" | "offset" | "shift"

const KINDS = [
  ["earliest", "Earliest"],
  ["latest", "Latest (skips all records)"],
  ["time", "A time"],
  ["offset", "An offset"],
  ["shift", "Shift by a number of records"]
] as const

/** Returns the reset target, or undefined while the form is incomplete. */
function resetTargetOf(kind: Kind, detail: string): To | undefined {
  if (kind === "earliest" || kind === "latest") return kind
  if (detail === "") return undefined
  if (kind === "time") return { timeMs: new Date(detail).getTime() }
  return kind === "offset" ? { offset: Number(detail) } : { shift: Number(detail) }
}

const StopMembers = ({ view: { members, type } }: Pick<Props, "view">) =>
  members.length === 0 ? null : (
    <p class="warn">
      The group has {plural(members.length, "member")}. Stop them first
      {type === "share" ? "." : ": their next commit would undo the reset."}
    </p>
  )

const optionsOf = (all: string, values: ReadonlyArray<string | number>): ReadonlyArray<readonly [string, string]> => [
  ["", all],
  ...[...new Set(values)].map((value) => [`${value}`, `${value}`] as const)
]

export function ResetGroup({ view, onClose }: Props) {
  const { group, members, positions } = view
  const own = [...new Set(positions.map((one) => one.topic))]
  // Only a reset that names its topic also covers the partitions in which the group has no offset.
  const [{ topic, partition }, setScope] = useState({ topic: own.length === 1 ? own[0]! : "", partition: "" })
  const others = useCallIf(own.length === 0, "Topics", { hideInternal: true, limit: ALL_ROWS })
  const chosen = useCallIf(topic !== "", "Topic", { topic })
  const [{ kind, detail }, setTarget] = useState<{ kind: Kind; detail: string }>({ kind: "earliest", detail: "" })
  const to = resetTargetOf(kind, detail)
  const scope =
    topic === "" ? {} : { topics: [{ topic, ...(partition !== "" && { partitions: [Number(partition)] }) }] }
  const topics = others.value?.topics.map((one) => one.topic) ?? own
  const partitions = Array.from({ length: chosen.value?.partitions.length ?? 0 }, (_, at) => at)
  const field = { value: detail, onValue: (next: string) => setTarget({ kind, detail: next }) }
  return (
    <PlanDialog
      title={`Reset ${group}`}
      action="Reset"
      change={to !== undefined && members.length === 0 ? { call: "resetGroup", group, to, ...scope } : undefined}
      onClose={onClose}
    >
      <StopMembers view={view} />
      <Problem error={others.error ?? chosen.error} />
      {view.type === "share" && (
        <p class="soft">All records from the new start are delivered again, even those that were accepted.</p>
      )}
      <div class="pair">
        <ChoiceField
          label="Topic"
          value={topic}
          options={optionsOf(own.length === 0 ? "Choose a topic" : "All topics", topics)}
          onValue={(next) => setScope({ topic: next, partition: "" })}
        />
        <ChoiceField
          label="Partition"
          value={partition}
          options={optionsOf(topic === "" ? "All with an offset" : "All partitions", partitions)}
          onValue={(next) => setScope({ topic, partition: next })}
        />
        <ChoiceField
          label="Reset to"
          value={kind}
          options={KINDS}
          onValue={(next) => setTarget({ kind: next, detail: "" })}
        />
        {kind === "time" && <Field label="Time, in your time zone" type="datetime-local" {...field} />}
        {kind === "offset" && <Field label="Offset" type="number" {...field} />}
        {kind === "shift" && <Field label="Records" type="number" {...field} hint="-100" />}
      </div>
    </PlanDialog>
  )
}

export interface Position {
  readonly topic: string
  readonly partition: number
  /** Null without a commit. */
  readonly committed: number | null
}

const PREVIEW_BYTES = 500

/** Reads the next record, because the committed offset may be that of a transaction marker or a deleted record. */
export function SkipRecord({
  view,
  position: { topic, partition, committed },
  onClose
}: Props & { readonly position: Position }) {
  const scope = { topic, partitions: [partition] }
  const { value: items, error } = useItems("Records", {
    ...scope,
    from: committed === null ? "earliest" : { offset: committed },
    limit: 1,
    valueBytesMax: PREVIEW_BYTES,
    readable: true
  })
  const record = items?.[0]
  const topicId = useTopicId(topic)
  const hasMoved = !view.positions.some(
    (one) => one.topic === topic && one.partition === partition && one.committed === committed
  )
  const change: Change | undefined = record && {
    call: "resetGroup",
    group: view.group,
    topics: [scope],
    to: { offset: record.offset + 1 }
  }
  return (
    <PlanDialog
      title={`Skip a record of ${topic}-${partition}`}
      action="Skip"
      change={hasMoved || view.members.length > 0 ? undefined : change}
      fits={({ effects }) => effects.every(({ kind, from }) => kind !== "offsets" || from === committed)}
      onClose={onClose}
    >
      <StopMembers view={view} />
      <Problem error={error} />
      {hasMoved && (
        <p class="warn">
          The group {committed === null ? "has moved" : `is no longer at offset ${count(committed)}`}. Close this
          dialog, and check its position.
        </p>
      )}
      {record === undefined ? (
        error === undefined && (
          <p class="note">
            {items !== undefined ? "The group has no committed record left to read." : "Reading the record…"}
          </p>
        )
      ) : (
        <>
          <p>
            {committed === null
              ? "The group has no commit here. The partition's first record is at"
              : "The group's next record is at"}{" "}
            <a href={recordLink(record, topicId)}>offset {count(record.offset)}</a> ({formatTime(record.timestampMs)}):
          </p>
          <pre {...SCROLLABLE} class="text">
            {withVisibleControls(
              record.decodedValue?.readable ??
                record.decodedValue?.json ??
                `${record.base64?.includes("value") ? "Base64: " : ""}${record.value}`
            )}
            {record.truncatedAt !== undefined && "…"}
          </pre>
          <p class="note">
            If the consumers fail at a later record, reset this partition to the offset after that record.
          </p>
        </>
      )}
    </PlanDialog>
  )
}
