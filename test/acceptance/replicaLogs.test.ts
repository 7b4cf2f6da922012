/**
 * A replica is correct however long it was down. One of three real nodes misses writes and then becomes the leader.
 */
import { writeFileSync } from "node:fs"
import { join } from "node:path"
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest"
import { PATIENCE_MS } from "../support/cluster/DevCluster.ts"
import { Site } from "../support/Site.ts"

const config = { "default.replication.factor": 3 }
const site = new Site()

const status = () => expect.poll(() => site.node().admin.cluster(), { timeout: PATIENCE_MS / 2 })

const produce = async (
  topic: string,
  records: ReadonlyArray<{ readonly key: string; readonly value: string | null }>
) => {
  const path = join(site.folder, "records.json")
  writeFileSync(path, records.map((record) => JSON.stringify(record)).join("\n"))
  await site.run("produce", topic, "--json", "--file", path)
}

/** Returns the newest value of each key, as read from the start of the topic. */
const table = async (topic: string): Promise<Readonly<Record<string, string | null>>> => {
  const lines = (await site.run("consume", topic, "--json")).split("\n").filter((line) => line !== "")
  return Object.fromEntries(lines.map((line) => JSON.parse(line)).map(({ key, value }) => [key, value]))
}

beforeAll(() => site.startCluster(3, () => ({ config })), PATIENCE_MS)
afterAll(() => site[Symbol.asyncDispose](), PATIENCE_MS)

describe("a replica that was down", { timeout: PATIENCE_MS }, () => {
  it("does not resurrect a key whose tombstone was removed elsewhere", async () => {
    await site.run("config", "alter", "broker", "--set", "log.cleaner.backoff.ms=100")
    const compacted = [
      "cleanup.policy=compact",
      "delete.retention.ms=0",
      "min.cleanable.dirty.ratio=0",
      "segment.ms=100"
    ]
    const configs = compacted.flatMap((config) => ["--config", config])
    // The node that goes down has no replica of the second topic, so that topic's tombstone can be removed immediately.
    for (const topic of ["watched", "control"]) await site.run("topic", "create", topic, ...configs)
    await site.run("cluster", "reassign", "watched", "--replicas", "1,2,3")
    await site.run("cluster", "reassign", "control", "--replicas", "1,2")
    const topics = ["watched", "control"]
    const toBoth = async (key: string, value: string | null) => {
      for (const topic of topics) await produce(topic, [{ key, value }])
    }
    await toBoth("deleted", "old")
    await status().toMatchObject({ moves: [], trouble: [] })
    // One node leads both topics, so the same cleaner processes both.
    await site.run("cluster", "rebalance")
    await site.stop(3)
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
    await site.start({ nodeId: 3, config })
    await status().toMatchObject({ healthy: true })
    await site.run("cluster", "reassign", "watched", "--replicas", "3")
    await status().toMatchObject({ moves: [] })
    expect((await table("watched")).deleted ?? null).toBeNull()
    expect((await table("watched")).other).toBe(String(i - 1))
  })
})
