/** The admin port at its limits of requests and connections, over real sockets. */
import { once } from "node:events"
import { connect, type Socket } from "node:net"
import { afterAll, afterEach, beforeAll, expect, it, vi } from "vitest"
import { ask, call } from "../../../../test/support/AdminPort.ts"
import { ANY_PORT, startNode } from "../../../../test/support/Site.ts"
import type { RunningNode } from "../../src/config/StartReport.ts"
import { CONNECTIONS_MAX, REQUESTS_MAX } from "../../src/io/http/HttpPort.ts"

const HOST = "Host: localhost\r\n"
const FOLLOW = `GET /api/Records?topic=followed&follow=true&from=earliest HTTP/1.1\r\n${HOST}\r\n`
const UNFINISHED_BODY = `POST /rpc HTTP/1.1\r\n${HOST}Content-Length: 100\r\n\r\n{`

let node: RunningNode
const sockets: Array<Socket> = []

const send = async (text: string): Promise<Socket> => {
  const socket = connect({ ...node.report.admin!, allowHalfOpen: true }).setEncoding("utf8")
  // The node may reset a connection to make room.
  sockets.push(socket.on("error", () => socket.destroy()))
  await once(socket, "connect")
  socket.write(text)
  return socket
}

const follow = async (): Promise<Socket> => {
  const socket = await send(FOLLOW)
  await receive(socket, "before")
  return socket
}

const receive = (socket: Socket, text: string): Promise<void> =>
  new Promise((resolve) => socket.on("data", (chunk: string) => chunk.includes(text) && resolve()))

const statusOf = async (path: string): Promise<number> => (await ask(node, path)).status
const waitForStatus = (status: number) =>
  vi.waitFor(async () => expect(await statusOf("/api/Status")).toBe(status), { timeout: 30_000 })

beforeAll(async () => {
  node = await startNode({ admin: ANY_PORT })
  await call(node, "CreateTopic", { topic: "followed", partitions: 1 })
  await call(node, "Produce", { topic: "followed", records: [{ value: "before" }] })
})
afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy()
  await waitForStatus(200)
})
afterAll(() => node.close())

it("responds to probes at the limit of streams, and gives other requests 503 until a stream ends", async () => {
  const streams: Array<Socket> = []
  for (let i = 0; i < REQUESTS_MAX; i++) streams.push(await follow())
  expect([await statusOf("/health"), await statusOf("/ready")]).toEqual([200, 200])
  for (const path of ["/api/Status", "/rpc", "/metrics", "/"]) {
    const json = { _tag: "Unavailable", message: expect.stringContaining("limit of 64 requests and streams") }
    expect(await ask(node, path)).toMatchObject({ status: 503, json })
  }
  streams[0]!.destroy()
  await waitForStatus(200)
})

it.each([
  ["send nothing", ""],
  ["never finish their headers", `GET /health HTTP/1.1\r\n${HOST}`],
  ["never finish their body", UNFINISHED_BODY],
  ["stay open after a response", `GET /health HTTP/1.1\r\n${HOST}\r\n`],
  ["do not close their side", `GET /health HTTP/1.1\r\n${HOST}Connection: close\r\n\r\n`]
])("responds to probes, and keeps every stream, while too many clients %s", async (_, text) => {
  const streams: Array<Socket> = []
  for (let i = 0; i < REQUESTS_MAX - 1; i++) streams.push(await follow())
  for (let i = 0; i < CONNECTIONS_MAX; i++) await send(text)
  expect([await statusOf("/health"), await statusOf("/ready")]).toEqual([200, 200])
  for (const socket of sockets.slice(streams.length)) socket.destroy()
  await waitForStatus(200)
  const value = `after ${text.length}`
  const received = Promise.all(streams.map((stream) => receive(stream, value)))
  expect((await call(node, "Produce", { topic: "followed", records: [{ value }] })).status).toBe(200)
  await received
})

it("ends the pipelined requests of a client that disconnects", async () => {
  const socket = await send(FOLLOW.repeat(REQUESTS_MAX + 1))
  await waitForStatus(503)
  socket.destroy()
  for (let i = 0; i < REQUESTS_MAX - 1; i++) {
    await waitForStatus(200)
    await follow()
  }
  expect(await statusOf("/api/Status")).toBe(200)
})

const rpcBody = (count: number, tag: string, payload: object | null): string =>
  Array.from(
    { length: count },
    (_, id) => `${JSON.stringify({ _tag: "Request", id, tag, payload, headers: [] })}\n`
  ).join("")

it("counts each stream of one request to /rpc", async () => {
  const body = rpcBody(REQUESTS_MAX + 3, "Records", { topic: "followed", from: "earliest", follow: true })
  const socket = await send(`POST /rpc HTTP/1.1\r\n${HOST}Content-Length: ${body.length}\r\n\r\n${body}`)
  let text = ""
  socket.on("data", (chunk: string) => (text += chunk))
  const counts = () => ['"Chunk"', "limit of 64 requests"].map((part) => text.split(part).length - 1)
  await vi.waitFor(() => expect(counts()).toEqual([REQUESTS_MAX, 3]), { timeout: 30_000 })
  expect(await statusOf("/api/Status")).toBe(503)
})

it("runs all other calls of one request to /rpc, however many they are", async () => {
  const { text } = await ask(node, "/rpc", { method: "POST", body: rpcBody(REQUESTS_MAX + 3, "Status", null) })
  expect(text.split('"Success"').length - 1).toBe(REQUESTS_MAX + 3)
})
