/**
 * The pages of one subject and of one schema id. Schema text and subject names are untrusted, so they are rendered only
 * as text nodes.
 */

import { useMemo, useState } from "preact/hooks"
import { useAllowed } from "../api/Allowed.ts"
import { call, type Success } from "../api/Calls.ts"
import { useAction, useCall } from "../api/Hooks.ts"
import { bytes, plural } from "../model/Format.ts"
import { goTo, hrefOf } from "../model/Route.ts"
import { Bar, Check, Choice } from "../parts/Fields.tsx"
import { useVisible } from "../parts/Filtered.tsx"
import { CopyButton, download, LongText } from "../parts/LongText.tsx"
import { Facts, Problem, Waiting } from "../parts/Notes.tsx"
import { PlanDialog } from "../parts/PlanDialog.tsx"
import { PAGE_SIZE, Table } from "../parts/Table.tsx"
import { DiffView } from "./DiffView.tsx"
import { RegisterVersion } from "./RegisterVersion.tsx"
import { comparedText, prettyOf, type Stored } from "./SchemaTexts.ts"

const POLL_MS = 5_000
const EXTENSIONS: Readonly<Record<string, string>> = { AVRO: "avsc", PROTOBUF: "proto", JSON: "json" }

type Version = Success<"SchemaVersion">

const Heading = ({ title, note }: { readonly title: string; readonly note?: string | undefined }) => (
  <header>
    <p class="path">
      <a href={hrefOf("schemas")}>Schemas</a>
    </p>
    <h1 class="code">{title}</h1>
    {note !== undefined && <p class="soft">{note}</p>}
  </header>
)

interface SubjectProps {
  readonly subject: string
  /** Default: the latest. */
  readonly version: string | undefined
  /** The version to compare with. */
  readonly base: string | undefined
}

export function SubjectPage({ subject, version: asked, base }: SubjectProps) {
  const { value, error, refresh } = useCall("Subject", { subject }, POLL_MS)
  const [edited, setEdited] = useState<Version>()
  const may = useAllowed("subject", subject)
  const opening = useAction()
  const version = asked ?? String(value?.versions.at(-1))
  const newestFirst = value?.versions.toReversed().map(String) ?? []
  const show = (next: string, nextBase = "") =>
    goTo("schemas", "subjects", subject, next, ...(nextBase === "" || nextBase === next ? [] : [nextBase]))
  const edit = () =>
    opening.run(async () => setEdited(await call("SchemaVersion", { subject, version: Number(version) })))
  const showRegistered = (registered: number) => {
    refresh()
    show(String(registered))
  }
  const others = newestFirst
    .filter((one) => one !== version)
    .map((one) => [one, `Compare with version ${one}`] as const)
  return (
    <>
      <Heading title={subject} note={value && plural(value.versions.length, "version")} />
      <Problem error={error ?? opening.error} />
      {value === undefined && error === undefined && <Waiting />}
      {value !== undefined && (
        <>
          <Bar>
            <Choice
              label="Version"
              value={version}
              options={newestFirst.map((one, i) => [one, `Version ${one}${i === 0 ? " (latest)" : ""}`] as const)}
              onValue={(next) => show(next, base)}
            />
            {others.length > 0 && (
              <Choice
                label="Compare with"
                value={base ?? ""}
                options={[["", "No comparison"], ...others]}
                onValue={(next) => show(version, next)}
              />
            )}
            {may("RegisterSchema") && (
              <button type="button" class="main" onClick={edit}>
                New version
              </button>
            )}
            {may("DeleteSubject") && <DeleteSubject subject={subject} />}
          </Bar>
          {edited !== undefined && (
            <RegisterVersion
              details={value}
              first={edited}
              onDone={showRegistered}
              onClose={() => setEdited(undefined)}
            />
          )}
          <VersionView details={value} version={Number(version)} base={base} />
        </>
      )}
    </>
  )
}

function DeleteSubject({ subject }: { readonly subject: string }) {
  const [open, setOpen] = useState<{ readonly permanent: boolean }>()
  return (
    <>
      <button type="button" onClick={() => setOpen({ permanent: false })}>
        Delete subject
      </button>
      {open && (
        <PlanDialog
          title={`Delete ${subject}`}
          action="Delete"
          change={{ call: "deleteSubject", subject, ...open }}
          onDone={() => goTo("schemas")}
          onClose={() => setOpen(undefined)}
        >
          <p>
            <Check label="Delete permanently" value={open.permanent} onValue={(permanent) => setOpen({ permanent })} />
          </p>
        </PlanDialog>
      )}
    </>
  )
}

