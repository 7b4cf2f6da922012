/**
 * The command line with injectable disk and event loop faults. A test writes the fault to `fault.json` in the data
 * directory and sends SIGUSR2. The file is deleted once the fault is in effect.
 *
 * - `{ "loop": "blocked" }`: the event loop is blocked until the file `unblock` appears in the data directory.
 * - `{ "disk": "stalled" }`: no fdatasync returns until the next fault file.
 * - `{ "disk": "slow" }`: each fdatasync takes a second longer until the next fault file.
 * - `{ "disk": "full" }`: no file can grow until the next fault file.
 */
import fs from "node:fs"
import { syncBuiltinESMExports } from "node:module"
import { join } from "node:path"
import { pathToFileURL } from "node:url"
import { LAUNCHER } from "../support/Launcher.ts"
import "../support/cachedResolution.ts"

const directory = process.argv[process.argv.indexOf("--data-dir") + 1]
const order = join(directory, "fault.json")
const unblock = join(directory, "unblock")
let disk = "healthy"
const stalled = []

const { fdatasync, statfsSync, write, writeSync } = fs
fs.fdatasync = (descriptor, done) => {
  if (disk === "stalled") stalled.push(() => fdatasync(descriptor, done))
  else if (disk === "slow") setTimeout(fdatasync, 1_000, descriptor, done)
  else fdatasync(descriptor, done)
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
  disk = fault.disk ?? "healthy"
  if (disk !== "stalled") for (const sync of stalled.splice(0)) sync()
  fs.rmSync(order)
  if (fault.loop !== "blocked") return
  const never = new Int32Array(new SharedArrayBuffer(4))
  while (!fs.existsSync(unblock)) Atomics.wait(never, 0, 0, 5)
  fs.rmSync(unblock)
})

await import(pathToFileURL(LAUNCHER).href)
