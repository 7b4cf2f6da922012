/**
 * The command line with injectable disk and event loop faults. A test writes the fault to `fault.json` in the data
 * directory and sends SIGUSR2. The file is deleted once the fault is in effect.
 *
 * - `{ "syncMs": 300 }`: each fdatasync takes that much longer.
 * - `{ "blockMs": 400 }`: the event loop stalls once, for that long.
 * - `{ "disk": "stalled" }`: no fdatasync returns until the next fault file.
 * - `{ "disk": "full" }`: no file can grow until the next fault file.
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

/** Only the broker's storage uses positional writes. */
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
