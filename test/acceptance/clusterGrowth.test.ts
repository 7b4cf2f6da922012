/**
 * A cluster that grows from one node to three to five and shrinks to one again, while idempotent producers write
 * continuously.
 *
 * The first node starts alone, without peers, and keeps its data directory. No node is restarted when other nodes join
 * or leave. At the end, every acknowledged record must be at its offset exactly once, although none of the nodes that
 * first stored it remains.
 */

import { spawnSync } from "node:child_process"
import { readFileSync } from "node:fs"
import { isDeepStrictEqual } from "node:util"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { initProducerId } from "@chronik-effect/client/produce/Produce.ts"
import { Effect } from "effect"
import { afterAll, beforeAll, expect, it } from "vitest"
import { Writer } from "../durability/cluster/Writer.ts"
import { BrokerProcess, freePort, temporaryDirectory } from "../support/BrokerProcess.ts"
import { commandLine, type Printed } from "../support/CommandLine.ts"
import { PATIENCE_MS, STATUS_PAUSE_MS } from "../support/cluster/DevCluster.ts"
import { readPartition } from "../support/readPartition.ts"
import { WRITER_PACE_MS } from "./Pace.ts"

const NODES = 5
/** The last three nodes, which replace the earlier ones. */
const LAST = [NODES - 2, NODES - 1, NODES] as const
const PARTITIONS = 3
/**
 * The partitions of `__consumer_offsets`. No command here names that topic, because it gets its replicas automatically.
 */
const OFFSETS_PARTITIONS = 4
const TOPIC = "orders"
/** The number of records per partition that must be acknowledged in each step. */
const RECORDS_A_STEP = 20

interface Status {
  readonly healthy: boolean
  readonly nodes: ReadonlyArray<{ readonly node: number; readonly alive: boolean; readonly replicas: number }>
  readonly moves: ReadonlyArray<unknown>
}

let ports: ReadonlyArray<number>
let directories: ReadonlyArray<string>
let bootstrap: string
const running = new Map<number, BrokerProcess>()

beforeAll(async () => {
  ports = await Promise.all(Array.from({ length: 2 * NODES }, freePort))
  directories = Array.from({ length: NODES }, temporaryDirectory)
  bootstrap = ports
    .slice(0, NODES)
    .map((port) => `127.0.0.1:${port}`)
    .join()
})
afterAll(() => Promise.all([...running.values()].map((node) => node.dispose())), PATIENCE_MS)

/** Starts node `id` with the addresses of `peers`. */
const start = async (id: number, ...peers: ReadonlyArray<number>): Promise<void> => {
  const reached = peers.flatMap((peer) => ["--peer", `${peer}@127.0.0.1:${ports[NODES + peer - 1]}`])
  const node = new BrokerProcess({
    port: ports[id - 1]!,
    dataDir: directories[id - 1]!,
    args: [...["--node-id", `${id}`, "--set", `offsets.topic.num.partitions=${OFFSETS_PARTITIONS}`], ...reached]
  })
  node.readyMsMax = PATIENCE_MS
  running.set(id, node)
  await node.start()
}

const command = (...args: ReadonlyArray<string>): Promise<Printed> => commandLine(...args, "-b", bootstrap)

const run = async (...args: ReadonlyArray<string>): Promise<string> => {
  const { code, stdout, stderr } = await command(...args)
  expect({ args, code, stderr: code === 0 ? "" : stderr, stdout: code === 0 ? "" : stdout }).toEqual({
    args,
    code: 0,
    stderr: "",
    stdout: ""
  })
  return stdout
}

const cluster = (...args: ReadonlyArray<string>): Promise<string> => run("cluster", ...args, "--timeout", "120")

/** Waits until no reassignment is running and each node has the given number of replicas. */
const settled = async (replicas: Readonly<Record<number, number>>): Promise<void> => {
  const wanted = Object.entries(replicas).map(([node, count]) => ({ node: Number(node), alive: true, replicas: count }))
  while (true) {
    const { stdout } = await command("cluster", "status", "--json")
    const { healthy, moves, nodes } = JSON.parse(stdout) as Status
    const found = nodes.map(({ node, alive, replicas: count }) => ({ node, alive, replicas: count }))
    if (healthy && moves.length === 0 && isDeepStrictEqual(found, wanted)) return
    await new Promise((next) => setTimeout(next, STATUS_PAUSE_MS))
  }
}

