/**
 * Upgrades three nodes from the previous release, one at a time, under producers, consumer groups, transactions and queue
 * workers. They use TLS and logins, also between the nodes, and have an archive. All first return to the release once.
 * Nothing acknowledged may be lost, and no node may exit or log an error. The nodes' warnings are printed.
 *
 * `releases.ts` runs this program with the release's checkout as its argument.
 */
import assert from "node:assert/strict"
import { readFileSync, rmSync, writeFileSync } from "node:fs"
import { join, resolve } from "node:path"
import { transferController } from "@chronik-effect/client/admin/MemberAdmin.ts"
import { buildBundle, PATHS } from "../benchmark/Host.ts"
import { ACCOUNTS_TOPIC, Bank } from "../durability/cluster/Bank.ts"
import { CLIENTS_PARTITIONS, CLIENTS_TOPIC, Clients } from "../durability/cluster/Clients.ts"
import { ask, balanced, makeTopic, untilHealthy } from "../durability/cluster/Cluster.ts"
import { ACCOUNTS_PARTITIONS } from "../durability/cluster/Ledger.ts"
import { JOBS_TOPIC } from "../durability/queue/Jobs.ts"
import { JOBS_PARTITIONS, QueueLoad } from "../durability/queue/QueueLoad.ts"
import { run } from "../install/InstallEnvironment.ts"
import { type BrokerProcess, temporaryDirectory } from "../support/BrokerProcess.ts"
import { NODES, Nodes } from "../support/cluster/Nodes.ts"
import { reportStall } from "../support/stalls/Stalls.ts"
import { eventually } from "../support/Until.ts"
import { formatOf, formatWrittenBy } from "./Formats.ts"

const BROKER = [
  "group.min.session.timeout.ms=1000",
  `default.replication.factor=${NODES}`,
  "min.insync.replicas=2",
  // A busy host must not fence a node.
  "broker.session.timeout.ms=9000"
]
const SECRET = "upgrade-secret-5d1e90c7b3a4"
const STEP_MS_MAX = 120_000
const UNREADABLE = "does not use the chronik-effect peer protocol"
const PACE_MS = 100
const WRITES_WHILE_DOWN = 30
const QUEUE = { workers: 1, perSecond: 5, delayed: 50, spanMs: 20_000 }

const checkout = process.argv[2]!
const OLD = resolve(checkout, "packages/cli/dist/main.cjs")
const NEW = PATHS.bundle

buildBundle()
const oldFormat = await formatWrittenBy(OLD)
const newFormat = await formatWrittenBy(NEW)
const [archive, secrets] = [temporaryDirectory(), temporaryDirectory()]
const secret = (name: string): string => join(secrets, name)
const command = (entry: string, ...words: ReadonlyArray<string>): Promise<string> =>
  run(process.execPath, [entry, ...words], { cwd: checkout })
await command(OLD, "cert", "dev", "--dir", secrets)
writeFileSync(secret("key"), SECRET, { mode: 0o600 })
writeFileSync(secret("kafka.yaml"), "users:\n  admin: { passwordFile: key }\n")
const login = { user: "admin", password: SECRET, ca: readFileSync(secret("ca.pem"), "utf8") }
const tls = [
  "security.inter.broker.protocol=SSL",
  `ssl.keystore.location=${secret("broker.pem")}`,
  `ssl.truststore.location=${secret("ca.pem")}`
]
const args = [
  ...["--archive", archive, "--apply", secret("kafka.yaml")],
  ...["--admin-key-file", "--cluster-secret-file"].flatMap((flag) => [flag, secret("key")]),
  ...[...BROKER, ...tls].flatMap((setting) => ["--set", setting])
]
const logins = { operator: login, application: login }
const nodes = await Nodes.make({ links: false, admin: true, logLevel: "info", args, entry: OLD, logins })
const contact = nodes.operator
const clients = new Clients(contact, PACE_MS)
const bank = new Bank({
  ...contact,
  input: CLIENTS_TOPIC,
  inputs: CLIENTS_PARTITIONS,
  seed: 1,
  paceMs: PACE_MS
})
const load = new QueueLoad(contact)
const stopped = new AbortController()
const isNew = ({ entry }: BrokerProcess): boolean => entry === NEW
const idOf = (node: BrokerProcess): number => nodes.processes.indexOf(node) + 1
const nameOf = (node: BrokerProcess): string => `${isNew(node) ? "new" : "old"} node ${idOf(node)}`
const createdTopics: Array<string> = []

function checkLog(node: BrokerProcess): void {
  // Each restart makes the other nodes warn about their connections.
  for (const [line] of node.output.matchAll(/^.*\bWARN\b(?!.*No connection to node).*/gm))
    console.log(`${nameOf(node)}: ${line}`)
  assert(node.running, `${nameOf(node)} has exited`)
  assert(!/\bERROR\b/.test(node.output), `${nameOf(node)} logged an error`)
  // The nodes reconnect after such a message, so the clients still make progress.
  assert(!node.output.includes(UNREADABLE), `${nameOf(node)} got a message from a peer that it cannot read`)
}

