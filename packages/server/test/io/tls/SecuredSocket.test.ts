import { once } from "node:events"
import { connect as connectPlain } from "node:net"
import { type ConnectionOptions, connect } from "node:tls"
import type { Worker } from "node:worker_threads"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { Effect, Exit, Scope } from "effect"
import { describe, expect, it, onTestFinished } from "vitest"
import { signedCertificates } from "../../../../cli/src/commands/cert/Cert.ts"
import { type FeedEvents, listen, type NetSocket } from "../../../src/io/net/Net.ts"
import { type ClientCertificates, makeTlsServer } from "../../../src/io/tls/TlsServer.ts"
import { READ_AHEAD_BYTES, WRITE_AHEAD_BYTES } from "../../../src/io/tls/TlsThreadMessages.ts"
import { TlsThreadSocket } from "../../../src/io/tls/TlsThreadSocket.ts"
import { startTlsThread, TlsThreads, transfersSockets } from "../../../src/io/tls/TlsThreads.ts"
import { tlsThreadCount } from "../../../src/network/TlsOffload.ts"

const wanted = [
  { file: "node", subject: "CN=node", names: ["127.0.0.1"] },
  { file: "alice", subject: "CN=alice", names: [] }
]
const [files, foreign] = await Promise.all([signedCertificates(wanted, 1), signedCertificates(wanted, 1)])
const identity = (pem: string | undefined) => ({ cert: pem, key: pem })
/** More than a ring holds. */
const data = Buffer.from(new Prng(1).bytes(9_000_000))
const IGNORES = { target: () => new Uint8Array(1), onRead: () => true }

type Channel = ConstructorParameters<typeof TlsThreadSocket>[2]
type Events = (socket: NetSocket) => Partial<FeedEvents>

