/**
 * The waits that have no timeout of their own. The tests drive the ticks of the limit, so nothing here takes a minute.
 *
 * @isolated The tests replace parts of Node.
 */
import { once } from "node:events"
import { type AddressInfo, createServer, Server, Socket } from "node:net"
import { installRuntime, runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest"
import { LIMIT_MS, LIMIT_TICKS, limited } from "../src/harness/WaitLimit.ts"
import { connectBroker, startBroker, startCluster } from "../src/index.ts"

const real = runtime
const pendingTicks = new Set<() => void>()

beforeEach(() => {
  const afterMillis: typeof real.afterMillis = (ms, callback) => {
    if (ms !== LIMIT_MS / LIMIT_TICKS) return real.afterMillis(ms, callback)
    pendingTicks.add(callback)
    return () => void pendingTicks.delete(callback)
  }
  installRuntime({ ...real, afterMillis })
})
afterEach(() => {
  installRuntime(real)
  pendingTicks.clear()
  vi.restoreAllMocks()
})

function tick(count: number): void {
  for (let done = 0; done < count; done++) {
    const due = [...pendingTicks]
    pendingTicks.clear()
    for (const callback of due) callback()
  }
}

const timeoutOf = (what: string | RegExp) => ({ name: "WaitTimeoutError", message: expect.stringMatching(what) })

test("a wait may take until its last tick, and leaves no timer behind", async () => {
  const work = Promise.withResolvers<string>()
  const result = limited(work.promise, { what: "the work" })
  tick(LIMIT_TICKS - 1)
  work.resolve("done")
  expect([await result, pendingTicks.size]).toEqual(["done", 0])
})

test("a wait's time starts again when it is explained", async () => {
  const work = Promise.withResolvers<string>()
  let ticks = 0
  const result = limited(work.promise, { what: "the work", isExplained: () => ++ticks === LIMIT_TICKS })
  tick(2 * LIMIT_TICKS - 1)
  work.resolve("done")
  expect(await result).toBe("done")
})

test.each([
  ["broker", startBroker],
  ["cluster", startCluster]
])("the start of a %s that cannot listen names its node", async (_, start) => {
  const listen = vi.spyOn(Server.prototype, "listen").mockReturnThis()
  const started = start({ host: "localhost" })
  await expect.poll(() => listen).toHaveBeenCalled()
  tick(LIMIT_TICKS)
  await expect(started).rejects.toMatchObject(timeoutOf("^Timed out after 60000 ms waiting for node 1 to start"))
})

test("a restart that hangs ends the calls that wait for it", async () => {
  const broker = await startBroker({ topics: ["orders"] })
  await broker.stop()
  const listen = vi.spyOn(Server.prototype, "listen").mockReturnThis()
  const restarted = broker.restart()
  await expect.poll(() => listen).toHaveBeenCalled()
  const produced = broker.produce("orders", { value: "book" })
  tick(LIMIT_TICKS)
  await Promise.all([
    expect(restarted).rejects.toMatchObject(timeoutOf("waiting for node 1 to restart")),
    expect(produced).rejects.toThrow("No node is running.")
  ])
  const closed = broker.close()
  await expect.poll(() => pendingTicks.size).toBe(1)
  tick(LIMIT_TICKS)
  await expect(closed).rejects.toMatchObject(timeoutOf("waiting for node 1 to stop and free its ports"))
})

test("a cluster node may wait for a majority for any time", async () => {
  await using cluster = await startCluster({ waitTimeout: "1 minute" })
  for (const id of [1, 2, 3]) await cluster.kill(id, { wait: false })
  await cluster.restart(1, { wait: false })
  tick(3 * LIMIT_TICKS)
  await cluster.restart(2)
  expect(cluster.nodes.map(({ state }) => state)).toEqual(["running", "running", "down"])
})

test("a cluster starts with a warning if it cannot reserve its ports", async () => {
  vi.spyOn(Socket.prototype, "connect").mockReturnThis()
  const warned = vi.spyOn(process, "emitWarning").mockReturnValue()
  await using cluster = await startCluster({ nodes: 1 })
  const { port } = cluster.node(1)
  expect(warned.mock.calls.join()).toMatch(new RegExp(`may take port ${port} .* waiting for a connection to port`))
  expect(await cluster.produce("orders", { value: "book" })).toHaveLength(1)
})

test("a call to a silent port names the broker and the call, and closes its connections", async () => {
  const server = createServer((socket) => socket.resume()).listen(0, "127.0.0.1")
  onTestFinished(() => void server.close())
  await once(server, "listening")
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const connected = connectBroker(address, { key: "unused" })
  const [socket] = await once(server, "connection")
  await once(socket, "data")
  const closed = once(socket, "close")
  tick(LIMIT_TICKS + 1)
  await expect(connected).rejects.toMatchObject(timeoutOf(`the broker at ${address} to respond to testingStatus`))
  await closed
})

test("a remote wait goes on for as long as the broker responds", async () => {
  await using host = await startBroker({ adminPort: 0, remoteControl: true, waitTimeout: "5 minutes" })
  const remote = await connectBroker(host.admin)
  const waiting = remote.topic("orders").waitForRecords()
  for (let done = 0; done < 2 * LIMIT_TICKS; done++) {
    tick(1)
    await remote.requests()
  }
  await host.produce("orders", { value: "book" })
  expect(await waiting).toHaveLength(1)
})
