/**
 * A broker as users run it: the command line in its own process, on a data directory that outlives the process.
 *
 * The broker is ready once it has responded to a Kafka request. On port 0, it is ready once it has printed its port.
 */
import assert from "node:assert/strict"
import { type ChildProcess, spawn } from "node:child_process"
import { once } from "node:events"
import { appendFileSync, mkdtempSync, readFileSync, rmSync } from "node:fs"
import { connect, type Socket } from "node:net"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { connect as connectTls } from "node:tls"
import type { StartReport } from "@chronik-effect/server/config/StartReport.ts"
import { LAUNCHER } from "./Launcher.ts"
import { freePort } from "./Ports.ts"
import { giveUp, pendingReport, type WatchedNode, watchNode } from "./stalls/Stalls.ts"

export { freePort }

const READY_MS_MAX = 60_000
const READY_LINE = /^.*"message":"ready".*\n/m

export const temporaryDirectory = (): string => mkdtempSync(join(tmpdir(), "chronik-test-"))

export interface BrokerProcessOptions {
  /** The Kafka port. With the default of 0, each start picks a port, and the log has the format JSON. */
  readonly port?: number
  /** `dispose` removes it. Without one, `args` decide where the data is. */
  readonly dataDir?: string
  /** Flags of `serve`. */
  readonly args?: ReadonlyArray<string>
  /** A program to run instead of the command line. */
  readonly entry?: string | undefined
  /** Whether `args` configure the listeners. `port` must then be the port of one of them. */
  readonly hasListeners?: boolean
  /** Runs the program and its arguments in another way than with this Node and `env`, for example with npx. */
  readonly spawn?: (...command: ReadonlyArray<string>) => ChildProcess
}

export class BrokerProcess implements WatchedNode, AsyncDisposable {
  /** Milliseconds from the last spawn to the first response. */
  readyMs = Number.NaN
  /** Both streams of the last start. */
  output = ""
  stdout = ""
  stderr = ""
  /** The timeout for a start. It only catches hangs. */
  readyMsMax = READY_MS_MAX
  /** The program that the next start runs. */
  entry: string
  /** Further flags for the next start. */
  flags: ReadonlyArray<string> = []
  /** Further environment variables for the next start. */
  env: Readonly<Record<string, string>> = {}
  /** The CA of the node's certificate, if its Kafka port uses TLS. */
  ca: string | undefined
  /** A file that gets the output of all starts. */
  logPath: string | undefined
  #child: ChildProcess | undefined
  #unwatch: (() => void) | undefined
  #closed: Promise<number | null> | undefined
  readonly #options: BrokerProcessOptions

  constructor(options: BrokerProcessOptions) {
    this.#options = options
    this.entry = options.entry ?? LAUNCHER
  }

  /** Returns a broker that keeps a free port over restarts. By default, its data directory is a temporary one. */
  static async make(options: Omit<BrokerProcessOptions, "port"> = {}): Promise<BrokerProcess> {
    return new BrokerProcess({ ...options, port: await freePort(), dataDir: options.dataDir ?? temporaryDirectory() })
  }

  /** Returns a broker that is ready. */
  static async start(options: BrokerProcessOptions): Promise<BrokerProcess> {
    const broker = new BrokerProcess(options)
    try {
      await broker.start()
      return broker
    } catch (error) {
      await broker.dispose()
      throw error
    }
  }

  get port(): number {
    return this.#options.port || this.report.port
  }

  get dataDir(): string {
    return this.#options.dataDir ?? assert.fail("the broker has no data directory")
  }

  /** The ready line of a JSON log. */
  get report(): StartReport {
    return JSON.parse(READY_LINE.exec(this.stdout)?.[0] ?? assert.fail(`no ready line in:\n${this.output}`))
  }

  get bootstrap(): string {
    return `127.0.0.1:${this.port}`
  }

  get name(): string {
    return `node ${this.#flag("--node-id") ?? 1} at ${this.#options.port ? this.bootstrap : "a port of its choice"}`
  }

