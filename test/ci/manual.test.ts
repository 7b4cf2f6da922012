/** CI relies on the exit code of the manual's runner. These tests start processes, so they are not in test/manual. */
import { spawnSync } from "node:child_process"
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { expect, it } from "vitest"
import { PACKED } from "../manual/Project.ts"

const block = (language: string, text: string): string => `\`\`\`${language}\n${text}\n\`\`\`\n`
const FAILS = "<!-- fails -->\n"
const CORRECT = block("sh", "echo yes") + block("text", "yes") + FAILS + block("sh", "false")

/** The pages use only the shell, so an empty package is enough. */
function runManual(...pages: ReadonlyArray<string>) {
  using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-manual-"))
  for (const path of PACKED) mkdirSync(join(folder.path, path), { recursive: true })
  for (const [i, page] of pages.entries()) writeFileSync(join(folder.path, `${i}.md`), page)
  const runner = join(import.meta.dirname, "../manual/manual.ts")
  return spawnSync(process.execPath, [runner, ...pages.map((_, i) => `${i}.md`)], {
    cwd: folder.path,
    env: { ...process.env, MANUAL_PACKAGE: folder.path },
    encoding: "utf8"
  })
}

it("exits with 0 for a correct page", () => {
  expect(runManual(CORRECT)).toMatchObject({
    status: 0,
    stdout: expect.stringContaining("Total: 2 blocks run, 1 outputs compared, 0 blocks not run, 0 failures")
  })
})

it("reports each failure and exits with 1, even if the last page is correct", () => {
  const failures = [
    [block("sh", "false\ntrue"), "The block exited with 1."],
    [FAILS + block("sh", "true"), "The block exited with 0."],
    [block("sh", "echo no") + block("text", "yes"), "yes"],
    [block("json", "{}"), "Nothing checks this block."],
    [`<!-- background -->\n${block("sh", "exit 3")}${block("text", "started")}`, "started", "exited with 3."]
  ]
  const { status, stdout } = runManual(failures.map(([text]) => text).join(""), CORRECT)
  const reasons = failures.flatMap(([, ...own]) => own)
  expect(stdout.split("FAILED.").slice(1)).toEqual(reasons.map((reason) => expect.stringContaining(reason)))
  expect(status).toBe(1)
})
