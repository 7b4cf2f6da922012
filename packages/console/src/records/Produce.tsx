/** The dialog for producing a record. It stays open for the next record. */

import { pairOf } from "@chronik-effect/core/text/Pair.ts"
import type { ComponentChildren } from "preact"
import { useEffect, useId, useRef, useState } from "preact/hooks"
import { call, type Success } from "../api/Calls.ts"
import { useAction, useCall } from "../api/Hooks.ts"
import { Dialog } from "../parts/Dialog.tsx"
import { Check, Field } from "../parts/Fields.tsx"
import { Findings } from "../parts/Notes.tsx"
import { pairsOf } from "../text/Lines.ts"
import { type Expected, type Part, useExpected } from "./TopicSubjects.ts"

interface Props {
  readonly topic: string
  readonly partitions: number
  readonly onClose: () => void
}

const HEADER_EXAMPLE = "source=shop"

/** The subjects whose latest schemas encode the key and the value, and the value's Protobuf message. */
type Subjects = Readonly<Record<"key" | "value" | "message", string>>

const schemasOf = ({ key, value, message }: Subjects) => ({
  ...(key === "" ? {} : { keySchema: { subject: key } }),
  ...(value === "" ? {} : { valueSchema: { subject: value, ...(message === "" ? {} : { message }) } })
})

/** Returns why a part should have a subject, or undefined if nothing suggests that. */
const evidenceOf = (part: Part, expected: Expected | undefined): string | undefined =>
  expected?.subject ? `This topic's ${part}s use the subject ${expected.subject}.` : expected?.doubt

export function Produce({ topic, partitions, onClose }: Props) {
  const [key, setKey] = useState("")
  const [value, setValue] = useState("")
  const [headers, setHeaders] = useState("")
  const [partition, setPartition] = useState("")
  const [isNull, setNull] = useState(false)
  const [keys, values] = [useExpected(topic, "key"), useExpected(topic, "value")]
  const [chosen, setChosen] = useState<Partial<Subjects>>({})
  const subjects = { key: keys?.subject ?? "", value: values?.subject ?? "", message: "", ...chosen }
  const registry = useCall("SchemaRegistry", undefined).value
  const [done, setDone] = useState<Success<"Produce">[number]>()
  const { busy, error, run } = useAction()
  const { pairs, problem } = pairsOf(headers, pairOf, HEADER_EXAMPLE)
  const unencoded = {
    key: subjects.key === "" && key !== "" ? evidenceOf("key", keys) : undefined,
    value: subjects.value === "" && !isNull ? evidenceOf("value", values) : undefined
  }
  const send = () =>
    run(async () => {
      setDone(undefined)
      const record = {
        key: key === "" ? null : key,
        value: isNull ? null : value,
        headers: pairs.map(([name, text]) => ({ name, value: text })),
        ...(partition === "" ? {} : { partition: Number(partition) })
      }
      // The user has seen `PlainWarning`.
      const allowUnencoded = (unencoded.key ?? unencoded.value) !== undefined
      const asked = { topic, records: [record], allowUnencoded, ...schemasOf(subjects) }
      const [place] = await call(subjects.key === "" && subjects.value === "" ? "Produce" : "ProduceWithSchema", asked)
      setDone(place)
    })
  return (
    <Dialog
      title={`Produce to ${topic}`}
      action="Send"
      busy={busy}
      error={error}
      ready={problem === undefined && (keys ?? chosen.key) !== undefined && (values ?? chosen.value) !== undefined}
      onAction={send}
      onClose={onClose}
    >
      <RecordFields outcome={done ?? error}>
        <div class="pair">
          <Field label="Key" value={key} onValue={setKey} hint="none" />
          {partitions > 1 && (
            <Field label="Partition" type="number" value={partition} onValue={setPartition} hint="chosen by key" />
          )}
        </div>
        <Field label="Value" rows={6} value={value} onValue={setValue} isFirst disabled={isNull} />
        <Check label="Null value (tombstone)" value={isNull} onValue={setNull} />
        {isNull && partitions > 1 && (
          <p class="note">In a compacted topic, a tombstone goes to all partitions, unless you enter one.</p>
        )}
        {registry !== undefined && registry.kind !== "none" && (
          <SubjectFields topic={topic} subjects={subjects} onSubjects={(edit) => setChosen({ ...chosen, ...edit })} />
        )}
        <PlainWarning part="key" reason={unencoded.key} />
        <PlainWarning part="value" reason={unencoded.value} />
        <Field label="Headers, one per line" rows={2} value={headers} onValue={setHeaders} hint={HEADER_EXAMPLE} />
        {problem && <p class="warn">{problem}</p>}
      </RecordFields>
      <Committed done={done} />
    </Dialog>
  )
}

