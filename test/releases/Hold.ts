/**
 * Upgrades all nodes under `--hold-upgrade`, and returns them to the release. If today's format is newer, it then upgrades
 * them again, and ends the hold. The second run begins with nodes that the release itself holds at an older format.
 */
import assert from "node:assert/strict"
import { readFileSync, rmSync } from "node:fs"
import { join } from "node:path"
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { FORMAT_UNRAISED } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { buildBundle, PATHS } from "../benchmark/Host.ts"
import { untilHealthy } from "../durability/cluster/Cluster.ts"
import { REPOSITORY, run } from "../install/InstallEnvironment.ts"
import { type BrokerProcess, temporaryDirectory } from "../support/BrokerProcess.ts"
import { NODES, Nodes } from "../support/cluster/Nodes.ts"
import { readPartition } from "../support/readPartition.ts"
import { reportStall } from "../support/stalls/Stalls.ts"
import { eventually } from "../support/Until.ts"
import { formatOf, formatWrittenBy } from "./Formats.ts"

const STEP_MS_MAX = 120_000

interface Release {
  readonly entry: string
  readonly format: number
}

const cluster = async (...words: ReadonlyArray<string>) =>
  JSON.parse(await run(process.execPath, [PATHS.bundle, "cluster", ...words, "--json"], { cwd: REPOSITORY }))

async function settle(nodes: Nodes): Promise<void> {
  await nodes.ready()
  if (nodes.processes.length === NODES) await untilHealthy(nodes.bootstrap, STEP_MS_MAX)
}

/** Restarts one node at a time. With today's release, each holds the upgrade. */
async function roll(nodes: Nodes, { entry }: Release): Promise<void> {
  for (const node of nodes.processes) {
    assert.equal(await node.end("SIGTERM"), 0)
    assert.doesNotMatch(node.output, /\bERROR\b/)
    node.entry = entry
    if (entry === PATHS.bundle) process.env.CHRONIK_HOLD_UPGRADE = "true"
    await node.start().finally(() => delete process.env.CHRONIK_HOLD_UPGRADE)
    await settle(nodes)
  }
}

/** The first upgraded node cannot end the release's own hold while a node is down, and must leave everything as it was. */
async function failWhileDown(nodes: Nodes, old: Release, now: Release): Promise<void> {
  const { controller } = await untilHealthy(nodes.bootstrap, STEP_MS_MAX)
  const [upgraded, down] = nodes.processes.filter((_, index) => index + 1 !== controller) as [
    BrokerProcess,
    BrokerProcess
  ]
  assert.equal(await upgraded.end("SIGTERM"), 0)
  // With a shorter metadata log, the upgraded node cannot become the controller.
  await connectAdmin({ address: nodes.adminAddresses[controller! - 1]! }).createTopic({
    topic: "missed",
    replicationFactor: 2
  })
  assert.equal(await down.end("SIGTERM"), 0)
  upgraded.entry = now.entry
  upgraded.launch()
  assert.equal(await upgraded.ended, 1)
  assert.match(upgraded.output, /needs format 20.*is down/)
  assert.deepEqual(nodes.processes.map(formatOf), Array(NODES).fill(FORMAT_UNRAISED))
  upgraded.entry = old.entry
  await Promise.all([upgraded.start(), down.start()])
  await settle(nodes)
}

async function holdAndFinish(nodes: Nodes, old: Release, now: Release, firstFormat: number): Promise<void> {
  const { processes, bootstrap } = nodes
  const address = nodes.adminAddresses[0]!
  const admin = connectAdmin({ address, timeoutMs: STEP_MS_MAX })
  const { version } = JSON.parse(readFileSync(join(REPOSITORY, "package.json"), "utf8"))
  const stages: Array<string> = []
  /** Stores a topic, a record and an offset, and reads those of all stages so far. */
  const work = async (topic: string, { format }: Release): Promise<void> => {
    stages.push(topic)
    await admin.createTopic({ topic, partitions: 1, replicationFactor: processes.length })
    await admin.produce({ topic, records: [{ value: topic }] })
    await admin.resetGroup({ group: topic, to: "latest", topics: [{ topic }] })
    await admin.syncArchive()
    for (const stage of stages) {
      assert.deepEqual(await readPartition(bootstrap, stage, 0), [stage])
      assert.equal((await admin.group({ group: stage })).positions[0]?.committed, 1)
    }
    for (const node of processes) assert.equal(formatOf(node), format)
    await settle(nodes)
  }

  if (firstFormat < old.format) process.env.CHRONIK_HOLD_UPGRADE = "true"
  await nodes.start().finally(() => delete process.env.CHRONIK_HOLD_UPGRADE)
  await settle(nodes)
  await work("released", { ...old, format: firstFormat })
  if (firstFormat < old.format && processes.length > 1) await failWhileDown(nodes, old, now)
  await roll(nodes, now)
  await work("held", old)
  const held = await cluster("status", "-b", bootstrap)
  const state = old.format === now.format ? "none" : "held"
  assert.partialDeepStrictEqual(held.upgrade, { state, format: old.format, targetFormat: now.format })
  const release = { version, format: now.format, directoryFormat: old.format, holdsUpgrade: true }
  assert.partialDeepStrictEqual(
    held.nodes,
    processes.map(() => ({ release }))
  )
  await roll(nodes, old)
  await work("returned", old)
  if (state === "none") return

  await roll(nodes, now)
  assert.deepEqual(await cluster("finish-upgrade", "--admin", address), { format: now.format, changed: true })
  await eventually("the new format", () => processes.every((node) => formatOf(node) === now.format))
  await work("finished", now)
  assert.equal((await cluster("status", "-b", bootstrap)).upgrade.state, "none")
  await assert.rejects(roll(nodes, old), new RegExp(`it has format ${now.format}, but this version supports`))
}

export async function checkHold(checkout: string): Promise<void> {
  buildBundle()
  const releaseOf = async (entry: string): Promise<Release> => ({ entry, format: await formatWrittenBy(entry) })
  const [old, now] = [await releaseOf(join(checkout, "packages/cli/dist/main.cjs")), await releaseOf(PATHS.bundle)]
  for (const [count, firstFormat] of ([1, NODES] as const).flatMap((count) => [
    [count, old.format] as const,
    [count, FORMAT_UNRAISED] as const
  ])) {
    const archive = temporaryDirectory()
    const args = ["--archive", archive, "--set", "broker.session.timeout.ms=9000"]
    // `cluster status` fails if it runs during a transfer to the preferred replicas.
    if (count > 1) args.push("--set", "auto.leader.rebalance.enable=false")
    const nodes = await Nodes.make({ links: false, admin: true, count, args, entry: old.entry })
    try {
      await holdAndFinish(nodes, old, now, firstFormat)
      console.log(
        `${count === 1 ? "A single node" : "A cluster"} of format ${firstFormat} was upgraded, and returned to the release.`
      )
    } catch (error) {
      await reportStall(String(error))
      for (const [index, { output }] of nodes.processes.entries())
        console.error(`--- log of node ${index + 1}\n${output}`)
      throw error
    } finally {
      await nodes.dispose()
      rmSync(archive, { recursive: true })
    }
  }
}
