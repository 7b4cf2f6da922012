/** A share group's dead jobs and waiting jobs, with the buttons that redrive or discard the dead ones. */

import { useState } from "preact/hooks"
import type { May } from "../api/Allowed.ts"
import { call, type Success } from "../api/Calls.ts"
import { useAction, useCall } from "../api/Hooks.ts"
import { count, formatTime, plural } from "../model/Format.ts"
import { hrefOf } from "../model/Route.ts"
import { Confirm } from "../parts/Dialog.tsx"
import { Findings, Problem } from "../parts/Notes.tsx"
import { PlanDialog } from "../parts/PlanDialog.tsx"
import { SCROLLABLE } from "../parts/Scrollable.ts"
import { RowButton, Table } from "../parts/Table.tsx"
import { withVisibleControls } from "../text/Bytes.ts"

const POLL_MS = 5_000
const LIMITS = [10, 100, 1_000]
const SUMMARY_LENGTH = 80
const COLUMNS = ["Job id", "Topic", "Attempts", "Value", "Last error"]

type JobList = Success<"Jobs">

function Text({ text, stack }: { readonly text: string; readonly stack?: string | null | undefined }) {
  const summary = text.split("\n")[0]!.slice(0, SUMMARY_LENGTH)
  return (
    <td class="code name">
      {summary === text && !stack ? (
        withVisibleControls(text)
      ) : (
        <details>
          <summary>{withVisibleControls(summary)}</summary>
          <pre {...SCROLLABLE} class="text">
            {withVisibleControls(stack ? `${text}\n\n${stack}` : text)}
          </pre>
        </details>
      )}
    </td>
  )
}

const Cells = ({ atMs, job }: { readonly atMs: number; readonly job: JobList["waiting" | "dead"]["jobs"][number] }) => (
  <>
    <td>{formatTime(atMs)}</td>
    <td class="code">{job.jobId ?? "–"}</td>
    <td class="code">{job.topic}</td>
    <td class="number">{count(job.attempts)}</td>
    <Text text={job.value ?? "–"} />
    <Text text={job.error ?? "–"} stack={"stack" in job ? job.stack : undefined} />
  </>
)

const Outcome = ({ redriven, failed, failures: [first] }: Success<"Redrive">) => (
  <p role="status" class={failed > 0 ? "warn" : "soft"}>
    {plural(redriven, "job")} will run again.
    {first && ` ${plural(failed, "job")} cannot be retried. Job ${first.id}: ${first.reason}`}
  </p>
)

interface DeadJobsProps {
  readonly group: string
  readonly dead: JobList["dead"]
  readonly may: May
  readonly refresh: () => void
}

type Discarded = { readonly id: string } | { readonly all: true }

const Discard = (props: DeadJobsProps & { readonly which: Discarded; readonly onClose: () => void }) => (
  <PlanDialog
    title={"id" in props.which ? `Discard job ${props.which.id}` : "Discard all dead jobs"}
    action="Discard"
    change={{ call: "discard", group: props.group, ...props.which }}
    onClose={() => {
      props.onClose()
      props.refresh()
    }}
  />
)

function DeadJobs(props: DeadJobsProps) {
  const { group, dead, may, refresh } = props
  const [outcome, setOutcome] = useState<Success<"Redrive"> | undefined>(undefined)
  const [isAsking, setAsking] = useState(false)
  const [discarding, setDiscarding] = useState<Discarded | undefined>(undefined)
  const { busy, error, run } = useAction()
  const isEmpty = dead.count === 0 && dead.isComplete
  const redrive = async (id?: string) => {
    setOutcome(undefined)
    setOutcome(await call("Redrive", { group, id }).finally(refresh))
  }
  return (
    <>
      <div class="line heading">
        <h2>
          {plural(dead.count, "dead job")} in {!dead.isComplete && "the oldest part of "}
          <a class="code" href={hrefOf("topics", dead.topic ?? "")}>
            {dead.topic}
          </a>
        </h2>
        {may("Redrive") && (
          <button type="button" disabled={isEmpty} onClick={() => setAsking(true)}>
            Retry all
          </button>
        )}
        {may("Discard") && (
          <button type="button" disabled={isEmpty} onClick={() => setDiscarding({ all: true })}>
            Discard all
          </button>
        )}
      </div>
      <Problem error={error} />
      {outcome && <Outcome {...outcome} />}
      {dead.jobs.length > 0 && (
        <Table columns={["Id", "Failed", ...COLUMNS, ""]} numbers={["Attempts"]}>
          {dead.jobs.map((job) => (
            <tr key={job.id}>
              <td class="code">{job.id}</td>
              <Cells atMs={job.failedAtMs} job={job} />
              <td class="actions">
                {may("Redrive") && (
                  <RowButton
                    text="Retry"
                    label={`Retry job ${job.id}`}
                    onClick={() => busy || run(() => redrive(job.id))}
                  />
                )}
                {may("Discard") && (
                  <RowButton
                    text="Discard"
                    label={`Discard job ${job.id}`}
                    onClick={() => setDiscarding({ id: job.id })}
                  />
                )}
              </td>
            </tr>
          ))}
        </Table>
      )}
      {discarding && <Discard {...props} which={discarding} onClose={() => setDiscarding(undefined)} />}
      {isAsking && (
        <Confirm title="Retry all dead jobs" action="Retry" run={redrive} onClose={() => setAsking(false)}>
          The queue workers of {group} will run each dead job again, with fresh attempts. Other groups will not.
        </Confirm>
      )}
    </>
  )
}

export function Jobs({ group, may }: Pick<DeadJobsProps, "group" | "may">) {
  const [step, setStep] = useState(0)
  const { value, error, refresh } = useCall("Jobs", { group, limit: LIMITS[step] }, POLL_MS)
  const more = (list: JobList["waiting" | "dead"]) =>
    list.count > list.jobs.length && (
      <p class="more">
        {count(list.count - list.jobs.length)} more.{" "}
        <button type="button" disabled={step === LIMITS.length - 1} onClick={() => setStep(step + 1)}>
          Show more
        </button>
      </p>
    )
  return (
    <>
      <Problem error={error} />
      <Findings findings={value?.findings} />
      {value?.dead.topic && (
        <section aria-label="Dead jobs">
          <DeadJobs group={group} dead={value.dead} may={may} refresh={refresh} />
          {more(value.dead)}
        </section>
      )}
      {value !== undefined && value.waiting.count > 0 && (
        <section aria-label="Waiting jobs">
          <h2>{plural(value.waiting.count, "waiting job")}</h2>
          <Table columns={["Due", ...COLUMNS]} numbers={["Attempts"]}>
            {value.waiting.jobs.map((job, at) => (
              <tr key={`${at} ${job.dueAtMs}`}>
                <Cells atMs={job.dueAtMs} job={job} />
              </tr>
            ))}
          </Table>
          {more(value.waiting)}
        </section>
      )}
    </>
  )
}
