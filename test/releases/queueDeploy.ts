/**
 * `node test/releases/queueDeploy.ts CHECKOUT`: today's workers run the jobs that a release has left waiting, and share a
 * queue with that release's workers during a deploy and its rollback.
 */
import assert from "node:assert/strict"
import { join } from "node:path"
import { pathToFileURL } from "node:url"
import * as today from "@chronik-effect/queue/index.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { eventually } from "../support/Until.ts"

const HOUR_MS = 3_600_000
const LOOK_MS = 20
const BATCH = Array.from({ length: 30 }, (_, index) => index)

const entry = join(process.argv[2]!, "packages/cli/dist/queue/index.js")
const release: typeof today = await import(pathToFileURL(entry).href)
const broker = await startBroker({ waitTimeout: 120_000 })
const connect = (library: typeof today) => library.connectQueue({ brokers: broker.brokers })

async function leaveJobs(library: typeof today): Promise<void> {
  await using queue = await connect(library)
  let outcomes = 0
  let isDown = true
  const handle = ({ value }: today.Job) => {
    if (isDown) throw value === "retried" ? new Error("down") : new library.RejectJob("down")
  }
  const send = async (value: string, expected: number) => {
    await queue.send("left", value)
    await eventually(`the outcome of "${value}"`, () => outcomes === expected, LOOK_MS)
  }
  await queue.work("left", handle, { retry: { delaysMs: [HOUR_MS] }, onError() {}, onAcknowledged: () => outcomes++ })
  await send("finished by a redrive", 1)
  isDown = false
  await queue.redrive("left")
  await eventually("the redriven job", () => outcomes === 2, LOOK_MS)
  isDown = true
  await send("retried", 3)
  await send("dead", 4)
  await queue.send("left", "delayed", { delayMs: HOUR_MS })
}

async function runLeftJobs(): Promise<void> {
  await using queue = await connect(today)
  const jobs: Array<today.Job> = []
  await queue.work("left", (job) => jobs.push(job))
  await broker.clock.advance(2 * HOUR_MS)
  await broker.group("left").waitUntilCaughtUp()
  assert.equal((await queue.redrive("left")).redriven, 1)
  await broker.group("left").waitUntilCaughtUp()
  assert.deepEqual(jobs.map(({ value, attempt }) => `${value} ${attempt}`).sort(), ["dead 1", "delayed 1", "retried 2"])
  assert.equal(new Set(jobs.flatMap(({ id }) => id || [])).size, 3, "Each job has an id of its own.")
}

/** Each process starts before the previous one stops, so the role of the mover passes between the releases. */
async function deploy(libraries: ReadonlyArray<typeof today>): Promise<void> {
  const ids = new Map<string, Set<string>>()
  const succeeded: Array<string> = []
  const note = (name: string, id?: string) => ids.set(name, new Set([...(ids.get(name) ?? []), ...(id ? [id] : [])]))
  const options = { concurrency: 3, retry: { delaysMs: [300], attempts: 10 }, onError() {} }
  let previous: today.Queue | undefined
  for (const [step, library] of libraries.entries()) {
    const queue = await connect(library)
    let retries = 0
    const handle = ({ value, id, attempt }: today.Job<string>) => {
      note(value, id)
      if (attempt > 1) retries++
      if (attempt < 3) throw new Error("busy")
      succeeded.push(value)
    }
    await queue.work("shared", handle, options)
    for (const index of BATCH) {
      const name = `${step}.${index}`
      note(name, (await queue.send("shared", name, { delayMs: (index % 10) * 300 })).id)
    }
    await eventually("a retry in the new process", () => retries > 0 || succeeded.length === ids.size, LOOK_MS)
    await previous?.close()
    previous = queue
  }
  // The delays pass in real time. Skipping them would expire the locks of running jobs, which then run again.
  await eventually("the last job", () => new Set(succeeded).size === ids.size, LOOK_MS)
  await broker.group("shared").waitUntilCaughtUp()
  await previous?.close()
  assert.deepEqual(succeeded.sort(), [...ids.keys()].sort(), "Each job succeeds once.")
  for (const [name, own] of ids) assert(own.size <= 1, `Job ${name} had the ids ${[...own]}.`)
  console.log(`${succeeded.length} jobs succeeded once each, in ${libraries.length} processes.`)
}

await deploy([release, today, release, today, today])
await leaveJobs(release)
await runLeftJobs()
await broker.close()
