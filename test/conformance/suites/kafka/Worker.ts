/**
 * Runs one test method at a time, in a JVM (`adapter/Runner.java`) with a process for its nodes (`host.ts`).
 *
 * Both processes serve many methods. They are replaced after one of them has exited, hung or kept a node running.
 */
import type { ChildProcessWithoutNullStreams } from "node:child_process"
import { once } from "node:events"
import { mkdtempSync } from "node:fs"
import { join } from "node:path"
import { createInterface } from "node:readline"
import { hasExited, killAll, spawnPiped } from "../../../support/Children.ts"
import { freePorts } from "../../../support/Ports.ts"
import { JVM_FLAGS, type Method } from "./Adapter.ts"

/** The result of one case. It is `broken` if it says nothing about the test: a node failed, or the test did not run. */
export interface Result {
  readonly status: "passed" | "failed" | "broken"
  readonly reason: string
  readonly seconds: number
}

export interface MethodRun {
  /** Never empty. */
  readonly results: ReadonlyArray<Result>
  /** The output of the test and its nodes. */
  readonly output: string
}

type Message = Result | { readonly isReusable: boolean }

interface Processes {
  readonly host: ChildProcessWithoutNullStreams
  readonly jvm: ChildProcessWithoutNullStreams
  readonly lines: AsyncIterator<string>
}

/** The first port is the host's, and the nodes take the others in turn. */
const PORTS = 400
/** It catches a case that ignores JUnit's timeout. */
const CASE_MS_MAX = 360_000
const OUTPUT_CHARACTERS_MAX = 1_000_000

const broken = (reason: string): Result => ({ status: "broken", reason, seconds: 0 })

export class Worker {
  readonly #classPath: string
  readonly #scratch: string
  readonly #firstPort: number
  #processes: Processes | undefined
  #output = ""

  private constructor(classPath: string, scratch: string, firstPort: number) {
    this.#classPath = classPath
    this.#scratch = scratch
    this.#firstPort = firstPort
  }

  static async create(classPath: string, scratch: string): Promise<Worker> {
    return new Worker(classPath, scratch, await freePorts(Array.from({ length: PORTS }, (_, offset) => offset)))
  }

  async run(method: Method): Promise<MethodRun> {
    this.#output = ""
    this.#processes ??= await this.#start()
    const { host, jvm, lines } = this.#processes
    const results: Array<Result> = []
    const watchdog = setTimeout(() => jvm.kill("SIGKILL"), CASE_MS_MAX)
    let isReusable: boolean | undefined
    jvm.stdin.write(`${method.selector}\n`)
    while (isReusable === undefined) {
      const line = await lines.next()
      if (line.done) break
      watchdog.refresh()
      const message: Message = JSON.parse(line.value)
      if ("status" in message) results.push(message)
      else isReusable = message.isReusable
    }
    clearTimeout(watchdog)
    if (hasExited(host)) results.push(broken("No result: the process of the nodes exited."))
    else if (isReusable === undefined) results.push(broken("No result: the JVM exited, or hung and was killed."))
    else if (results.length === 0) results.push(broken("No result: JUnit ran no case."))
    if (!isReusable || hasExited(host)) await this.stop()
    return { results, output: this.#output }
  }

  /** Kills the processes. The next method starts new ones. */
  async stop(): Promise<void> {
    if (this.#processes !== undefined) await killAll([this.#processes.jvm, this.#processes.host])
    this.#processes = undefined
  }

  async #start(): Promise<Processes> {
    const collect = (text: Buffer): void => {
      this.#output = (this.#output + text).slice(-OUTPUT_CHARACTERS_MAX)
    }
    // `serve` sets the same size for the thread pool.
    const env = { ...process.env, UV_THREADPOOL_SIZE: "16" }
    const host = spawnPiped(process.execPath, [join(import.meta.dirname, "host.ts"), String(this.#firstPort)], { env })
    for (const stream of [host.stdout, host.stderr]) stream.on("data", collect)
    await Promise.race([once(host.stdout, "data"), once(host, "close")])
    if (hasExited(host)) throw new Error(`The process for the nodes did not start:\n${this.#output}`)
    const jvm = spawnPiped("java", this.#javaArguments())
    jvm.stderr.on("data", collect)
    host.once("exit", () => jvm.kill("SIGKILL"))
    return { host, jvm, lines: createInterface({ input: jvm.stdout })[Symbol.asyncIterator]() }
  }

  #javaArguments(): ReadonlyArray<string> {
    const properties = {
      "adapter.host.port": this.#firstPort,
      "adapter.ports.first": this.#firstPort + 1,
      "adapter.ports.count": PORTS - 1,
      "java.io.tmpdir": mkdtempSync(join(this.#scratch, "jvm-")),
      "java.net.preferIPv4Stack": true,
      "org.slf4j.simpleLogger.defaultLogLevel": "warn",
      "org.slf4j.simpleLogger.showDateTime": true
    }
    return [
      ...JVM_FLAGS,
      "-Xmx1200m",
      // The standard output is only for results.
      ...["-XX:+DisplayVMOutputToStderr", "-Xlog:disable"],
      ...["java.lang", "java.util"].map((name) => `--add-opens=java.base/${name}=ALL-UNNAMED`),
      ...Object.entries(properties).map(([name, value]) => `-D${name}=${value}`),
      ...["-cp", this.#classPath, "adapter.Runner"]
    ]
  }
}
