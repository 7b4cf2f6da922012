/** On a Node that is too old, the command line, the build and each library say which version they need. */
import { execFileSync, spawnSync } from "node:child_process"
import { join } from "node:path"
import { pathToFileURL } from "node:url"
import { expect, it } from "vitest"
import { LAUNCHER } from "../../../../test/support/Launcher.ts"

const POSE = 'data:text/javascript,Object.defineProperty(process.versions, "node", { value: "25.9.0" })'
const MESSAGE = /chronik-effect needs Node 26 or newer, and this is Node 25\.9\.0 \(.+\)\. Install a newer one .*\n/

const onOldNode = (...args: ReadonlyArray<string>) =>
  spawnSync(process.execPath, ["--import", POSE, ...args], { encoding: "utf8" })

it.each([
  ["the command line", LAUNCHER],
  ["the build", join(import.meta.dirname, "../../prepare.js")]
])("%s prints one line on an old Node", (_, program) => {
  const stderr = expect.stringMatching(new RegExp(`^${MESSAGE.source}$`))
  expect(onOldNode(program, "--version")).toMatchObject({ status: 1, stdout: "", stderr })
})

it.each(["embedded.js", "testing.js", "testing.cjs", "queue/index.js", "admin/promises.js", "admin/promises.cjs"])(
  "%s throws on an old Node",
  (file) => {
    const url = pathToFileURL(join(LAUNCHER, "../../dist", file))
    const { stdout } = onOldNode("--eval", `import("${url}").catch((error) => console.log(error.message))`)
    expect(stdout).toMatch(MESSAGE)
  }
)

it("runs on a supported Node", () => {
  expect(execFileSync(process.execPath, [LAUNCHER, "--version"], { encoding: "utf8" })).toMatch(/^\d+\.\d+\.\d+\n$/)
})
