/** Commands print only through `render/Output.ts`, which escapes text from clients. */
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { expect, it } from "vitest"
import { listFiles, REPOSITORY } from "./Source.ts"

/** These folders run inside the user's program, and report to its console. */
const LIBRARIES = /^packages\/cli\/src\/(testing|queue)\//
const PRINTS = [
  /\bprocess\W+std(out|err)\b|\bstd(out|err)\b.*\} = process\b/,
  /\b[cC]onsole\.\w+[()]/,
  /"node:(process|console|tty)"|"effect\/(Console|Terminal|Stdio)"/,
  /\bwrite\w*\([12],|\/dev\/(std(out|err)|tty)/
]

const prints = (code: string): boolean => PRINTS.some((form) => form.test(code.replace(/^\s*(\/?\*|\/\/).*/gm, "")))

it("prints in one module only", () => {
  const files = listFiles("packages/cli/src", "packages/client/src").filter((path) => !LIBRARIES.test(path))
  expect(files.filter((path) => prints(readFileSync(join(REPOSITORY, path), "utf8")))).toEqual([
    "packages/platform/src/terminal/Output.ts"
  ])
})

it.each([
  "process.stderr.write(name)",
  "const { stdout } = process",
  'import { stdout } from "node:process"',
  "names.forEach(console.log)",
  "writeSync(1, name)"
])("detects %s", (code) => expect(prints(code)).toBe(true))
