/** A process that uses one queue library, and responds to each command of `queue.ts` with figures. */
import { setTimeout as pause } from "node:timers/promises"
import type { Figures } from "../Rows.ts"
import { connectOurs, fail, LIBRARIES } from "./Libraries.ts"

export type Command =
  | { readonly type: "measure"; readonly concurrency: number; readonly jobs: number; readonly seconds: number }
  | { readonly type: "delay"; readonly from: number; readonly end: number; readonly min: number; readonly max: number }
  | { readonly type: "lateness"; readonly jobs: number; readonly waitMs: number }
  | { readonly type: "watch" | "memory" }
type Of<Type> = Extract<Command, { type: Type }>

const JOB = { text: "x".repeat(100) }
const SENDS_AT_ONCE = 1_000
const SEND_PAUSE_MS = 5
const DELAYED_TOPIC = "delayed"

const [library, port] = [process.argv[2]!, Number(process.argv[3])]
const latenessMs = new Map<number, number>()
let repeated = 0
let queues = 0

function percentiles(values: Iterable<number>): Figures {
  const sorted = Float64Array.from(values).sort()
  const at = (share: number): number => sorted[Math.ceil(share * sorted.length) - 1]!
  return { p50: at(0.5), p99: at(0.99), max: at(1) }
}

/** One worker with an empty handler works off a backlog. Then it gets single jobs, each after the one before has started. */
async function measure({ concurrency, jobs, seconds }: Of<"measure">): Promise<Figures> {
  const queue = await LIBRARIES[library]!(port, `jobs${queues++}`)
  for (let left = jobs; left > 0; left -= SENDS_AT_ONCE)
    await queue.sendAll(Array(Math.min(left, SENDS_AT_ONCE)).fill(JOB))
  let started = 0
  let first = { atMs: 0, usage: process.cpuUsage() }
  let last = Promise.withResolvers<number>()
  await queue.work(concurrency, () => {
    if (++started === concurrency) first = { atMs: performance.now(), usage: process.cpuUsage() }
    if (started >= jobs) last.resolve(performance.now())
  })
  const rate = (1_000 * (jobs - concurrency)) / ((await last.promise) - first.atMs)
  const { user, system } = process.cpuUsage(first.usage)
  const timesMs: Array<number> = []
  for (const endMs = performance.now() + 700 * seconds; performance.now() < endMs;) {
    await pause(SEND_PAUSE_MS)
    last = Promise.withResolvers()
    const sentMs = performance.now()
    await queue.send(JOB)
    timesMs.push((await last.promise) - sentMs)
  }
  await queue.close()
  if (started !== jobs + timesMs.length) throw new Error(`${library} ran a job twice.`)
  return { rate, cpu: (user + system) / (jobs - concurrency), ...percentiles(timesMs) }
}

/** Starts a worker, and waits for one delayed job, so that this process is the elected mover. */
async function watch(): Promise<Figures> {
  const topic = (await connectOurs(port)).topic<{ id: number; dueMs: number } | null>(DELAYED_TOPIC)
  const moves = Promise.withResolvers<Figures>()
  await topic.work(
    ({ value }) => {
      if (value === null) moves.resolve({})
      else if (latenessMs.has(value.id)) repeated++
      else latenessMs.set(value.id, Date.now() - value.dueMs)
    },
    { concurrency: 100 }
  )
  await topic.send(null, { delayMs: 1 })
  return moves.promise
}

async function delay({ from, end, min, max }: Of<"delay">): Promise<Figures> {
  await using queue = await connectOurs(port)
  const sends: Array<Promise<unknown>> = []
  for (let id = from; id < end; id++) {
    const delayMs = min + ((id * 7_919) % (max - min))
    sends.push(queue.send(DELAYED_TOPIC, { ...JOB, id, dueMs: Date.now() + delayMs }, { delayMs }))
    if (sends.length === SENDS_AT_ONCE || id === end - 1) await Promise.all(sends.splice(0))
  }
  return {}
}

async function lateness({ jobs, waitMs }: Of<"lateness">): Promise<Figures> {
  for (const endMs = performance.now() + waitMs; latenessMs.size < jobs && performance.now() < endMs;) await pause(500)
  const all = [...latenessMs.values()]
  return { started: all.length, early: all.filter((ms) => ms < 0).length, repeated, ...percentiles(all) }
}

async function run(command: Command): Promise<Figures> {
  if (command.type === "measure") return measure(command)
  if (command.type === "delay") return delay(command)
  if (command.type === "lateness") return lateness(command)
  if (command.type === "watch") return watch()
  gc!()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return { started: latenessMs.size, heapMb: heapUsed / 1e6, buffersMb: arrayBuffers / 1e6 }
}

process.on("message", (command: Command) => run(command).then((figures) => process.send!(figures), fail))
