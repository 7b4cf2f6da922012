/** The decisions of the chart's scripts that protect data. `npm run test:chart` runs them against a real cluster. */
import { execFileSync } from "node:child_process"
import { existsSync, mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { runInNewContext } from "node:vm"
import { expect, it } from "vitest"

const FILES = join(import.meta.dirname, "../../deploy/chart/files")

it.each([undefined, false, true])("a pod erases its directory only after a removal (removed: %s)", (removed) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-pod-"))
  const data = join(folder.path, "node")
  mkdirSync(data)
  writeFileSync(join(data, "cluster.json"), JSON.stringify({ removed }, null, 2))
  writeFileSync(join(folder.path, "chronik-effect"), "#!/bin/sh", { mode: 0o755 })
  const pod = { POD_NAME: "kafka-0", POD_IPS: "", INTERNAL_LISTENER: "a", REPLICAS: "1", CHRONIK_DATA_DIR: data }
  execFileSync("sh", [join(FILES, "start.sh")], { env: { ...pod, PATH: `${folder.path}:${process.env.PATH}` } })
  expect(existsSync(data)).toBe(removed !== true)
})

/** Runs the hook before an upgrade of five simulated nodes, in virtual time. A removal takes three polls. */
async function shrink({ replicas = 3, down = -1, factor = 3, auth = true }) {
  let nodes = [0, 1, 2, 3, 4].map((node) => ({ node, alive: node !== down, replicas: 1 }))
  let [nowMs, movesLeft] = [0, 0]
  const outcome = { removed: [] as Array<number>, error: "" }
  const outputOf = ([noun, verb, node]: ReadonlyArray<string>): string => {
    if (noun === "config") return JSON.stringify([{ name: "log.cleanup.policy", value: "delete" }])
    if (noun === "topic") return `orders  6  ${factor}\n`
    if (verb === "remove-node") {
      outcome.removed.push(Number(node))
      movesLeft = 3
    }
    if (verb !== "status") return "{}"
    if (movesLeft > 0 && --movesLeft === 0) nodes = nodes.filter((one) => !outcome.removed.includes(one.node))
    return JSON.stringify({ controller: 0, nodes, moves: Array(movesLeft).fill({}) })
  }
  const release = { phase: "pre", name: "kafka", replicas, fixed: { auth }, retention: [], generatedSecret: "" }
  const state = { replicas: "5", fixed: '{"auth":true}', retention: "[]" }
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
    fetch: async () => Response.json({ data: state, metadata: {} }),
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
  [{ auth: false }, "auth cannot change from true to false"]
])("an upgrade with %j removes no node", async (change, reason) => {
  expect(await shrink(change)).toEqual({ removed: [], error: expect.stringContaining(reason) })
})