/** Returns whether the systemd unit would start the node. */
const unitStarts = (id: number): boolean => {
  const unit = readFileSync(new URL("../../deploy/chronik.service", import.meta.url), "utf8")
  const condition = /^ExecCondition=(.*)$/m.exec(unit)![1]!.replace("/var/lib/chronik", directories[id - 1]!)
  return spawnSync(condition, { shell: true }).status === 0
}

it(
  "grows and shrinks without losing a record or restarting its members",
  async () => {
    const all = PARTITIONS + OFFSETS_PARTITIONS
    await start(1)
    await run("topic", "create", TOPIC, "--partitions", String(PARTITIONS))
    const { identities, topicId } = await Effect.gen(function* () {
      const client = yield* makeKafkaClient({ bootstrap })
      const { topicId } = yield* client.topic(TOPIC)
      return {
        topicId,
        identities: yield* Effect.forEach(Array.from({ length: PARTITIONS }), () => initProducerId(client))
      }
    }).pipe(Effect.scoped, Effect.runPromise)
    const writers = identities.map(
      (identity, partition) =>
        new Writer({ topic: TOPIC, topicId, partition }, ports.slice(0, NODES), identity, WRITER_PACE_MS)
    )
    const stopped = new AbortController()
    const writing = Promise.all(writers.map((writer) => writer.run(stopped.signal)))
    writing.catch(() => stopped.abort())
    const flows = async () => {
      const due = writers.map(({ offsets }) => offsets.length + RECORDS_A_STEP)
      while (writers.some(({ offsets }, i) => offsets.length < due[i]!)) {
        if (stopped.signal.aborted) await writing
        await new Promise((next) => setTimeout(next, 5))
      }
    }
    await flows()
    await run("consume", TOPIC, "--group", "early", "--count", "1")

    // The only restart: a standalone node has no peer port.
    expect(await running.get(1)!.end("SIGTERM")).toBe(0)
    await start(1, 1)
    for (const id of [2, 3]) {
      await Promise.all([start(id, id, 1), cluster("add-node", String(id))])
    }
    const { stdout: findings } = await command("doctor")
    expect(findings).toMatch(/^warning .*orders ha\w+ only 1 replica\..* --replication-factor 3"\.$/m)
    expect((await command("cluster", "status")).stdout).toContain("orders-2  only on node 1")
    expect((await command("topic", "create", "later")).stdout).toContain("replication factor 3")
    await run("topic", "delete", "later")
    await cluster("rebalance", "--replication-factor", "3")
    await settled({ 1: all, 2: all, 3: all })
    const { stderr: warning } = await command("topic", "create", "pair", "-r", "2")
    expect(warning).toMatch(/^note: Topic pair has only 2 replicas\..*cluster reassign pair --replication-factor 3/)
    await run("topic", "delete", "pair")
    await flows()

    // These nodes know only a node that joined later.
    if (NODES === 5) await Promise.all([start(4, 4, 3), cluster("add-node", "4")])
    await Promise.all([start(NODES, NODES, 3), cluster("add-node", String(NODES), "--spread")])
    await flows()

    for (let id = 1; id < LAST[0]; id++) {
      // Removes the node while it is the leader, which is the hardest case.
      await cluster("transfer-leadership", String(id))
      await cluster("remove-node", String(id))
      expect(await running.get(id)!.ended).toBe(1)
      expect(running.get(id)!.output).toContain(`Node ${id} was removed from its cluster.`)
      expect([unitStarts(id), unitStarts(3)]).toEqual([false, true])
      await flows()
    }
    await settled(Object.fromEntries(LAST.map((id) => [id, all])))

    const narrow = await command("cluster", "remove-node", "3")
    expect(narrow).toMatchObject({ code: 1, stderr: expect.stringContaining("--fewer-replicas") })
    for (const id of LAST.slice(0, 2)) {
      await cluster("remove-node", String(id), "--fewer-replicas")
      await running.get(id)!.ended
      await flows()
    }
    await settled({ [NODES]: all })

    stopped.abort()
    await writing
    for (const [partition, { offsets }] of writers.entries()) {
      const values = await readPartition(`127.0.0.1:${ports[NODES - 1]}`, TOPIC, partition)
      const places = new Map(values.map((value, offset) => [value, offset]))
      // No duplicates. The last record may be in the log without an acknowledgment.
      expect(places.size).toBe(values.length)
      expect(values.length - offsets.length).toBeLessThanOrEqual(1)
      expect(offsets.map((_, i) => places.get(`${partition}:${i}`))).toEqual(offsets)
    }
  },
  2 * PATIENCE_MS
)
