/** Compares what the zoo has raised with the table in docs/monitoring.md that lists what is right. */
import assert from "node:assert/strict"
import { readFileSync } from "node:fs"
import type { Finding } from "../../packages/cli/src/commands/doctor/Findings.ts"
import type { Ended } from "../support/CommandProcess.ts"
import type { Alert } from "./Series.ts"

/** An alert, or a warning or problem of `doctor`. */
export interface Raised {
  /** An alert's name, or a condition's code. */
  readonly name: string
  readonly period: string
  readonly group: string | undefined
  readonly isAlert: boolean
  readonly detail: string
  /** Whether the next run of `doctor` no longer had it. */
  readonly isBrief?: boolean
}

export const SICK_PERIOD = "sick"

/** By the first cell of each row in the manual's table, what that row may excuse. */
const SITUATIONS: Readonly<Record<string, (raised: Raised) => boolean>> = {
  "A node restarts": ({ period }) => period === "restart",
  "A partition changes its leader or its replicas": ({ isBrief }) => isBrief === true,
  "A throttled move runs": ({ period }) => period === "move",
  "Kafka's console consumer gets records without `--group`": ({ group }) => /^console-consumer-/.test(group ?? "")
}

/** These depend on the host's load, disk and limits. They are shown, but do not fail the check. */
const OF_THE_HOST: ReadonlyArray<string> = [
  ...["ChronikEventLoopBlocked", "ChronikDiskSlow", "ChronikDiskSoonFull", "ChronikDiskLow"],
  ...["session-extended", "low-disk-space", "low-open-file-limit", "directory-volatile"]
]

export const raisedByAlert = ({ labels, period, minutes }: Alert): Raised => ({
  name: labels.alertname === "ChronikCondition" ? labels.code! : labels.alertname!,
  period,
  group: labels.group,
  isAlert: true,
  detail: `for ${minutes} minutes${labels.topic === undefined ? "" : `, in ${labels.topic}`}`
})

export function raisedByDoctor({ stdout, stderr }: Ended, period: string): ReadonlyArray<Raised> {
  assert(stdout !== "", `doctor has failed: ${stderr}`)
  const findings: ReadonlyArray<Finding> = JSON.parse(stdout)
  return findings
    .filter(({ level }) => level === "warning" || level === "problem")
    .map(({ code, reason, text }) => ({
      name: code ?? reason._tag,
      period,
      group: (reason as { readonly group?: string }).group,
      isAlert: false,
      detail: text
    }))
}

/** Returns, for each row of the manual's table, its situation and the names in its second cell. */
function explained(): ReadonlyArray<{ readonly situation: string; readonly names: ReadonlyArray<string> }> {
  const page = readFileSync(new URL("../../docs/monitoring.md", import.meta.url), "utf8")
  const section = page.split(/^#+ /m).find((text) => text.startsWith("What a healthy cluster raises"))!
  const rows = Array.from(section.matchAll(/^\| (.*?) \| (.*?) \|/gm)).slice(1)
  assert.deepEqual(
    rows.map(([, situation]) => situation),
    Object.keys(SITUATIONS)
  )
  return rows.map(([, situation, names]) => ({ situation: situation!, names: names!.match(/(?<=`)[\w-]+(?=`)/g)! }))
}

const ROWS = explained()

const isExplained = (raised: Raised): boolean =>
  ROWS.some(({ situation, names }) => names.includes(raised.name) && SITUATIONS[situation]!(raised))

/** Returns whether a finding is right only if it ends at once. */
export const needsSecondLook = (raised: Raised): boolean =>
  !isExplained(raised) && isExplained({ ...raised, isBrief: true })

export function judge(
  all: ReadonlyArray<Raised>,
  sickGroups: ReadonlyArray<string>
): { readonly lines: ReadonlyArray<string>; readonly isPassed: boolean } {
  const verdictOf = (raised: Raised): string => {
    if (sickGroups.includes(raised.group ?? "")) return "sick"
    if (OF_THE_HOST.includes(raised.name)) return "host"
    return isExplained(raised) ? "explained" : "FALSE ALARM"
  }
  const headOf = (raised: Raised): string =>
    `${verdictOf(raised).padEnd(11)}  ${raised.isAlert ? "alert " : "doctor"}  ${raised.name} ${raised.group ?? ""}`
  const lines = Array.from(Map.groupBy(all, headOf), ([head, alike]) => {
    const periods = Array.from(
      Map.groupBy(alike, ({ period }) => period),
      ([name, own]) => `${own.length} × ${name}`
    )
    return `${head.trimEnd()} (${periods.join(", ")}): ${alike[0]!.detail}`
  })
  const missed = sickGroups.flatMap((group) =>
    [true, false]
      .filter((isAlert) => !all.some((raised) => raised.isAlert === isAlert && raised.group === group))
      .map((isAlert) => `MISSED       ${isAlert ? "alert " : "doctor"}  ${group}`)
  )
  return {
    lines: [...lines.toSorted(), ...missed],
    isPassed: missed.length === 0 && all.every((raised) => verdictOf(raised) !== "FALSE ALARM")
  }
}
