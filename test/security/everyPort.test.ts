/** A node with logins asks for one at every port. Only its probes are open. */
import { existsSync, mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { keyFileIn, keyFolders } from "@chronik-effect/admin/transport/LocalKey.ts"
import { type EmbeddedOptions, startEmbedded } from "@chronik-effect/embedded/index.ts"
import { expect, it, onTestFinished, vi } from "vitest"
import { commandLine } from "../support/CommandLine.ts"
import { Site } from "../support/Site.ts"

const users = { alice: "secret" }
const ALICE = `Basic ${btoa("alice:secret")}`
const CLOSED = ["/api", "/api/Records?topic=salaries", "/rpc", "/metrics", "/unknown"]

async function statusOf(url: string, authorization?: string): Promise<number> {
  const response = await fetch(url, { headers: authorization === undefined ? {} : { authorization } })
  await response.arrayBuffer()
  return response.status
}

it.each<[string, EmbeddedOptions]>([
  ["users", { users }],
  ["an authorizer", { config: { "authorizer.class.name": "standard" } }],
  [
    "a listener from a config provider",
    {
      config: {
        "config.providers": "env",
        "config.providers.env.class": "org.apache.kafka.common.config.provider.EnvVarConfigProvider",
        listeners: `\${env:LISTENERS}`
      }
    }
  ]
])("an embedded broker with %s closes its admin port", async (_, options) => {
  vi.stubEnv("LISTENERS", "SASL_PLAINTEXT://127.0.0.1:0")
  onTestFinished(() => void vi.unstubAllEnvs())
  using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-ports-"))
  await using broker = await startEmbedded({ ...options, dataDir: folder.path, adminPort: 0 })
  const url = `http://${broker.admin}`
  for (const path of CLOSED) expect(await statusOf(url + path), path).toBe(401)
  expect(await statusOf(`${url}/ready`)).toBe(200)
  const key = readFileSync(join(folder.path, "admin.key"), "utf8").trim()
  expect(await statusOf(`${url}/metrics`, `Bearer ${key}`)).toBe(200)
})

it("admits an embedded broker's users and its own system user, and leaves no key behind", async () => {
  const broker = await startEmbedded({ users, adminPort: 0 })
  onTestFinished(broker.close)
  expect(await statusOf(`http://${broker.admin}/api/Topics`, ALICE)).toBe(200)
  expect(await connectAdmin({ address: broker.admin! }).topics()).toMatchObject({ topics: [] })
  const files = keyFolders().map((folder) => keyFileIn(folder, "127.0.0.1", Number(broker.admin!.split(":")[1])))
  expect(files.some(existsSync)).toBe(true)
  await broker.close()
  expect(files.some(existsSync)).toBe(false)
})

it("a command at the admin port acts as CHRONIK_USER, although it could use the node's key", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-ports-"))
  await using broker = await startEmbedded({ users, adminPort: 0 })
  const fibers = () => commandLine("fibers", "--admin", broker.admin!)
  expect(await fibers()).toMatchObject({ code: 0 })
  writeFileSync(join(folder.path, "password"), users.alice)
  vi.stubEnv("CHRONIK_USER", "alice").stubEnv("CHRONIK_PASSWORD_FILE", join(folder.path, "password"))
  onTestFinished(() => void vi.unstubAllEnvs())
  expect(await fibers()).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/User:alice lacks.*unset CHRONIK_USER/)
  })
})

it("rejects users that no listener would ask for", async () => {
  const start = startEmbedded({ users, config: { listeners: "PLAINTEXT://127.0.0.1:0" } })
  await expect(start).rejects.toThrow("no listener in the config")
})

it.each([
  [{}, 401],
  [{ "schema.registry.listener.name": "PLAINTEXT" }, 200]
])("beside an open listener, a registry with %j responds with %i", async (named, status) => {
  const config = { listeners: "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", ...named }
  await using broker = await startEmbedded({ users, config, schemaRegistry: true })
  expect(await statusOf(`${broker.schemaRegistryUrl}/subjects`)).toBe(status)
  expect(await statusOf(`${broker.schemaRegistryUrl}/subjects`, ALICE)).toBe(200)
})

it("the probes of a node with problems have only its id and fixed words", async () => {
  await using site = new Site()
  await site.startCluster(2, () => ({ durability: "ephemeral" }))
  await site.node().admin.createTopic({ topic: "Salaries.2", replicationFactor: 2 })
  await site.node(2).close()
  const bodyOf = async (path: string): Promise<string> =>
    (await fetch(`http://127.0.0.1:${site.node().report.admin!.port}${path}`)).text()
  await vi.waitFor(async () => expect(await bodyOf("/ready")).toContain("problems"), 60_000)
  for (const path of ["/health", "/ready", "/caught-up"])
    expect(await bodyOf(path)).toMatch(/^\{"status":"[a-z-]+"(,"node":1,"problems":\[("[a-z-]+",?)+\])?\}\s*$/)
})
