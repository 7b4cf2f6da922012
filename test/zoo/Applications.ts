/**
 * Ordinary applications with their clients' default settings, and three that fail.
 *
 * Each round of traffic carries a new mark. An application shows that it works by printing the mark when it reads it.
 */
import assert from "node:assert/strict"
import { type ChildProcess, spawn } from "node:child_process"
import { once } from "node:events"
import { delimiter, join } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { type Consumer, type EachMessageHandler, Kafka, logLevel, type Message, Partitioners } from "kafkajs"
import { kafkaJars } from "../kafka/Jars.ts"
import { LIGHT_JVM } from "../kafka/Launcher.ts"
import { hasExited } from "../support/Children.ts"
import { eventually, untilSuccess } from "../support/Until.ts"
import { type Clock, MINUTE_MS } from "./Clock.ts"
import { command } from "./Sites.ts"

/** The groups of the applications that hang or crash. */
export const SICK_GROUPS: ReadonlyArray<string> = ["hangs", "hangs-with-heartbeats", "crashes"]

const TOPICS = [
  // Both have old records. Only two partitions of `orders` get new ones, and none of `returns`.
  "orders --partitions 3",
  "returns --partitions 3",
  "unused",
  "clicks",
  // Overnight, retention deletes everything, including the last transaction marker.
  "payments --config retention.ms=3600000",
  "prices --config cleanup.policy=compact --config segment.ms=600000"
]
const HISTORY = { records: 12_000, ageMs: 3 * 24 * 60 * MINUTE_MS }
/** A day of clicks is far above the 10,000 records of `ChronikGroupFallsBehind`. */
const CLICKS_PER_MINUTE = 20
const CONSOLE_CONSUMER = "org.apache.kafka.tools.consumer.ConsoleConsumer"
const RESEND_MS = 5_000

export class Applications {
  readonly #bootstrap: string
  readonly #clock: Clock
  readonly #kafka: Kafka
  readonly #producer
  /** By application, the output of those that must read every round of traffic. */
  readonly #output = new Map<string, string>()
  readonly #children = new Map<string, ChildProcess>()
  #payer: ReturnType<Kafka["producer"]> | undefined
  #rounds = 0
  #backlog = 3 * (HISTORY.records / 2)

