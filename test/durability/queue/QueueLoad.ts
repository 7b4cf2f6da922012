/** A producer of jobs, and worker processes that are replaced when they are killed. */
import { type ChildProcess, spawn } from "node:child_process"
import { once } from "node:events"
import { closeSync, openSync, readFileSync } from "node:fs"
import { join } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { isDeepStrictEqual } from "node:util"
import { readPartition } from "@chronik-effect/client/consume/Fetch.ts"
import { type Content, splitHistory } from "@chronik-effect/client/jobs/JobHeaders.ts"
import { retryTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { connectQueue } from "@chronik-effect/queue/index.ts"
import { Effect } from "effect"
import { temporaryDirectory } from "../../support/BrokerProcess.ts"
import { eventually } from "../../support/Until.ts"
import { ask } from "../cluster/Cluster.ts"
import { backlogOf, endsOf } from "./Backlog.ts"
import { checkDelayed, checkJobs, DELAYED_TOPIC, type DelayedJob, JOBS_GROUP, JOBS_TOPIC } from "./Jobs.ts"

export const JOBS_PARTITIONS = 6
const WORKER = join(import.meta.dirname, "worker.ts")
const SENDS_PER_SECOND = 10
const STALL_MS_MAX = 120_000
const LOOK_MS = 500

const numberOf = (bytes: Uint8Array | null): number => Number(Buffer.from(bytes ?? []).toString())

const linesOf = <A>(path: string): ReadonlyArray<A> =>
  readFileSync(path, "utf8")
    .split("\n")
    .slice(0, -1)
    .map((line) => JSON.parse(line))

function originOf(copy: Content): string | undefined {
  const history = splitHistory(copy)?.history
  return history && `${history.partition}@${history.offset}`
}

export interface Size {
  readonly workers: number
  readonly perSecond: number
  readonly delayed: number
  /** The delayed jobs are sent within this time, and wait for up to this time. */
  readonly spanMs: number
}

export class QueueLoad {
  /** Holds the workers' journal and their error output. */
  readonly directory: string = temporaryDirectory()
  readonly workers = new Set<ChildProcess>()
  workersKilled = 0
  readonly #bootstrap: string
  readonly #journal = join(this.directory, "journal")
  /** The jobs whose sends were acknowledged, with their records. */
  readonly #sent = new Map<number, string>()
  readonly #sentDelayed = new Map<number, string>()
  #failedSends = 0
  #isStopping = false

  constructor(bootstrap: string) {
    this.#bootstrap = bootstrap
  }

  /** Sends jobs until `stopped`, lets the workers finish them, and checks the result. Rejects if a worker fails. */
  async run(size: Size, stopped: AbortSignal): Promise<Readonly<Record<string, number>>> {
    const working = Array.from({ length: size.workers }, () => this.#work())
    const sending = Promise.all([this.#send(size.perSecond, stopped), this.#sendDelayed(size)])
    await Promise.all([...working, sending.then(() => this.#drain())])
    return { ...(await this.#check()), failedSends: this.#failedSends, workersKilled: this.workersKilled }
  }

  /** Waits until the broker has confirmed the acceptance of another job. */
  flows(): Promise<void> {
    const journal = (): Buffer => readFileSync(this.#journal, { flag: "a+" })
    const from = journal().length
    return eventually("an accepted job", () => journal().includes('"accept"', from), LOOK_MS)
  }

  kill(): void {
    this.#isStopping = true
    for (const worker of this.workers) worker.kill("SIGKILL")
  }

  async #work(): Promise<void> {
    const errors = openSync(join(this.directory, "errors"), "a")
    while (!this.#isStopping) {
      const worker = spawn(process.execPath, [WORKER, this.#bootstrap, this.#journal], {
        stdio: ["pipe", errors, errors]
      })
      this.workers.add(worker)
      const [code, signal] = await once(worker, "exit")
      this.workers.delete(worker)
      if (signal === "SIGKILL") this.workersKilled++
      else if (code !== 0 || !this.#isStopping) throw new Error(`worker ${worker.pid} exited with ${code ?? signal}`)
    }
    closeSync(errors)
  }

  async #send(perSecond: number, stopped: AbortSignal): Promise<void> {
    const queue = await connectQueue({ brokers: this.#bootstrap.split(",") })
    const sends: Array<Promise<unknown>> = []
    for (let round = 1; !stopped.aborted; round++) {
      for (let job = sends.length + 1; job <= (round * perSecond) / SENDS_PER_SECOND; job++) {
        sends.push(
          queue
            .send(JOBS_TOPIC, job)
            .then(({ partition, offset }) => this.#sent.set(job, `${partition}@${offset}`), this.#failed)
        )
      }
      await pause(1_000 / SENDS_PER_SECOND)
    }
    await Promise.all(sends)
    await queue.close()
  }

  /** Sends all its jobs even if the faults end first. */
  async #sendDelayed({ delayed, spanMs }: Size): Promise<void> {
    await using queue = await connectQueue({ brokers: this.#bootstrap.split(",") })
    const sends: Array<Promise<unknown>> = []
    for (const startMs = performance.now(); sends.length < delayed; await pause(1_000 / SENDS_PER_SECOND)) {
      const end = delayed * Math.min(1, (performance.now() - startMs) / spanMs)
      for (let id = sends.length; id < end; id++) {
        const delayMs = 1 + ((id * 7_919) % spanMs)
        const job: DelayedJob = { id, dueMs: Date.now() + delayMs }
        sends.push(
          queue.send(DELAYED_TOPIC, job, { delayMs }).then((sent) => this.#sentDelayed.set(id, sent.id), this.#failed)
        )
      }
    }
    await Promise.all(sends)
    if (delayed > 0 && this.#sentDelayed.size === 0) throw new Error("no delayed job was acknowledged")
  }

  readonly #failed = (error: unknown): void => console.log(`failed send ${++this.#failedSends}: ${error}`)

  /** A busy host may need long for its backlog, so only a lag that stops falling is a failure. */
  async #drain(): Promise<void> {
    let lowest = { lag: Number.POSITIVE_INFINITY, atMs: performance.now() }
    for (let before: unknown; ; ) {
      const groups = await ask(this.#bootstrap, (client) =>
        Effect.all([backlogOf(client, JOBS_GROUP, JOBS_TOPIC), backlogOf(client, DELAYED_TOPIC, DELAYED_TOPIC)])
      )
      const behind = groups.flat().filter(({ lag }) => lag > 0)
      const lag = behind.reduce((sum, one) => sum + one.lag, 0)
      if (lag === 0 && isDeepStrictEqual(groups, before)) break
      before = groups
      if (lag < lowest.lag) lowest = { lag, atMs: performance.now() }
      if (performance.now() - lowest.atMs > STALL_MS_MAX) throw new Error(`the lags stay at ${JSON.stringify(behind)}`)
      if (lag > 0) await pause(LOOK_MS)
    }
    this.#isStopping = true
    const signal = AbortSignal.timeout(STALL_MS_MAX)
    for (const worker of this.workers) worker.stdin!.end()
    await Promise.all([...this.workers].map((worker) => once(worker, "exit", { signal })))
  }

  #read(topic: string) {
    return ask(this.#bootstrap, (client) =>
      Effect.flatMap(endsOf(client, topic), (ends) =>
        Effect.forEach(ends, (end, partition) => readPartition(client, topic, partition, 0, end))
      )
    )
  }

  async #check(): Promise<Readonly<Record<string, number>>> {
    const jobs = new Map<string, number>()
    for (const [partition, records] of (await this.#read(JOBS_TOPIC)).entries())
      for (const { offset, value } of records) jobs.set(`${partition}@${offset}`, numberOf(value))
    if (this.#sent.size === 0) throw new Error("no send was acknowledged")
    if (new Set(jobs.values()).size < jobs.size) throw new Error("a job is in the log twice")
    for (const [job, record] of this.#sent)
      if (jobs.get(record) !== job) throw new Error(`job ${job} was acknowledged at ${record}, but is not there`)
    const letters = (await this.#read(`dlq.${JOBS_GROUP}`)).flat().map((letter) => {
      const { headers, value } = letter
      const header = (name: string): number =>
        numberOf(headers.find(({ key }) => key === `__dlq.errors.${name}`)!.value)
      return {
        record: originOf(letter) ?? `${header("partition")}@${header("offset")}`,
        job: numberOf(value),
        attempt: header("delivery.count")
      }
    })
    const retried = (await this.#read(retryTopicOf(JOBS_GROUP, JOBS_TOPIC))).flat().map((copy) => originOf(copy)!)
    const dead = (await this.#read(`dlq.${DELAYED_TOPIC}`))
      .flat()
      .map(({ value }) => JSON.parse(`${Buffer.from(value!)}`))
    return {
      ...checkJobs(jobs, linesOf(this.#journal), letters, retried),
      ...checkDelayed(this.#sentDelayed, linesOf(`${this.#journal}-delayed`), dead)
    }
  }
}
