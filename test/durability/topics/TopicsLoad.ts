/** The processes of the `topics` workload, and their journal. */
import assert from "node:assert/strict"
import { type ChildProcess, spawn } from "node:child_process"
import { once } from "node:events"
import { appendFileSync, closeSync, openSync } from "node:fs"
import { join } from "node:path"
import { Topic, Topics } from "@chronik-effect/topics/index.ts"
import { Effect, Stream } from "effect"
import { checkHistory, Entry, type Event, hasCaughtUp, hasFlowed } from "../../../packages/topics/test/History.ts"
import { temporaryDirectory } from "../../support/BrokerProcess.ts"
import { type Contact, queueOptions } from "../../support/cluster/Contact.ts"
import { eventually, withinMs } from "../../support/Until.ts"
import { Journal } from "../queue/Journal.ts"
import { type Run, type Totals, WAIT_MS_MAX } from "../workloads/Workload.ts"
import type { Settings } from "./instance.ts"

export const ENTRIES_TOPIC = "entries"
export const ENTRIES_GROUP = "entries-readers"
const INSTANCE = join(import.meta.dirname, "instance.ts")
const LOOK_MS = 200

interface Instance {
  readonly child: ChildProcess
  /** Rejects if the process ends without a signal from here, or fails. */
  readonly ended: Promise<void>
}

export class TopicsLoad {
  /** Holds the journal and the error output. */
  readonly directory: string = temporaryDirectory()
  readonly #journal = new Journal<Event>(join(this.directory, "journal"))
  readonly #connection: Settings["connection"]
  readonly #watch: Run["watch"]
  readonly #instances = new Map<string, Instance>()
  #started = 0

  constructor(contact: Contact, watch: Run["watch"]) {
    this.#connection = queueOptions(contact)
    this.#watch = watch
  }

  get consumers(): ReadonlyArray<string> {
    return [...this.#instances.keys()].filter((who) => who !== "sender")
  }

  startSender(pauseMs: number): void {
    this.#spawn("sender", { pauseMs })
  }

  /** Resolves when the new consumer has handled a record. */
  async addConsumer(): Promise<void> {
    const who = `consumer-${++this.#started}`
    this.#spawn(who, { group: ENTRIES_GROUP, who })
    const from = this.#journal.read().length
    const isOwn = (event: Event, at: number): boolean => at >= from && event.type === "handled" && event.who === who
    await eventually(`a record of ${who}`, () => this.#journal.read().some(isOwn), LOOK_MS)
  }

  async end(who: string, signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    const { child, ended } = this.#instances.get(who)!
    child.kill(signal)
    await withinMs(ended, WAIT_MS_MAX, `the end of ${who}`)
    if (signal === "SIGKILL") appendFileSync(this.#journal.path, `${JSON.stringify({ type: "lost", who })}\n`)
  }

  /** Waits until each partition has had a record sent and handled. */
  flows(): Promise<void> {
    const from = this.#journal.read().length
    return eventually("a new record in each partition", () => hasFlowed(this.#journal.read(), from), LOOK_MS)
  }

  /** Stops the sender, lets the consumers catch up, stops them, and checks every record. */
  async finish(): Promise<Totals> {
    await this.end("sender", "SIGTERM")
    const reading = Stream.runCollect(Topic.make(ENTRIES_TOPIC, Entry).stream())
    const log = await Effect.runPromise(Effect.provide(reading, Topics.layer(this.#connection)))
    await eventually("the last records", () => hasCaughtUp(this.#journal.read(), log), LOOK_MS)
    await Promise.all(this.consumers.map((who) => this.end(who, "SIGTERM")))
    return { ...checkHistory(this.#journal.read(), log), consumers: this.#started }
  }

  kill(): void {
    for (const { child } of this.#instances.values()) child.kill("SIGKILL")
  }

  #spawn(who: string, role: Settings["role"]): void {
    const settings: Settings = { connection: this.#connection, journal: this.#journal.path, topic: ENTRIES_TOPIC, role }
    const errors = openSync(join(this.directory, "errors"), "a")
    const child = spawn(process.execPath, [INSTANCE, JSON.stringify(settings)], { stdio: ["pipe", errors, errors] })
    closeSync(errors)
    const ended = once(child, "exit").then(([code, signal]) => {
      this.#instances.delete(who)
      assert(child.killed && (code === 0 || signal === "SIGKILL"), `${who} exited with ${code ?? signal}`)
    })
    this.#instances.set(who, { child, ended: this.#watch(ended) })
  }
}
