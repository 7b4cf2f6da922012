/**
 * Runs Apache Kafka's command line tools against chronik-effect, each call in its own Java process.
 *
 * Some classes moved between 3.9 and 4.x. Callers use the newer name.
 */
import { existsSync } from "node:fs"
import { background, describeFailure, type Finished, must, type Running, type RunOptions, run } from "../Programs.ts"
import type { BrokerAddress } from "../Suite.ts"
import type { KafkaVersion } from "./Jars.ts"

/** A small heap and only the C1 compiler, because these programs run for about a second. */
export const JVM: ReadonlyArray<string> = [
  ...[
    "-XX:TieredStopAtLevel=1",
    "-XX:+UseSerialGC",
    "-Xmx512m",
    "-Xshare:auto",
    "-Xlog:cds=off",
    "-Xlog:cds+dynamic=off"
  ],
  "-Dorg.slf4j.simpleLogger.defaultLogLevel=error"
]

/** The 3.9 names of the classes that 4.x moved to `org.apache.kafka.tools`. */
const OLD_HOMES: Readonly<Record<string, string>> = {
  "org.apache.kafka.tools.ConsoleProducer": "kafka.tools.ConsoleProducer",
  "org.apache.kafka.tools.AclCommand": "kafka.admin.AclCommand",
  "org.apache.kafka.tools.ConfigCommand": "kafka.admin.ConfigCommand",
  "org.apache.kafka.tools.BrokerApiVersionsCommand": "kafka.admin.BrokerApiVersionsCommand",
  "org.apache.kafka.tools.DumpLogSegments": "kafka.tools.DumpLogSegments"
}

const TOOL_MS_MAX = 120_000

const label = (tool: string, args: ReadonlyArray<string>): string => `${tool.split(".").at(-1)} ${args.join(" ")}`

export class JavaTools {
  readonly version: KafkaVersion
  readonly bootstrap: string
  /** The number of brokers. */
  readonly nodes: number
  readonly #classpath: string
  readonly #archive: string

  /** `archive` is the class data sharing file. The first run writes it, so that later runs start in half the time. */
  constructor(version: KafkaVersion, classpath: string, broker: BrokerAddress, archive: string) {
    this.version = version
    this.#classpath = classpath
    this.bootstrap = broker.bootstrap
    this.nodes = broker.nodes
    this.#archive = archive
  }

  get modern(): boolean {
    return this.version.startsWith("4.")
  }

  /**
   * Returns whether an artifact is on the class path. A user-provided folder may contain only the command line tools.
   */
  has(artifact: string): boolean {
    return this.#classpath.includes(`/${artifact}-${this.version}.jar`)
  }

  /** Runs a tool that may fail, and returns all its output. */
  attempt(tool: string, args: ReadonlyArray<string>, options: RunOptions = {}): Promise<Finished> {
    return run("java", this.#arguments(tool, args), { timeoutMs: TOOL_MS_MAX, label: label(tool, args), ...options })
  }

  /** Runs a tool that must succeed, and returns its standard output. */
  run(tool: string, args: ReadonlyArray<string>, options: RunOptions = {}): Promise<string> {
    return must("java", this.#arguments(tool, args), { timeoutMs: TOOL_MS_MAX, label: label(tool, args), ...options })
  }

  /** Like `run`, but adds `--bootstrap-server`. */
  admin(tool: string, ...args: ReadonlyArray<string>): Promise<string> {
    return this.run(tool, ["--bootstrap-server", this.bootstrap, ...args])
  }

  /** Starts a tool or a Java source file, which runs until it is stopped. */
  start(tool: string, args: ReadonlyArray<string>): Running {
    return background("java", this.#arguments(tool, args))
  }

  /**
   * Runs a tool that must print a matching error. The exit code is ignored, because some tools exit with 0 after an
   * error.
   */
  async rejects(expected: RegExp, tool: string, ...args: ReadonlyArray<string>): Promise<void> {
    const finished = await this.attempt(tool, ["--bootstrap-server", this.bootstrap, ...args])
    if (!expected.test(`${finished.stdout}\n${finished.stderr}`)) {
      throw new Error(`expected ${expected}, but ${describeFailure(finished)}`)
    }
  }

  /** Produces one record per line with the console producer. */
  async produce(topic: string, lines: ReadonlyArray<string>, ...args: ReadonlyArray<string>): Promise<void> {
    await this.run(
      "org.apache.kafka.tools.ConsoleProducer",
      ["--bootstrap-server", this.bootstrap, "--topic", topic, ...args],
      { input: `${lines.join("\n")}\n` }
    )
  }

  #arguments(tool: string, args: ReadonlyArray<string>): ReadonlyArray<string> {
    const main = this.modern ? tool : (OLD_HOMES[tool] ?? tool)
    const archive = `-XX:${existsSync(this.#archive) ? "SharedArchiveFile" : "ArchiveClassesAtExit"}=${this.#archive}`
    return [...JVM, archive, "-cp", this.#classpath, main, ...args]
  }
}

/** Splits a tool's table into rows of cells, with the header first. */
export const rows = (text: string): ReadonlyArray<ReadonlyArray<string>> =>
  text
    .split("\n")
    .map((line) => line.trim().split(/\s+/))
    .filter((cells) => cells.length > 1)

/** Returns the cells of the named column, from the rows that contain `key`. */
export const column = (text: string, name: string, ...key: ReadonlyArray<string>): ReadonlyArray<string> => {
  const all = rows(text)
  const header = all.find((cells) => cells.includes(name))
  if (header === undefined) throw new Error(`no column ${name} in:\n${text}`)
  const at = header.indexOf(name)
  return all.filter((cells) => key.every((part) => cells.includes(part)) && cells !== header).map((cells) => cells[at]!)
}
