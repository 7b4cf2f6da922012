/**
 * Checks that a healthy cluster raises no alert and no warning of `doctor`, except those that docs/monitoring.md explains.
 * Ordinary applications run for a day and a night. Then two consumers hang, one keeps crashing, and each must raise an alert.
 *
 *   node test/zoo/zoo.ts cluster|standalone|dev [--checkout DIR]
 *
 * `--checkout` takes the broker, `doctor` and the rules from another built checkout.
 *
 * **Time** The wall clock of the nodes steps a minute at a time between the scrapes, so every sample is real. Timers keep real
 * time. The check therefore misses a state that a node reports only after many minutes on its monotonic clock, and a
 * short delay looks longer than it is. It does not cover anything that takes more than a day.
 */
import assert from "node:assert/strict"
import { rmSync } from "node:fs"
import { join, resolve } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { parseArgs } from "node:util"
import { addProgramsToPath } from "../ci/Programs.ts"
import { programOf } from "../releases/Checkout.ts"
import useBundle from "../support/bundleSetup.ts"
import { exitOnSignals } from "../support/Children.ts"
import { Clock } from "./Clock.ts"
import { type Period, Series } from "./Series.ts"
import { judge, needsSecondLook, type Raised, raisedByAlert, raisedByDoctor, SICK_PERIOD } from "./Verdict.ts"

/** The real time of a minute with traffic. Clients commit every 5 s, which thus looks like 2.5 minutes. */
const PACE_MS = 2_000
/** Twice the 15 minutes after which a consumer counts as stuck. */
const TRAFFIC_MINUTES = 30
const DAY_MINUTES = 24 * 60
/** Within the five minutes for which Prometheus keeps using a sample. */
const NIGHT_SCRAPE_MINUTES = 4
const DOCTOR_MINUTES = 3
const SICK_MINUTES = 40

const { values, positionals } = parseArgs({ options: { checkout: { type: "string" } }, allowPositionals: true })
const checkout = resolve(values.checkout ?? join(import.meta.dirname, "../.."))
if (values.checkout === undefined) process.on("exit", useBundle())
else process.env.TEST_LAUNCHER = programOf(checkout)
process.env.KAFKAJS_NO_PARTITIONER_WARNING = "1"
// The nodes would report the expiry of this host's certificates.
delete process.env.NODE_EXTRA_CA_CERTS
addProgramsToPath()
exitOnSignals()

// These modules read TEST_LAUNCHER when they load.
const { temporaryDirectory } = await import("../support/BrokerProcess.ts")
const folder = temporaryDirectory()
const clock = new Clock(folder)
const { runCommandAt } = await import("../support/CommandProcess.ts")
const { Applications, SICK_GROUPS } = await import("./Applications.ts")
const { SITES } = await import("./Sites.ts")

const startSite = SITES[positionals[0] ?? ""]
assert(startSite !== undefined, `Name one of: ${Object.keys(SITES).join(", ")}.`)
const series = new Series(join(checkout, "monitoring/alerts.yml"), clock.startMs)
const site = await startSite()
const applications = new Applications(site.bootstrap, clock)
// After a signal, there is no time to wait for the processes.
process.on("exit", () => void stop())
const stop = (): Promise<unknown> => Promise.all([applications.stop(), site.dispose()])
const periods: Array<Period> = []
const raised: Array<Raised> = []

async function observe(period: string, withDoctor: boolean): Promise<void> {
  await Promise.all(site.targets.map((target) => series.scrape(clock.minute, target)))
  if (!withDoctor) return
  const doctor = async () => raisedByDoctor(await runCommandAt(site.bootstrap, ["doctor", "--json"]), period)
  const found = await doctor()
  const later = found.some(needsSecondLook) ? await pause(PACE_MS).then(doctor) : found
  raised.push(...found.map((one) => ({ ...one, isBrief: !later.some(({ name }) => name === one.name) })))
}

async function during(
  name: string,
  minutes: number,
  spendMinute: (elapsed: number) => Promise<unknown>
): Promise<void> {
  const [first, last] = [clock.minute + 1, clock.minute + minutes]
  console.log(`Minutes ${first} to ${last}: ${name}`)
  while (clock.minute < last) {
    clock.step()
    await applications.click()
    await spendMinute(clock.minute - first)
  }
  periods.push({ name, first, last })
}

/** The scrape follows the new records at once, and the clock waits for their readers, however slow the host is. */
const pass = (name: string, minutes: number): Promise<void> =>
  during(name, minutes, async (elapsed) => {
    const paced = pause(PACE_MS)
    const mark = await applications.trade()
    await observe(name, elapsed % DOCTOR_MINUTES === 0)
    await Promise.all([applications.untilRead(mark), paced])
  })

/** Only clicks arrive. Once the last commits are in, the clock need not wait for anything. */
async function sleep(minutes: number): Promise<void> {
  await during("night", 10, () => observe("night", false).then(() => pause(PACE_MS)))
  await during("night", minutes - 10, async () => {
    if (clock.minute % NIGHT_SCRAPE_MINUTES === 0) await observe("night", clock.minute % 40 === 0)
  })
}

try {
  await applications.start()
  await observe("day", true)
  await pass("day", TRAFFIC_MINUTES)
  await site.maintain?.(pass)
  await pass("day", 5)
  await applications.closeConsole()
  await applications.finishBacklog()
  await sleep(DAY_MINUTES - clock.minute)
  await applications.runBatchJob()
  await pass("morning", 10)
  await applications.verify()
  await applications.fallSick()
  await pass(SICK_PERIOD, SICK_MINUTES)
} catch (error) {
  console.error(error)
  process.exitCode = 1
} finally {
  await stop()
}

const { lines, isPassed } = judge([...series.alerts(periods, folder).map(raisedByAlert), ...raised], SICK_GROUPS)
console.log(lines.join("\n"))
if (isPassed && process.exitCode === undefined) {
  rmSync(folder, { recursive: true })
  console.log("Passed.")
} else {
  console.log(`Failed. The scraped series are in ${folder}.`)
  process.exitCode = 1
}
// The consumers that hang never disconnect.
process.exit()
