/** A producer of jobs, and worker processes that are replaced when they are killed. */
import { type ChildProcess, spawn } from "node:child_process"
import { once } from "node:events"
import { closeSync, openSync } from "node:fs"
import { join } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { isDeepStrictEqual } from "node:util"
import { connectQueue } from "@chronik-effect/queue/index.ts"
import { Effect } from "effect"
import { temporaryDirectory } from "../../support/BrokerProcess.ts"
import { type Contact, queueOptions } from "../../support/cluster/Contact.ts"
import { eventually } from "../../support/Until.ts"
import { ask } from "../cluster/Cluster.ts"
import type { Forget } from "../cluster/Receipts.ts"
import { backlogOf } from "./Backlog.ts"
import { JobBook } from "./JobBook.ts"
import { DELAYED_TOPIC, type DelayedJob, JOBS_GROUP, JOBS_TOPIC } from "./Jobs.ts"

export const JOBS_PARTITIONS = 6
const WORKER = join(import.meta.dirname, "worker.ts")
const SENDS_PER_SECOND = 10
const STALL_MS_MAX = 120_000
const LOOK_MS = 500

export interface Size {
  readonly workers: number
  readonly perSecond: number
  readonly delayed: number
  /** The delayed jobs are sent within this time, and wait for up to this time. */
  readonly spanMs: number
  /** Whether to send delayed jobs at that rate until the load is stopped. */
  readonly isEndless?: boolean
}

export class QueueLoad {
  /** Holds the workers' journal and their error output. */
  readonly directory: string = temporaryDirectory()
  readonly workers = new Set<ChildProcess>()
  workersKilled = 0
  readonly #contact: Contact
  readonly #book: JobBook
  readonly #sending = new Set<Promise<unknown>>()
  #lastJob = 0
  #nextDelayedId = 0
  #failedSends = 0
  #isStopping = false

  constructor(contact: Contact) {
    this.#contact = contact
    this.#book = new JobBook(contact, this.directory)
  }

  /** Notes that a node was paused from `fromMs` until now. */
  notePause(fromMs: number): void {
    this.#book.pauses.push({ fromMs, toMs: Date.now() })
  }

  /**
   * Sends jobs until `stopped`, lets the workers finish them, and checks the result. Rejects if a worker fails. It can
   * be called again.
   */
  async run(size: Size, stopped: AbortSignal): Promise<Readonly<Record<string, number>>> {
    this.#isStopping = false
    const working = Array.from({ length: size.workers }, () => this.#work())
    await Promise.all([...working, this.send(size, stopped).then(() => this.#drain())])
    return { ...(await this.#book.check()), failedSends: this.#failedSends, workersKilled: this.workersKilled }
  }

  async send(size: Size, stopped: AbortSignal): Promise<void> {
    await Promise.all([this.#sendPlain(size.perSecond, stopped), this.#sendDelayed(size, stopped)])
  }

  /** Waits until the broker has confirmed the acceptance of another job. */
  flows(): Promise<void> {
    const { journal } = this.#book
    const from = journal.read().length
    const hasAccepted = (): boolean => journal.read().some(({ type }, i) => i >= from && type === "accept")
    return eventually("an accepted job", hasAccepted, LOOK_MS)
  }

  /** Waits until each partition has had a job accepted that was sent after this call. */
  flowsEverywhere(): Promise<void> {
    const { journal } = this.#book
    const lastJob = this.#lastJob
    const partitions = (): ReadonlyArray<string> =>
      journal
        .read()
        .flatMap(({ type, job, record }) => (type === "accept" && job > lastJob ? record.split("@")[0]! : []))
    return eventually("a new job from each partition", () => new Set(partitions()).size === JOBS_PARTITIONS, LOOK_MS)
  }

  /** Forgetting also discards the dead letters, which retention would keep. They stay readable until they expire. */
  async audit(): Promise<Forget> {
    const forget = await this.#book.audit(this.#nextDelayedId)
    return async () => {
      await forget()
      await using queue = await connectQueue(queueOptions(this.#contact))
      for (const group of [JOBS_GROUP, DELAYED_TOPIC]) await queue.discard(group, { all: true })
    }
  }

  kill(): void {
    this.#isStopping = true
    for (const worker of this.workers) worker.kill("SIGKILL")
  }

  async #work(): Promise<void> {
    const errors = openSync(join(this.directory, "errors"), "a")
    const options = JSON.stringify(queueOptions(this.#contact))
    while (!this.#isStopping) {
      const worker = spawn(process.execPath, [WORKER, options, this.#book.journal.path], {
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

  async #sendPlain(perSecond: number, stopped: AbortSignal): Promise<void> {
    await using queue = await connectQueue(queueOptions(this.#contact))
    for (let due = this.#lastJob; !stopped.aborted; await pause(1_000 / SENDS_PER_SECOND)) {
      for (due += perSecond / SENDS_PER_SECOND; this.#lastJob + 1 <= due;) {
        const job = ++this.#lastJob
        this.#track(queue.send(JOBS_TOPIC, job), (at) => this.#book.sent.set(job, `${at.partition}@${at.offset}`))
      }
    }
    await Promise.all(this.#sending)
  }

  /** Sends all its jobs even if the faults end first. */
  async #sendDelayed({ delayed, spanMs, isEndless }: Size, stopped: AbortSignal): Promise<void> {
    await using queue = await connectQueue(queueOptions(this.#contact))
    const { sentDelayed } = this.#book
    const first = this.#nextDelayedId
    const goesOn = (): boolean => (isEndless ? !stopped.aborted : this.#nextDelayedId < first + delayed)
    for (const startMs = performance.now(); goesOn(); await pause(1_000 / SENDS_PER_SECOND)) {
      const end = first + delayed * Math.min(isEndless ? Infinity : 1, (performance.now() - startMs) / spanMs)
      while (this.#nextDelayedId < end) {
        const id = this.#nextDelayedId++
        const delayMs = 1 + ((id * 7_919) % spanMs)
        const job: DelayedJob = { id, dueMs: Date.now() + delayMs }
        this.#track(queue.send(DELAYED_TOPIC, job, { delayMs }), (sent) => sentDelayed.set(id, sent.id))
      }
    }
    await Promise.all(this.#sending)
    if (this.#nextDelayedId > first && ![...sentDelayed.keys()].some((id) => id >= first))
      throw new Error("no delayed job was acknowledged")
  }

  #track<Sent>(send: Promise<Sent>, acknowledged: (sent: Sent) => void): void {
    const failed = (error: unknown): void => console.log(`failed send ${++this.#failedSends}: ${error}`)
    const sending = send.then(acknowledged, failed).finally(() => this.#sending.delete(sending))
    this.#sending.add(sending)
  }

  /** A busy host may need long for its backlog, so only a lag that stops falling is a failure. */
  async #drain(): Promise<void> {
    let lowest = { lag: Number.POSITIVE_INFINITY, atMs: performance.now() }
    for (let before: unknown; ;) {
      const groups = await ask(this.#contact, (client) =>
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
}
