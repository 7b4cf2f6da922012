/** Tests start a node as a process only through `test/support/BrokerProcess.ts`. */
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { expect, it } from "vitest"
import { listFiles, REPOSITORY } from "./Source.ts"

/** The files that have both `serve` as a word of a command line and a way to start processes, with the reason. */
const EXEMPT: Readonly<Record<string, string>> = {
  "packages/cli/test/commands/archive/ArchiveLag.test.ts": "It runs a `serve` that must not start.",
  "packages/cli/test/commands/completion/Completion.test.ts": "It completes the word in a shell.",
  "packages/cli/test/commands/serve/serve.test.ts": "It runs a `serve` that must not start.",
  "packages/cli/test/process/codeGeneration.test.ts": "It runs a `serve` that must not start.",
  "packages/testkit/test/remote/serve.test.ts": "It runs a `serve` that must not start.",
  "packages/transfer/test/mirror/remedies.test.ts": "It expects the command in a message.",
  "test/badinput/disk.test.ts": "It runs a `serve` that must not start.",
  "test/platforms/CommandScenarios.ts": "It is bundled into a project of its own, for Windows, Deno and Bun."
}

const SERVE = /"serve"|\bserve (--|\$\{)/
const STARTS_PROCESSES = /from "(node:child_process|[^"]*\/(Children|CommandProcess|Programs|Launcher)\.ts)"/

it("no file outside test/support starts `serve` itself", () => {
  const files = listFiles("test", "packages").filter((path) => !/^(test\/support|packages\/[^/]+\/src)\//.test(path))
  const found = files.filter((path) => {
    const code = readFileSync(join(REPOSITORY, path), "utf8").replace(/\/\*\*[\s\S]*?\*\//g, "")
    return SERVE.test(code) && STARTS_PROCESSES.test(code)
  })
  expect(found, "Use BrokerProcess to start a node.").toEqual(Object.keys(EXEMPT).sort())
})
