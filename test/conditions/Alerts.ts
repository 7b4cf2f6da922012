/** Evaluates the bundled alerts on the metrics of real nodes, as if those stayed the same for a day. */
import { spawnSync } from "node:child_process"
import { writeFileSync } from "node:fs"
import { join } from "node:path"
import { fileURLToPath } from "node:url"
import { CONDITIONS, type ConditionCode } from "@chronik-effect/core/conditions/Conditions.ts"
import { isPresent, maySkip, PROGRAMS } from "../ci/Programs.ts"
import { read } from "../tidy/Documents.ts"

export const evaluatesAlerts: boolean = !maySkip() || isPresent(PROGRAMS.promtool)

const RULES = fileURLToPath(new URL("../../monitoring/alerts.yml", import.meta.url))
const USED = new Set(read("monitoring/alerts.yml").match(/chronik_\w+/g))
/** With one sample per hour, a rule that needs a history of minutes finds nothing. */
const HOURS = 25

/** A topic has only the worst of these conditions. */
const WORST_FIRST = ["leaderless", "rejecting-writes", "under-replicated"]

/** These conditions and their alerts last for an hour. */
const ENDS_BY_ITSELF = ["jobs-discarded", "unfinished-records-deleted"]

const seriesOf = (page: string, instance: number) =>
  [...page.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)].flatMap(([, name, labels = "", value]) => {
    if (!USED.has(name!)) return []
    const isTime = name!.endsWith("_timestamp_seconds")
    const values = isTime ? `${Math.round(Number(value) - Date.now() / 1_000)}+3600x${HOURS}` : `${value}+0x${HOURS}`
    return { series: `${name}{job="log",instance="${instance}",${labels}}`, values }
  })

/** Selects the alerts that the table names for these codes. */
const alertsOf = (codes: ReadonlyArray<string>): string => {
  const names = codes.flatMap((code) => CONDITIONS[code as ConditionCode].alerts ?? [])
  const firing = 'ALERTS{alertstate="firing",'
  return `(${firing}alertname=~"${names.join("|")}"} or ${firing}alertname="ChronikCondition",code=~"${codes.join("|")}"})`
}

/**
 * Returns promtool's complaint, or nothing if the two sides agree: `code` has raised one of its alerts, and every alert
 * belongs to a code that `doctor` has found.
 */
export function disagreementOf(
  folder: string,
  pages: ReadonlyArray<string>,
  code: ConditionCode,
  found: ReadonlyArray<string>
): string {
  const { isFoundByClient, alerts } = CONDITIONS[code]
  const raises = !isFoundByClient && alerts?.length !== 0
  const worst = WORST_FIRST.findIndex((one) => found.includes(one))
  const explained = worst < 0 ? found : [...found, ...WORST_FIRST.slice(worst)]
  const expectations = [
    { expr: `group(${alertsOf([code])})`, exp_samples: raises ? [{ labels: "{}", value: 1 }] : [] },
    { expr: `ALERTS{alertstate="firing"} unless ${alertsOf(explained)}`, exp_samples: [] }
  ]
  const test = {
    interval: "1h",
    input_series: pages.flatMap(seriesOf),
    promql_expr_test: expectations.map((one) => ({
      ...one,
      eval_time: `${ENDS_BY_ITSELF.includes(code) ? 0 : HOURS}h`
    }))
  }
  const file = join(folder, "alerts.test.json")
  writeFileSync(file, JSON.stringify({ rule_files: [RULES], evaluation_interval: "1h", tests: [test] }))
  // With Go's defaults, garbage collection and idle threads take a third of the CPU time.
  const env = { ...process.env, GOGC: "400", GOMAXPROCS: "1" }
  const { status, stdout, stderr, error } = spawnSync("promtool", ["test", "rules", file], { encoding: "utf8", env })
  return status === 0 ? "" : `${error ?? ""}${stdout}${stderr}`
}
