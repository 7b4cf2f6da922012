/** The buttons and the dialog that append a copy of a record, or a tombstone for its key. */
import { useState } from "preact/hooks"
import { call, type Success } from "../api/Calls.ts"
import { useAction } from "../api/Hooks.ts"
import { count } from "../model/Format.ts"
import { Dialog } from "../parts/Dialog.tsx"
import { isInternal } from "../parts/Internal.tsx"
import { Findings } from "../parts/Notes.tsx"
import { decode, previewOf, type RecordItem } from "./Decoders.ts"
import { recordLink } from "./View.ts"

export interface Resending {
  readonly isAllowed: boolean
  /** Undefined if the user may not see it. */
  readonly cleanupPolicy: string | undefined
  /** The id that the topic had when the record was read. */
  readonly topicId?: string | undefined
}

interface Props extends Resending {
  readonly record: RecordItem
}

const KEY_LENGTH = 200

export function ResendButtons(props: Props) {
  const [open, setOpen] = useState<"copy" | "tombstone">()
  if (!props.isAllowed) return null
  if (isInternal(props.record.topic)) return <span class="soft">Records of an internal topic cannot be resent.</span>
  return (
    <>
      <button type="button" onClick={() => setOpen("copy")}>
        Resend
      </button>
      {props.record.key !== null && (
        <button type="button" onClick={() => setOpen("tombstone")}>
          Delete key
        </button>
      )}
      {open && <Resend {...props} tombstone={open === "tombstone"} onClose={() => setOpen(undefined)} />}
    </>
  )
}

interface EffectProps {
  readonly record: RecordItem
  readonly isCompacted: boolean | undefined
}

const CopyEffect = ({ record: { partition, offset, key, value }, isCompacted }: EffectProps) => (
  <>
    <p>
      This appends a copy of the record at offset {count(offset)} to partition {partition}, with the same key, value and
      headers, and a new timestamp. Every group that reads the topic gets it.
    </p>
    {isCompacted !== false && key !== null && (
      <p class="warn">
        {isCompacted ? "This topic is compacted, so" : "If this topic is compacted,"} the copy{" "}
        {value === null ? "deletes" : "replaces"} any newer value of the key.
      </p>
    )}
  </>
)

const TombstoneEffect = ({ record: { partition }, isCompacted }: EffectProps) => (
  <>
    <p>
      This appends a tombstone to {isCompacted === false ? `partition ${partition}` : "every partition"}: a record with
      this key and a null value.
    </p>
    {isCompacted === undefined && (
      <p class="warn">
        You lack the permission to see this topic's cleanup policy. Unless it is compacted, the tombstone deletes
        nothing.
      </p>
    )}
    {isCompacted === false ? (
      <p class="warn">
        This topic is not compacted, so the tombstone deletes nothing. The key's records stay, and consumers get one
        more.
      </p>
    ) : (
      <p>Compaction later removes all earlier records of the key. Until then, they can still be read.</p>
    )}
  </>
)

function Resend(props: Props & { readonly tombstone: boolean; readonly onClose: () => void }) {
  const { record, topicId, tombstone } = props
  const { topic, partition, offset } = record
  const [done, setDone] = useState<Success<"ResendRecord">>()
  const { busy, error, run } = useAction()
  const send = async () => setDone(await call("ResendRecord", { topic, topicId, partition, offset, tombstone }))
  const effect = { record, isCompacted: props.cleanupPolicy?.includes("compact") }
  return (
    <Dialog
      title={tombstone ? `Send a tombstone to ${topic}` : `Resend to ${topic}`}
      action={tombstone ? "Send tombstone" : "Resend"}
      isDangerous={tombstone}
      busy={busy}
      error={error}
      ready={done === undefined}
      onAction={() => run(send)}
      onClose={props.onClose}
    >
      {record.key !== null && (
        <p>
          Key: <code>{previewOf(decode(record, "key", "automatic"), KEY_LENGTH)}</code>
        </p>
      )}
      {tombstone ? <TombstoneEffect {...effect} /> : <CopyEffect {...effect} />}
      <p class="good" role="status">
        {done && (
          <>
            The {tombstone ? "tombstone" : "copy"} was committed at{" "}
            <a href={recordLink({ topic, ...done }, topicId)}>
              offset {count(done.offset)} of partition {done.partition}
            </a>
            .
          </>
        )}
      </p>
      <Findings findings={done?.findings} />
    </Dialog>
  )
}