/** A transfer only begins an election, which the node may lose on a busy host. */
async function makeController(node: BrokerProcess): Promise<void> {
  const endMs = performance.now() + STEP_MS_MAX
  while ((await untilHealthy(contact, STEP_MS_MAX)).controller !== idOf(node)) {
    const rejected = await ask(contact, (client) => transferController(client, idOf(node)), STEP_MS_MAX)
    assert(performance.now() < endMs, `${nameOf(node)} does not become the controller: ${JSON.stringify(rejected)}`)
    await clients.flows(STEP_MS_MAX)
  }
}

/** A sync fails if the controller changes meanwhile, as it may on a busy host. */
async function syncArchive(node: BrokerProcess, attempts = 5): Promise<void> {
  const address = nodes.adminAddresses[idOf(node) - 1]!
  const flags = ["--admin", address, "--admin-key-file", secret("key"), "--timeout", String(STEP_MS_MAX / 1_000)]
  try {
    await command(node.entry, "archive", "sync", ...flags)
  } catch (error) {
    if (attempts === 1 || !String(error).includes("The controller has changed")) throw error
    await makeController(node)
    await syncArchive(node, attempts - 1)
  }
}

/** Makes a node the controller. It then changes the metadata and writes to the archive, while all clients make progress. */
async function workUnder(node: BrokerProcess): Promise<void> {
  await balanced(contact, STEP_MS_MAX)
  await makeController(node)
  createdTopics.push(`step-${createdTopics.length}`)
  await makeTopic(nodes, createdTopics.at(-1)!, 1)
  await Promise.all([clients.flows(STEP_MS_MAX), load.flows()])
  await syncArchive(node)
  await untilHealthy(contact, STEP_MS_MAX)
}

const mustHaveFormat = (format: number): void =>
  assert.deepEqual(nodes.processes.map(formatOf), Array(NODES).fill(format))

/** Restarts a node with another release, and makes it the controller. */
async function replace(node: BrokerProcess, entry: string, signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
  console.log(`${Math.round(process.uptime())} s: replacing ${nameOf(node)} after ${signal}`)
  checkLog(node)
  assert.equal(await node.end(signal), signal === "SIGTERM" ? 0 : null)
  // KafkaJS may retry a stopped coordinator for minutes, so the groups must progress only once the node is back.
  const { acknowledged } = clients
  await eventually("writes while a node is down", () => clients.acknowledged >= acknowledged + WRITES_WHILE_DOWN)
  node.entry = entry
  await node.start()
  await nodes.ready()
  await workUnder(node)
}

async function upgrade(): Promise<void> {
  const [first, second, third] = nodes.processes as [BrokerProcess, BrokerProcess, BrokerProcess]
  await workUnder(first)
  for (const node of nodes.processes) {
    node.flags = ["--hold-upgrade"]
    await replace(node, NEW)
    node.flags = []
  }
  mustHaveFormat(oldFormat)
  // A bad release may not shut down gracefully. The old one must then recover its write-ahead log.
  await replace(second, OLD, "SIGKILL")
  await replace(first, OLD)
  await replace(third, OLD)
  console.log(await command(OLD, "archive", "verify", archive))
  // Each node has run the new release, which must not count as the end of the upgrade.
  await replace(third, NEW)
  await replace(second, NEW)
  await workUnder(first)
  mustHaveFormat(oldFormat)
  await replace(first, NEW)
  await eventually("the end of the upgrade", () => nodes.processes.every((node) => formatOf(node) === newFormat))
  await workUnder(first)
  console.log(await command(NEW, "archive", "verify", archive))
  const { partitions } = await untilHealthy(contact, STEP_MS_MAX)
  assert.deepEqual(
    createdTopics.filter((name) => !partitions.some(({ topic }) => topic === name)),
    []
  )
  stopped.abort()
}

try {
  await nodes.start()
  await nodes.ready()
  await untilHealthy(contact, STEP_MS_MAX)
  await makeTopic(nodes, CLIENTS_TOPIC, CLIENTS_PARTITIONS)
  await makeTopic(nodes, ACCOUNTS_TOPIC, ACCOUNTS_PARTITIONS)
  await makeTopic(nodes, JOBS_TOPIC, JOBS_PARTITIONS)
  const upgraded = upgrade()
  const jobs = load.run(QUEUE, stopped.signal)
  const [queue] = await Promise.all([jobs, upgraded, clients.run(stopped.signal), bank.run(stopped.signal)])
  await clients.verify()
  await clients.checkCommits()
  await bank.verify()
  for (const node of nodes.processes) checkLog(node)
  console.log(
    JSON.stringify({
      acknowledged: clients.acknowledged,
      commits: clients.commits,
      transactions: bank.committed,
      queue
    })
  )
  rmSync(load.directory, { recursive: true })
} catch (error) {
  await reportStall(String(error))
  for (const node of nodes.processes) console.error(`--- log of ${nameOf(node)}\n${node.output}`)
  console.error(`The workers' journal and errors are in ${load.directory}.`, error)
  process.exitCode = 1
} finally {
  load.kill()
  await nodes.dispose()
  for (const folder of [archive, secrets]) rmSync(folder, { recursive: true })
}
// After a violation, the clients are still retrying.
process.exit()
