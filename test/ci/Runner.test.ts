import { spawnSync } from "node:child_process"
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { beforeEach, expect, it } from "vitest"
import { inPart } from "./Part.ts"
import { Runner, type RunnerOptions } from "./Runner.ts"
import { COMMIT_LANES, each, type Step, shardOf, step } from "./Steps.ts"

let logs: string
beforeEach(() => {
  logs = mkdtempSync(join(tmpdir(), "chronik-ci-"))
  return () => rmSync(logs, { recursive: true })
})

async function run(steps: ReadonlyArray<Step>, options: Partial<RunnerOptions> = {}) {
  const lines: Array<string> = []
  const { signal } = new AbortController()
  const print = (text: string) => lines.push(text)
  const runner = new Runner({ programs: {}, logs, commandMsMax: 600_000, signal, print, ...options })
  await runner.run([steps])
  return { passed: runner.report(steps), output: lines.join("\n") }
}

it("continues after a failure, and prints its output last", async () => {
  const { passed, output } = await run([step("a", each("false", "echo why")), step("b", "kill $$"), step("c", "true")])
  expect(passed).toBe(false)
  expect(output).toMatch(/c: passed.*a: FAILED\nwhy.*steps: 1 passed, 2 failed.*\.ci\/run a b$/s)
})

it("installs a missing program once", async () => {
  const programs = { kcat: { probe: `ls ${logs}/kcat`, install: `echo installed >>${logs}/kcat` } }
  const { passed } = await run([step("a", "true", "kcat"), step("b", "true", "kcat")], { programs })
  expect([passed, readFileSync(join(logs, "kcat"), "utf8")]).toEqual([true, "installed\n"])
})

it.each(["true", "false"])("fails a step whose program is still missing after the installer %s", async (install) => {
  const { passed, output } = await run([step("a", "true", "kcat")], { programs: { kcat: { probe: "false", install } } })
  expect(passed).toBe(false)
  expect(output).toContain("The step a needs kcat, which could not be installed.")
})

it("fails a step that hangs", async () => {
  const { passed, output } = await run([step("a", "tail -f /dev/null")], { commandMsMax: 1 })
  expect(passed).toBe(false)
  expect(output).toContain("Stopped at the limit")
})

it("counts neither an interrupted step that exits with 0, nor the steps after it, as passed", async () => {
  const interrupted = new AbortController()
  const steps = [step("a", `trap "exit 0" TERM; tail -f /dev/null & touch ${logs}/ready; wait`), step("b", "true")]
  const running = run(steps, { signal: interrupted.signal })
  await expect.poll(() => existsSync(join(logs, "ready"))).toBe(true)
  interrupted.abort()
  expect(await running).toEqual({ passed: false, output: expect.stringContaining("0 passed, 2 failed") })
})

it("reports the CPU time of a step's processes", async () => {
  const spin = "const used = () => process.cpuUsage(); while (used().user + used().system < 1e6);"
  const { output } = await run([step("a", `sh -c '"${process.execPath}" -e "${spin}"; true'`), step("b", "true")])
  expect(output.match(/(?<=with )\d+(?= s of CPU time)/g)).toEqual(["1", "0"])
})

it.each([
  ["lint typos", 'There is no step "typos".'],
  ["--shard 5/4", '--shard must have a form such as 2/4, but is "5/4".'],
  ["--shard 1/4 lint", 'but is "1/4 lint".']
])("rejects the arguments %s before it runs any step", (args, reason) => {
  const result = spawnSync(join(import.meta.dirname, "../../.ci/run"), args.split(" "), { encoding: "utf8" })
  expect(result).toMatchObject({ status: 2, stdout: "", stderr: expect.stringContaining(reason) })
})

it.each([1, 4, 20])("%i shards run `npm test` and each step for a commit once, whole or in all its parts", (count) => {
  const parts = Array.from({ length: count }, (_, i) => i + 1)
  const inParts = (command: string) => parts.map((part) => `${command} --shard ${part}/${count}`)
  const expected = COMMIT_LANES.flat().flatMap(({ command, splits }) => (splits ? inParts(command) : command))
  const commands = parts.flatMap((part) => shardOf({ part, count }).flat()).map(({ command }) => command)
  expect(commands.toSorted()).toEqual([...inParts("npm test --"), ...expected].toSorted())
})

it("puts each case into exactly one part", () => {
  const names = [..."abcdefghij"]
  expect(["1/3", "2/3", "3/3"].flatMap((part) => names.filter(inPart(part))).sort()).toEqual(names)
  for (const part of ["0/3", "4/3", "2"]) expect(() => inPart(part)).toThrow("a form such as 2/3")
})

it.each([
  ["", 0, "Tests that were skipped because they need promtool: 3\n"],
  ["true", 1, "0 passed, 3 failed"]
])("with CI=%s, a test whose program is missing ends with exit code %i", (CI, status, text) => {
  const args = ["node_modules/vitest/vitest.mjs", "run", "monitoring.test.ts", "--tagsFilter", "promtool"]
  const env = { CI, PATH: logs, XDG_CACHE_HOME: logs }
  const result = spawnSync(process.execPath, args, { cwd: join(import.meta.dirname, "../.."), env, encoding: "utf8" })
  expect(result).toMatchObject({ status, stdout: expect.stringContaining(text) })
})
