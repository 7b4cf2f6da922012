/** The scenario's secured cluster: its files, its nodes, and the commands of its operator. */
import { readFileSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { setDefaultCACertificates } from "node:tls"
import type { Workload } from "../../durability/workloads/Workload.ts"
import { temporaryDirectory } from "../../support/BrokerProcess.ts"
import { expectSuccess } from "../../support/CommandProcess.ts"
import { Nodes } from "../../support/cluster/Nodes.ts"

const PASSWORDS = { admin: "admin-password-83d1", shop: "shop-password-4be7" }
const SECRET = "scenario-secret-7c20f9a1d5e3"

/** The application may use only its own topics, groups, transactions and subjects. */
const KAFKA_YAML = `
users:
  admin: { passwordFile: admin.password }
  shop: { passwordFile: shop.password }
acls:
${[
  ...["replicated", "clients", "accounts", "tiered", "compacted"].map(
    (name) => `topic: ${name}, operations: [read, write]`
  ),
  ...["jobs", "delayed", "queue.*", "dlq.*"].map((name) => `topic: ${name}, operations: [all]`),
  ...["kafkajs", "platformatic", "bank"].map((name) => `group: ${name}, operations: [read]`),
  ...["workers", "delayed", "queue.*"].map((name) => `group: ${name}, operations: [all]`),
  ...["bank-*", "deserter", "queue.*"].map((name) => `transactionalId: ${name}, operations: [write]`),
  ...["orders-*", "deleted-*"].map((name) => `subject: ${name}, operations: [read, write, delete]`)
]
  .map((acl) => `  - { principal: shop, ${acl} }`)
  .join("\n")}
`

export interface SiteOptions {
  /** The program that the nodes run first. */
  readonly entry: string
  readonly archive: string
  /** How long the cluster keeps records, tombstones, idle producers and restore points. */
  readonly retentionMs: number
  readonly workloads: ReadonlyArray<Workload>
}

const settingsOf = ({ retentionMs, workloads }: SiteOptions, folder: string): ReadonlyArray<string> => [
  ...new Set(workloads.flatMap(({ settings }) => settings)),
  "default.replication.factor=3",
  "transaction.state.log.num.partitions=3",
  "authorizer.class.name=standard",
  "super.users=User:admin",
  // The run keeps each node's output in memory.
  "audit.log.enable=false",
  "security.inter.broker.protocol=SSL",
  `ssl.keystore.location=${join(folder, "broker.pem")}`,
  `ssl.truststore.location=${join(folder, "ca.pem")}`,
  ...["log.retention", "log.cleaner.delete.retention", "producer.id.expiration", "archive.retention"].map(
    (name) => `${name}.ms=${retentionMs}ms`
  ),
  `log.roll.ms=${Math.ceil(retentionMs / 10)}`,
  "log.retention.check.interval.ms=2000",
  "log.segment.delete.delay.ms=2000",
  "metadata.log.max.record.bytes.between.snapshots=262144"
]

/** Runs today's command line. Rejects with an `Ended` if it fails. */
const command = (words: ReadonlyArray<string>, variables: NodeJS.ProcessEnv = {}): Promise<string> =>
  expectSuccess(words, { env: variables, entry: process.env.TEST_LAUNCHER }).then(({ stdout }) => stdout)

export class SecuredCluster {
  readonly nodes: Nodes
  /** Holds the certificates, the secrets and the nodes' logs. */
  readonly folder: string
  readonly archive: string
  readonly applyFile: string

  private constructor(nodes: Nodes, folder: string, archive: string) {
    this.nodes = nodes
    this.folder = folder
    this.archive = archive
    this.applyFile = join(folder, "kafka.yaml")
  }

  static async make(options: SiteOptions): Promise<SecuredCluster> {
    const { entry, archive } = options
    const folder = temporaryDirectory()
    const files = { "admin.password": PASSWORDS.admin, "shop.password": PASSWORDS.shop, secret: SECRET }
    for (const [name, text] of Object.entries({ ...files, "kafka.yaml": KAFKA_YAML }))
      writeFileSync(join(folder, name), text, { mode: 0o600 })
    await command(["cert", "dev", "--dir", folder])
    const ca = readFileSync(join(folder, "ca.pem"), "utf8")
    // The registry's clients use `fetch`, which has no option for a CA.
    setDefaultCACertificates([ca])
    const loginOf = (user: keyof typeof PASSWORDS) => ({ user, password: PASSWORDS[user], ca })
    const args = [
      ...["--archive", archive],
      ...["--admin-key-file", "--cluster-secret-file"].flatMap((flag) => [flag, join(folder, "secret")]),
      ...settingsOf(options, folder).flatMap((setting) => ["--set", setting])
    ]
    const logins = { operator: loginOf("admin"), application: loginOf("shop") }
    const nodes = await Nodes.make({ links: false, registry: true, logLevel: "info", args, entry, logins })
    const site = new SecuredCluster(nodes, folder, archive)
    for (const [i, node] of nodes.processes.entries()) {
      node.flags = ["--apply", site.applyFile]
      node.logPath = join(folder, `node-${i + 1}.log`)
    }
    return site
  }

  /** Runs a command as the super user. Rejects with an `Ended` if it fails. */
  run(...words: ReadonlyArray<string>): Promise<string> {
    return command(words, {
      CHRONIK_BOOTSTRAP_SERVER: this.nodes.bootstrap,
      CHRONIK_USER: "admin",
      CHRONIK_PASSWORD_FILE: join(this.folder, "admin.password"),
      CHRONIK_TLS_CA: join(this.folder, "ca.pem"),
      CHRONIK_ADMIN: this.nodes.adminAddresses[0]!,
      CHRONIK_ADMIN_KEY_FILE: join(this.folder, "secret")
    })
  }
}