  /** Without a port in its flags, a node is found only after it has printed its banner. The client finds a generated key. */
  readonly locate: WatchedNode["locate"] = () => {
    if (!this.running) return "It is not running."
    const printed = READY_LINE.test(this.stdout)
      ? this.report.admin?.port
      : /admin\s+\D*127\.0\.0\.1:(\d+)/.exec(this.output)?.[1]
    const port = Number(this.#flag("--admin-port")) || printed
    if (port === undefined) return "It has printed no admin address."
    const keyFile = this.#flag("--admin-key-file")
    return { address: `127.0.0.1:${port}`, key: keyFile && readFileSync(keyFile, "utf8").trim() }
  }

  #flag(name: string): string | undefined {
    return this.#options.args?.findLast((_, i, args) => args[i - 1] === name)
  }

  get running(): boolean {
    return this.#child !== undefined && this.#child.exitCode === null && this.#child.signalCode === null
  }

  get child(): ChildProcess {
    return this.#child ?? assert.fail("the broker is not running")
  }

  get pid(): number {
    return this.child.pid ?? assert.fail("the broker could not be spawned")
  }

  /** Starts the process, and does not wait for it. It collects the output only if that goes to pipes. */
  launch(): ChildProcess {
    const { port = 0, dataDir, args = [], hasListeners } = this.#options
    const command = [this.entry, "serve"]
    if (dataDir !== undefined) command.push("--data-dir", dataDir)
    if (!hasListeners) command.push("--kafka-port", String(port))
    if (port === 0) command.push("--log-format", "json")
    command.push(...args, ...this.flags)
    const child =
      this.#options.spawn?.(...command) ??
      spawn(process.execPath, command, { stdio: ["ignore", "pipe", "pipe"], env: { ...process.env, ...this.env } })
    this.#child = child
    this.#closed = once(child, "close").then(([code]) => code)
    this.#unwatch = watchNode(this)
    this.output = ""
    for (const name of ["stdout", "stderr"] as const) {
      this[name] = ""
      child[name]?.setEncoding("utf8").on("data", (text: string) => {
        this[name] += text
        this.output += text
        if (this.logPath !== undefined) appendFileSync(this.logPath, text)
      })
    }
    return child
  }

  async start(): Promise<void> {
    const started = performance.now()
    const child = this.launch()
    const exited = this.ended.then((code) => {
      throw new Error(`the broker exited with ${code} before it was ready:\n${this.output}`)
    })
    await Promise.race([this.#untilReady(child, started, exited), exited])
    this.readyMs = performance.now() - started
  }

  /** The exit code, once the process has exited and its output has ended. */
  get ended(): Promise<number | null> {
    return this.#closed ?? assert.fail("the broker was never started")
  }

  /** Sends a signal and waits for the end. Returns the exit code, or null after a kill. */
  async end(signal: NodeJS.Signals = "SIGKILL"): Promise<number | null> {
    const report = pendingReport()
    if (report !== undefined) await report
    const child = this.#child
    this.#child = undefined
    if (child === undefined) return null
    child.kill(signal)
    return this.ended
  }

  async dispose(): Promise<void> {
    await this.end()
    this.#unwatch?.()
    if (this.#options.dataDir !== undefined) rmSync(this.dataDir, { recursive: true, force: true })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.dispose()
  }

  async #untilReady(child: ChildProcess, started: number, exited: Promise<never>): Promise<void> {
    while (!(this.#options.port ? await responds(this.port, this.ca) : READY_LINE.test(this.stdout))) {
      if (child.exitCode !== null || child.signalCode !== null) return exited
      if (performance.now() > started + this.readyMsMax)
        return giveUp(`no response within ${this.readyMsMax} ms:\n${this.output}`)
      // A refused connection fails immediately. The pause leaves the core to the starting broker.
      await new Promise((next) => setTimeout(next, Math.max(2, (performance.now() - started) / 50)))
    }
  }
}

/** ApiVersions v0: the smallest request that only a Kafka server responds to. */
const QUESTION = Buffer.from([0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff])

const responds = (port: number, ca: string | undefined): Promise<boolean> =>
  new Promise((settle) => {
    const address = { port, host: "127.0.0.1" }
    const ask = (): void => void socket.write(QUESTION)
    const socket: Socket = ca === undefined ? connect(address, ask) : connectTls({ ...address, ca }, ask)
    const done = (response: boolean) => {
      socket.destroy()
      settle(response)
    }
    socket.once("data", () => done(true))
    socket.once("error", () => done(false))
    socket.once("close", () => done(false))
    socket.setTimeout(1_000, () => done(false))
  })
