/** Compares the sent jobs with the workers' journals and with the queue's topics. */

import { join } from "node:path"
import { EARLIEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { type Content, splitHistory } from "@chronik-effect/client/jobs/JobHeaders.ts"
import { retryTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import { Effect } from "effect"
import type { Contact } from "../../support/cluster/Contact.ts"
import { listOffset } from "../../support/Offsets.ts"
import { readPartition } from "../../support/ReadRecords.ts"
import { ask } from "../cluster/Cluster.ts"
import type { Forget } from "../cluster/Receipts.ts"
import { endsOf } from "./Backlog.ts"
import {
  checkDelayed,
  checkJobs,
  DELAYED_TOPIC,
  type DeadLetter,
  type DelayedEvent,
  type DelayedJob,
  JOBS_GROUP,
  JOBS_TOPIC,
  type JobEvent,
  type Pause
} from "./Jobs.ts"
import { Journal } from "./Journal.ts"

type Totals = Readonly<Record<string, number>>

/** A point in the sequence of jobs: an offset in each partition, and the id of a delayed job. */
interface Mark {
  readonly offsetIn: (partition: number) => number
  readonly delayedId: number
}

const START: Mark = { offsetIn: () => 0, delayedId: 0 }
const END: Mark = { offsetIn: () => Infinity, delayedId: Infinity }

function isBefore(record: string, { offsetIn }: Mark): boolean {
  const [partition, offset] = record.split("@").map(Number)
  return offset! < offsetIn(partition!)
}

const numberOf = (bytes: Uint8Array | null): number => Number(Buffer.from(bytes ?? []).toString())

function originOf(copy: Content): string | undefined {
  const history = splitHistory(copy)?.history
  return history && `${history.partition}@${history.offset}`
}

function letterOf(letter: ReadRecord): DeadLetter {
  const header = (name: string): number =>
    numberOf(letter.headers.find(({ key }) => key === `__dlq.errors.${name}`)!.value)
  return {
    record: originOf(letter) ?? `${header("partition")}@${header("offset")}`,
    job: numberOf(letter.value),
    attempt: header("delivery.count")
  }
}

export class JobBook {
  /** The jobs whose sends were acknowledged, with their records. */
  readonly sent = new Map<number, string>()
  /** The same for delayed jobs, with their ids. */
  readonly sentDelayed = new Map<number, string>()
  readonly pauses: Array<Pause> = []
  readonly journal: Journal<JobEvent>
  readonly #delayedJournal: Journal<DelayedEvent>
  readonly #contact: Contact
  /** The jobs before it have passed the check, and are forgotten. */
  #from = START
  #forgotten = 0

  constructor(contact: Contact, directory: string) {
    this.#contact = contact
    this.journal = new Journal(join(directory, "journal"))
    this.#delayedJournal = new Journal(join(directory, "journal-delayed"))
  }

  /** Checks that the sent jobs are stored. They must have ended by the time that they are forgotten. */
  async audit(delayedId: number): Promise<Forget> {
    const ends = await ask(this.#contact, (client) => endsOf(client, JOBS_TOPIC))
    const mark: Mark = { offsetIn: (partition) => ends[partition]!, delayedId }
    await this.#readJobs()
    return async () => {
      const { forget } = await this.#checkUntil(mark)
      forget()
      this.#from = mark
    }
  }

  /** Checks that all jobs have ended. */
  async check(): Promise<Totals> {
    if (this.sent.size + this.#forgotten === 0) throw new Error("no send was acknowledged")
    const { totals } = await this.#checkUntil(END)
    return { ...totals, checkedEarlier: this.#forgotten }
  }

  async #checkUntil(mark: Mark): Promise<{ readonly totals: Totals; readonly forget: () => void }> {
    const from = this.#from
    const isDue = (record: string): boolean => isBefore(record, mark) && !isBefore(record, from)
    const isDueId = (id: number): boolean => id < mark.delayedId && id >= from.delayedId
    const jobs = new Map([...(await this.#readJobs())].filter(([record]) => isDue(record)))
    const letters = (await this.#read(`dlq.${JOBS_GROUP}`)).flat().map(letterOf)
    const retried = (await this.#read(retryTopicOf(JOBS_GROUP, JOBS_TOPIC))).flat().map((copy) => originOf(copy)!)
    const dead = (await this.#read(`dlq.${DELAYED_TOPIC}`))
      .flat()
      .map(({ value }): DelayedJob => JSON.parse(`${Buffer.from(value!)}`))
    const delayed = new Map([...this.sentDelayed].filter(([id]) => id < mark.delayedId))
    const events = this.journal.read().filter(({ record }) => isBefore(record, mark))
    const delayedEvents = this.#delayedJournal.read().filter(({ id }) => id < mark.delayedId)
    const late = events.find(({ record }) => !isDue(record)) ?? delayedEvents.find(({ id }) => !isDueId(id))
    if (late !== undefined) throw new Error(`a job ran again long after its end: ${JSON.stringify(late)}`)
    const dueLetters = letters.filter(({ record }) => isDue(record))
    const dueDead = dead.filter(({ id }) => isDueId(id))
    return {
      totals: {
        ...checkJobs(jobs, events, dueLetters, retried.filter(isDue), this.pauses),
        ...checkDelayed(delayed, delayedEvents, dueDead, this.pauses)
      },
      forget: () => {
        this.journal.drop(events)
        this.#delayedJournal.drop(delayedEvents)
        for (const job of jobs.values()) this.sent.delete(job)
        for (const id of delayed.keys()) this.sentDelayed.delete(id)
        this.#forgotten += jobs.size + delayed.size
      }
    }
  }

  /** Returns the job in each record. Throws if one is missing or duplicated. */
  async #readJobs(): Promise<ReadonlyMap<string, number>> {
    const sent = [...this.sent]
    const jobs = new Map<string, number>()
    for (const [partition, records] of (await this.#read(JOBS_TOPIC, this.#from)).entries())
      for (const { offset, value } of records) jobs.set(`${partition}@${offset}`, numberOf(value))
    if (new Set(jobs.values()).size < jobs.size) throw new Error("a job is in the log twice")
    for (const [job, record] of sent)
      if (jobs.get(record) !== job) throw new Error(`job ${job} was acknowledged at ${record}, but is not there`)
    return jobs
  }

  #read(topic: string, { offsetIn }: Mark = START) {
    return ask(this.#contact, (client) =>
      Effect.flatMap(endsOf(client, topic), (ends) =>
        Effect.forEach(ends, (end, partition) =>
          Effect.flatMap(listOffset(client, topic, partition, EARLIEST), (start) =>
            readPartition(client, topic, partition, Math.max(start, offsetIn(partition)), end)
          )
        )
      )
    )
  }
}
