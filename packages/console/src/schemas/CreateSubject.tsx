/** The dialog that creates a subject with its first schema. */
import { useState } from "preact/hooks"
import { CallError, call } from "../api/Calls.ts"
import { useAction } from "../api/Hooks.ts"
import { goTo } from "../model/Route.ts"
import { Dialog } from "../parts/Dialog.tsx"
import { ChoiceField, Field } from "../parts/Fields.tsx"
import { ALL_ROWS } from "../parts/Order.ts"

const TYPES = [
  ["", "Detect from the text"],
  ["AVRO", "Avro"],
  ["PROTOBUF", "Protobuf"],
  ["JSON", "JSON Schema"]
] as const

export function CreateSubject({ onClose }: { readonly onClose: () => void }) {
  const [name, setName] = useState("")
  const [type, setType] = useState<(typeof TYPES)[number][0]>("")
  const [schema, setSchema] = useState("")
  const { run, ...state } = useAction()
  const subject = name.trim()
  const create = async () => {
    // The registry would add a version to an existing subject, and its producers might start to use that version.
    const { subjects } = await call("Subjects", { search: subject, limit: ALL_ROWS })
    if (subjects.some((one) => one.subject === subject)) {
      throw new CallError("InvalidInput", "This subject already exists. Add a version on its page instead.")
    }
    await call("RegisterSchema", { subject, schema, ...(type !== "" && { type }) })
    goTo("schemas", "subjects", subject)
  }
  return (
    <Dialog
      {...state}
      title="New subject"
      action="Create"
      ready={subject !== "" && schema.trim() !== ""}
      onAction={() => run(create)}
      onClose={onClose}
    >
      <div class="pair">
        <Field label="Name" value={name} onValue={setName} hint="orders-value" isFirst />
        <ChoiceField label="Type" value={type} options={TYPES} onValue={setType} />
      </div>
      <Field label="Schema" rows={12} value={schema} onValue={setSchema} />
    </Dialog>
  )
}
