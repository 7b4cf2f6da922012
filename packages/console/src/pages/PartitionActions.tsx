/** The dialogs that add partitions to a topic, and delete the oldest records of a partition. */
import { useState } from "preact/hooks"
import { call, type Success } from "../api/Calls.ts"
import { useAction } from "../api/Hooks.ts"
import { Dialog } from "../parts/Dialog.tsx"
import { Bar, Field } from "../parts/Fields.tsx"

interface Props {
  readonly view: Success<"Topic">
  readonly onDone: () => void
}

const WHOLE_NUMBER = /^\d+$/

export function PartitionActions({ view, onDone }: Props) {
  const [open, setOpen] = useState<"add" | "delete" | undefined>(undefined)
  const close = () => {
    setOpen(undefined)
    onDone()
  }
  return (
    <>
      <Bar>
        <button type="button" onClick={() => setOpen("add")}>
          Add partitions
        </button>
        <button type="button" onClick={() => setOpen("delete")}>
          Delete records
        </button>
      </Bar>
      {open === "add" && <AddPartitions view={view} onDone={close} />}
      {open === "delete" && <DeleteRecords view={view} onDone={close} />}
    </>
  )
}

function AddPartitions({ view: { topic, partitions }, onDone }: Props) {
  const [total, setTotal] = useState(String(partitions.length + 1))
  const { run, ...state } = useAction()
  const add = () => run(() => call("AddPartitions", { topic, partitions: Number(total) }).then(onDone))
  return (
    <Dialog
      {...state}
      title={`Add partitions to ${topic}`}
      action="Add"
      ready={WHOLE_NUMBER.test(total)}
      onAction={add}
      onClose={onDone}
    >
      <p>Partitions cannot be removed. New records may go to another partition than older records with the same key.</p>
      <Field label="New total" type="number" value={total} onValue={setTotal} isFirst />
    </Dialog>
  )
}

function DeleteRecords({ view: { topic }, onDone }: Props) {
  const [partition, setPartition] = useState("")
  const [offset, setOffset] = useState("")
  const { run, ...state } = useAction()
  const remove = () =>
    run(() => call("DeleteRecords", { topic, partition: Number(partition), offset: Number(offset) }).then(onDone))
  return (
    <Dialog
      {...state}
      title={`Delete records of ${topic}`}
      action="Delete permanently"
      isDangerous
      ready={WHOLE_NUMBER.test(partition) && WHOLE_NUMBER.test(offset)}
      onAction={remove}
      onClose={onDone}
    >
      <p>This deletes the partition's records before the offset, even if a group has not read them.</p>
      <Field label="Partition" type="number" value={partition} onValue={setPartition} isFirst />
      <Field label="Before offset" type="number" value={offset} onValue={setOffset} />
    </Dialog>
  )
}
