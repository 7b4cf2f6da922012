/** `group jobs | redrive | discard`, for share groups of any Kafka-compatible cluster. */

import { type JobList, LIMIT_MAX, type ListedJob, listJobs } from "@chronik-effect/client/letters/JobList.ts"
import { redrive as redriveJobs, selectsOneOrAll } from "@chronik-effect/client/letters/Redrive.ts"
import { linesOf } from "@chronik-effect/core/base/Escapes.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { discard as discardJobs } from "@chronik-effect/plans/kinds/GroupKinds.ts"
import { readInt } from "@chronik-effect/platform/input/Values.ts"
import { CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print, warn } from "@chronik-effect/platform/terminal/Output.ts"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { planOf, runChange } from "../../connect/Confirm.ts"
import { withClient } from "../../connect/WithClient.ts"
import { printDryRun } from "../../render/dryRun.ts"
import { renderTable } from "../../render/table.ts"

const VALUE_WIDTH = 40
const ERROR_WIDTH = 100

const cut = (text: string, width: number): string =>
  text.length > width ? `${text.slice(0, width - 1).replace(/\p{Cs}$/u, "")}…` : text
const timeOf = (ms: number): string => new Date(ms).toJSON()?.replace(/\.\d+/, "") ?? `${ms}`

function printJobs<A extends ListedJob>(
  { count, jobs }: { readonly count: number; readonly jobs: ReadonlyArray<A> },
  titles: ReadonlyArray<string>,
  cellsOf: (job: A) => ReadonlyArray<string>
): void {
  const columns = [...titles, "TOPIC", "ATTEMPTS", "VALUE", "LAST ERROR"].map((title) => ({ title }))
  const rows = jobs.map((job) => [
    ...cellsOf(job),
    job.topic,
    `${job.attempts}`,
    cut(job.value ?? "-", VALUE_WIDTH),
    cut(job.error?.split("\n")[0] ?? "-", ERROR_WIDTH)
  ])
  if (rows.length > 0) print(renderTable(columns, rows))
  if (count > rows.length) print(`${count - rows.length} more. Raise --limit to list them.`)
}

function printLetters(group: string, wanted: string, { jobs, isComplete }: JobList["dead"]): number {
  const where = isComplete ? "" : " among the dead letters that could be read"
  if (jobs.length === 0)
    throw new CliFailure(`Group ${group} has no dead job "${wanted}"${where}. It may be redriven or discarded.`)
  for (const { id, jobId, topic, failedAtMs, attempts, value, error, stack } of jobs) {
    print(
      `Job ${jobId ?? "-"} of ${topic} failed at ${timeOf(failedAtMs)}, after ${plural(attempts, "attempt")}. Its dead letter is ${id}.`
    )
    print([
      `Value: ${value ?? "-"}`,
      ...linesOf(`Error: ${error ?? "-"}`),
      ...(stack === null ? [] : ["", ...linesOf(stack)])
    ])
  }
  return 0
}

export async function jobs(parsed: Parsed): Promise<number> {
  const limit = readInt(parsed.flags.get("limit")?.[0] ?? "100", "--limit", 0, LIMIT_MAX, "a number of jobs")
  const id = parsed.flags.get("id")?.[0]
  const options = { limit, id, deadLetter: parsed.flags.get("dead-letter")?.[0] }
  const { waiting, dead, findings } = await withClient(parsed, (client) =>
    listJobs(client, parsed.arguments[0]!, options)
  )
  if (isSet(parsed, "json")) {
    print(JSON.stringify({ waiting, dead, findings }))
    return 0
  }
  if (id !== undefined) return printLetters(parsed.arguments[0]!, id, dead)
  print(plural(waiting.count, "waiting job"))
  printJobs(waiting, ["DUE"], ({ dueAtMs }) => [timeOf(dueAtMs)])
  const isHidden = findings?.some(({ reason }) => reason._tag === "open-transaction" && reason.topic === dead.topic)
  const advice = isHidden ? "" : " A higher --limit reads more of it."
  const where = dead.isComplete ? dead.topic : `the oldest part of ${dead.topic}.${advice}`
  print(["", where === null ? "The group has no dead-letter topic." : `${plural(dead.count, "dead job")} in ${where}`])
  printJobs(dead, ["ID", "JOB ID", "FAILED"], ({ id, jobId, failedAtMs }) => [id, jobId ?? "-", timeOf(failedAtMs)])
  for (const { message } of findings ?? []) warn(message)
  return 0
}

const nothingLeft = (group: string, id: string | undefined): string =>
  id === undefined ? `Group ${group} has no dead jobs.` : `Job ${id} is already redriven or discarded.`

export async function redrive(parsed: Parsed): Promise<number> {
  const group = parsed.arguments[0]!
  const options = { id: parsed.flags.get("id")?.[0], deadLetter: parsed.flags.get("dead-letter")?.[0] }
  if (isSet(parsed, "dry-run")) {
    // A discard selects the same jobs.
    const change = { call: "discard", group, ...options, all: options.id === undefined } as const
    const { plan, seen } = await withClient(parsed, (client) => planOf(discardJobs, client, change))
    const jobs = `${seen.isComplete ? "" : "At least "}${plural(seen.count, "dead job")}`
    const effects = plan.effects.map(() => `${jobs} will be redriven to the queue workers of group ${group}.`)
    printDryRun(parsed, effects, plan)
    return 0
  }
  const result = await withClient(parsed, (client) => redriveJobs(client, group, options))
  const { redriven, failed, failures } = result
  if (isSet(parsed, "json")) print(JSON.stringify(result))
  else if (redriven + failed > 0) {
    print(`${plural(redriven, "job")} redriven to the queue workers of group ${group}.`)
    for (const { id, reason } of failures) print(`Job ${id}: ${reason}`)
    if (failed > failures.length) print(`and ${plural(failed - failures.length, "more job")}`)
  } else print(nothingLeft(group, options.id))
  if (failed > 0) throw new CliFailure(`${plural(failed, "job")} could not be redriven.`)
  return 0
}

export async function discard(parsed: Parsed): Promise<number> {
  const group = parsed.arguments[0]!
  const id = parsed.flags.get("id")?.[0]
  const options = { id, all: isSet(parsed, "all"), deadLetter: parsed.flags.get("dead-letter")?.[0] }
  if (!selectsOneOrAll(options)) throw usage("Specify either --id for one dead job, or --all.")
  const done = await withClient(parsed, (client) =>
    runChange(parsed, discardJobs, client, { call: "discard", group, ...options })
  )
  if (done === undefined) return 0
  const { discarded } = done.result
  if (isSet(parsed, "json")) print(JSON.stringify({ discarded }))
  else print(discarded > 0 ? `${plural(discarded, "dead job")} of group ${group} discarded.` : nothingLeft(group, id))
  return 0
}
