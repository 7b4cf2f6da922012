/** Runs the commands that use private calls: the release's against today's brokers, the reverse, and today's alone. */
import assert from "node:assert/strict"
import { spawn } from "node:child_process"
import { rmSync } from "node:fs"
import { join } from "node:path"
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { Effect, Schedule } from "effect"
import { buildBundle, PATHS } from "../benchmark/Host.ts"
import { untilHealthy } from "../durability/cluster/Cluster.ts"
import { REPOSITORY, run } from "../install/InstallEnvironment.ts"
import { temporaryDirectory } from "../support/BrokerProcess.ts"
import { Nodes } from "../support/cluster/Nodes.ts"
import { readPartition } from "../support/readPartition.ts"

const STEP_MS_MAX = 120_000
const VALUES = ["a", "b", "c"]

const adminOf = (nodes: Nodes) => connectAdmin({ address: nodes.adminAddresses[0]!, timeoutMs: STEP_MS_MAX })

/** Repeats a check until other processes have made it true. */
const retried = (check: () => Promise<void>): Promise<void> =>
  Effect.runPromise(Effect.retry(Effect.tryPromise(check), { schedule: Schedule.spaced(500), times: 120 }))

async function fill(nodes: Nodes, topic: string): Promise<void> {
  const admin = adminOf(nodes)
  await admin.produce({ topic, records: VALUES.map((value) => ({ value })) })
  await admin.resetGroup({ group: topic, to: "latest", topics: [{ topic }] })
}

async function runCommands(entry: string, source: Nodes, archive: string, target: Nodes): Promise<void> {
  const command = (...words: ReadonlyArray<string>) =>
    run(process.execPath, [entry, ...words, "-b", target.bootstraps[0]!], { cwd: REPOSITORY })
  const admin = adminOf(target)
  const committed = async (group: string) => (await admin.group({ group })).positions[0]?.committed

  await command("restore", archive, "--topic", "restored")
  assert.deepEqual(await readPartition(target.bootstrap, "restored", 0), VALUES)

  const from = ["--from", source.bootstrap, "--topic", "mirrored"]
  const mirror = spawn(process.execPath, [entry, "mirror", ...from, "-b", target.bootstrap], {
    stdio: ["ignore", "ignore", "inherit"]
  })
  await retried(async () => assert.equal(await committed("mirrored"), VALUES.length)).finally(() => mirror.kill())
  await command("mirror", "cutover", ...from)
  assert.deepEqual(await readPartition(target.bootstrap, "mirrored", 0), VALUES)
  assert.equal(await committed("mirrored"), VALUES.length)

  await admin.createTopic({ topic: "lost", partitions: 1 })
  await command("cluster", "reassign", "lost", "--replicas", "3", "--yes")
  await retried(async () => assert.deepEqual((await admin.cluster()).moves, []))
  await fill(target, "lost")
  await target.processes[2]!.end("SIGTERM")
  const removal = ["cluster", "remove-node", "3", "--fewer-replicas", "--timeout", "2"]
  await retried(() => assert.rejects(command(...removal), /cannot leave yet/))
  const reset = ["cluster", "reset-partition", "lost", "--partition", "0"]
  assert.match(await command(...reset), /restarts at offset 0.*Nothing has changed/s)
  assert.match(await command(...reset, "--execute"), /has been reset/)
  assert.equal(await committed("lost"), 0)
}

export async function checkPrivateCalls(checkout: string): Promise<void> {
  buildBundle()
  const [old, now] = [join(checkout, "packages/cli/dist/main.cjs"), PATHS.bundle]
  const archive = temporaryDirectory()
  const source = await Nodes.make({
    links: false,
    count: 1,
    logLevel: "info",
    entry: old,
    args: ["--archive", archive]
  })
  try {
    await source.start()
    await source.ready()
    for (const topic of ["restored", "mirrored"]) {
      await adminOf(source).createTopic({ topic, partitions: 1 })
      await fill(source, topic)
    }
    await adminOf(source).syncArchive()
    for (const [commands, entry] of [
      [old, now],
      [now, old],
      [now, now]
    ] as const) {
      const target = await Nodes.make({ links: false, logLevel: "info", entry })
      try {
        await target.start()
        await target.ready()
        await untilHealthy(target.bootstrap, STEP_MS_MAX)
        await runCommands(commands, source, archive, target)
        console.log(`The commands of ${commands} work with the brokers of ${entry}.`)
      } finally {
        await target.dispose()
      }
    }
  } finally {
    await source.dispose()
    rmSync(archive, { recursive: true })
  }
}
