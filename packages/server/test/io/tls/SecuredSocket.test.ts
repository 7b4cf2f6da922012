import { once } from "node:events"
import { connect as connectPlain } from "node:net"
import { type ConnectionOptions, connect } from "node:tls"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { Effect, Exit, Scope } from "effect"
import { describe, expect, it, onTestFinished } from "vitest"
import { signedCertificates } from "../../../../cli/src/commands/cert/Cert.ts"
import { type FeedEvents, listen, type NetSocket } from "../../../src/io/net/Net.ts"
import { type ClientCertificates, makeTlsServer } from "../../../src/io/tls/TlsServer.ts"

const wanted = [
  { file: "node", subject: "CN=node", names: ["127.0.0.1"] },
  { file: "alice", subject: "CN=alice", names: [] }
]
const [files, foreign] = await Promise.all([signedCertificates(wanted, 1), signedCertificates(wanted, 1)])
const identity = (pem: string | undefined) => ({ cert: pem, key: pem })
const data = Buffer.from(new Prng(1).bytes(9_000_000))
const IGNORES = { target: () => new Uint8Array(1), onRead: () => true }

type Events = (socket: NetSocket) => Partial<FeedEvents>

async function listener(clients: ClientCertificates = "none") {
  const scope = Scope.makeUnsafe()
  const warnings: Array<string> = []
  const warn = (message: string) => void warnings.push(message)
  const tls = makeTlsServer({
    read: () => ({ ...identity(files.get("node")), ca: files.get("ca.pem") }),
    clients,
    warn
  })
  onTestFinished(() => Effect.runPromise(Scope.close(scope, Exit.void)))
  const listening = await Effect.runPromise(Scope.provide(listen({ host: "127.0.0.1", port: 0 }), scope))
  let onSocket: (plain: NetSocket) => void
  listening.accept((plain) => onSocket(plain), warn)
  const accept = (events: Events = () => ({})) => {
    const [ended, closed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const secured = Promise.withResolvers<{ server: NetSocket; subject: string | undefined }>()
    const failed = Promise.withResolvers<string>()
    onSocket = (plain) => {
      const server = tls.secure(plain)
      server.start({
        ...IGNORES,
        onSecured: ({ subject }) => secured.resolve({ server, subject }),
        onHandshakeFailed: failed.resolve,
        onEnd: ended.resolve,
        onClose: closed.resolve,
        ...events(server)
      })
    }
    return { secured: secured.promise, failed: failed.promise, ended: ended.promise, closed: closed.promise }
  }
  const dial = (options: ConnectionOptions = {}) => {
    const client = connect(listening.port, "127.0.0.1", { ca: files.get("ca.pem"), ...options })
    onTestFinished(() => void client.destroy())
    // The tests observe a broken connection at the server's end.
    return client.on("error", () => client.destroy())
  }
  const connected = async (events?: Events, options?: ConnectionOptions) => {
    const accepted = accept(events)
    const client = dial(options)
    return { client, ...accepted, ...(await accepted.secured) }
  }
  return { port: listening.port, accept, dial, connected, warnings }
}

describe("TLS", () => {
  it("delivers everything in order and before the end, and nothing while the owner has paused it", async () => {
    const received = new Uint8Array(1_000_001)
    let length = 0
    let isPaused = false
    let readsWhilePaused = 0
    const { connected } = await listener()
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
    client.end(data.subarray(0, 1_000_000))
    await ended
    expect(readsWhilePaused).toBe(0)
    expect(data.subarray(0, 1_000_000).equals(received.subarray(0, length))).toBe(true)
  })

  it("sends the right bytes if the owner reuses its memory as soon as nothing is unsent", async () => {
    const { client, server } = await (await listener()).connected()
    const chunks: Array<Buffer> = []
    client.on("data", (chunk: Buffer) => chunks.push(chunk))
    let sent = 0
    for (const size of [10, 20, 100_000, 30, 199_940, 5_700_000, 900_000, 2_100_000]) {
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

  it("sends everything that was written before the end", async () => {
    const { client, server } = await (await listener()).connected()
    server.writeAll([data])
    server.endWriting()
    expect(Buffer.concat(await client.toArray()).equals(data)).toBe(true)
  })

  it("closes when the owner destroys it, although received bytes are waiting", async () => {
    const paused = Promise.withResolvers<void>()
    let reads = 0
    const onRead = () => {
      reads++
      paused.resolve()
      return false
    }
    const { client, server, closed } = await (await listener()).connected(() => ({ onRead }))
    client.write(data)
    await paused.promise
    server.destroy()
    await closed
    expect(reads).toBe(1)
  })

  it("closes when the client disappears while the owner has paused and waits for its output", async () => {
    const paused = Promise.withResolvers<void>()
    let isDrained = false
    const onRead = () => {
      paused.resolve()
      return isDrained
    }
    const { client, server, closed } = await (await listener()).connected(() => ({ onRead }))
    client.pause().write(data.subarray(0, 100))
    await paused.promise
    for (let i = 0; i < 4; i++) server.writeAll([data])
    expect(server.unsentBytes).toBeGreaterThan(0)
    server.whenSent(() => {
      isDrained = true
      server.resumeReading()
    })
    client.destroy()
    await closed
  })

  it("reports the subject of a trusted client, and rejects an untrusted one", async () => {
    const { accept, dial, connected, warnings } = await listener("required")
    expect((await connected(undefined, identity(files.get("alice")))).subject).toBe("CN=alice")
    const { closed } = accept(() => ({ onSecured: () => expect.unreachable() }))
    dial(identity(foreign.get("alice")))
    await closed
    await expect.poll(() => warnings).toEqual([expect.stringMatching(/127.0.0.1 was closed: its certificate was rej/)])
  })

  it("explains the failed handshake of a client without TLS", async () => {
    const { port, accept } = await listener()
    const { failed, closed } = accept()
    const client = connectPlain(port, "127.0.0.1").on("error", () => client.destroy())
    client.write(new Uint8Array(100))
    expect(await failed).toContain("it does not use TLS")
    await closed
  })
})
