/** Three secured processes whose audit logs a test reads. Its commands and calls go to a node that is not the controller. */
import { rmSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { connectQueue } from "@chronik-effect/queue/index.ts"
import { expect } from "vitest"
import { temporaryDirectory } from "../../support/BrokerProcess.ts"
import { commandLine, type Printed } from "../../support/CommandLine.ts"
import { Nodes } from "../../support/cluster/Nodes.ts"
import { eventually, untilSuccess } from "../../support/Until.ts"

/** Every user's password, the admin key and the cluster's secret. */
export const SECRET = "the-secret-of-this-test"

const FILES: Readonly<Record<string, string>> = {
  secret: SECRET,
  records: "one\ntwo\n",
  "schema.avsc": '"string"',
  "start.yaml": "topics: { declared: {} }",
  "shop.yaml": "topics: { shop.applied: {} }",
  "node.properties": "authorizer.class.name=standard\nsuper.users=User:root\ngroup.initial.rebalance.delay.ms=0"
}

export class AuditedCluster {
  readonly #directory = temporaryDirectory()
  #nodes!: Nodes
  #reads = 0
  follower = 1

  address(port: "kafka" | "admin", node: number = this.follower): string {
    return (port === "kafka" ? this.#nodes.bootstraps : this.#nodes.adminAddresses)[node - 1]!
  }

  /** Splits a command line. `@NAME` is a file of the test. */
  words(line: string): Array<string> {
    return line.split(" ").map((word) => (word.startsWith("@") ? join(this.#directory, word.slice(1)) : word))
  }

  async start(): Promise<void> {
    for (const [name, text] of Object.entries(FILES)) writeFileSync(join(this.#directory, name), text, { mode: 0o600 })
    const args = this.words(
      "--config @node.properties --apply @start.yaml --cluster-secret-file @secret --admin-key-file @secret --archive @archive"
    )
    this.#nodes = await Nodes.make({ links: false, sasl: true, registry: true, logLevel: "info", args })
    const { dataDir } = this.#nodes.processes[0]!
    await commandLine(...this.words("user add root --new-password-file @secret --data-dir"), dataDir)
    await this.#nodes.start()
    await untilSuccess(async () => {
      this.follower = (JSON.parse((await this.run("root", "cluster status --json")).stdout).controller % 3) + 1
    })
    await this.run("root", "user add nobody --new-password-file @secret")
  }

  attempt(user: string, line: string): Promise<Printed> {
    const isAtAdminPort = /^(archive sync|cluster (accept|finish)|trace|metrics|fibers)/.test(line)
    const target = isAtAdminPort ? `--admin ${this.address("admin")}` : `-b ${this.address("kafka")}`
    return commandLine(...this.words(`${line} ${target} --user ${user} --password-file @secret`))
  }

  async run(user: string, line: string): Promise<Printed> {
    const printed = await this.attempt(user, line)
    expect(printed.code, `${line}: ${printed.stdout}${printed.stderr}`).toBe(0)
    return printed
  }

  /** Without a user, it sends the admin key. */
  async call(user: string | undefined, tag: string, input: object = {}, node?: number): Promise<string> {
    const authorization = user === undefined ? `Bearer ${SECRET}` : `Basic ${btoa(`${user}:${SECRET}`)}`
    const response = await fetch(`http://${this.address("admin", node)}/api/${tag}`, {
      method: "POST",
      headers: { authorization, "content-type": "application/json" },
      body: JSON.stringify(input)
    })
    return `${response.status} ${await response.text()}`
  }

  /** Lets a new job die in a group. */
  async addDeadJob(topic: string, group: string): Promise<void> {
    const queue = await connectQueue({ brokers: [this.address("kafka")], sasl: { username: "root", password: SECRET } })
    try {
      const marker = `job-${this.#reads}-dies`
      await queue.send(topic, { marker })
      await queue.work(topic, () => Promise.reject(new Error(marker)), { group, retry: { attempts: 1 } })
      await untilSuccess(async () => expect(await this.call("root", "Jobs", { group })).toContain(marker))
    } finally {
      await queue.close()
    }
  }

  /** Returns the audit lines since the last call. A real denial on each node proves that they have all arrived. */
  async newLines(): Promise<ReadonlyArray<string>> {
    const [start, end] = [`end-${this.#reads}-of-log`, `end-${++this.#reads}-of-log`]
    const parts = this.#nodes.processes.map(async (node, at) => {
      await untilSuccess(async () => expect(await this.call("nobody", "Topic", { topic: end }, at + 1)).toMatch(/^403/))
      await eventually("the denial in the audit log", () => node.output.includes(end))
      const lines = node.output.match(/(?<=audit: ).*/g)!.map((line) => line.replace(" from 127.0.0.1", ""))
      const indexOf = (mark: string): number => lines.findIndex((line) => line.includes(mark))
      return lines.slice(indexOf(start) + 1, indexOf(end))
    })
    return (await Promise.all(parts)).flat()
  }

  /** Kills every node but `follower`. */
  async loseQuorum(): Promise<void> {
    await Promise.all(this.#nodes.processes.filter((_, at) => at + 1 !== this.follower).map((node) => node.end()))
  }

  async dispose(): Promise<void> {
    await this.#nodes.dispose()
    rmSync(this.#directory, { recursive: true, force: true })
  }
}
