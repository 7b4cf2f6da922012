/** The processes that a scenario drives: both clusters, the Java clients and the command line. */
import assert from "node:assert/strict"
import { type ChildProcess, execFileSync, spawn } from "node:child_process"
import { once } from "node:events"
import { openSync, readFileSync } from "node:fs"
import { delimiter, join } from "node:path"
import { createInterface } from "node:readline"
import { kafkaJars } from "../../../../../test/kafka/Jars.ts"
import { LIGHT_JVM } from "../../../../../test/kafka/Launcher.ts"
import { hasExited, killAll, spawnLogged } from "../../../../../test/support/Children.ts"
import { eventually, withinMs } from "../../../../../test/support/Until.ts"
import type { Progress } from "../../../src/mirror/state/Mirror.ts"
import type { Cluster } from "./Clusters.ts"

/** Only catches hangs. */
const STEP_MS_MAX = 300_000

export interface Run {
  readonly source: Cluster
  readonly target: Cluster
  /** Runs a line of `Commands.java`, and returns its response. */
  readonly java: (line: string) => Promise<string>
  /** Starts `chronik-effect mirror`. */
  readonly mirror: (...args: ReadonlyArray<string>) => Command
  /** What all these commands have printed. */
  readonly output: () => string
}

export const say = (line: string): void => console.log(`${process.uptime().toFixed(0).padStart(4)} s  ${line}`)

export class Command {
  readonly child: ChildProcess
  readonly #logFile: string

  constructor(args: ReadonlyArray<string>, logFile: string) {
    this.child = spawnLogged(process.execPath, [process.env.TEST_LAUNCHER!, ...args], logFile)
    this.#logFile = logFile
  }

  get output(): string {
    return readFileSync(this.#logFile, "utf8")
  }

  get reports(): ReadonlyArray<Progress> {
    return (this.output.match(/^\{"type":"progress".*\n/gm) ?? []).map((line) => JSON.parse(line))
  }

  /** Waits for a new progress report that matches. */
  reported(what: string, matches: (progress: Progress) => boolean): Promise<void> {
    const earlier = this.reports.length
    const holds = (): boolean => {
      this.#assertRunning()
      return this.reports.slice(earlier).some(matches)
    }
    return eventually(`${what} in ${this.#logFile}`, holds, 200)
  }

  /** Waits for the exit, checks its code, and returns the output. */
  async exits(code: number): Promise<string> {
    if (!hasExited(this.child)) await withinMs(once(this.child, "exit"), STEP_MS_MAX, this.#logFile)
    assert.equal(this.child.exitCode, code, `the exit code is not ${code}:\n${this.output}`)
    return this.output
  }

  kill(): Promise<void> {
    this.#assertRunning()
    return killAll([this.child])
  }

  #assertRunning(): void {
    if (hasExited(this.child)) assert.fail(`the command has exited:\n${this.output.slice(-2_000)}`)
  }
}

export const makeRun = async (directory: string, source: Cluster, target: Cluster, seed: number): Promise<Run> => {
  const classPath = ["-cp", [directory, ...(await kafkaJars())].join(delimiter)]
  const sources = ["-sourcepath", import.meta.dirname, join(import.meta.dirname, "Commands.java")]
  execFileSync("javac", [
    ...LIGHT_JVM.map((flag) => `-J${flag}`),
    ...classPath,
    "-proc:none",
    "-d",
    directory,
    ...sources
  ])
  const properties = [
    "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
    `-Djava.io.tmpdir=${directory}`,
    `-Dguarantee=${source.isOldest ? "at_least_once" : "exactly_once_v2"}`
  ]
  const args = [...LIGHT_JVM, ...properties, ...classPath, "Commands", source.bootstrap, target.bootstrap, String(seed)]
  const jvm = spawn("java", args, {
    cwd: directory,
    stdio: ["pipe", "pipe", openSync(join(directory, "clients.log"), "a")]
  })
  process.on("exit", () => jvm.kill("SIGKILL"))
  const responses = createInterface(jvm.stdout!)[Symbol.asyncIterator]()
  let commands = 0
  const logOf = (command: number): string => join(directory, `command-${command}.log`)
  return {
    source,
    target,
    java: async (line) => {
      if (!hasExited(jvm)) jvm.stdin!.write(`${line}\n`)
      const { value = "FAILED: the JVM has exited" } = await withinMs(responses.next(), STEP_MS_MAX, line)
      assert.ok(!value.startsWith("FAILED"), `${line}: ${value}`)
      return value
    },
    output: () => Array.from({ length: commands }, (_, at) => readFileSync(logOf(at + 1), "utf8")).join("\n"),
    mirror: (...more) =>
      new Command(["mirror", ...more, "--from", source.bootstrap, "-b", target.bootstrap, "--json"], logOf(++commands))
  }
}
