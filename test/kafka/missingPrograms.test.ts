/**
 * Checks that the commands which need Java, Maven or a C compiler fail at once and name the missing program.
 *
 * They run in a copy of `test/`, which has no downloaded jars, with a PATH that holds only the listed programs.
 */
import { spawnSync } from "node:child_process"
import { cpSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { afterAll, beforeAll, expect, it } from "vitest"

const REPOSITORY = join(import.meta.dirname, "../..")
const PEERS = "test/benchmark/peers.ts"
const ORACLE = "test/conformance/oracle/oracle.ts"
const DEFINITIONS = "test/conformance/kafkaDefinitions.ts"

let copy: string

beforeAll(() => {
  copy = mkdtempSync(join(tmpdir(), "chronik-missing-"))
  for (const name of ["test", "package.json"]) cpSync(join(REPOSITORY, name), join(copy, name), { recursive: true })
  for (const name of ["node_modules", "packages"]) symlinkSync(join(REPOSITORY, name), join(copy, name))
})
afterAll(() => rmSync(copy, { recursive: true }))

/** The programs are stand-ins that pass the version check, so the test does not depend on what is installed. */
const run = (script: string, programs: ReadonlyArray<string>, env: Readonly<Record<string, string>> = {}) => {
  const PATH = mkdtempSync(join(copy, "bin-"))
  for (const program of programs) writeFileSync(join(PATH, program), "#!/bin/sh\n", { mode: 0o755 })
  return spawnSync(process.execPath, [script], {
    cwd: copy,
    env: { PATH, NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE, ...env },
    encoding: "utf8"
  })
}

const NO_COMPILER = process.platform === "linux" ? "A C compiler (cc) is not installed" : "need Linux"

it.skipIf(process.platform === "win32").each([
  { script: PEERS, programs: ["java", "mvn"], message: NO_COMPILER, status: 2 },
  { script: PEERS, programs: ["cc"], message: "Java is not installed", status: 2 },
  { script: PEERS, programs: ["cc", "java"], message: "Maven is not installed", status: 2 },
  { script: ORACLE, programs: [], message: "Java is not installed", status: 2 },
  { script: ORACLE, programs: ["java"], message: "Maven is not installed", status: 2 },
  { script: DEFINITIONS, programs: [], message: "Java is not installed", status: 1 },
  { script: DEFINITIONS, programs: ["java"], message: "Maven is not installed", status: 1 }
])("$script with only $programs: $message", ({ script, programs, message, status }) => {
  expect(run(script, programs)).toMatchObject({ status, stdout: "", stderr: expect.stringContaining(message) })
})

it("names the directory that CHRONIK_KAFKA_JARS lacks", () => {
  expect(run(DEFINITIONS, [], { CHRONIK_KAFKA_JARS: copy }).stderr).toContain(`${join(copy, "4.4.0")} does not exist`)
})
