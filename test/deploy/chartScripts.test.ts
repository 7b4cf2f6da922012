/** The decisions of the chart's scripts that protect data. `npm run test:chart` runs them against a real cluster. */
import { execFileSync, spawnSync } from "node:child_process"
import { existsSync, globSync, mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { runInNewContext } from "node:vm"
import { toConfigUnit } from "@chronik-effect/core/config/Quantity.ts"
import { unitFindings } from "@chronik-effect/core/config/RetentionChange.ts"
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

it.each([
  ["a new volume", [], "true", true],
  ["a volume that has had logins", ["node/cluster.json", "node.has-user"], "true", true],
  ["a volume that has had none", ["node/cluster.json"], "true", false],
  ["such a volume with auth.enabled=true", ["node/cluster.json"], "", true]
])("a pod turns logins on by default only for a new volume: %s", (_, files, isDefault, starts) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-pod-"))
  mkdirSync(join(folder.path, "node"))
  for (const file of files) writeFileSync(join(folder.path, file), "")
  writeFileSync(join(folder.path, "chronik-effect"), '#!/bin/sh\necho "$1"', { mode: 0o755 })
  const pod = { POD_NAME: "kafka-0", POD_IPS: "", INTERNAL_LISTENER: "a", REPLICAS: "1" }
  const logins = { CHRONIK_USER: "admin", CHRONIK_PASSWORD_FILE: "password", LOGINS_BY_DEFAULT: isDefault }
  const paths = { CHRONIK_DATA_DIR: join(folder.path, "node"), PATH: `${folder.path}:${process.env.PATH}` }
  const ended = spawnSync("sh", [join(FILES, "start.sh")], { encoding: "utf8", env: { ...pod, ...logins, ...paths } })
  expect(ended).toMatchObject(
    starts
      ? { status: 0, stdout: expect.stringMatching(/^serve$/m) }
      : { status: 1, stdout: "", stderr: expect.stringContaining("set auth.enabled=false") }
  )
})

