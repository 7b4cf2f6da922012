/** `doctor` names the cause while a node closes every new connection. */
import { once } from "node:events"
import { writeFileSync } from "node:fs"
import { connect } from "node:net"
import { join } from "node:path"
import { expect, it } from "vitest"
import { commandLine } from "../support/CommandLine.ts"
import { freePort } from "../support/Ports.ts"
import { Site } from "../support/Site.ts"

const LIMIT = 20
const FULL = /The limit "connections" is \d+% full.*The address 127.0.0.1 holds the most/s

async function leakConnections(site: Site): Promise<void> {
  const { host, port } = site.node()
  for (let i = 0; i < LIMIT; i++) {
    const socket = connect(port, host).on("error", () => socket.destroy())
    site.beforeStop.defer(() => socket.destroy())
    await once(socket, "connect")
  }
}

it.each([1, 3])("doctor asks the admin port if one of %i nodes has too many connections", async (nodes) => {
  await using site = new Site()
  const config = { "max.connections": LIMIT }
  await (nodes === 1 ? site.start({ config }) : site.startCluster(nodes, () => ({ config })))
  await leakConnections(site)
  const asked = site.node(nodes)
  const flags = ["-b", `${asked.host}:${asked.port}`, "--timeout", "1"]
  const doctor = await commandLine("doctor", ...flags, "--admin", `127.0.0.1:${asked.report.admin!.port}`)
  expect(doctor.stdout).toMatch(FULL)
  expect([doctor.code, doctor.stdout]).toEqual([1, expect.stringContaining("closes new connections")])

  if (nodes > 1) return
  const without = await commandLine("doctor", ...flags, "--admin", `127.0.0.1:${await freePort()}`)
  expect([without.code, without.stderr]).toEqual([1, expect.stringContaining("if it has too many")])
})

it("doctor names the likely cause to a user who may not read the node's conditions", async () => {
  await using site = new Site()
  const password = join(site.folder, "password")
  writeFileSync(password, "secret")
  await commandLine("user", "add", "bob", "--data-dir", site.dataDir(), "--new-password-file", password)
  const { host, port, report } = await site.start({
    listeners: [{ name: "USERS", host: "127.0.0.1", port: 0, protocol: "SASL_PLAINTEXT" }],
    config: { "max.connections": LIMIT, "authorizer.class.name": "standard" }
  })
  await leakConnections(site)
  const flags = ["-b", `${host}:${port}`, "--admin", `127.0.0.1:${report.admin!.port}`, "--timeout", "1"]
  const { code, stderr } = await commandLine("doctor", ...flags, "--user", "bob", "--password-file", password)
  expect([code, stderr]).toEqual([1, expect.stringMatching(/if it has too many.*DescribeConfigs/s)])
})