const Committed = ({ done }: { readonly done: Success<"Produce">[number] | undefined }) => (
  <>
    <p class="good" role="status">
      {done && `Committed at offset ${done.offset} of partition ${done.partition}.`}
    </p>
    <div aria-live="polite">
      <Findings findings={done?.findings} />
    </div>
  </>
)

/** A browser submits a form at Enter in a field of one line, which would write a record that is not complete yet. */
function focusNextField(event: KeyboardEvent): void {
  const { key, ctrlKey, metaKey, isComposing, target } = event
  if (key !== "Enter" || ctrlKey || metaKey || isComposing || !(target instanceof HTMLInputElement)) return
  event.preventDefault()
  const fields = [...target.form!.querySelectorAll<HTMLElement>(":is(input, textarea):enabled")]
  fields[fields.indexOf(target) + 1]?.focus()
}

/** In a low window, the buttons stay in view, and the dialog scrolls to each `outcome`, which is below the fields. */
function RecordFields({ outcome, children }: { readonly outcome: unknown; readonly children: ComponentChildren }) {
  const element = useRef<HTMLFieldSetElement>(null)
  useEffect(() => {
    const dialog = element.current!.closest("dialog")!
    if (outcome !== undefined) dialog.scrollTo(0, dialog.scrollHeight)
  }, [outcome])
  return (
    <fieldset class="wide" ref={element} onKeyDown={focusNextField}>
      {children}
    </fieldset>
  )
}

function PlainWarning({ part, reason }: { readonly part: Part; readonly reason: string | undefined }) {
  if (reason === undefined) return null
  return (
    <p class="warn">
      {reason} Without a subject, the {part} is stored as plain text, and consumers that expect a schema will fail.
    </p>
  )
}

const SUGGESTIONS = 20

interface SubjectProps {
  readonly topic: string
  readonly subjects: Subjects
  readonly onSubjects: (edit: Partial<Subjects>) => void
}

function SubjectFields({ topic, subjects, onSubjects }: SubjectProps) {
  const field = (part: Part, label: string) => (
    <SubjectField
      label={label}
      topic={topic}
      value={subjects[part]}
      onValue={(subject) => onSubjects({ [part]: subject })}
    />
  )
  return (
    <>
      <div class="pair">
        {field("key", "Key subject")}
        {field("value", "Value subject")}
      </div>
      {subjects.value !== "" && (
        <Field
          label="Message of the value (Protobuf only)"
          value={subjects.message}
          onValue={(message) => onSubjects({ message })}
          hint="the first message"
        />
      )}
      <p class="note">With a subject, enter JSON. The node encodes it with the subject's latest schema.</p>
    </>
  )
}

interface SubjectFieldProps {
  readonly label: string
  readonly topic: string
  readonly value: string
  readonly onValue: (value: string) => void
}

/** Suggests the topic's subjects at first, and then those that match the input. */
function SubjectField({ topic, ...field }: SubjectFieldProps) {
  const list = useId()
  const { value } = useCall("Subjects", { search: field.value || topic, limit: SUGGESTIONS })
  return (
    <>
      <Field {...field} list={list} hint="none" />
      <datalist id={list}>
        {value?.subjects.map(({ subject }) => (
          <option key={subject} value={subject} />
        ))}
      </datalist>
    </>
  )
}
