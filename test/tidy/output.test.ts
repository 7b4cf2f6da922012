/** Commands print only through `platform/terminal/Output.ts`, which escapes text from clients. */
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { expect, it } from "vitest"
import { inSource, PACKAGES } from "./Layers.ts"
import { listFiles, REPOSITORY } from "./Source.ts"

/** A node writes a log, and the libraries report to the console of the user's program. */
const LIBRARIES = /^packages\/(server|testkit|queue|console)\//
const PRINTS = [
  /\bprocess\W+std(out|err)\b|\bstd(out|err)\b.*\} = process\b/,
  /\b[cC]onsole\.\w+[()]/,
  /"node:(process|console|tty)"|"effect\/(Console|Terminal|Stdio)"/,
  /\bwrite\w*\([12],|\/dev\/(std(out|err)|tty)/
]

const prints = (code: string): boolean => PRINTS.some((form) => form.test(code.replace(/^\s*(\/?\*|\/\/).*/gm, "")))

it("prints in one module only", () => {
  const files = listFiles(...PACKAGES.map(inSource)).filter((path) => !LIBRARIES.test(path))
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
