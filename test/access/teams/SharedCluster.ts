/** Three secured processes, on which a super user has run the commands of docs/teams.md. */
import { execFile } from "node:child_process"
import { readFileSync, rmSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { promisify } from "node:util"
import { expect } from "vitest"
import { stepsOf } from "../../manual/Page.ts"
import { BrokerProcess, freePort, temporaryDirectory } from "../../support/BrokerProcess.ts"
import { LAUNCHER } from "../../support/Launcher.ts"
import { eventually, untilSuccess } from "../../support/Until.ts"
import { type NodePorts, User } from "./User.ts"

const GUIDE = new URL("../../../docs/teams.md", import.meta.url)
const CONFIGS = [
  "authorizer.class.name=standard",
  "super.users=User:admin",
  "group.initial.rebalance.delay.ms=0",
  "delegation.token.secret.key=shared-by-all-nodes"
]

const takePorts = async (): Promise<NodePorts> => ({
  kafka: await freePort(),
  peer: await freePort(),
  admin: await freePort(),
  registry: await freePort()
})

export class SharedCluster {
  readonly #directory = temporaryDirectory()
  readonly #ports: Array<NodePorts> = []
  #nodes: ReadonlyArray<BrokerProcess> = []
  readonly admin: User = this.user("admin")

  user(name: string): User {
    return new User(name, this.#directory, this.#ports)
  }

  get log(): string {
    return this.#nodes.map(({ output }) => output).join("\n")
  }

  async start(): Promise<void> {
    for (const name of ["admin.password", "cluster.secret", "metrics.key"])
      writeFileSync(join(this.#directory, name), `the-long-text-of-the-file-${name}`, { mode: 0o600 })
    writeFileSync(join(this.#directory, "node.properties"), CONFIGS.join("\n"), { mode: 0o600 })
    this.#ports.push(await takePorts(), await takePorts(), await takePorts())
    this.#nodes = this.#ports.map((ports, i) => this.#nodeOf(i + 1, ports))
    for (const { dataDir } of this.#nodes)
      await this.admin.run(`user add admin --data-dir ${dataDir} --new-password-file admin.password`)
    await Promise.all(this.#nodes.map((node) => node.start()))
    await untilSuccess(() => this.admin.run("cluster status"))
    await this.#followGuide()
  }

  /** Returns the denials in the audit logs. Each node first logs one for `user`, which proves that the earlier lines have arrived. */
  async denials(user: User): Promise<ReadonlyArray<string>> {
    const topic = "end-of-the-log"
    const denials = (log: string): Array<string> => log.match(/audit: .* was denied .*/g) ?? []
    for (const [i, node] of this.#nodes.entries()) {
      expect((await user.call("Topic", { topic }, i)).status).toBe(403)
      await eventually("a denial in the audit log", () => denials(node.output).some((line) => line.includes(topic)))
    }
    return [...new Set(denials(this.log))].filter((line) => !line.includes(topic))
  }

  async dispose(): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.dispose()))
    rmSync(this.#directory, { recursive: true, force: true })
  }

  #nodeOf(id: number, { kafka, admin, registry }: NodePorts): BrokerProcess {
    const flags = [
      ...["--node-id", `${id}`, "--listener", `clients=127.0.0.1:${kafka},protocol=SASL_PLAINTEXT`],
      ...["--admin-port", `${admin}`, "--schema-registry", "--schema-registry-port", `${registry}`],
      ...["--cluster-secret-file", join(this.#directory, "cluster.secret")],
      ...this.#ports.flatMap(({ peer }, i) => ["--peer", `${i + 1}@127.0.0.1:${peer}`]),
      ...["--metrics-key-file", join(this.#directory, "metrics.key")],
      ...["--config", join(this.#directory, "node.properties")]
    ]
    return new BrokerProcess({ port: kafka, dataDir: temporaryDirectory(), args: flags, hasListeners: true })
  }

  async #followGuide(): Promise<void> {
    const blocks = stepsOf(readFileSync(GUIDE, "utf8")).flatMap((step) =>
      step.kind === "command" && step.text.includes("acl add") ? step.text : []
    )
    const script = ['npx() { "$NODE" "$LAUNCHER" "$@"; }', ...blocks].join("\n").replaceAll("npx chronik-effect", "npx")
    const env = { ...this.admin.env, NODE: process.execPath, LAUNCHER }
    await promisify(execFile)("bash", ["-ec", script], { cwd: this.#directory, env })
  }
}
