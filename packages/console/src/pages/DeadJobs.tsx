/** A share group's dead jobs, with their search, their selection, and the buttons that redrive or discard them. */
import { useState } from "preact/hooks"
import type { May } from "../api/Allowed.ts"
import { call, type Success } from "../api/Calls.ts"
import { useAction, useOutcome } from "../api/Hooks.ts"
import { count, plural } from "../model/Format.ts"
import { hrefOf } from "../model/Route.ts"
import { ActionButton } from "../parts/ActionButton.tsx"
import { Confirm } from "../parts/Dialog.tsx"
import { Bar, Check, Search } from "../parts/Fields.tsx"
import { Problem } from "../parts/Notes.tsx"
import { PlanDialog } from "../parts/PlanDialog.tsx"
import { RowButton } from "../parts/Table.tsx"
import { type JobList, JobTable } from "./JobTable.tsx"

type DeadJob = JobList["dead"]["jobs"][number]

/** A dialog keeps the ids with which it was opened, whatever happens to the list. */
interface Question {
  readonly call: "Redrive" | "Discard"
  readonly ids: ReadonlyArray<string> | "all"
}

interface Props {
  readonly group: string
  readonly dead: JobList["dead"]
  readonly may: May
  readonly search: string
  /** Whether `dead` is not yet the result of `search`. */
  readonly isOutdated: boolean
  readonly onSearch: (search: string) => void
  readonly refresh: () => void
}

const ACTIONS = [
  ["Redrive", "Retry"],
  ["Discard", "Discard"]
] as const

/** A dead-letter topic that is created again has other jobs at the same offsets. */
const keyOf = ({ id, failedAtMs }: DeadJob): string => `${id} ${failedAtMs}`

/** It keeps its line while it is empty, so that the rows below it do not move. */
function Outcome({ outcome }: { readonly outcome: Success<"Redrive"> | undefined }) {
  const { redriven, failed = 0, failures: [first] = [] } = outcome ?? {}
  return (
    <p role="status" class={failed > 0 ? "outcome warn" : "outcome soft"}>
      {redriven !== undefined && `${plural(redriven, "job")} will run again.`}
      {first && ` ${plural(failed, "job")} cannot be retried. Job ${first.id}: ${first.reason}`}
    </p>
  )
}

const CountNote = () => (
  <p class="note">
    “Dead letters” above is a running total. This list leaves out the jobs that have been retried, discarded or deleted.
  </p>
)

export function DeadJobs(props: Props) {
  const { group, dead, may, search, isOutdated, refresh } = props
  const [outcome, setOutcome] = useOutcome<Success<"Redrive">>()
  const [question, ask] = useState<Question>()
  const [picked, setPicked] = useState<ReadonlySet<string>>(new Set())
  const { busy, error, run } = useAction()
  const actions = ACTIONS.filter(([tag]) => may(tag))
  // Only the jobs that the user sees can be selected.
  const selected = dead.jobs.filter((job) => picked.has(keyOf(job)))
  const pick = (jobs: ReadonlyArray<DeadJob>) => setPicked(new Set(jobs.map(keyOf)))
  const redrive = async (ids: Question["ids"]) => {
    setOutcome(await call("Redrive", ids === "all" ? { group } : { group, id: ids.join() }).finally(refresh))
  }
  const buttons = (job: DeadJob) =>
    actions.map(([tag, text]) => {
      const names = { text, label: `${text} job ${job.id}` }
      return tag === "Discard" ? (
        <RowButton key={tag} {...names} onClick={() => ask({ call: tag, ids: [job.id] })} />
      ) : (
        <ActionButton key={tag} {...names} busy={busy} onClick={() => run(() => redrive([job.id]))} />
      )
    })
  const box = (job: DeadJob) => (
    <input
      type="checkbox"
      aria-label={`Select job ${job.id}`}
      checked={picked.has(keyOf(job))}
      disabled={isOutdated}
      onChange={(event) =>
        pick(event.currentTarget.checked ? [...selected, job] : selected.filter((one) => one !== job))
      }
    />
  )
  const onSearch = (text: string) => {
    pick([])
    props.onSearch(text)
  }
  const onClose = () => {
    ask(undefined)
    refresh()
  }
  const mayAct = actions.length > 0
  return (
    <>
      <Heading {...props} ask={ask} />
      <CountNote />
      {(search !== "" || dead.count > 0) && (
        <Bar>
          <Search label="Search dead jobs" hint="Search keys, values and errors" value={search} onValue={onSearch} />
          {mayAct && !isOutdated && dead.jobs.length > 0 && (
            <Selection {...props} selected={selected} pick={pick} ask={ask} />
          )}
        </Bar>
      )}
      {search !== "" && <Searched {...props} />}
      <Problem error={error} />
      <Outcome outcome={outcome} />
      {dead.jobs.length > 0 && (
        <JobTable
          jobs={dead.jobs}
          time="Failed"
          linkTo={({ id }) => `${hrefOf("topics", dead.topic ?? "")}?record=${id}`}
          before={mayAct ? box : undefined}
          after={mayAct ? buttons : undefined}
        />
      )}
      {question && <Asking {...question} group={group} redrive={redrive} onClose={onClose} />}
    </>
  )
}

