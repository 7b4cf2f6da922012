/**
 * Upgrades three nodes from an earlier release, one at a time, under producers, consumer groups and
 * transactions. Nothing acknowledged may be lost, and no node may exit or log an error. If that release lacks share groups,
 * they must be rejected until the last node is upgraded, and must then work. The nodes' warnings are printed.
 *
 *   node test/durability/rollingUpgrade.ts OLD_CHECKOUT [--controller-last]
 */
import assert from "node:assert/strict"
import { existsSync, rmSync } from "node:fs"
import { resolve } from "node:path"
import { parseArgs } from "node:util"
import { RESOURCE_TYPES } from "@chronik-effect/client/ConfigAdmin.ts"
import { connect } from "@chronik-effect/client/Connection.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { ShareGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/76_ShareGroupHeartbeat.ts"
import { ShareFetchApi } from "@chronik-effect/core/protocol/messages/78_ShareFetch.ts"
import { AlterShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/91_AlterShareGroupOffsets.ts"
import { Effect } from "effect"
import { buildBundle, PATHS } from "../benchmark/Host.ts"
import type { BrokerProcess } from "../support/BrokerProcess.ts"
import { ACCOUNTS_TOPIC, Bank } from "./cluster/Bank.ts"
import { CLIENTS_PARTITIONS, CLIENTS_TOPIC, Clients } from "./cluster/Clients.ts"
import { balanced, makeTopic, untilHealthy } from "./cluster/Cluster.ts"
import { ACCOUNTS_PARTITIONS } from "./cluster/Ledger.ts"
import { NODES, Nodes } from "./cluster/Nodes.ts"
import { JOBS_GROUP, JOBS_TOPIC } from "./queue/Jobs.ts"
import { JOBS_PARTITIONS, QueueLoad } from "./queue/QueueLoad.ts"

const BROKER = ["group.min.session.timeout.ms=1000", `default.replication.factor=${NODES}`, "min.insync.replicas=2"]
const STEP_MS_MAX = 120_000
const QUEUE = { workers: 3, perSecond: 40, delayed: 100, spanMs: 8_000 }

const { values: flags, positionals } = parseArgs({
  allowPositionals: true,
  options: { "controller-last": { type: "boolean", default: false } }
})
assert(positionals.length === 1, "Pass the checkout of the earlier release, with its dependencies installed.")
buildBundle()
const args = ["--admin-port", "0", ...BROKER.flatMap((setting) => ["--set", setting])]
const nodes = await Nodes.make({
  links: false,
  args,
  entry: resolve(positionals[0]!, "packages/cli/bin/chronik-effect.js")
})
const clients = new Clients(nodes.bootstraps)
const bank = new Bank({
  bootstrap: nodes.bootstrap,
  input: CLIENTS_TOPIC,
  inputs: CLIENTS_PARTITIONS,
  seed: 1,
  paceMs: 20
})
const load = new QueueLoad(nodes.bootstrap)
const stopped = new AbortController()
const isNew = ({ entry }: BrokerProcess): boolean => entry === PATHS.bundle
const nameOf = (node: BrokerProcess): string =>
  `${isNew(node) ? "new" : "old"} node ${nodes.processes.indexOf(node) + 1}`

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
  if (existsSync(resolve(positionals[0]!, "packages/core/src/share"))) return
  for (const node of nodes.processes.filter(isNew))
    console.log(`${nameOf(node)}: ${await Effect.runPromise(probe(node))}`)
}

function checkLog(node: BrokerProcess): void {
  console.log(`--- log of ${nameOf(node)}\n${node.output}`)
  assert(node.running, `${nameOf(node)} has exited`)
  assert(!/\bERROR\b/.test(node.output), `${nameOf(node)} logged an error`)
}

async function upgrade(): Promise<Readonly<Record<string, number>>> {
  for (let old = nodes.processes; old.length > 0; old = old.filter((node) => !isNew(node))) {
    const { controller } = await balanced(nodes.bootstrap, STEP_MS_MAX)
    await clients.flows(STEP_MS_MAX)
    await mustRejectShareGroups()
    const node = old.find((one) => (one === nodes.processes[controller - 1]) !== flags["controller-last"]) ?? old[0]!
    console.log(`upgrading ${nameOf(node)}; the controller is ${nameOf(nodes.processes[controller - 1]!)}`)
    checkLog(node)
    assert.equal(await node.end("SIGTERM"), 0)
    await clients.flows(STEP_MS_MAX)
    // A node that is down could still return with its old release.
    await mustRejectShareGroups()
    node.entry = PATHS.bundle
    await node.start()
  }
  await balanced(nodes.bootstrap, STEP_MS_MAX)
  await clients.flows(STEP_MS_MAX)
  stopped.abort()
  return load.run(QUEUE, AbortSignal.timeout(QUEUE.spanMs))
}

try {
  await nodes.start()
  await untilHealthy(nodes.bootstrap, STEP_MS_MAX)
  await makeTopic(nodes, CLIENTS_TOPIC, CLIENTS_PARTITIONS)
  await makeTopic(nodes, ACCOUNTS_TOPIC, ACCOUNTS_PARTITIONS)
  await makeTopic(nodes, JOBS_TOPIC, JOBS_PARTITIONS)
  const [queue] = await Promise.all([upgrade(), clients.run(stopped.signal), bank.run(stopped.signal)])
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
  for (const node of nodes.processes) console.error(`--- log of ${nameOf(node)}\n${node.output}`)
  console.error(`The workers' journal and errors are in ${load.directory}.`, error)
  process.exitCode = 1
} finally {
  load.kill()
  await nodes.dispose()
}
// After a violation, the clients are still retrying.
process.exit()
