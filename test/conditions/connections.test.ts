/** `doctor` names the cause while a node closes every new connection. */
import { once } from "node:events"
import { connect } from "node:net"
import { expect, it } from "vitest"
import { commandLine } from "../../packages/cli/test/commands/CommandLine.ts"
import { freePort } from "../support/Ports.ts"
import { Site } from "./Site.ts"

const LIMIT = 20
const FULL = /The limit "connections" is \d+% full.*The address 127.0.0.1 holds the most/s

it.each([1, 3])("doctor asks the admin port if one of %i nodes has too many connections", async (nodes) => {
  await using site = new Site()
  const config = { "max.connections": LIMIT }
  await (nodes === 1 ? site.start({ config }) : site.startCluster(nodes, () => ({ config })))
  const { host, port } = site.node()
  for (let i = 0; i < LIMIT; i++) {
    const socket = connect(port, host).on("error", () => socket.destroy())
    site.beforeStop.defer(() => socket.destroy())
    await once(socket, "connect")
  }
  const asked = site.node(nodes)
  const flags = ["-b", `${asked.host}:${asked.port}`, "--timeout", "1"]
  const doctor = await commandLine("doctor", ...flags, "--admin", `127.0.0.1:${asked.report.admin!.port}`)
  expect(doctor.stdout).toMatch(FULL)
  expect([doctor.code, doctor.stdout]).toEqual([1, expect.stringContaining("closes new connections")])

  if (nodes > 1) return
  const without = await commandLine("doctor", ...flags, "--admin", `127.0.0.1:${await freePort()}`)
  expect([without.code, without.stderr]).toEqual([1, expect.stringContaining("if it has too many")])
})
