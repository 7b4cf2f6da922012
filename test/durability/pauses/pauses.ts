/**
 * Prints how long real clients pause while a fault lasts on one of three nodes, and fails if a cell exceeds its limit.
 *
 *   npm run pauses -- [ROW...] [--clients kafkajs,queue] [--controller] [--wait]
 *
 * `Rows.ts` has the rows and the limits. With `--controller`, the faulty node is the controller too. `--wait` also waits for
 * the clients whose timers take minutes. The run needs root on Linux. It has network and PID namespaces of its own, so it
 * drops no other packets, and leaves no process.
 */
import assert from "node:assert/strict"
import { spawnSync } from "node:child_process"
import { rmSync } from "node:fs"
import { join } from "node:path"
import { parseArgs } from "node:util"
import { temporaryDirectory } from "../../support/BrokerProcess.ts"
import useBundle from "../../support/bundleSetup.ts"
import { LIBRARIES, type Library, preparePrograms } from "./Application.ts"
import { startBlackhole } from "./Blackhole.ts"
import { type Cell, measure } from "./Measure.ts"
import { ROWS } from "./Rows.ts"

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    clients: { type: "string", default: LIBRARIES.join() },
    controller: { type: "boolean", default: false },
    wait: { type: "boolean", default: false }
  }
})
const names = positionals.length > 0 ? positionals : Object.keys(ROWS)
const libraries = values.clients.split(",") as ReadonlyArray<Library>
for (const name of names) assert(name in ROWS, `Unknown row "${name}". Choose from ${Object.keys(ROWS).join(", ")}.`)
for (const one of libraries)
  assert(LIBRARIES.includes(one), `Unknown client "${one}". Choose from ${LIBRARIES.join(", ")}.`)

if (process.env.PAUSES_RUN === undefined) {
  assert(process.getuid?.() === 0, "This test creates namespaces. Run it as root.")
  process.on("exit", useBundle())
  const folder = temporaryDirectory()
  // The namespace has no network for downloads.
  const env = { ...process.env, PAUSES_RUN: JSON.stringify({ folder, programs: await preparePrograms(folder) }) }
  const flags = ["--net", "--mount-proc", "--pid", "--kill-child"]
  const { status } = spawnSync("unshare", [...flags, ...process.argv], { env, stdio: "inherit" })
  if (status === 0) rmSync(folder, { recursive: true })
  else console.error(`The logs are in ${folder}.`)
  process.exit(status ?? 1)
}

const textOf = ({ seconds, hasEnded }: Cell): string => (hasEnded ? seconds.toFixed(0) : `over ${Math.floor(seconds)}`)

function problemOf(cell: Cell): string | undefined {
  const { seconds, reports } = cell.limit
  if (cell.seconds > seconds) return `it has paused for ${cell.seconds.toFixed(1)} s, but its limit is ${seconds} s`
  const isReported = reports === undefined || cell.application.errors.some((line) => line.includes(reports))
  return isReported ? undefined : `it has not reported "${reports}"`
}

function notesOf(cell: Cell): ReadonlyArray<string> {
  const { errors, restarts } = cell.application
  const { seconds, because } = cell.limit
  return [
    problemOf(cell) && `FAILED: ${problemOf(cell)}`,
    because && `${seconds === Infinity ? "no limit" : `limit ${seconds} s`}: ${because}`,
    !cell.hasResumed && "it was still pausing, or pausing again and again",
    restarts > 0 && `restarts: ${restarts}`,
    errors.length > 0 && `errors: ${errors.length}, first ${errors[0]!.slice(0, 140)}`
  ].filter((note) => typeof note === "string")
}

// Process 1 receives only the signals that it handles.
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1))
const { folder, programs } = JSON.parse(process.env.PAUSES_RUN)
const options = { programs, libraries, isVictimController: values.controller, waitsForAll: values.wait }
const notes: Array<string> = []
let hasFailed = false
await startBlackhole()
console.log("The longest pause of a partition in seconds, producing / consuming:\n")
console.log(`| Fault | ${libraries.join(" | ")} |\n|---${"|---".repeat(libraries.length)}|`)
for (const [i, name] of names.entries()) {
  const row = ROWS[name]!
  const cells = await measure(row, { ...options, logs: join(folder, `${i + 1}-${name}`) })
  const pairs = [...Map.groupBy(cells, ({ application }) => application.library).values()]
  console.log(`| ${row.title} | ${pairs.map((pair) => pair.map(textOf).join(" / ")).join(" | ")} |`)
  for (const cell of cells) {
    const { library, role } = cell.application
    if (notesOf(cell).length > 0) notes.push(`${name}, ${library} ${role}: ${notesOf(cell).join("; ")}`)
    hasFailed ||= problemOf(cell) !== undefined
  }
}
console.log(["", ...notes, "", hasFailed ? "Failed." : "Passed."].join("\n"))
process.exit(hasFailed ? 1 : 0)
