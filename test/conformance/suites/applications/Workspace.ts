/**
 * What a third-party application needs for one run: a broker, Kafka's tools, a temporary directory and a log.
 *
 * The programs are killed and the directory is removed when the run ends, or when this process exits.
 */
import { randomUUID } from "node:crypto"
import { appendFileSync, rmSync } from "node:fs"
import { join } from "node:path"
import { type JarSet, KAFKA_VERSION, kafkaJars, missingForKafka } from "../../../kafka/Jars.ts"
import { temporaryDirectory } from "../../../support/BrokerProcess.ts"
import { JavaTools, JVM } from "../java/JavaTools.ts"
import { background, folder, installed, must, type Running } from "../Programs.ts"
import type { BrokerAddress, Context } from "../Suite.ts"
import { isRecord } from "./Ledger.ts"

export const PARTITIONS = 3

/** Downloads an application's jars and Kafka's tools. If a program is missing, returns a message that names it. */
export async function prepareJars(set: JarSet): Promise<string | undefined> {
  const missing = missingForKafka()
  if (missing !== undefined) return missing
  if (!installed("javac", "-version")) return "The Java compiler is not installed. Install a JDK, version 17 or later."
  await kafkaJars()
  await kafkaJars(set)
  return undefined
}

export class Workspace {
  /** The prefix of the run's topics and groups. It is unique, because an external broker keeps earlier runs. */
  readonly name: string = `run-${randomUUID().slice(0, 8)}`
  readonly directory: string = temporaryDirectory()
  readonly broker: BrokerAddress
  readonly tools: JavaTools
  /** The file with the output of the run's programs. It stays in the cache. */
  readonly log: string
  readonly #cleanup = new AsyncDisposableStack()

  private constructor(broker: BrokerAddress, classpath: string, cache: string) {
    this.broker = broker
    const archive = join(folder(cache, "java", KAFKA_VERSION), "classes.jsa")
    this.tools = new JavaTools(KAFKA_VERSION, classpath, broker, archive)
    this.log = join(folder(cache, "applications"), `${this.name}.log`)
    const remove = (): void => rmSync(this.directory, { recursive: true, force: true, maxRetries: 5 })
    process.once("exit", remove)
    this.defer(() => {
      process.off("exit", remove)
      remove()
    })
  }

  /** Runs `body` on a broker with at least `nodes` nodes. */
  static use(context: Context, nodes: number, body: (workspace: Workspace) => Promise<void>): Promise<void> {
    return context.withBroker({ nodes, config: { "group.initial.rebalance.delay.ms": "0" } }, async (broker) => {
      const workspace = new Workspace(broker, (await kafkaJars()).join(":"), context.cache)
      try {
        await body(workspace)
      } finally {
        await workspace.#cleanup.disposeAsync()
      }
    })
  }

  /** Adds a step to the end of the run. The steps run in reverse order. */
  defer(step: () => unknown): void {
    this.#cleanup.defer(async () => void (await step()))
  }

  /** Logs a program's output without its records, and kills the program at the end of the run. */
  adopt(program: Running): Running {
    program.onLine((line) => {
      if (!isRecord(line)) appendFileSync(this.log, `${line}\n`)
    })
    this.defer(() => program.end("SIGKILL"))
    return program
  }

  /** Compiles and starts a program of the folder `programs`. Flink and Spring both need its class files. */
  async startProgram(main: string, set: JarSet, args: ReadonlyArray<string>): Promise<Running> {
    const classpath = [this.directory, ...(await kafkaJars(set))].join(":")
    const source = join(import.meta.dirname, "programs", `${main}.java`)
    await must("javac", ["-proc:none", "-parameters", "-cp", classpath, "-d", this.directory, source])
    const options = [...JVM, `-Djava.io.tmpdir=${this.directory}`, "-cp", classpath]
    return this.adopt(background("java", [...options, main, ...args]))
  }

  async createTopic(topic: string): Promise<void> {
    const args = ["--create", "--topic", topic, "--partitions", String(PARTITIONS)]
    await this.tools.admin("org.apache.kafka.tools.TopicCommand", ...args)
  }
}
