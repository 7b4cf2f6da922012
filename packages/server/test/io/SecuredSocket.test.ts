import { once } from "node:events"
import { connect } from "node:tls"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { Effect, Exit, Scope } from "effect"
import { expect, it, onTestFinished } from "vitest"
import { signedCertificates } from "../../../cli/src/commands/Cert.ts"
import { listen, type NetSocket, type SocketEvents } from "../../src/io/Net.ts"
import { makeTlsServer } from "../../src/io/TlsServer.ts"

const files = await signedCertificates([{ file: "node", subject: "CN=node", names: ["127.0.0.1"] }], 1)
const data = Buffer.from(new Prng(1).bytes(300_000))

async function connected(events: (socket: NetSocket) => Pick<SocketEvents, "target" | "onRead">) {
  const scope = Scope.makeUnsafe()
  onTestFinished(() => Effect.runPromise(Scope.close(scope, Exit.void)))
  const listening = await Effect.runPromise(Scope.provide(listen({ host: "127.0.0.1", port: 0 }), scope))
  const read = () => ({ cert: files.get("node"), key: files.get("node") })
  const { secure } = makeTlsServer({ read, clients: "none", warn: expect.unreachable })
  const client = connect(listening.port, "127.0.0.1", { ca: files.get("ca.pem") })
  onTestFinished(() => void client.destroy())
  const ended = Promise.withResolvers<void>()
  const server = await new Promise<NetSocket>((resolve) =>
    listening.accept((plain) => {
      const socket = secure(plain)
      socket.start({ ...events(socket), onSecured: () => resolve(socket), onEnd: ended.resolve, onClose: () => {} })
    }, expect.unreachable)
  )
  return { client, server, ended: ended.promise }
}

it("delivers everything in order, and nothing while the owner has paused it", async () => {
  const received = new Uint8Array(data.length + 1)
  let length = 0
  let isPaused = false
  let readsWhilePaused = 0
  const { client, ended } = await connected((socket) => ({
    target: () => received.subarray(length, length + 5_000),
    onRead: (count) => {
      length += count
      if (isPaused) readsWhilePaused++
      isPaused = true
      setImmediate(() => {
        isPaused = false
        socket.resumeReading()
      })
      return false
    }
  }))
  client.end(data)
  await ended
  expect(readsWhilePaused).toBe(0)
  expect(data.equals(received.subarray(0, length))).toBe(true)
})

it("sends the right bytes if the owner reuses its memory as soon as nothing is unsent", async () => {
  const { client, server } = await connected(() => ({ target: () => new Uint8Array(1), onRead: () => true }))
  const chunks: Array<Buffer> = []
  client.on("data", (chunk: Buffer) => chunks.push(chunk))
  const sizes = [10, 20, 100_000, 30, 199_940]
  let sent = 0
  for (const size of sizes) {
    const memory = Buffer.from(data.subarray(sent, sent + size))
    sent += size
    server.writeAll([memory.subarray(0, 5), memory.subarray(5)])
    if (server.unsentBytes > 0) await new Promise<void>((resolve) => server.whenSent(resolve))
    memory.fill(0)
  }
  server.endWriting()
  await once(client, "end")
  expect(Buffer.concat(chunks).equals(data)).toBe(true)
})