interface VersionProps {
  readonly details: Success<"Subject">
  readonly version: number
  readonly base: string | undefined
}

function VersionView({ details: { subject, compatibility, inherited }, version, base }: VersionProps) {
  const { value, error } = useCall("SchemaVersion", { subject, version })
  if (value === undefined) return error === undefined ? <Waiting /> : <Problem error={error} />
  return (
    <>
      <Facts
        facts={{
          Type: value.type,
          "Schema id": <a href={hrefOf("schemas", "ids", value.id)}>{value.id}</a>,
          Compatibility: `${compatibility}${inherited ? " (global)" : ""}`,
          ...(value.guid === undefined ? {} : { GUID: <span class="code">{value.guid}</span> })
        }}
      />
      {base === undefined ? (
        <SchemaText stored={value} name={`${subject}-v${version}`} />
      ) : (
        <Comparison shown={value} base={Number(base)} />
      )}
      <References stored={value} />
    </>
  )
}

function Comparison({ shown, base }: { readonly shown: Version; readonly base: number }) {
  const { value, error } = useCall("SchemaVersion", { subject: shown.subject, version: base })
  const texts = useMemo(() => value && { before: comparedText(value), after: comparedText(shown) }, [value, shown])
  if (texts === undefined) return error === undefined ? <Waiting /> : <Problem error={error} />
  return <DiffView key={base} title={`From version ${base} to version ${shown.version}`} {...texts} />
}

function SchemaText({ stored, name }: { readonly stored: Stored; readonly name: string }) {
  const text = useMemo(() => prettyOf(stored), [stored])
  return (
    <div class="box schema">
      <p class="tools">
        <span class="soft">{bytes(new Blob([stored.schema]).size)}</span>
        <CopyButton text={() => text} />
        <button type="button" onClick={() => download(`${name}.${EXTENSIONS[stored.type] ?? "txt"}`, [text, "\n"])}>
          Download
        </button>
      </p>
      <LongText content={text} />
    </div>
  )
}

const VersionCells = ({ subject, version }: { readonly subject: string; readonly version: number }) => (
  <>
    <td>
      <a data-row class="code" href={hrefOf("schemas", "subjects", subject, version)}>
        {subject}
      </a>
    </td>
    <td class="number">{version}</td>
  </>
)

function References({ stored: { references } }: { readonly stored: Stored }) {
  if (references.length === 0) return null
  return (
    <section>
      <h2>References</h2>
      <Table columns={["Name", "Subject", "Version"]} numbers={["Version"]}>
        {references.map(({ name, subject, version }) => (
          <tr key={name}>
            <td class="code name">{name}</td>
            <VersionCells subject={subject} version={version} />
          </tr>
        ))}
      </Table>
    </section>
  )
}

/** A record names its schema by id or GUID, which may belong to several subjects, or to none after a deletion. */
export function SchemaIdPage({ id }: { readonly id: string }) {
  const { value, error } = useCall("SchemaById", { id })
  const visible = useVisible("subjects")
  return (
    <>
      <Heading title={`Schema ${id}`} note={value?.type} />
      <Problem error={error} />
      {value === undefined && error === undefined && <Waiting />}
      {value !== undefined && (
        <>
          <SchemaText stored={value} name={`schema-${id}`} />
          {value.versions.length > 0 && (
            <section>
              <h2>Subjects{visible}</h2>
              <Table columns={["Subject", "Version"]} numbers={["Version"]}>
                {value.versions.slice(0, PAGE_SIZE).map((one) => (
                  <tr key={`${one.version} ${one.subject}`}>
                    <VersionCells {...one} />
                  </tr>
                ))}
              </Table>
              {value.versions.length > PAGE_SIZE && (
                <p class="soft">{plural(value.versions.length - PAGE_SIZE, "other")} not shown.</p>
              )}
            </section>
          )}
          <References stored={value} />
        </>
      )}
    </>
  )
}
