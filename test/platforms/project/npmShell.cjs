/* Runs a script as npm's shell does: the script outlives this process if this process is killed. */
const { pid } = require("node:child_process").spawn(process.execPath, process.argv.slice(2), {
  detached: true,
  stdio: "inherit",
  env: { ...process.env, npm_lifecycle_event: "start" }
})
require("node:fs").writeFileSync("pid", String(pid))
