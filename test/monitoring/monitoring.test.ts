/** The dashboard and the alert rules use only metrics that a node exports, and Prometheus accepts their expressions. */
import { spawnSync } from "node:child_process"
import { mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { fileURLToPath } from "node:url"
import { metricsText } from "@chronik-effect/server/admin/metrics/Metrics.ts"
import { Effect } from "effect"
import parse from "parse-prometheus-text-format"
import { expect, it } from "vitest"
import { startNode } from "../support/Site.ts"

const read = (name: string) => readFileSync(new URL(`../../monitoring/${name}`, import.meta.url), "utf8")
const alerts = read("alerts.yml")
const dashboard = read("grafana.json")

const expressions: Array<string> = []
JSON.parse(dashboard, (key, value) => {
  if (key === "expr") expressions.push(value)
  return value
})

/** Returns the metric families that a text mentions. */
const named = (text: string): ReadonlyArray<string> =>
  [...new Set(text.match(/\b(chronik|process)_[a-z_]+/g))]
    .map((name) => name.replace(/_(bucket|sum|count)$/, ""))
    .sort()

it("uses only metrics that a node exports", async () => {
  // A real disk is needed for the disk space metrics.
  using dataDir = mkdtempDisposableSync(join(tmpdir(), "chronik-monitoring-"))
  await using node = await startNode({ dataDir: dataDir.path, logLevel: "error" })
  const page = await Effect.runPromiseWith(node.services)(metricsText)
  const measured = new Set(parse(page).map(({ name }) => name))
  expect(measured.size).toBeGreaterThan(40)
  const missing = (text: string) => named(text).filter((name) => !measured.has(name))
  expect(named(alerts).length).toBeGreaterThan(10)
  expect(named(dashboard).length).toBeGreaterThan(20)
  expect([missing(alerts), missing(dashboard)]).toEqual([[], []])
})

it("the alerts fire when nodes are down, jobs are lost or certificates expire, and only then", {
  tags: ["promtool", "full"]
}, () => {
  const cases = fileURLToPath(new URL("./alerts.test.yml", import.meta.url))
  const { stdout, stderr, status } = spawnSync("promtool", ["test", "rules", cases], { encoding: "utf8" })
  expect([stderr.trim(), status], stdout).toEqual(["", 0])
})

it("the guide's rule reports a new dead letter, but no counter that moves or pauses", { tags: ["promtool"] }, () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-rules-"))
  const series = (group: string, instance: string, values: string) => ({
    series: `chronik_share_group_dead_letters_total{job="chronik",group="${group}",topic="t",instance="${instance}"}`,
    values
  })
  const firing = (group: string) => ({
    exp_labels: { job: "chronik", group, severity: "warning" },
    exp_annotations: {
      summary: `Group ${group} has new dead letters`,
      description: `To list them, run "chronik-effect group jobs ${group}".`
    }
  })
  const input_series = [
    series("grows", "a", "2x99 3x99"),
    series("appears", "a", "_x100 1x99"),
    series("moves", "a", "2x99 stale"),
    series("moves", "b", "_x100 2x99"),
    series("pauses", "a", "2x40 stale _x20 2x140"),
    series("healthy", "a", "_x100 0x99")
  ]
  const alert_rule_test = [
    { eval_time: "110m", alertname: "NewDeadLetters", exp_alerts: ["grows", "appears"].map(firing) },
    { eval_time: "170m", alertname: "NewDeadLetters", exp_alerts: [] }
  ]
  const cases = { rule_files: ["rules.yml"], tests: [{ interval: "1m", input_series, alert_rule_test }] }
  writeFileSync(
    join(folder.path, "rules.yml"),
    /^groups:\n {2}- name: jobs\n[^`]*/m.exec(read("../docs/monitoring.md"))![0]
  )
  writeFileSync(join(folder.path, "cases.yml"), JSON.stringify(cases))
  const { stdout, stderr, status } = spawnSync("promtool", ["test", "rules", "cases.yml"], {
    cwd: folder.path,
    encoding: "utf8"
  })
  expect([stderr.trim(), status], stdout).toEqual(["", 0])
})

it("Prometheus accepts every expression", { tags: ["promtool"] }, () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-rules-"))
  const check = (rules: string) => {
    const file = join(folder.path, "rules.yml")
    writeFileSync(file, rules)
    const { stdout, stderr, status } = spawnSync("promtool", ["check", "rules", file], { encoding: "utf8" })
    expect([stderr, status]).toEqual(["", 0])
    return stdout
  }
  expect(check(alerts)).toContain("SUCCESS")
  expect(expressions.length).toBeGreaterThan(20)
  // Grafana substitutes the interval.
  const rules = expressions.map((expr, i) => ({
    record: `panel_${i}`,
    expr: expr.replaceAll("$__rate_interval", "1m")
  }))
  expect(check(JSON.stringify({ groups: [{ name: "panels", rules }] }))).toContain(`${rules.length} rules found`)
})
