/** The dialog for resetting a group's offsets, with a preview of the result. */
import { useState } from "preact/hooks"
import { call, type Payload, type Success } from "../api/Calls.ts"
import { useAction, useCall } from "../api/Hooks.ts"
import { count, plural } from "../Format.ts"
import { Dialog } from "../parts/Dialog.tsx"
import { ChoiceField, Field } from "../parts/Fields.tsx"
import { Problem } from "../parts/Notes.tsx"

interface Props {
  readonly view: Success<"Group">
  readonly onDone: () => void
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

export function ResetGroup({ view, onDone, onClose }: Props) {
  const { group, members } = view
  const [kind, setKind] = useState<Kind>("earliest")
  const [detail, setDetail] = useState("")
  const [done, setDone] = useState("")
  const { busy, error, run } = useAction()
  const to = resetTargetOf(kind, detail)
  const reset = () =>
    run(async () => {
      const moved = await call("ResetGroup", { group, to: to! })
      setDone(`${plural(moved.length, "partition")} reset.`)
      onDone()
    })
  const choose = (next: Kind) => {
    setKind(next)
    setDetail("")
  }
  return (
    <Dialog
      title={`Reset ${group}`}
      action="Reset"
      busy={busy}
      error={error}
      ready={to !== undefined && members.length === 0}
      onAction={reset}
      onClose={onClose}
    >
      {members.length > 0 && (
        <p class="warn">
          The group has {plural(members.length, "member")}. Stop them first
          {view.type === "share" ? "." : ": their next commit would undo the reset."}
        </p>
      )}
      {view.type === "share" && (
        <p class="soft">All records from the new start are delivered again, even those that were accepted.</p>
      )}
      <div class="pair">
        <ChoiceField label="Reset to" value={kind} options={KINDS} onValue={choose} />
        {kind === "time" && <Field label="Time" type="datetime-local" value={detail} onValue={setDetail} />}
        {kind === "offset" && <Field label="Offset" type="number" value={detail} onValue={setDetail} />}
        {kind === "shift" && <Field label="Records" type="number" value={detail} onValue={setDetail} hint="-100" />}
      </div>
      {to !== undefined && done === "" && members.length === 0 && <Preview group={group} to={to} />}
      <p class="good" role="status">
        {done}
      </p>
    </Dialog>
  )
}

const SHOWN = 8

function Preview({ group, to }: { readonly group: string; readonly to: To }) {
  const { value, error } = useCall("ResetGroup", { group, to, dryRun: true })
  if (value === undefined) return <Problem error={error} />
  return (
    <div class="preview">
      <table>
        <tbody>
          {value.slice(0, SHOWN).map((one) => (
            <tr key={`${one.topic} ${one.partition}`}>
              <td class="code">{`${one.topic}-${one.partition}`}</td>
              <td class="number">{one.from === null ? "none" : count(one.from)}</td>
              <td>→</td>
              <td class="number">{count(one.to)}</td>
            </tr>
          ))}
        </tbody>
      </table>
      {value.length > SHOWN && <p class="soft">and {plural(value.length - SHOWN, "other partition")}</p>}
    </div>
  )
}
