/** The dialogs that add partitions to a topic, and delete its oldest records. */

import { useState } from "preact/hooks"
import type { May } from "../api/Allowed.ts"
import type { Success } from "../api/Calls.ts"
import { Bar, ChoiceField, Field } from "../parts/Fields.tsx"
import { PlanDialog, usePlan } from "../parts/PlanDialog.tsx"

interface Props {
  readonly view: Success<"Topic">
  readonly onDone: () => void
}

const WHOLE_NUMBER = /^\d+$/

export function PartitionActions({ view, may, onDone }: Props & { readonly may: May }) {
  const [open, setOpen] = useState<"add" | "delete" | undefined>(undefined)
  const close = () => {
    setOpen(undefined)
    onDone()
  }
  return (
    <>
      <Bar>
        {may("AddPartitions") && (
          <button type="button" onClick={() => setOpen("add")}>
            Add partitions
          </button>
        )}
        {may("DeleteRecords") && (
          <button type="button" onClick={() => setOpen("delete")}>
            Delete records
          </button>
        )}
      </Bar>
      {open === "add" && <AddPartitions view={view} onDone={close} />}
      {open === "delete" && <DeleteRecords view={view} onDone={close} />}
    </>
  )
}

function AddPartitions({ view: { topic, partitions }, onDone }: Props) {
  const [total, setTotal] = useState(String(partitions.length + 1))
  return (
    <PlanDialog
      title={`Add partitions to ${topic}`}
      action="Add"
      isDangerous={false}
      change={WHOLE_NUMBER.test(total) ? { call: "addPartitions", topic, partitions: Number(total) } : undefined}
      onClose={onDone}
    >
      <Field label="New total" type="number" value={total} onValue={setTotal} isFirst />
    </PlanDialog>
  )
}

const SCOPES = [
  ["before", "The records of one partition before an offset"],
  ["partition", "All records of one partition"],
  ["topic", "All records of all partitions"]
] as const

/** The plan replaces this offset with the partition's present end, so that later records stay. */
const END = -1

/** Asks the node whether the topic's cleanup policy forbids every deletion, before the user fills in the form. */
function useRejection({ topic, cleanupPolicy }: Props["view"]): {
  readonly isKnown: boolean
  readonly why?: string | undefined
} {
  const isCompacted = cleanupPolicy?.includes("compact") === true
  const { plan, error } = usePlan("Plan", isCompacted ? { call: "deleteRecords", topic, partition: 0 } : undefined, 0)
  return {
    isKnown: !isCompacted || (plan ?? error) !== undefined,
    why: plan?.findings?.find(({ reason }) => reason._tag === "deletion-forbidden")?.message
  }
}

function DeleteRecords({ view, onDone }: Props) {
  const { topic, partitions } = view
  const { isKnown, why } = useRejection(view)
  const [scope, setScope] = useState<(typeof SCOPES)[number][0]>("before")
  const [partition, setPartition] = useState(partitions.length === 1 ? "0" : "")
  const [offset, setOffset] = useState("")
  const isComplete =
    scope === "topic" || (WHOLE_NUMBER.test(partition) && (scope === "partition" || WHOLE_NUMBER.test(offset)))
  const offsets =
    scope === "topic"
      ? partitions.map((one) => ({ partition: one.partition, offset: END }))
      : [{ partition: Number(partition), offset: scope === "before" ? Number(offset) : END }]
  return (
    <PlanDialog
      title={`Delete records of ${topic}`}
      action="Delete permanently"
      change={isComplete && isKnown && why === undefined ? { call: "deleteRecords", topic, offsets } : undefined}
      onClose={onDone}
    >
      <ChoiceField label="Records to delete" value={scope} options={SCOPES} onValue={setScope} />
      <div class="pair">
        {scope !== "topic" && (
          <Field label="Partition" type="number" value={partition} onValue={setPartition} isFirst />
        )}
        {scope === "before" && <Field label="Before offset" type="number" value={offset} onValue={setOffset} />}
      </div>
      {why !== undefined && (
        <p class="problem" role="alert">
          {why} Add "delete" to it on the configs tab, or open a record and click Delete key.
        </p>
      )}
    </PlanDialog>
  )
}
