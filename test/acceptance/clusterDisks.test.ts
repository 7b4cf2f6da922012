/**
 * Disks that do not match the cluster's record of them, on three real nodes: a restored old copy, and an empty disk.
 */
import { cpSync, rmSync } from "node:fs"
import { describeQuorum } from "@chronik-effect/client/admin/MemberAdmin.ts"
import { afterAll, beforeAll, describe, expect, it } from "vitest"
import { ask, makeTopic, makeWriters, untilHealthy } from "../durability/cluster/Cluster.ts"
import type { Writer } from "../durability/cluster/Writer.ts"
import { PATIENCE_MS } from "../support/cluster/DevCluster.ts"
import { Nodes } from "../support/cluster/Nodes.ts"
import { readPartition } from "../support/readPartition.ts"
import { WRITER_PACE_MS, WRITES_PER_STEP } from "./Pace.ts"

const TOPIC = "orders"
const THIRD = 2

let nodes: Nodes
let writer: Writer
const stopped = new AbortController()
let writing: Promise<void>

/** Waits until `count` more records are acknowledged. */
const writes = async (count: number): Promise<void> => {
  const due = writer.offsets.length + count
  while (writer.offsets.length < due) {
    if (stopped.signal.aborted) await writing
    await new Promise((next) => setTimeout(next, 5))
  }
}

beforeAll(async () => {
  nodes = await Nodes.make({ links: false })
  await nodes.start()
  await makeTopic(nodes, TOPIC, 1)
  writer = (await makeWriters(nodes, TOPIC, 1, WRITER_PACE_MS))[0]!
  writing = writer.run(stopped.signal)
  writing.catch(() => stopped.abort())
}, PATIENCE_MS)
afterAll(async () => {
  stopped.abort()
  await nodes.dispose()
}, PATIENCE_MS)

describe("a node whose disk", { timeout: PATIENCE_MS }, () => {
  it("is an old copy exits without voting, does not affect the others, and is rebuilt on an empty disk", async () => {
    const third = nodes.processes[THIRD]!
    const copy = `${third.dataDir}-copy`
    await writes(WRITES_PER_STEP)
    await third.end("SIGTERM")
    cpSync(third.dataDir, copy, { recursive: true })
    await third.start()
    await writes(WRITES_PER_STEP)
    await third.end()
    rmSync(third.dataDir, { recursive: true })
    cpSync(copy, third.dataDir, { recursive: true })
    await expect(third.start()).rejects.toThrow("The cluster rejected this node")
    // The node is rejected again at its next start.
    await expect(third.start()).rejects.toThrow("The cluster rejected this node")
    await writes(WRITES_PER_STEP)
    for (const { running } of nodes.processes.slice(0, THIRD)) expect(running).toBe(true)

    nodes.wipe(THIRD)
    await third.start()
    await untilHealthy(nodes.bootstrap, PATIENCE_MS)
    await writes(WRITES_PER_STEP)
    rmSync(copy, { recursive: true })
  })

  it("was empty holds all records and forms a majority with one other node", async () => {
    const everybody = async () => (await ask(nodes.bootstrap, describeQuorum)).voters.length === nodes.processes.length
    while (!(await everybody())) await new Promise((next) => setTimeout(next, 50))
    await nodes.processes[0]!.end()
    await writes(WRITES_PER_STEP)
    const values = await readPartition(nodes.processes[THIRD]!.bootstrap, TOPIC, 0)
    expect(writer.offsets.every((offset, i) => offset >= values.length || values[offset] === `0:${i}`)).toBe(true)
    await nodes.processes[0]!.start()
    await untilHealthy(nodes.bootstrap, PATIENCE_MS)
  })
})
