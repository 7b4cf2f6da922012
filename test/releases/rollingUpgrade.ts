/**
 * Upgrades three nodes from an earlier release, one at a time, under producers, consumer groups and
 * transactions. Nothing acknowledged may be lost, and no node may exit or log an error. If that release lacks share groups,
 * they must be rejected until the last node is upgraded, and must then work. The nodes' warnings are printed.
 *
 * From format 14 on, the cluster also has an archive and queue workers, and two upgraded nodes first return to the release.
 * `releases.ts` runs this program with the release's checkout as its argument.
 */
import assert from "node:assert/strict"
import { existsSync, rmSync } from "node:fs"
import { resolve } from "node:path"
import { RESOURCE_TYPES } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { transferController } from "@chronik-effect/client/admin/MemberAdmin.ts"
import { connect } from "@chronik-effect/client/connection/Connection.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { ShareGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/76_ShareGroupHeartbeat.ts"
import { ShareFetchApi } from "@chronik-effect/core/protocol/messages/78_ShareFetch.ts"
import { AlterShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/91_AlterShareGroupOffsets.ts"
import { Effect } from "effect"
import { buildBundle, PATHS } from "../benchmark/Host.ts"
import { ACCOUNTS_TOPIC, Bank } from "../durability/cluster/Bank.ts"
import { CLIENTS_PARTITIONS, CLIENTS_TOPIC, Clients } from "../durability/cluster/Clients.ts"
import { ask, balanced, makeTopic, untilHealthy } from "../durability/cluster/Cluster.ts"
import { ACCOUNTS_PARTITIONS } from "../durability/cluster/Ledger.ts"
import { JOBS_GROUP, JOBS_TOPIC } from "../durability/queue/Jobs.ts"
import { JOBS_PARTITIONS, QueueLoad } from "../durability/queue/QueueLoad.ts"
import { run } from "../install/InstallEnvironment.ts"
import { type BrokerProcess, temporaryDirectory } from "../support/BrokerProcess.ts"
import { NODES, Nodes } from "../support/cluster/Nodes.ts"
import { reportStall } from "../support/stalls/Stalls.ts"
import { eventually } from "../support/Until.ts"
import { formatOf, formatWrittenBy, RETURN_FORMAT } from "./Formats.ts"

const BROKER = [
  "group.min.session.timeout.ms=1000",
  `default.replication.factor=${NODES}`,
  "min.insync.replicas=2",
  // A busy host must not fence a node.
  "broker.session.timeout.ms=9000"
]
const STEP_MS_MAX = 120_000
const UNREADABLE = "does not use the chronik-effect peer protocol"
const PACE_MS = 100
const WRITES_WHILE_DOWN = 30
const QUEUE = { workers: 3, perSecond: 40, delayed: 100, spanMs: 8_000 }
const QUEUE_THROUGHOUT = { workers: 1, perSecond: 5, delayed: 50, spanMs: 20_000 }

const checkout = process.argv[2]!
const OLD = resolve(checkout, "packages/cli/dist/main.cjs")
const NEW = PATHS.bundle

buildBundle()
const oldFormat = await formatWrittenBy(OLD)
const newFormat = await formatWrittenBy(NEW)
const canReturn = oldFormat >= RETURN_FORMAT
const archive = temporaryDirectory()
const args = [...BROKER.flatMap((setting) => ["--set", setting]), ...(canReturn ? ["--archive", archive] : [])]
const nodes = await Nodes.make({ links: false, admin: true, args, entry: OLD })
const clients = new Clients(nodes.bootstrap, PACE_MS)
const bank = new Bank({
  bootstrap: nodes.bootstrap,
  input: CLIENTS_TOPIC,
  inputs: CLIENTS_PARTITIONS,
  seed: 1,
  paceMs: PACE_MS
})
const load = new QueueLoad(nodes.bootstrap)
const stopped = new AbortController()
const isNew = ({ entry }: BrokerProcess): boolean => entry === NEW
const idOf = (node: BrokerProcess): number => nodes.processes.indexOf(node) + 1
const nameOf = (node: BrokerProcess): string => `${isNew(node) ? "new" : "old"} node ${idOf(node)}`
const command = (entry: string, ...words: ReadonlyArray<string>): Promise<string> =>
  run(process.execPath, [entry, ...words], { cwd: checkout })
const createdTopics: Array<string> = []

/** Sends the requests that would store something that an old node cannot read, whether or not they are advertised. */
const probe = Effect.fnUntraced(function* ({ port }: BrokerProcess) {
  const connection = yield* connect({ host: "127.0.0.1", port, clientId: "probe", timeoutMs: STEP_MS_MAX })
  const member = { groupId: JOBS_GROUP, memberId: "probe" }
  const topics = [{ topicName: JOBS_TOPIC, partitions: [{ partitionIndex: 0, startOffset: 0 }] }]
  const configs = [{ name: "share.auto.offset.reset", configOperation: 0, value: "earliest" }]
  const resources = [{ resourceType: RESOURCE_TYPES.group, resourceName: JOBS_GROUP, configs }]
  for (const { errorCode } of [
    yield* connection.requestIn(ShareGroupHeartbeatApi, 1, { ...member, subscribedTopicNames: [JOBS_TOPIC] }),
    yield* connection.requestIn(ShareFetchApi, 1, member),
    yield* connection.requestIn(AlterShareGroupOffsetsApi, 0, { groupId: JOBS_GROUP, topics })
  ])
    assert.equal(errorName(errorCode), "UNSUPPORTED_VERSION")
  const { responses } = yield* connection.request(IncrementalAlterConfigsApi, { resources })
  assert.notEqual(responses[0]!.errorCode, ErrorCode.NONE)
  return responses[0]!.errorMessage
}, Effect.scoped)

async function mustRejectShareGroups(): Promise<void> {
  if (existsSync(resolve(checkout, "packages/core/src/share"))) return
  for (const node of nodes.processes.filter(isNew))
    console.log(`${nameOf(node)}: ${await Effect.runPromise(probe(node))}`)
}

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
  while ((await untilHealthy(nodes.bootstrap, STEP_MS_MAX)).controller !== idOf(node)) {
    const rejected = await ask(nodes.bootstrap, (client) => transferController(client, idOf(node)), STEP_MS_MAX)
    assert(performance.now() < endMs, `${nameOf(node)} does not become the controller: ${JSON.stringify(rejected)}`)
    await clients.flows(STEP_MS_MAX)
  }
}

