/**
 * `npm run test:image`: builds the Dockerfile, and runs the image alone and with both Compose files. It uses Docker if an
 * engine is running, and otherwise buildah and namespaces.
 */
import { deepStrictEqual, match, rejects } from "node:assert"
import { spawnSync } from "node:child_process"
import { join } from "node:path"
import { REPOSITORY } from "../../install/InstallEnvironment.ts"
import { buildah } from "./Buildah.ts"
import { docker } from "./Docker.ts"
import { type Engine, type Project, servicesOf } from "./Engine.ts"

const CLI = [process.execPath, "packages/cli/bin/chronik-effect.js"]

const works = (program: string, argument: string): boolean => spawnSync(program, [argument]).status === 0

async function chooseEngine(cleanup: AsyncDisposableStack): Promise<Engine> {
  if (works("docker", "info")) {
    console.log("Using Docker, with the real base image.")
    return docker
  }
  if (process.getuid?.() !== 0 || !works("buildah", "--version") || !works("mmdebstrap", "--version")) {
    throw new Error(
      "No Docker engine is running. Start one, or run this as root with buildah, mmdebstrap and iproute2."
    )
  }
  console.log("No Docker engine is running. Using buildah and namespaces, with a stand-in for the base image.")
  return buildah(cleanup)
}

async function alone(project: Project): Promise<void> {
  const shell = (script: string): Promise<string> => project.exec("kafka", ["sh", "-c", script])
  match(await shell("cat /proc/1/cmdline"), /^node\0\S+chronik-effect\0serve\0/, "the broker is process 1")
  match(await shell("cat /proc/1/status"), /^Uid:(\s+1000){4}$/m)
  deepStrictEqual(await shell("stat -c %u:%g:%a /var/lib/kafka/data /bitnami/kafka"), "1000:0:775\n1000:0:775")
  await rejects(shell("touch /tmp/file"), /Read-only file system/)
  await shell("chronik-effect topic create orders && echo one | chronik-effect produce orders")
  deepStrictEqual(await project.remove("kafka", "SIGTERM"), 0, "the exit code of a graceful shutdown")
  await project.up()
  await shell("echo two | chronik-effect produce orders")
  deepStrictEqual(await project.remove("kafka", "SIGKILL"), 137)
  await project.up()
  deepStrictEqual(await shell("chronik-effect consume orders"), "one\ntwo")
}

async function composed(project: Project, file: string): Promise<void> {
  const nodes = [...servicesOf(file)].map(([name, { ports }]) => {
    const [kafka, admin] = ports!.map((port) => `localhost:${port.split(":")[1]}`)
    return { name, kafka: kafka!, admin: admin! }
  })
  const [first, last] = [nodes[0]!, nodes.at(-1)!]
  const keyOf = (name: string): Promise<string> => project.exec(name, ["cat", "/var/lib/kafka/data/admin.key"])
  for (const { name, admin } of nodes) {
    const get = (path: string, key = "wrong"): Promise<string> =>
      project.onHost(["curl", "-fsS", "--noproxy", "*", "--oauth2-bearer", key, `http://${admin}${path}`])
    match(await get("/"), /<html/)
    for (const path of ["/api/Status", "/metrics"]) {
      await rejects(get(path), /error: 401/)
      await get(path, await keyOf(name))
    }
  }
  const inside = `export CHRONIK_BOOTSTRAP_SERVER=${last.name}:29092`
  const produce = "chronik-effect topic create orders; echo one | chronik-effect produce orders"
  await project.exec(first.name, ["sh", "-ec", `${inside}; ${produce}; chronik-effect fibers`])
  const key = await keyOf(first.name)
  deepStrictEqual(await project.remove(first.name, "SIGTERM"), 0, "the exit code of a graceful shutdown")
  await project.up()
  deepStrictEqual(await keyOf(first.name), key, "the key outlives the container")
  deepStrictEqual(await project.onHost([...CLI, "consume", "orders", "-b", first.kafka]), "one")
  await project.onHost([...CLI, "cluster", "status", "-b", last.kafka])
}

const CHECKS = [
  [
    "test/deploy/image/compose.yaml",
    alone,
    "process 1, user 1000, a read-only root, records after SIGTERM and SIGKILL"
  ],
  ["deploy/compose.yaml", composed, "both listeners, the console and its key, a replaced container"],
  ["deploy/compose.cluster.yaml", composed, "the same on three nodes"]
] as const

await using cleanup = new AsyncDisposableStack()
const engine = await chooseEngine(cleanup)
for (const [path, check, summary] of CHECKS) {
  const file = join(REPOSITORY, path)
  await using project = await engine(file)
  try {
    await project.up()
    await check(project, file)
  } catch (error) {
    console.error(await project.logs())
    throw error
  }
  console.log(`ok  ${path}: ${summary}`)
}
