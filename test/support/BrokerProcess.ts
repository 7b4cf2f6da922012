/**
 * A broker as its users run it: the command line in a process of its own, on a data directory that outlives it.
 *
 * Ready means: the port has answered a question of the Kafka protocol. Every wait is for an event of the process or of a
 * socket, with a deadline that fails the caller.
 */
import { type ChildProcess, spawn } from "node:child_process"
import { once } from "node:events"
import { mkdtempSync, rmSync } from "node:fs"
import { connect } from "node:net"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { LAUNCHER } from "./Launcher.ts"
import { freePort } from "./Ports.ts"

export { freePort }

const READY_MS_MAX = 60_000

export const temporaryDirectory = (): string => mkdtempSync(join(tmpdir(), "chronik-test-"))

export class BrokerProcess {
  readonly port: number
  readonly dataDir: string
  /** Milliseconds from the spawn to the first accepted connection of the last start. */
  readyMs = Number.NaN
  output = ""
  /** How long a start may take on a machine that others use as well. */
  readyMsMax = READY_MS_MAX
  #child: ChildProcess | undefined
  readonly #args: ReadonlyArray<string>
  readonly #entry: string
  readonly #named: boolean

  /** `named` false: `args` say where it listens. */
  constructor(port: number, dataDir: string, args: ReadonlyArray<string> = [], entry = LAUNCHER, named = true) {
    this.port = port
    this.dataDir = dataDir
    this.#args = args
    this.#entry = entry
    this.#named = named
  }

  get bootstrap(): string {
    return `127.0.0.1:${this.port}`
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
    const args = [this.#entry, "serve", "--data-dir", this.dataDir, ...address, ...this.#args]
    const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "pipe"] })
    this.#child = child
    this.output = ""
    child.stdout?.on("data", (text: Buffer) => {
      this.output += text
    })
    child.stderr?.on("data", (text: Buffer) => {
      this.output += text
    })
    const exited = once(child, "exit").then(([code]) => {
      throw new Error(`the broker ended with ${code} before it was ready:\n${this.output}`)
    })
    exited.catch(() => {})
    await Promise.race([this.#answers(performance.now() + this.readyMsMax), exited])
    this.readyMs = performance.now() - started
  }

  /** Its exit code, once it ends by itself. */
  get ended(): Promise<number | null> {
    const child = this.#child
    if (child === undefined) throw new Error("the broker is not running")
    return child.exitCode === null
      ? once(child, "exit").then(([code]) => code as number | null)
      : Promise.resolve(child.exitCode)
  }

  /** Ends the process with a signal and waits until it is gone. Resolves with its exit code, null after a kill. */
  async end(signal: NodeJS.Signals = "SIGKILL"): Promise<number | null> {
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
    rmSync(this.dataDir, { recursive: true, force: true })
  }

  async #answers(deadline: number): Promise<void> {
    while (!(await answers(this.port))) {
      if (performance.now() > deadline) throw new Error(`no answer within ${this.readyMsMax} ms:\n${this.output}`)
      // A refused connection comes back at once; a short pause leaves the core to the one who starts.
      await new Promise((next) => setTimeout(next, 2))
    }
  }
}

/** ApiVersions v0: the smallest question that only a Kafka server answers. */
const QUESTION = Buffer.from([0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff])

const answers = (port: number): Promise<boolean> =>
  new Promise((settle) => {
    const socket = connect(port, "127.0.0.1", () => socket.write(QUESTION))
    const done = (answer: boolean) => {
      socket.destroy()
      settle(answer)
    }
    socket.once("data", () => done(true))
    socket.once("error", () => done(false))
    socket.once("close", () => done(false))
    socket.setTimeout(1_000, () => done(false))
  })
