/**
 * The command line with a disk and an event loop that can be slowed down from outside: a test writes what it wants into `fault.json` in
 * the data directory and sends SIGUSR2; the file is gone when it is in force.
 *
 * `{ "syncMs": 300 }`: each fdatasync takes so much longer. `{ "blockMs": 400 }`: the loop stands still for so long, once.
 * `{ "disk": "stalled" }`: no fdatasync returns until the next order. `{ "disk": "full" }`: no file grows until then.
 */
import fs from "node:fs"
import { syncBuiltinESMExports } from "node:module"
import { join } from "node:path"

const directory = process.argv[process.argv.indexOf("--data-dir") + 1]
const order = join(directory, "fault.json")
let syncMs = 0
let disk = "healthy"
const stalled = []

const { fdatasync, statfsSync, write, writeSync } = fs
fs.fdatasync = (descriptor, done) => {
  if (disk === "stalled") stalled.push(() => fdatasync(descriptor, done))
  else fdatasync(descriptor, syncMs === 0 ? done : (error) => setTimeout(done, syncMs, error))
}

/** Only the broker's storage writes at a position. */
const lacksSpace = (descriptor, _bytes, _start, length, position) =>
  disk === "full" && typeof position === "number" && position + length > fs.fstatSync(descriptor).size
const noSpace = () => Object.assign(new Error("no space left on device"), { code: "ENOSPC" })
fs.write = (...call) => (lacksSpace(...call) ? void setImmediate(call.at(-1), noSpace()) : write(...call))
fs.writeSync = (...call) => {
  if (lacksSpace(...call)) throw noSpace()
  return writeSync(...call)
}
fs.statfsSync = (...call) => (disk === "full" ? { ...statfsSync(...call), bavail: 0 } : statfsSync(...call))
syncBuiltinESMExports()

process.on("SIGUSR2", () => {
  const fault = JSON.parse(fs.readFileSync(order, "utf8"))
  syncMs = fault.syncMs ?? 0
  disk = fault.disk ?? "healthy"
  if (disk !== "stalled") for (const sync of stalled.splice(0)) sync()
  fs.rmSync(order)
  const until = performance.now() + (fault.blockMs ?? 0)
  while (performance.now() < until);
})

await import("../../packages/cli/bin/chronik-effect.js")
