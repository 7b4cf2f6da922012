/** The decisions of the chart's scripts that protect data. `npm run test:chart` runs them against a real cluster. */
import { execFileSync } from "node:child_process"
import { existsSync, globSync, mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { runInNewContext } from "node:vm"
import { expect, it } from "vitest"

const FILES = join(import.meta.dirname, "../../deploy/chart/files")
const DEFAULTS = [
  "log.cleanup.policy=delete",
  "log.retention.hours=168",
  "log.retention.bytes=-1",
  "archive.retention.ms=604800000"
]

it.each([undefined, false, true])("a pod sets its directory aside only after a removal (removed: %s)", (removed) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-pod-"))
  const data = join(folder.path, "node")
  writeFileSync(join(folder.path, "chronik-effect"), "#!/bin/sh", { mode: 0o755 })
  const pod = { POD_NAME: "kafka-0", POD_IPS: "", INTERNAL_LISTENER: "a", REPLICAS: "1", CHRONIK_DATA_DIR: data }
  for (let starts = 0; starts < 2; starts++) {
    mkdirSync(data, { recursive: true })
    writeFileSync(join(data, "cluster.json"), JSON.stringify({ removed }, null, 2))
    execFileSync("sh", [join(FILES, "start.sh")], {
      stdio: "pipe",
      env: { ...pod, PATH: `${folder.path}:${process.env.PATH}` }
    })
  }
  expect(globSync(`${data}.removed.*/node/cluster.json`)).toHaveLength(removed ? 2 : 0)
  expect(existsSync(data)).toBe(removed !== true)
})

/** Runs the hook before an upgrade of five simulated nodes, in virtual time. A removal takes three polls. */
async function shrink({
  replicas = 3,
  down = -1,
  factor = 3,
  auth = true,
  phase = "pre",
  from = {},
  to = {},
  storage = "10Gi"
}) {
  let nodes = [0, 1, 2, 3, 4].map((node) => ({ node, alive: node !== down, replicas: 1 }))
  let [nowMs, movesLeft] = [0, 0]
  const outcome = { removed: [] as Array<number>, error: "" }
  const outputOf = ([noun, verb, node, ...flags]: ReadonlyArray<string>): string => {
    if (noun === "config") {
      const pairs = [...DEFAULTS, ...flags].map((flag) => flag.split("=").slice(-2))
      return JSON.stringify(pairs.map(([name, value]) => ({ name, value })))
    }
    if (noun === "topic") return `orders  6  ${factor}\n`
    if (verb === "remove-node") {
      outcome.removed.push(Number(node))
      movesLeft = 3
    }
    if (verb !== "status") return "{}"
    if (movesLeft > 0 && --movesLeft === 0) nodes = nodes.filter((one) => !outcome.removed.includes(one.node))
    return JSON.stringify({ controller: 0, nodes, moves: Array(movesLeft).fill({}) })
  }
  const release = { phase, storage, name: "kafka", replicas, fixed: { auth }, retention: to, generatedSecret: "" }
  const state = { replicas: "5", fixed: '{"auth":true}', retention: JSON.stringify(from) }
  const source = readFileSync(join(FILES, "hook.mjs"), "utf8").replace(/^import .*/gm, "")
  const exit = new Error("exit")
  await runInNewContext(`(async () => {${source}})()`, {
    process: {
      env: { RELEASE: JSON.stringify(release), CONFIG: "{}", KUBERNETES_SERVICE_HOST: "" },
      exit: () => {
        throw exit
      }
    },
    console: { log: () => {}, error: (message: string) => (outcome.error ||= message) },
    performance: { now: () => nowMs },
    pause: async (ms: number) => {
      nowMs += ms
      expect(nowMs).toBeLessThan(600_000)
    },
    readFileSync: () => "token",
    fetch: async () => Response.json({ data: state, metadata: { annotations: { "chronik-effect/storage": "10Gi" } } }),
    spawnSync: (_: string, words: ReadonlyArray<string>) => ({ stdout: outputOf(words), stderr: "" })
  }).catch((error: unknown) => expect(error).toBe(exit))
  return outcome
}

it.each([
  [5, []],
  [3, [4, 3]]
])("an upgrade to %i nodes removes %j, one at a time", async (replicas, removed) => {
  expect(await shrink({ replicas })).toEqual({ removed, error: "" })
})

it.each([
  [{ down: 4 }, "cannot shrink while node 4 is down"],
  [{ down: 0 }, "cannot shrink while node 0 is down"],
  [{ factor: 4 }, "orders has more than 3 replicas"],
  [{ replicas: 1 }, "cannot shrink to one"],
  [{ storage: "20Gi" }, "storage cannot change from 10Gi to 20Gi"],
  [{ from: { "archive.retention.ms": -1 } }, "no longer sets archive.retention.ms"],
  [{ from: { "log.retention.ms": -1 } }, "no longer sets log.retention.ms"],
  [{ auth: false }, "auth cannot change from true to false"]
])("an upgrade with %j removes no node", async (change, reason) => {
  expect(await shrink(change)).toEqual({ removed: [], error: expect.stringContaining(reason) })
})

it.each([
  [{ "log.retention.hours": 2 }, { "log.retention.minutes": 119 }],
  [{ "log.retention.ms": -1 }, { "log.retention.hours": 999 }],
  [{}, { "log.retention.bytes": 1 }],
  [{ "log.cleanup.policy": "compact" }, { "log.cleanup.policy": "compact,delete" }]
])("only an upgrade lowers the retention from %j to %j", async (from, to) => {
  expect((await shrink({ phase: "rollback", from, to })).error).toContain("This rollback may delete data")
  expect((await shrink({ phase: "rollback", from: to, to: from })).error).toBe("")
  expect((await shrink({ from, to })).error).toBe("")
})