async function listener(threadCount: number, clients: ClientCertificates = "none", start = startTlsThread) {
  const scope = Scope.makeUnsafe()
  const [warnings, workers] = [[] as Array<string>, [] as Array<Worker>]
  const warn = (message: string) => void warnings.push(message)
  const tls = makeTlsServer({
    read: () => ({ ...identity(files.get("node")), ca: files.get("ca.pem") }),
    clients,
    warn
  })
  const threads = new TlsThreads({
    count: threadCount,
    warn,
    onFailure: (cause) => warn(`failure: ${cause}`),
    start: (rings) => workers[workers.push(start(rings)) - 1]!
  })
  onTestFinished(() => Effect.runPromise(Scope.close(scope, Exit.void)).then(() => threads.close()))
  await threads.start()
  const listening = await Effect.runPromise(Scope.provide(listen({ host: "127.0.0.1", port: 0 }), scope))
  let onSocket: (plain: NetSocket) => void
  listening.accept((plain) => onSocket(plain), warn)
  const accept = (events: Events = () => ({}), prepare = (_plain: NetSocket): unknown => undefined) => {
    const [ended, closed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const secured = Promise.withResolvers<{ server: NetSocket; subject: string | undefined }>()
    const failed = Promise.withResolvers<string>()
    onSocket = (plain) => {
      prepare(plain)
      const server = threadCount === 0 ? tls.secure(plain) : threads.secure(tls, plain)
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
  return { port: listening.port, accept, dial, connected, warnings, workers }
}

describe.each([
  ["on the event loop", 0],
  ["in a thread", 1]
])("TLS %s", (_, threads) => {
  it("delivers everything in order and before the end, and nothing while the owner has paused it", async () => {
    const received = new Uint8Array(1_000_001)
    let length = 0
    let isPaused = false
    let readsWhilePaused = 0
    const { connected, workers } = await listener(threads)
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
    expect(workers).toHaveLength(threads)
  })

  it("sends the right bytes if the owner reuses its memory as soon as nothing is unsent", async () => {
    const { client, server } = await (await listener(threads)).connected()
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
    const { client, server } = await (await listener(threads)).connected()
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
    const { client, server, closed } = await (await listener(threads)).connected(() => ({ onRead }))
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
    const { client, server, closed } = await (await listener(threads)).connected(() => ({ onRead }))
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
    const { accept, dial, connected, warnings } = await listener(threads, "required")
    expect((await connected(undefined, identity(files.get("alice")))).subject).toBe("CN=alice")
    const { closed } = accept(() => ({ onSecured: () => expect.unreachable() }))
    dial(identity(foreign.get("alice")))
    await closed
    await expect.poll(() => warnings).toEqual([expect.stringMatching(/127.0.0.1 was closed: its certificate was rej/)])
  })

  it("explains the failed handshake of a client without TLS", async () => {
    const { port, accept } = await listener(threads)
    const { failed, closed } = accept()
    const client = connectPlain(port, "127.0.0.1").on("error", () => client.destroy())
    client.write(new Uint8Array(100))
    expect(await failed).toContain("it does not use TLS")
    await closed
  })
})

describe("TLS threads", () => {
  it("with the setting -1 are used from four cores on, within the host's memory", () => {
    const GIB = 2 ** 30
    expect([1, 2, 3, 4, 6, 64].map((cores) => tlsThreadCount(cores, 16 * GIB))).toEqual([0, 0, 0, 2, 3, 4])
    expect([GIB, 2 * GIB].map((bytes) => tlsThreadCount(64, bytes))).toEqual([0, 4])
    expect(transfersSockets()).toBe(true)
  })

  it("share the connections evenly", async () => {
    const { connected, workers } = await listener(2)
    const [first, second] = [await connected(), await connected()]
    await Promise.all([first.closed, workers[0]!.terminate()])
    second.server.write(Uint8Array.of(7))
    expect([...(await once(second.client, "data"))[0]]).toEqual([7])
  })

  it("read only a bounded amount ahead of an owner that has paused", async () => {
    const { connected } = await listener(1)
    let length = 0
    const onRead = (count: number) => {
      length += count
      return true
    }
    const paused = await connected(() => ({ target: () => new Uint8Array(65_536), onRead }))
    paused.server.pauseReading()
    paused.client.write(data)
    // Another connection of the same thread receives as much meanwhile.
    const other = await connected(() => ({ target: () => new Uint8Array(65_536) }))
    other.client.end(data)
    await other.ended
    paused.server.resumeReading()
    await new Promise((resolve) => process.nextTick(resolve))
    expect(length).toBeGreaterThan(0)
    expect(length).toBeLessThanOrEqual(READ_AHEAD_BYTES + 65_536)
  })

  it("get only a bounded part of the output that a client has not read, and the end after all of it", () => {
    const given: Array<Uint8Array> = []
    const commands: Array<string> = []
    const channel = {
      sendBytes: (_, bytes) => given.push(bytes),
      sendEvent: ({ _tag }) => commands.push(_tag)
    } satisfies Channel
    const socket = new TlsThreadSocket(1, { remoteAddress: "", remotePort: 0 } as NetSocket, channel, () => {})
    socket.writeAll([data.subarray(0, 5), data.subarray(5, 2.5 * WRITE_AHEAD_BYTES)])
    socket.endWriting()
    for (const windows of [1, 2]) {
      expect([Buffer.concat(given).length, commands]).toEqual([windows * WRITE_AHEAD_BYTES, []])
      expect(socket.unsentBytes).toBe((3.5 - windows) * WRITE_AHEAD_BYTES)
      socket.onEvent({ _tag: "Sent", id: 1, bytes: WRITE_AHEAD_BYTES })
    }
    expect(Buffer.concat(given).equals(data.subarray(0, 2.5 * WRITE_AHEAD_BYTES))).toBe(true)
    expect(commands).toEqual(["EndWriting"])
  })

  it("close their connections if they fail, and leave new ones to the event loop", async () => {
    const { connected, workers, warnings } = await listener(1)
    const { client, closed } = await connected()
    await Promise.all([closed, new Promise((resolve) => client.resume().on("close", resolve)), workers[0]!.terminate()])
    await connected()
    expect(workers).toHaveLength(1)
    expect(warnings).toEqual(["failure: it exited with code 1"])
  })

  it("close a connection whose socket cannot be transferred", async () => {
    const { accept, dial, connected } = await listener(1)
    const { failed, closed } = accept(
      () => ({}),
      (plain) => plain.detach().destroy()
    )
    dial()
    expect(await failed).toContain("it cannot be passed to a TLS thread")
    await closed
    await connected()
  })

  it("leave connections to the event loop if they cannot start", async () => {
    const { connected, warnings } = await listener(2, "none", () => {
      throw new Error("Threads are forbidden")
    })
    await connected()
    expect(warnings).toEqual(["failure: Threads are forbidden"])
  })
})
