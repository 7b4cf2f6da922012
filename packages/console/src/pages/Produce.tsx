/** The dialog for producing a record. It stays open for the next record. */
import { useState } from "preact/hooks"
import { call } from "../api/Calls.ts"
import { useAction } from "../api/Hooks.ts"
import { Dialog } from "../parts/Dialog.tsx"
import { Field } from "../parts/Fields.tsx"

interface Props {
  readonly topic: string
  readonly partitions: number
  readonly onClose: () => void
}

const headersOf = (text: string) =>
  text
    .split("\n")
    .filter((line) => line.trim() !== "")
    .map((line) => {
      const at = line.indexOf(":")
      return at === -1
        ? { name: line.trim(), value: null }
        : { name: line.slice(0, at).trim(), value: line.slice(at + 1).trim() }
    })

export function Produce({ topic, partitions, onClose }: Props) {
  const [key, setKey] = useState("")
  const [value, setValue] = useState("")
  const [headers, setHeaders] = useState("")
  const [partition, setPartition] = useState("")
  const [isNull, setNull] = useState(false)
  const [done, setDone] = useState("")
  const { busy, error, run } = useAction()
  const send = () =>
    run(async () => {
      setDone("")
      const record = {
        key: key === "" ? null : key,
        value: isNull ? null : value,
        headers: headersOf(headers),
        ...(partition === "" ? {} : { partition: Number(partition) })
      }
      const [place] = await call("Produce", { topic, records: [record] })
      setDone(`Committed at offset ${place!.offset} of partition ${place!.partition}.`)
    })
  return (
    <Dialog
      title={`Produce to ${topic}`}
      action="Send"
      busy={busy}
      error={error}
      ready
      onAction={send}
      onClose={onClose}
    >
      <div class="pair">
        <Field label="Key" value={key} onValue={setKey} hint="none" />
        {partitions > 1 && (
          <Field label="Partition" type="number" value={partition} onValue={setPartition} hint="chosen by key" />
        )}
      </div>
      <Field label="Value" rows={6} value={value} onValue={setValue} isFirst disabled={isNull} />
      <label class="check">
        <input type="checkbox" checked={isNull} onChange={(event) => setNull(event.currentTarget.checked)} />
        Null value (deletes the key in a compacted topic)
      </label>
      <Field label="Headers, one per line" rows={2} value={headers} onValue={setHeaders} hint="name: value" />
      <p class="good" role="status">
        {done}
      </p>
    </Dialog>
  )
}
