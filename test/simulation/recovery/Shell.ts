/** The operator's terminal. It runs the real commands in virtual time, and keeps a transcript. */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { stderr, stdout, type Text } from "@chronik-effect/platform/terminal/Output.ts"
import type { Effect, Exit, Scope } from "effect"
import { Violation } from "../check/Checker.ts"
import type { Kernel } from "../kernel/Kernel.ts"
import { SimObjectStore } from "../server/archive/SimObjectStore.ts"
import { ServerCluster } from "../server/ServerCluster.ts"
import { EPOCH_MS } from "../server/SimProcess.ts"
import { Scene } from "../server/scenes/Scene.ts"

const PROGRAM_MS_MAX = 60_000

export interface Result {
  readonly isSuccess: boolean
  readonly stdout: string
  /** Both streams. */
  readonly text: string
}

let current: Shell | undefined

export function shell(): Shell {
  assert(current !== undefined, "a command runs in a shell")
  return current
}

export class Shell {
  readonly kernel: Kernel
  readonly transcript: Array<string> = []
  /** A network without nodes. */
  readonly outside: Scene
  readonly #buckets = new Map<string, SimObjectStore>()
  #scene: Scene

  constructor(kernel: Kernel) {
    this.kernel = kernel
    this.outside = new Scene(new ServerCluster(kernel, 0))
    this.#scene = this.outside
    current = this
  }

  get nowMs(): number {
    return EPOCH_MS + Math.floor(this.kernel.nowMs())
  }

  bucket(location: string): SimObjectStore {
    const store = this.#buckets.get(location) ?? Object.assign(new SimObjectStore(this.kernel), { location })
    this.#buckets.set(location, store)
    return store
  }

  say(text: string): void {
    this.transcript.push(`${new Date(this.nowMs).toISOString().slice(14, 23)} ${text}`)
  }

  /** Runs a program to its end, in a process whose clock is right. */
  runProgram<A, E>(program: Effect.Effect<A, E, Scope.Scope>, scene = this.#scene): Exit.Exit<A, E> {
    const client = scene.cluster.makeClient()
    client.process.wallOffsetMs = Math.round(this.kernel.nowMs() - client.process.nowMicros() / 1_000)
    const begun = scene.start(program, client)
    scene.until("a command ends", () => begun.exit !== undefined, PROGRAM_MS_MAX)
    return begun.exit!
  }

  /** Runs a command in the network of `scene`. */
  async run(words: ReadonlyArray<string>, scene = this.outside): Promise<Result> {
    const { run } = await import("../../../packages/cli/src/Cli.ts")
    const lines: Array<string> = []
    const results: Array<string> = []
    this.say(`$ ${words.join(" ")}`)
    this.#scene = scene
    stderr.print = (text: Text) => void lines.push(...[text].flat())
    stdout.print = (text: Text) => {
      stderr.print(text)
      results.push(...[text].flat())
    }
    const code = await run(words)
    const text = lines.join("\n")
    for (const line of lines) if (!line.startsWith("ok ")) this.say(`  ${line}`)
    if (text.includes("This is a bug")) throw new Violation("command-defect", text)
    return { isSuccess: code === 0, stdout: results.join("\n"), text }
  }
}
