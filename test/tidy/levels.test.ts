/** Every test and every test program belongs to a level: `npm test`, `.ci/run`, or its `--full` or `--weekly`. */

import { globSync, readdirSync, readFileSync } from "node:fs"
import { posix, relative, resolve, sep } from "node:path"
import { afterAll, expect, it } from "vitest"
import { createVitest } from "vitest/node"
import { TEST_PROGRAMS } from "../ci/Programs.ts"
import { COMMIT_LANES, FULL_STEPS, STEPS } from "../ci/Steps.ts"
import { SUITES } from "../conformance/suites/suites.ts"
import { TARGETS as PLATFORMS } from "../platforms/Targets.ts"
import { listFiles } from "./Source.ts"

const root = resolve(import.meta.dirname, "../..")
const read = (path: string): string => readFileSync(resolve(root, path), "utf8")

/** The scripts that are tools, or shortcuts for checks that steps run. Benchmarks measure, and need an idle host. */
const TOOLS = ["prepack", "check", "format", "build", "docs", "bench"]
/** The programs that record test data, the benchmarks, and the files that only the type check reads. */
const NOT_CHECKS = /\/record[A-Z]\w*\.ts$|^test\/benchmark\/|(\.d|\/strictTypes)\.ts$/

const scripts: Record<string, string> = JSON.parse(read("package.json")).scripts
const commands = STEPS.map(({ command }) => command).join("\n")
const files = listFiles("packages", "test").filter((path) => /(^|\/)test\/(?!install\/projects\/)/.test(path))
const tests = files.filter((path) => /\.test\.tsx?$/.test(path))

const vitest = await createVitest({ root, watch: false })
afterAll(() => vitest.close())

it("every test file belongs to exactly one project", async () => {
  const specifications = await vitest.globTestSpecifications()
  const found = specifications.map(({ moduleId }) => relative(root, moduleId).replaceAll(sep, "/"))
  expect(found.toSorted()).toEqual(tests)
})

it("`npm test` and the calls of `npm run test:all` in CI run every project exactly once", () => {
  expect(scripts["test:all"]).toBe("vitest run")
  const calls = [scripts.test, ...COMMIT_LANES.flat().map(({ command }) => command)].join("\n")
  const selected = calls.match(/(?<=--project )[\w-]+/g)!
  expect(selected.toSorted()).toEqual(vitest.projects.map(({ name }) => name).toSorted())
})

it("a step runs every script of package.json", () => {
  const used = ["test", ...TOOLS, ...commands.match(/(?<=npm run )[\w:]+/g)!]
  expect(new Set(used)).toEqual(new Set(Object.keys(scripts)))
})

it.each([
  ["conformance", SUITES.map(({ name }) => name)],
  ["test:platforms", Object.keys(PLATFORMS)]
])("the steps run every target of %s", (script, targets) => {
  const words = commands.match(new RegExp(`(?<=npm run ${script} -- ).*`, "g"))!.flatMap((line) => line.split(/[ ,]/))
  expect(words).toEqual(expect.arrayContaining(targets))
})

it("CONTRIBUTING.md names the steps for each package, and a change somewhere needs every long step", () => {
  const rows = read("CONTRIBUTING.md")
    .match(/^\| After you change .*?\n\n/ms)![0]
    .trim()
    .split("\n")
    .slice(2)
  const namesIn = (column: number) => rows.flatMap((row) => row.split("|")[column]!.match(/(?<=[ ,]`)[^`]+/g) ?? [])
  expect(namesIn(1)).toEqual(expect.arrayContaining(readdirSync(resolve(root, "packages"))))
  const stepsOf = (pattern: string) => FULL_STEPS.filter(({ name }) => posix.matchesGlob(name, pattern))
  expect(namesIn(2).filter((pattern) => stepsOf(pattern).length === 0)).toEqual([])
  expect(new Set(namesIn(2).flatMap(stepsOf))).toEqual(new Set(FULL_STEPS))
})

it("a test, a step or a tool reaches every file in the test folders", () => {
  const known = new Set(files)
  const named = (text: string, folder: string) =>
    (text.match(/[\w./-]+\.tsx?\b/g) ?? [])
      .flatMap((path) => [posix.join(folder, path), path])
      .filter((path) => known.has(path))
  const entries = named([commands, ...Object.values(scripts), read(".ci/run"), read("vitest.config.ts")].join(" "), ".")
  const setups = vitest.projects.flatMap(({ config }) =>
    config.setupFiles.map((path) => relative(root, path).replaceAll(sep, "/"))
  )
  const programs = files.filter((path) => path.startsWith("test/releases/program/"))
  const reached = new Set([
    ...tests,
    ...entries,
    ...setups,
    ...programs,
    ...files.filter((path) => NOT_CHECKS.test(path))
  ])
  for (const path of reached) {
    const code = read(path).replaceAll(/^\s*(\/?\*|\/\/).*/gm, "")
    for (const next of named(code, posix.dirname(path))) reached.add(next)
  }
  expect(files.filter((path) => !reached.has(path))).toEqual([])
})

it("a test is skipped only by a tag, or on another operating system", () => {
  const skips =
    /\.(skipIf|runIf)\((?!process\.platform === "\w+"\))|\b(it|test|describe)[.\w]*\.(skip|todo)\b|\{ skip[ ]\}/
  expect(files.filter((path) => skips.test(read(path)))).toEqual([])
})

it("a step installs every program that a tag can name", () => {
  const installed = STEPS.filter(({ command }) => command.includes("test:all")).flatMap(({ needs }) => needs)
  expect(installed).toEqual(expect.arrayContaining([...TEST_PROGRAMS]))
})

it("has a file for each of Vitest's patterns, so that a moved test keeps its level", () => {
  const patterns = Array.from(read("vitest.config.ts").matchAll(/"(\S+\.test\.ts)"/g), ([, pattern]) => pattern!)
  expect(patterns.length).toBeGreaterThan(20)
  expect(patterns.filter((pattern) => globSync(pattern, { cwd: root }).length === 0)).toEqual([])
})