/** A sync fails if the controller changes meanwhile, as it may on a busy host. */
async function syncArchive(node: BrokerProcess, attempts = 5): Promise<void> {
  const flags = ["--admin", nodes.adminAddresses[idOf(node) - 1]!, "--timeout", String(STEP_MS_MAX / 1_000)]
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
  await balanced(nodes.bootstrap, STEP_MS_MAX)
  await makeController(node)
  createdTopics.push(`step-${createdTopics.length}`)
  await makeTopic(nodes, createdTopics.at(-1)!, 1)
  await Promise.all([clients.flows(STEP_MS_MAX), canReturn && load.flows()])
  if (canReturn) await syncArchive(node)
  await untilHealthy(nodes.bootstrap, STEP_MS_MAX)
  if (nodes.processes.every(isNew)) return
  await mustRejectShareGroups()
  if (canReturn) assert.deepEqual(nodes.processes.map(formatOf), Array(NODES).fill(oldFormat))
}

/** Restarts a node with another release, and makes it the controller. */
async function replace(node: BrokerProcess, entry: string, signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
  console.log(`${Math.round(process.uptime())} s: replacing ${nameOf(node)} after ${signal}`)
  checkLog(node)
  assert.equal(await node.end(signal), signal === "SIGTERM" ? 0 : null)
  // KafkaJS may retry a stopped coordinator for minutes, so the groups must progress only once the node is back.
  const { acknowledged } = clients
  await eventually("writes while a node is down", () => clients.acknowledged >= acknowledged + WRITES_WHILE_DOWN)
  // A node that is down could still return with its old release.
  await mustRejectShareGroups()
  node.entry = entry
  await node.start()
  await workUnder(node)
}

async function upgrade(): Promise<void> {
  const [first, second, third] = nodes.processes as [BrokerProcess, BrokerProcess, BrokerProcess]
  await workUnder(first)
  if (canReturn) {
    await replace(first, NEW)
    await replace(second, NEW)
    // A bad release may not shut down gracefully. The old one must then recover its write-ahead log.
    await replace(second, OLD, "SIGKILL")
    await replace(first, OLD)
    console.log(await command(OLD, "archive", "verify", archive))
  }
  // Now each node may have run the new release, which must not count as the end of the upgrade.
  await replace(third, NEW)
  await replace(second, NEW)
  await workUnder(first)
  await replace(first, NEW)
  await eventually("the end of the upgrade", () => nodes.processes.every((node) => formatOf(node) === newFormat))
  await workUnder(first)
  if (canReturn) console.log(await command(NEW, "archive", "verify", archive))
  const { partitions } = await untilHealthy(nodes.bootstrap, STEP_MS_MAX)
  assert.deepEqual(
    createdTopics.filter((name) => !partitions.some(({ topic }) => topic === name)),
    []
  )
  stopped.abort()
}

try {
  await nodes.start()
  await untilHealthy(nodes.bootstrap, STEP_MS_MAX)
  await makeTopic(nodes, CLIENTS_TOPIC, CLIENTS_PARTITIONS)
  await makeTopic(nodes, ACCOUNTS_TOPIC, ACCOUNTS_PARTITIONS)
  await makeTopic(nodes, JOBS_TOPIC, JOBS_PARTITIONS)
  const upgraded = upgrade()
  const jobs = canReturn
    ? load.run(QUEUE_THROUGHOUT, stopped.signal)
    : upgraded.then(() => load.run(QUEUE, AbortSignal.timeout(QUEUE.spanMs)))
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
  rmSync(archive, { recursive: true })
}
// After a violation, the clients are still retrying.
process.exit()