  constructor(bootstrap: string, clock: Clock) {
    this.#bootstrap = bootstrap
    this.#clock = clock
    this.#kafka = new Kafka({ brokers: bootstrap.split(","), logLevel: logLevel.NOTHING })
    this.#producer = this.#kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  }

  async start(): Promise<void> {
    const bootstrap = this.#bootstrap
    for (const topic of TOPICS) await command(bootstrap, `topic create ${topic}`)
    await this.#producer.connect()
    const old = { value: "old".repeat(30), timestamp: String(this.#clock.nowMs - HISTORY.ageMs) }
    for (const topic of ["orders", "returns"])
      for (const partition of [0, 1, 2]) await this.#send(topic, Array(HISTORY.records / 2).fill({ ...old, partition }))

    const java = [...LIGHT_JVM, "-cp", (await kafkaJars()).join(delimiter), CONSOLE_CONSUMER]
    const consume = [...java, "--bootstrap-server", bootstrap, "--include", "orders|returns"]
    // With a group, the console consumer is a Java consumer with its defaults. Without one, it never commits.
    this.#run("console", "java", consume)
    this.#run("java", "java", [...consume, "--group", "java"])
    this.#run("java-kip-848", "java", [
      ...consume,
      "--group",
      "java-kip-848",
      "--command-property",
      "group.protocol=consumer"
    ])
    this.#run("librdkafka", "kcat", ["-b", bootstrap, "-u", "-G", "librdkafka", "orders", "returns"])
    this.#run("librdkafka-payments", "kcat", ["-b", bootstrap, "-u", "-G", "librdkafka-payments", "payments"])
    this.#run("mailer", process.execPath, [join(import.meta.dirname, "mailer.ts"), bootstrap])
    await Promise.all([
      this.#print("kafkajs", ["orders", "returns"]),
      this.#print("kafkajs-payments", ["payments"]),
      this.#print("kafkajs-prices", ["prices"]),
      this.#consume("kafkajs-idle", ["returns"], async () => {})
    ])
    await this.untilRead(await this.trade())
    await this.click()
    await command(bootstrap, "config alter group nightly --set max.record.wait.ms=25h")
    await this.runBatchJob()
    // It reads one partition after the other, so the last one waits for more than 15 minutes.
    const consumer = this.#kafka.consumer({ groupId: "backlog" })
    await consumer.subscribe({ topics: ["returns"], fromBeginning: true })
    await consumer.run({ autoCommitInterval: 500, eachMessage: () => pause(3).then(() => void this.#backlog--) })
  }

  /** At night, the clock would outrun the consumer of the backlog. */
  async finishBacklog(): Promise<void> {
    await eventually("the end of the backlog", () => this.#backlog <= 0)
  }

  /** Writes a round of traffic, and returns its mark. */
  async trade(): Promise<string> {
    const value = `<${++this.#rounds}>`
    this.#children.get("mailer")!.stdin!.write(`${value}\n`)
    await this.#send(
      "orders",
      [0, 1].map((partition) => ({ partition, value }))
    )
    await this.#send("prices", [
      { key: "book", value },
      { key: "lamp", value: null }
    ])
    await this.#pay(value, "commit")
    await this.#pay("declined", "abort")
    return value
  }

  /** Waits for every reader. A consumer without a commit skips what arrives while it joins, so the traffic goes on. */
  async untilRead(first: string): Promise<void> {
    const marks = [first]
    let sentMs = performance.now()
    await untilSuccess(async () => {
      const late = [...this.#output].filter(([, text]) => !marks.some((mark) => text.includes(mark)))
      if (late.length > 0 && performance.now() > sentMs + RESEND_MS) {
        marks.push(await this.trade())
        sentMs = performance.now()
      }
      assert(late.length === 0, late.map(([name, text]) => `${name} reads nothing: ${text.slice(-500)}`).join("\n"))
    }, 50)
  }

  /** Writes a minute of the records that only the nightly job reads. */
  click(): Promise<void> {
    return this.#send("clicks", Array(CLICKS_PER_MINUTE).fill({ value: "click" }))
  }

  /** Reads all new clicks, commits and leaves. */
  async runBatchJob(): Promise<void> {
    await command(this.#bootstrap, "consume clicks --group nightly")
  }

  /** Ends the console consumer with Ctrl-C. */
  async closeConsole(): Promise<void> {
    const child = this.#children.get("console")!
    this.#children.delete("console")
    this.#output.delete("console")
    child.kill("SIGINT")
    await once(child, "exit")
  }

  /** Starts two consumers that hang in their first record. Only one of them sends heartbeats from its handler. A third keeps crashing. */
  async fallSick(): Promise<void> {
    let hanging = 0
    const crashing = this.#kafka.consumer({ groupId: "crashes", retry: { retries: 1 } })
    await crashing.subscribe({ topics: ["orders"], fromBeginning: true })
    await crashing.run({ eachMessage: async ({ message }) => assert(Number(message.offset) < 3, "a bad record") })
    await this.#consume("hangs", ["orders"], () => new Promise(() => hanging++))
    await this.#consume("hangs-with-heartbeats", ["orders"], async ({ heartbeat }) => {
      for (hanging++; ; await pause(1_000)) await heartbeat()
    })
    await untilSuccess(() => this.trade().then(() => assert(hanging >= 2, "the consumers do not hang")))
  }

  /** Fails unless every application has done its work, so that none was quiet because it did nothing. */
  async verify(): Promise<void> {
    for (const [name, child] of this.#children) assert(!hasExited(child), `${name} has exited`)
    for (const name of ["kafkajs-payments", "librdkafka-payments"])
      assert(!this.#output.get(name)!.includes("declined"), `${name} has read an aborted record`)
    for (const job of ["retried <1>", "delayed <1>"])
      await eventually(`the job "${job}"`, () => this.#output.get("mailer")!.includes(job))
  }

  stop(): void {
    for (const child of this.#children.values()) child.kill("SIGKILL")
  }

  /** KafkaJS needs the real clock for its timeouts, so its records get their time here. */
  #stamped(messages: ReadonlyArray<Message>): Array<Message> {
    return messages.map((message) => ({ timestamp: String(this.#clock.nowMs), ...message }))
  }

  async #send(topic: string, messages: ReadonlyArray<Message>): Promise<void> {
    await untilSuccess(() => this.#producer.send({ topic, messages: this.#stamped(messages) }))
  }

  /** After an error, a new producer takes over the transactional id, and repeats the transaction. */
  #pay(value: string, end: "commit" | "abort"): Promise<void> {
    return untilSuccess(async () => {
      const payer = this.#payer ?? this.#kafka.producer({ transactionalId: "payer", idempotent: true })
      if (this.#payer === undefined) await payer.connect()
      this.#payer = undefined
      const transaction = await payer.transaction()
      await transaction.send({ topic: "payments", messages: this.#stamped([{ value }]) })
      await transaction[end]()
      this.#payer = payer
    })
  }

  async #consume(groupId: string, topics: Array<string>, eachMessage: EachMessageHandler): Promise<Consumer> {
    const consumer = this.#kafka.consumer({ groupId })
    await consumer.subscribe({ topics })
    await consumer.run({ eachMessage })
    return consumer
  }

  #print(groupId: string, topics: Array<string>): Promise<Consumer> {
    const print = this.#printer(groupId)
    return this.#consume(groupId, topics, async ({ message }) => print(message.value))
  }

  #run(name: string, program: string, args: ReadonlyArray<string>): void {
    const child = spawn(program, args)
    const print = this.#printer(name)
    for (const stream of [child.stdout, child.stderr]) stream.on("data", print)
    this.#children.set(name, child)
  }

  #printer(name: string): (text: Buffer | null) => void {
    this.#output.set(name, "")
    return (text) => {
      if (this.#output.has(name)) this.#output.set(name, `${this.#output.get(name)}${text}`)
    }
  }
}
