/** Three secured nodes whose audit logs a test reads. Its commands and calls go to a node that is not the controller. */
import { writeFileSync } from "node:fs"
import { join } from "node:path"
import { connectQueue } from "@chronik-effect/queue/index.ts"
import { defaultNodeConfig } from "@chronik-effect/server/config/NodeConfig.ts"
import { expect } from "vitest"
import { withFile } from "../../../packages/cli/src/commands/serve/ServeApply.ts"
import { commandLine, type Printed } from "../../support/CommandLine.ts"
import { ANY_PORT, Site, type SiteNode } from "../../support/Site.ts"
import { eventually, untilSuccess } from "../../support/Until.ts"
import { CALM_CONFIG, NodeLog } from "../LoggedCluster.ts"

/** Every user's password, the admin key and the cluster's secret. */
export const SECRET = "the-secret-of-this-test"

const FILES: Readonly<Record<string, string>> = {
  secret: SECRET,
  records: "one\ntwo\n",
  "schema.avsc": '"string"',
  "start.yaml": "topics: { declared: {} }",
  "shop.yaml": "topics: { shop.applied: {} }"
}

const CONFIG = {
  ...CALM_CONFIG,
  "authorizer.class.name": "standard",
  "super.users": "User:root",
  "schema.registry.enable": true,
  "schema.registry.port": 0
}

export class AuditedCluster {
  readonly #site = new Site()
  readonly #logs = [new NodeLog(), new NodeLog(), new NodeLog()]
  #reads = 0
  follower = 1

  address(port: "kafka" | "admin", node: number = this.follower): string {
    const { report } = this.#site.node(node)
    return `127.0.0.1:${port === "kafka" ? report.port : report.admin!.port}`
  }

  /** Splits a command line. `@NAME` is a file of the test. */
  words(line: string): Array<string> {
    return line.split(" ").map((word) => (word.startsWith("@") ? join(this.#site.folder, word.slice(1)) : word))
  }

  async start(): Promise<void> {
    for (const [name, text] of Object.entries(FILES))
      writeFileSync(join(this.#site.folder, name), text, { mode: 0o600 })
    await commandLine(...this.words("user add root --new-password-file @secret --data-dir"), this.#site.dataDir(1))
    await this.#site.startCluster(3, (id) => ({
      ...this.#logs[id - 1]!.options,
      listeners: [{ name: "CLIENTS", host: "127.0.0.1", port: 0, protocol: "SASL_PLAINTEXT" }],
      admin: { ...ANY_PORT, key: Buffer.from(SECRET) },
      clusterSecret: Buffer.from(SECRET),
      archive: join(this.#site.folder, "archive"),
      config: CONFIG
    }))
    await Promise.all(this.#site.nodes.map((node) => this.#applyStartFile(node)))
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
    const parts = this.#logs.map(async ({ messages }, at) => {
      await untilSuccess(async () => expect(await this.call("nobody", "Topic", { topic: end }, at + 1)).toMatch(/^403/))
      await eventually("the denial in the audit log", () => messages.some((line) => line.includes(end)))
      const lines = messages.flatMap((line) => /(?<=audit: ).*/.exec(line)?.[0].replace(" from 127.0.0.1", "") ?? [])
      const indexOf = (mark: string): number => lines.findIndex((line) => line.includes(mark))
      return lines.slice(indexOf(start) + 1, indexOf(end))
    })
    return (await Promise.all(parts)).flat()
  }

  /** Stops every node but `follower`. */
  async loseQuorum(): Promise<void> {
    await Promise.all([1, 2, 3].filter((id) => id !== this.follower).map((id) => this.#site.stop(id)))
  }

  dispose(): Promise<void> {
    return this.#site[Symbol.asyncDispose]()
  }

  /** Does what `serve --apply` does once its node has started. */
  async #applyStartFile(node: SiteNode): Promise<void> {
    const values = { ...defaultNodeConfig, peers: this.#site.peers, broker: new Map() }
    const path = join(this.#site.folder, "start.yaml")
    await withFile({ values, startNode: async () => node }, path, { warn: () => {}, info: () => {} }).startNode(values)
  }
}
