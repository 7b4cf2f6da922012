/** A user's ways into the cluster. The user remembers everything that it was shown, so that a test can search it. */
import { readFileSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { Readable } from "node:stream"
import { connectQueue, type Queue } from "@chronik-effect/queue/index.ts"
import { Kafka, logLevel } from "kafkajs"
import { expect, vi } from "vitest"
import { commandLine, type Printed } from "../../support/CommandLine.ts"

export type NodePorts = Readonly<Record<"kafka" | "admin" | "registry", number>>

export interface Reply {
  /** An exit code or an HTTP status. */
  readonly status: number
  readonly text: string
}

interface CommandOptions {
  readonly input?: string | undefined
  readonly env?: NodeJS.ProcessEnv
}

export const NO_REGISTRY_URL: NodeJS.ProcessEnv = { CHRONIK_SCHEMA_REGISTRY_URL: undefined }

let previousCommand: Promise<unknown> = Promise.resolve()

/** Commands take turns, because they share this process's environment and streams. */
function runInTurn(argv: ReadonlyArray<string>, { input = "", env = {} }: CommandOptions): Promise<Printed> {
  const printed = previousCommand.then(async () => {
    const stdin = Readable.from([Buffer.from(input)]) as typeof process.stdin
    using _stdin = vi.spyOn(process, "stdin", "get").mockReturnValue(stdin)
    for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value)
    return await commandLine(...argv).finally(vi.unstubAllEnvs)
  })
  previousCommand = printed
  return printed
}

export class User {
  readonly name: string
  /** Appears in the team's records, jobs, errors and schemas. */
  readonly marker: string
  /** Names a topic, a group, a transactional id, a subject and a client. The other team never sends it, so no error can echo it. */
  readonly privateName: string
  readonly directory: string
  readonly nodes: ReadonlyArray<NodePorts>
  readonly #seen: Array<{ readonly source: string; readonly text: string }> = []

  constructor(name: string, directory: string, nodes: ReadonlyArray<NodePorts>) {
    this.name = name
    this.marker = `CONFIDENTIAL_${name}`
    this.privateName = `${name}.unannounced`
    this.directory = directory
    this.nodes = nodes
  }

  get #passwordFile(): string {
    return join(this.directory, `${this.name}.password`)
  }

  get password(): string {
    return readFileSync(this.#passwordFile, "utf8").trim()
  }

  get env(): NodeJS.ProcessEnv {
    return {
      NO_COLOR: "1",
      CHRONIK_BOOTSTRAP_SERVER: this.#brokers.join(),
      CHRONIK_ADMIN: `127.0.0.1:${this.nodes[0]!.admin}`,
      CHRONIK_USER: this.name,
      CHRONIK_PASSWORD_FILE: this.#passwordFile,
      CHRONIK_SCHEMA_REGISTRY_URL: `http://127.0.0.1:${this.nodes[0]!.registry}`,
      CHRONIK_SCHEMA_REGISTRY_USER: this.name,
      CHRONIK_SCHEMA_REGISTRY_PASSWORD_FILE: this.#passwordFile
    }
  }

  get #brokers(): Array<string> {
    return this.nodes.map(({ kafka }) => `127.0.0.1:${kafka}`)
  }

  see(source: string, text: string): string {
    this.#seen.push({ source, text })
    return text
  }

  /** Returns the commands, calls and pages that have shown a text. */
  sourcesOf(wanted: string): ReadonlyArray<string> {
    return [...new Set(this.#seen.flatMap(({ source, text }) => (text.includes(wanted) ? source : [])))]
  }

  /** Writes a file for a command, and returns its argument. */
  file(extension: string, content: unknown): string {
    const name = `${this.name}.${extension}`
    writeFileSync(join(this.directory, name), JSON.stringify(content))
    return `@${name}`
  }

  /** Runs a command whose arguments contain no spaces. `@NAME` is a file in `directory`. */
  async attempt(command: string, { input, env }: CommandOptions = {}): Promise<Reply> {
    const argv = command.split(" ").map((word) => (word.startsWith("@") ? join(this.directory, word.slice(1)) : word))
    const { code: status, stdout, stderr } = await runInTurn(argv, { input, env: { ...this.env, ...env } })
    return { status, text: this.see(command, stdout + stderr) }
  }

  /** Runs a command that must succeed. */
  async run(command: string, input?: string): Promise<string> {
    const { status, text } = await this.attempt(command, { input })
    expect(status, `${this.name}: ${command}\n${text}`).toBe(0)
    return text
  }

  /** Sends a request such as `GET /subjects`. */
  async request(port: number, route: string, payload?: unknown): Promise<Reply> {
    const [method, path] = route.split(" ") as [string, string]
    const authorization = `Basic ${btoa(`${this.name}:${this.password}`)}`
    const headers = { authorization, "content-type": "application/json", connection: "close" }
    const body = payload === undefined ? null : JSON.stringify(payload)
    const response = await fetch(`http://127.0.0.1:${port}${path}`, { method, headers, body })
    return { status: response.status, text: this.see(`${route} ${body ?? ""}`.trim(), await response.text()) }
  }

  call(tag: string, payload: unknown, node = 0): Promise<Reply> {
    return this.request(this.nodes[node]!.admin, `POST /api/${tag}`, payload)
  }

  /** Makes an admin call that must succeed. */
  async result<A = unknown>(tag: string, payload: unknown = {}): Promise<A> {
    const { status, text } = await this.call(tag, payload)
    expect(status, `${this.name}: ${tag}\n${text}`).toBe(200)
    return JSON.parse(text)
  }

  registry(route: string, payload?: unknown): Promise<Reply> {
    return this.request(this.nodes[1]!.registry, route, payload)
  }

  async topics(): Promise<ReadonlyArray<string>> {
    return (await this.result<{ topics: Array<{ topic: string }> }>("Topics")).topics.map(({ topic }) => topic)
  }

  async groups(): Promise<ReadonlyArray<string>> {
    return (await this.result<{ groups: Array<{ group: string }> }>("Groups")).groups.map(({ group }) => group)
  }

  kafka(): Kafka {
    const sasl = { mechanism: "scram-sha-256", username: this.name, password: this.password } as const
    return new Kafka({ brokers: this.#brokers, sasl, clientId: this.privateName, logLevel: logLevel.NOTHING })
  }

  queue(): Promise<Queue> {
    return connectQueue({ brokers: this.#brokers, sasl: { username: this.name, password: this.password } })
  }
}
