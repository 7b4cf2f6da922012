/**
 * The entry point of a TLS thread (`TlsThreads.ts`). It owns the sockets that it is given, runs their handshakes, and
 * encrypts and decrypts their bytes. It uses the same `TlsServer` as the event loop does, so both accept and reject the
 * same clients.
 */
import { parentPort, workerData } from "node:worker_threads"
import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import { AcceptedSocket, type NetSocket } from "../net/Net.ts"
import { type Item, ThreadChannel } from "../threads/ThreadChannel.ts"
import { makeTlsServer, type TlsServer } from "./TlsServer.ts"
import {
  type Adoption,
  READ_AHEAD_BYTES,
  REPORTED_BYTES_MIN,
  type ThreadCommand,
  type ThreadEvent,
  type ThreadRings
} from "./TlsThreadMessages.ts"

/** Each listener needs one server, and another one after each renewal of its certificate. */
const SERVERS_MAX = 32

interface Connection {
  readonly socket: NetSocket
  /** The bytes that the event loop has not consumed yet. */
  aheadBytes: number
  /** The bytes written since the last report. */
  writtenBytes: number
}

const port = parentPort!
const rings: ThreadRings = workerData
const connections = new Map<number, Connection>()
const servers = new Map<string, TlsServer>()
const readBuffer = new Uint8Array(64 * 1024)

const channel = new ThreadChannel<ThreadEvent, ThreadCommand>({
  outgoing: rings.fromThread,
  incoming: rings.toThread,
  post: (items, transfers) => port.postMessage(items, transfers),
  later: runtime.afterNextPoll,
  onBytes: write,
  onEvent: execute
})

port.on("message", (message: Adoption | Array<Item<ThreadCommand>>) =>
  Array.isArray(message) ? channel.receive(message) : adopt(message)
)
port.on("messageerror", (error) =>
  channel.sendEvent({ _tag: "Warning", message: `A TLS thread cannot take over a connection: ${error.message}.` })
)
// The first message says that the thread is ready.
port.postMessage([])

/** Listeners do not share a server, because it tells its handshakes apart only by the client's address and port. */
function serverFor({ socket, files, clients }: Adoption): TlsServer {
  const key = JSON.stringify([socket.localPort, files, clients])
  const warn = (message: string): void => channel.sendEvent({ _tag: "Warning", message })
  const server = servers.get(key) ?? makeTlsServer({ read: () => files, clients, warn })
  servers.set(key, server)
  if (servers.size > SERVERS_MAX) servers.delete(servers.keys().next().value!)
  return server
}

function adopt(adoption: Adoption): void {
  const { id } = adoption
  const socket = serverFor(adoption).secure(new AcceptedSocket(adoption.socket, "data"))
  const connection: Connection = { socket, aheadBytes: 0, writtenBytes: 0 }
  connections.set(id, connection)
  socket.start({
    target: () => readBuffer,
    onRead: (count) => {
      channel.sendBytes(id, readBuffer.subarray(0, count))
      connection.aheadBytes += count
      return connection.aheadBytes < READ_AHEAD_BYTES
    },
    onSecured: ({ subject }) => channel.sendEvent({ _tag: "Secured", id, subject }),
    onHandshakeFailed: (reason) => channel.sendEvent({ _tag: "HandshakeFailed", id, reason }),
    onEnd: () => channel.sendEvent({ _tag: "End", id }),
    onClose: () => {
      connections.delete(id)
      channel.sendEvent({ _tag: "Close", id })
    }
  })
}

function write(id: number, bytes: Uint8Array): void {
  const connection = connections.get(id)
  if (connection === undefined) return
  connection.socket.write(bytes)
  connection.writtenBytes += bytes.length
  if (connection.writtenBytes < REPORTED_BYTES_MIN) return
  const sent: ThreadEvent = { _tag: "Sent", id, bytes: connection.writtenBytes }
  connection.writtenBytes = 0
  connection.socket.whenSent(() => channel.sendEvent(sent))
}

function execute(command: ThreadCommand): void {
  const connection = connections.get(command.id)
  // The connection has closed, or its socket never arrived. A repeated event is ignored.
  if (connection === undefined) return channel.sendEvent({ _tag: "Close", id: command.id })
  switch (command._tag) {
    case "Consumed":
      connection.aheadBytes -= command.bytes
      return connection.aheadBytes < READ_AHEAD_BYTES ? connection.socket.resumeReading() : undefined
    case "EndWriting":
      return connection.socket.endWriting()
    case "Destroy":
      return connection.socket.destroy()
  }
}
