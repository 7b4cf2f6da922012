/** A producer of jobs, and worker processes that are replaced when they are killed. */
import { type ChildProcess, spawn } from "node:child_process"
import { once } from "node:events"
import { closeSync, openSync, readFileSync } from "node:fs"
import { join } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { LATEST, listOffset } from "@chronik-effect/client/Admin.ts"
import { readPartition } from "@chronik-effect/client/Fetch.ts"
import { DescribeShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/90_DescribeShareGroupOffsets.ts"
import { Effect } from "effect"
import { connectQueue } from "../../../packages/cli/src/queue/index.ts"
import { temporaryDirectory } from "../../support/BrokerProcess.ts"
import { eventually } from "../../support/Until.ts"
import { ask } from "../cluster/Cluster.ts"
import { checkJobs, JOBS_GROUP, JOBS_TOPIC, type JobEvent } from "./Jobs.ts"

export const JOBS_PARTITIONS = 6
const WORKER = join(import.meta.dirname, "worker.ts")
const SENDS_PER_SECOND = 10
const STALL_MS_MAX = 120_000
const LOOK_MS = 500

const numberOf = (bytes: Uint8Array | null): number => Number(Buffer.from(bytes ?? []).toString())

export class QueueLoad {
  /** Holds the workers' journal and their error output. */
  readonly directory: string = temporaryDirectory()
  readonly workers = new Set<ChildProcess>()
  workersKilled = 0
  readonly #bootstrap: string
  readonly #journal = join(this.directory, "journal")
  /** The jobs whose sends were acknowledged, with their records. */
  readonly #sent = new Map<number, string>()
  #failedSends = 0
  #isStopping = false

  constructor(bootstrap: string) {
    this.#bootstrap = bootstrap
  }

  /** Sends jobs until `stopped`, lets the workers finish them, and checks the result. Rejects if a worker fails. */
  async run(workers: number, perSecond: number, stopped: AbortSignal): Promise<Readonly<Record<string, number>>> {
    const working = Array.from({ length: workers }, () => this.#work())
    await Promise.all([...working, this.#send(perSecond, stopped).then(() => this.#drain())])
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
          queue.send(JOBS_TOPIC, job).then(
            ({ partition, offset }) => this.#sent.set(job, `${partition}@${offset}`),
            (error: unknown) => console.log(`failed send ${++this.#failedSends}: ${error}`)
          )
        )
      }
      await pause(1_000 / SENDS_PER_SECOND)
    }
    await Promise.all(sends)
    await queue.close()
  }

  /** Returns the lag of each partition that the group has state for. */
  async lags(): Promise<ReadonlyArray<number>> {
    const request = { groups: [{ groupId: JOBS_GROUP, topics: null }] }
    const { groups } = await ask(this.#bootstrap, (client) =>
      client.atCoordinator(JOBS_GROUP, (connection) => connection.request(DescribeShareGroupOffsetsApi, request))
    )
    return groups[0]!.topics.flatMap(({ partitions }) => partitions.map(({ lag }) => lag))
  }

  /** A busy host may need long for its backlog, so only a lag that stops falling is a failure. */
  async #drain(): Promise<void> {
    let lowest = { lag: Number.POSITIVE_INFINITY, atMs: performance.now() }
    while (lowest.lag > 0) {
      const lags = (await this.lags()).filter((lag) => lag >= 0)
      const lag = lags.reduce((sum, one) => sum + one, 0)
      if (lags.length === JOBS_PARTITIONS && lag < lowest.lag) lowest = { lag, atMs: performance.now() }
      if (performance.now() - lowest.atMs > STALL_MS_MAX) throw new Error(`the lags stay at [${lags}]`)
      await pause(LOOK_MS)
    }
    this.#isStopping = true
    const signal = AbortSignal.timeout(STALL_MS_MAX)
    for (const worker of this.workers) worker.stdin!.end()
    await Promise.all([...this.workers].map((worker) => once(worker, "exit", { signal })))
  }

  #read(topic: string) {
    return ask(this.#bootstrap, (client) =>
      Effect.flatMap(client.topic(topic), ({ partitions }) =>
        Effect.forEach(partitions, (_, partition) =>
          Effect.flatMap(listOffset(client, topic, partition, LATEST), (end) =>
            readPartition(client, topic, partition, 0, end)
          )
        )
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
    const letters = (await this.#read(`dlq.${JOBS_GROUP}`)).flat().map(({ headers, value }) => {
      const header = (name: string): number =>
        numberOf(headers.find(({ key }) => key === `__dlq.errors.${name}`)!.value)
      return {
        record: `${header("partition")}@${header("offset")}`,
        job: numberOf(value),
        attempt: header("delivery.count")
      }
    })
    const lines = readFileSync(this.#journal, "utf8").trimEnd().split("\n")
    return checkJobs(
      jobs,
      lines.map((line): JobEvent => JSON.parse(line)),
      letters
    )
  }
}