/** Runs the hook before an upgrade of five simulated nodes, in virtual time. A removal takes three polls. */
async function shrink({
  replicas = 3,
  down = -1,
  factor = 3,
  auth = true,
  hadAuth = true,
  phase = "pre",
  from = {},
  to = {},
  storage = "10Gi",
  values = {},
  pods = {},
  health = {},
  isReachable = true
}) {
  let nodes = [0, 1, 2, 3, 4].map((node) => ({ node, alive: node !== down, replicas: 1 }))
  let [nowMs, movesLeft] = [0, 0]
  const outcome = { removed: [] as Array<number>, error: "" }
  const outputOf = ([noun, verb, node, ...flags]: ReadonlyArray<string>): string => {
    if (noun === "config") {
      const pairs = [...DEFAULTS, ...flags].map((flag) => flag.split("=").slice(-2))
      if (pairs.some(([name = "", value]) => unitFindings(name, value).length > 0)) return ""
      return JSON.stringify(pairs.map(([name = "", value = ""]) => ({ name, value: toConfigUnit(name, value) })))
    }
    if (noun === "topic") return `orders  6  ${factor}\n`
    if (verb === "remove-node") {
      outcome.removed.push(Number(node))
      movesLeft = 3
    }
    if (verb !== "status") return "{}"
    if (!isReachable) return ""
    if (movesLeft > 0 && --movesLeft === 0) nodes = nodes.filter((one) => !outcome.removed.includes(one.node))
    const problems = down < 0 ? [] : [{ node: down, kind: "down" }]
    const findings = { healthy: down < 0, controller: 0, problems, behind: [], rejectingWrites: [], ...health }
    return JSON.stringify({ ...findings, nodes, moves: Array(movesLeft).fill({}) })
  }
  const release = {
    phase,
    storage,
    name: "kafka",
    replicas,
    fixed: { "auth.enabled": auth },
    retention: to,
    generatedSecret: ""
  }
  const state = { replicas: "5", fixed: JSON.stringify({ "auth.enabled": hadAuth }), retention: JSON.stringify(from) }
  const statefulSet = {
    metadata: { annotations: { "chronik-effect/storage": "10Gi", "chronik-effect/pod-hash": "old" } },
    spec: { replicas: 5, template: { spec: { containers: [{ image: "old" }] } } },
    status: { readyReplicas: 4, ...pods }
  }
  const source = readFileSync(join(FILES, "hook.mjs"), "utf8").replace(/^import .*/gm, "")
  const exit = new Error("exit")
  await runInNewContext(`(async () => {${source}})()`, {
    process: {
      env: {
        RELEASE: JSON.stringify({ ...release, podHash: "old", image: "old", ...values }),
        CONFIG: "{}",
        KUBERNETES_SERVICE_HOST: ""
      },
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
    fetch: async () => Response.json({ data: state, ...statefulSet }),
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
  [{ values: { maintenance: [1] } }, "cannot be resized during maintenance"],
  [{ factor: 4 }, "orders has more than 3 replicas"],
  [{ replicas: 1 }, "cannot shrink to one"],
  [{ storage: "20Gi" }, "storage cannot change from 10Gi to 20Gi"],
  [{ from: { "archive.retention.ms": -1 } }, "no longer sets archive.retention.ms"],
  [{ from: { "log.retention.ms": -1 } }, "no longer sets log.retention.ms"],
  [{ auth: false }, "auth.enabled cannot change from true to false"],
  [{ hadAuth: false }, "To keep the cluster as it is, set auth.enabled=false."]
])("an upgrade with %j removes no node", async (change, reason) => {
  expect(await shrink(change)).toEqual({ removed: [], error: expect.stringContaining(reason) })
})

it.each([
  [{ "log.retention.hours": 2 }, { "log.retention.minutes": 119 }],
  [{ "log.retention.ms": -1 }, { "log.retention.hours": 999 }],
  [{}, { "log.retention.bytes": 1 }],
  [{ "log.retention.ms": "6M" }, { "log.retention.ms": 30 }],
  [{ "log.cleanup.policy": "compact" }, { "log.cleanup.policy": "compact,delete" }]
])("only an upgrade lowers the retention from %j to %j", async (from, to) => {
  expect((await shrink({ phase: "rollback", from, to })).error).toContain("This rollback may delete data")
  expect((await shrink({ phase: "rollback", from: to, to: from })).error).toBe("")
  expect((await shrink({ from, to })).error).toBe("")
})

const RESTART = { replicas: 5, values: { podHash: "new" } }
const STUCK = { currentRevision: "a", updateRevision: "b", updatedReplicas: 1 }

it.each([
  [{ down: 0 }, "node 0 is down"],
  [{ down: 4 }, "node 4 is down"],
  [{ down: 0, values: { image: "new" } }, "node 0 is down"],
  [{ down: 0, pods: STUCK }, "node 0 is down"],
  [{ down: 3, pods: { ...STUCK, updatedReplicas: 2 } }, "node 3 is down"],
  [{ down: 4, pods: { ...STUCK, updatedReplicas: 2 } }, "node 4 is down"],
  [{ health: { healthy: false, controller: -1 } }, "there is no controller"],
  [{ health: { healthy: false, behind: [{ behind: [1] }] } }, "node 1 has replicas that are out of sync"],
  [{ health: { healthy: false, problems: [{ node: 2, kind: "disk-full" }] } }, "node 2 reports disk-full"],
  [{ isReachable: false }, "its status cannot be read"]
])("the pods do not restart with %j", async (change, reason) => {
  expect((await shrink({ ...RESTART, ...change })).error).toContain(`The cluster is unhealthy: ${reason}`)
})

it.each([
  ["the cluster is healthy", {}],
  ["it restarts no pod", { down: 0, values: {} }],
  ["the values allow it", { down: 0, values: { podHash: "new", allowUnhealthyUpgrade: true } }],
  ["it corrects an update that is stuck at its first pod", { down: 4, pods: STUCK }],
  ["no node runs", { isReachable: false, pods: { readyReplicas: 0 } }]
])("an upgrade proceeds if %s", async (_, change) => {
  expect((await shrink({ ...RESTART, ...change })).error).toBe("")
})