interface AskProps extends Props {
  readonly ask: (question: Question) => void
}

/** During a search, "all" could be taken to mean the matches, so it is not offered. */
const Heading = ({ dead, may, search, ask }: AskProps) => (
  <div class="line heading">
    <h2>
      {plural(dead.count, "dead job")} in {!dead.isComplete && "the oldest part of "}
      <a class="code" href={hrefOf("topics", dead.topic ?? "")}>
        {dead.topic}
      </a>
    </h2>
    <div class="buttons">
      {ACTIONS.filter(([tag]) => may(tag)).map(([tag, text]) => (
        <button
          key={tag}
          type="button"
          disabled={search !== "" || (dead.count === 0 && dead.isComplete)}
          onClick={() => ask({ call: tag, ids: "all" })}
        >
          {text} all
        </button>
      ))}
    </div>
  </div>
)

interface SelectionProps extends AskProps {
  readonly selected: ReadonlyArray<DeadJob>
  readonly pick: (jobs: ReadonlyArray<DeadJob>) => void
}

const Selection = ({ dead: { jobs }, may, selected, pick, ask }: SelectionProps) => (
  <>
    <Check
      label={`Select the ${count(jobs.length)} shown`}
      value={selected.length === jobs.length}
      onValue={(isOn) => pick(isOn ? jobs : [])}
    />
    {ACTIONS.filter(([tag]) => may(tag) && selected.length > 0).map(([tag, text]) => (
      <button key={tag} type="button" onClick={() => ask({ call: tag, ids: selected.map(({ id }) => id) })}>
        {text} {count(selected.length)} selected
      </button>
    ))}
  </>
)

function Searched({ dead: { topic, count: total, matches, isComplete }, search, isOutdated }: Props) {
  if (isOutdated) return <p class="more searched">Searching…</p>
  if (matches === undefined) return <p class="warn searched">This node cannot search, so the list is not filtered.</p>
  const found = `${count(matches)} of ${plural(total, "dead job")} ${matches === 1 ? "matches" : "match"}.`
  if (isComplete) return <p class="more searched">{found}</p>
  return (
    <p class="warn searched">
      {found} The search has not covered all dead jobs, so more may match. You can also{" "}
      <a href={`${hrefOf("topics", topic ?? "")}?${new URLSearchParams({ search })}`}>search the whole topic</a>.
    </p>
  )
}

interface AskingProps extends Question {
  readonly group: string
  readonly redrive: (ids: Question["ids"]) => Promise<void>
  readonly onClose: () => void
}

function Asking({ call: tag, ids, group, redrive, onClose }: AskingProps) {
  const jobs = ids === "all" ? "all dead jobs" : ids.length === 1 ? `job ${ids[0]}` : plural(ids.length, "selected job")
  if (tag === "Discard") {
    const change = { call: "discard", group, ...(ids === "all" ? { all: true } : { id: ids.join() }) } as const
    return <PlanDialog title={`Discard ${jobs}`} action="Discard" change={change} onClose={onClose} />
  }
  return (
    <Confirm title={`Retry ${jobs}`} action="Retry" run={() => redrive(ids)} onClose={onClose}>
      The queue workers of {group} will run {jobs} again, with fresh attempts. Other groups will not.
    </Confirm>
  )
}
