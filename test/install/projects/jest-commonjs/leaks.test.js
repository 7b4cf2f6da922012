// This project runs with --detectLeaks, which fails a file if anything still refers to its modules when it ends.
const { mkdtempSync, rmSync, writeFileSync } = require("node:fs")
const { get } = require("node:http")
const { tmpdir } = require("node:os")
const { join } = require("node:path")
const { connect } = require("node:tls")
const { once } = require("node:events")
const { execFileSync } = require("node:child_process")
const { startBroker, startCluster } = require("chronik-effect/testing")

const statusOf = async (url) => {
  const [response] = await once(get(url, { agent: false }), "response")
  await once(response.resume(), "close")
  return response.statusCode
}

async function useAndClose(kit, admin) {
  await kit.produce("orders", { value: "book" })
  expect(await statusOf(`${kit.schemaRegistryUrl}/subjects`)).toBe(200)
  expect(await statusOf(`http://${admin}/metrics`)).toBe(200)
  await kit.close()
}

test("a broker with a registry, TLS, an admin port and a data directory", async () => {
  const folder = mkdtempSync(join(tmpdir(), "chronik-leaks-"))
  const pem = join(folder, "broker.pem")
  const request = "req -x509 -newkey ed25519 -nodes -subj /CN=localhost -keyout -".split(" ")
  const ca = execFileSync("openssl", request, { stdio: "pipe" })
  writeFileSync(pem, ca)
  const config = { listeners: "PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0", "ssl.keystore.location": pem }
  const broker = await startBroker({ dataDir: join(folder, "data"), adminPort: 0, schemaRegistry: true, config })
  await broker.restart()
  const [host, port] = broker.listeners[1].bootstrap.split(":")
  const socket = connect({ host, port, ca, servername: "localhost" }).resume()
  await once(socket, "secureConnect")
  await once(socket.end(), "close")
  await useAndClose(broker, broker.admin)
  rmSync(folder, { recursive: true })
}, 60_000)

test("a cluster with a registry and an admin port", async () => {
  const cluster = await startCluster({ adminPort: 0, schemaRegistry: true })
  await useAndClose(cluster, cluster.node(1).admin)
}, 60_000)
