/**
 * A broker as users run it: the command line in its own process, on a data directory that outlives the process.
 *
 * The broker is ready once it has responded to a Kafka request.
 */
import { type ChildProcess, spawn } from "node:child_process"
import { once } from "node:events"
import { appendFileSync, mkdtempSync, readFileSync, rmSync } from "node:fs"
import { connect, type Socket } from "node:net"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { connect as connectTls } from "node:tls"
import { LAUNCHER } from "./Launcher.ts"
import { freePort } from "./Ports.ts"
import { giveUp, pendingReport, type WatchedNode, watchNode } from "./stalls/Stalls.ts"

export { freePort }

const READY_MS_MAX = 60_000

export const temporaryDirectory = (): string => mkdtempSync(join(tmpdir(), "chronik-test-"))

export class BrokerProcess implements WatchedNode {
  readonly port: number
  readonly dataDir: string
  /** Milliseconds from the last spawn to the first response. */
  readyMs = Number.NaN
  output = ""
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
  readonly #args: ReadonlyArray<string>
  readonly #named: boolean

  /** If `named` is false, `args` must configure the listeners. */
  constructor(port: number, dataDir: string, args: ReadonlyArray<string> = [], entry = LAUNCHER, named = true) {
    this.port = port
    this.dataDir = dataDir
    this.#args = args
    this.entry = entry
    this.#named = named
  }

  get bootstrap(): string {
    return `127.0.0.1:${this.port}`
  }

  get name(): string {
    return `node ${this.#flag("--node-id") ?? 1} at ${this.bootstrap}`
  }

  /** Without a port in its flags, a node is found only after it has printed its banner. The client finds a generated key. */
  readonly locate: WatchedNode["locate"] = () => {
    if (!this.running) return "It is not running."
    const port = Number(this.#flag("--admin-port")) || /admin\s+\D*127\.0\.0\.1:(\d+)/.exec(this.output)?.[1]
    if (port === undefined) return "It has printed no admin address."
    const keyFile = this.#flag("--admin-key-file")
    return { address: `127.0.0.1:${port}`, key: keyFile && readFileSync(keyFile, "utf8").trim() }
  }

  #flag(name: string): string | undefined {
    return this.#args.findLast((_, i) => this.#args[i - 1] === name)
  }

  get running(): boolean {
    return this.#child !== undefined && this.#child.exitCode === null && this.#child.signalCode === null
  }

  get pid(): number {
    if (this.#child?.pid === undefined) throw new Error("the broker is not running")
    return this.#child.pid
  }

  async start(): Promise<void> {
    const started = performance.now()
    const address = this.#named ? ["--kafka-port", String(this.port)] : []
    const args = [this.entry, "serve", "--data-dir", this.dataDir, ...address, ...this.#args, ...this.flags]
    const child = spawn(process.execPath, args, {
      stdio: ["ignore", "pipe", "pipe"],
      env: { ...process.env, ...this.env }
    })
    this.#child = child
    this.#unwatch = watchNode(this)
    this.output = ""
    const collect = (text: Buffer): void => {
      this.output += text
      if (this.logPath !== undefined) appendFileSync(this.logPath, text)
    }
    child.stdout?.on("data", collect)
    child.stderr?.on("data", collect)
    const exited = once(child, "exit").then(([code]) => {
      throw new Error(`the broker exited with ${code} before it was ready:\n${this.output}`)
    })
    exited.catch(() => {})
    await Promise.race([this.#responds(child, started), exited])
    this.readyMs = performance.now() - started
  }

  /** The exit code, once the process exits on its own. */
  get ended(): Promise<number | null> {
    const child = this.#child
    if (child === undefined) throw new Error("the broker is not running")
    return child.exitCode === null
      ? once(child, "exit").then(([code]) => code as number | null)
      : Promise.resolve(child.exitCode)
  }

  /** Sends a signal and waits for the exit. Returns the exit code, or null after a kill. */
  async end(signal: NodeJS.Signals = "SIGKILL"): Promise<number | null> {
    const report = pendingReport()
    if (report !== undefined) await report
    const child = this.#child
    this.#child = undefined
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return child?.exitCode ?? null
    const gone = once(child, "exit")
    child.kill(signal)
    const [code] = await gone
    return code as number | null
  }

  async dispose(): Promise<void> {
    await this.end()
    this.#unwatch?.()
    rmSync(this.dataDir, { recursive: true, force: true })
  }

  async #responds(child: ChildProcess, started: number): Promise<void> {
    while (!(await responds(this.port, this.ca))) {
      // `start` has already rejected.
      if (child.exitCode !== null || child.signalCode !== null) return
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
