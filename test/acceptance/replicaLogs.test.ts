/**
 * A replica is correct however long it was down. One of three real nodes misses writes and then becomes the leader.
 */
import { writeFileSync } from "node:fs"
import { join } from "node:path"
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest"
import { DevCluster, PATIENCE_MS } from "../support/cluster/DevCluster.ts"

let cluster: DevCluster

const ok = async (...args: ReadonlyArray<string>): Promise<string> => {
  const { code, stdout, stderr } = await cluster.run(...args)
  expect(code, `${args.join(" ")}: ${stderr}`).toBe(0)
  return stdout
}

const produce = async (
  topic: string,
  records: ReadonlyArray<{ readonly key: string; readonly value: string | null }>
) => {
  const path = join(cluster.directory, "records.json")
  writeFileSync(path, records.map((record) => JSON.stringify(record)).join("\n"))
  await ok("produce", topic, "--json", "--file", path)
}

/** Returns the newest value of each key, as read from the start of the topic. */
const table = async (topic: string): Promise<Readonly<Record<string, string | null>>> => {
  const lines = (await ok("consume", topic, "--json")).split("\n").filter((line) => line !== "")
  return Object.fromEntries(lines.map((line) => JSON.parse(line)).map(({ key, value }) => [key, value]))
}

beforeAll(async () => {
  cluster = await DevCluster.start()
}, PATIENCE_MS)
afterAll(() => cluster.dispose(), PATIENCE_MS)

describe("a replica that was down", { timeout: PATIENCE_MS }, () => {
  it("does not resurrect a key whose tombstone was removed elsewhere", async () => {
    await ok("config", "alter", "broker", "--set", "log.cleaner.backoff.ms=100")
    const compacted = [
      "cleanup.policy=compact",
      "delete.retention.ms=0",
      "min.cleanable.dirty.ratio=0",
      "segment.ms=100"
    ]
    const configs = compacted.flatMap((config) => ["--config", config])
    // The node that goes down has no replica of the second topic, so that topic's tombstone can be removed immediately.
    for (const topic of ["watched", "control"]) await ok("topic", "create", topic, ...configs)
    await ok("cluster", "reassign", "watched", "--replicas", "1,2,3")
    await ok("cluster", "reassign", "control", "--replicas", "1,2", "--yes")
    const topics = ["watched", "control"]
    const toBoth = async (key: string, value: string | null) => {
      for (const topic of topics) await produce(topic, [{ key, value }])
    }
    await toBoth("deleted", "old")
    await cluster.statusWhere(({ moves, behind }) => moves.length + behind.length === 0)
    // One node leads both topics, so the same cleaner processes both.
    await ok("cluster", "rebalance")
    await cluster.order("kill", 3)
    await toBoth("deleted", null)
    // A segment is closed only when the next segment starts.
    let i = 0
    await vi.waitFor(
      async () => {
        await toBoth("other", String(i++))
        expect(await table("control")).not.toHaveProperty("deleted")
      },
      { timeout: PATIENCE_MS / 2 }
    )
    await cluster.order("restart", 3)
    await cluster.statusWhere(({ healthy }) => healthy)
    await ok("cluster", "reassign", "watched", "--replicas", "3", "--yes")
    await cluster.statusWhere(({ moves }) => moves.length === 0)
    expect((await table("watched")).deleted ?? null).toBeNull()
    expect((await table("watched")).other).toBe(String(i - 1))
  })
})
