/** Three secured nodes, on which a super user has run the commands of docs/teams.md. */
import { execFile } from "node:child_process"
import { readFileSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { promisify } from "node:util"
import { expect } from "vitest"
import { stepsOf } from "../../manual/Page.ts"
import { LAUNCHER } from "../../support/Launcher.ts"
import { freePort } from "../../support/Ports.ts"
import { type NodeOptions, Site } from "../../support/Site.ts"
import { eventually, untilSuccess } from "../../support/Until.ts"
import { CALM_CONFIG, NodeLog } from "../LoggedCluster.ts"
import { type NodePorts, User } from "./User.ts"

const GUIDE = new URL("../../../docs/teams.md", import.meta.url)
const CONFIG = {
  ...CALM_CONFIG,
  "authorizer.class.name": "standard",
  "super.users": "User:admin",
  "delegation.token.secret.key": "shared-by-all-nodes",
  "schema.registry.enable": true
}

const secretOf = (name: string): Buffer => Buffer.from(`the-long-text-of-the-${name}`)

const takePorts = async (): Promise<NodePorts> => ({
  kafka: await freePort(),
  admin: await freePort(),
  registry: await freePort()
})

export class SharedCluster {
  readonly #site = new Site()
  readonly #ports: Array<NodePorts> = []
  readonly #logs = [new NodeLog(), new NodeLog(), new NodeLog()]
  readonly admin: User = this.user("admin")

  user(name: string): User {
    return new User(name, this.#site.folder, this.#ports)
  }

  get log(): string {
    return this.#logs.map(({ text }) => text).join("\n")
  }

  async start(): Promise<void> {
    writeFileSync(join(this.#site.folder, "admin.password"), secretOf("password"), { mode: 0o600 })
    for (const id of [1, 2, 3]) {
      this.#ports.push(await takePorts())
      await this.admin.run(`user add admin --data-dir ${this.#site.dataDir(id)} --new-password-file @admin.password`)
    }
    await this.#site.startCluster(3, (id) => this.#optionsOf(id))
    await untilSuccess(() => this.admin.run("cluster status"))
    await this.#followGuide()
  }

  /** Returns the denials in the audit logs. Each node first logs one for `user`, which proves that the earlier lines have arrived. */
  async denials(user: User): Promise<ReadonlyArray<string>> {
    const topic = "end-of-the-log"
    const denials = ({ messages }: NodeLog) => messages.filter((line) => /audit: .* was denied /.test(line))
    for (const [i, log] of this.#logs.entries()) {
      expect((await user.call("Topic", { topic }, i)).status).toBe(403)
      await eventually("a denial in the audit log", () => denials(log).some((line) => line.includes(topic)))
    }
    return [...new Set(this.#logs.flatMap(denials))].filter((line) => !line.includes(topic))
  }

  dispose(): Promise<void> {
    return this.#site[Symbol.asyncDispose]()
  }

  #optionsOf(id: number): NodeOptions {
    const { kafka, admin, registry } = this.#ports[id - 1]!
    const host = "127.0.0.1"
    return {
      ...this.#logs[id - 1]!.options,
      listeners: [{ name: "CLIENTS", host, port: kafka, protocol: "SASL_PLAINTEXT" }],
      admin: { host, port: admin, exactly: true, key: secretOf("admin-key"), metricsKey: secretOf("metrics-key") },
      clusterSecret: secretOf("cluster-secret"),
      config: { ...CONFIG, "schema.registry.port": registry }
    }
  }

  async #followGuide(): Promise<void> {
    const blocks = stepsOf(readFileSync(GUIDE, "utf8")).flatMap((step) =>
      step.kind === "command" && step.text.includes("acl add") ? step.text : []
    )
    const script = ['npx() { "$NODE" "$LAUNCHER" "$@"; }', ...blocks].join("\n").replaceAll("npx chronik-effect", "npx")
    const env = { ...process.env, ...this.admin.env, NODE: process.execPath, LAUNCHER }
    await promisify(execFile)("bash", ["-ec", script], { cwd: this.#site.folder, env })
  }
}
