/**
 * A listening local socket that proves that a process is alive. It stops listening when the process exits, however that
 * happens.
 *
 * The holder sends its pid to every client that connects. Only "connection refused" and "no such file" mean that the
 * holder is dead. A holder that does not respond in time has a busy event loop or is suspended, and may resume.
 */
import * as net from "node:net"
import * as os from "node:os"
import * as path from "node:path"
import { Data, Effect } from "effect"
import { codeOf, reasonOf } from "../runtime/Thrown.ts"

/** The lock could not be created, so it is unknown whether the directory is in use. */
export class LockImpossible extends Data.TaggedError("LockImpossible")<{
  readonly directory: string
  readonly reason: string
}> {
  override get message() {
    return `The data directory ${this.directory} cannot be locked: ${this.reason}.`
  }
}

const RESPONSE_WITHIN_MS = 500
/** The longest path that fits into a socket address on every platform, leaving space for the terminator. */
const SOCKET_PATH_BYTES_MAX = 100

/** A longer path is rejected or silently truncated, depending on the version of Node. */
export const fitsSocketAddress = (at: string): boolean => Buffer.byteLength(at) <= SOCKET_PATH_BYTES_MAX

/** Returns a path in the temporary directory, or in /tmp if that path would be too long. */
export const temporarySocketPath = (name: string): string => {
  const preferred = path.join(os.tmpdir(), name)
  return fitsSocketAddress(preferred) ? preferred : path.join("/tmp", name)
}

/** Listens on `name`. Returns undefined if the name is in use. */
export const listen = (directory: string, name: string): Effect.Effect<net.Server | undefined, LockImpossible> =>
  Effect.callback((resume) => {
    const server = net.createServer((socket) => {
      // The client may disconnect at any time. The response is only informational.
      socket.on("error", () => socket.destroy())
      socket.end(`${process.pid}\n`)
    })
    server.once("error", (cause: NodeJS.ErrnoException) => {
      if (cause.code === "EADDRINUSE") resume(Effect.succeed(undefined))
      else resume(Effect.fail(new LockImpossible({ directory, reason: reasonOf(cause) })))
    })
    server.listen(name, () => {
      server.unref()
      resume(Effect.succeed(server))
    })
  })

export const close = (server: net.Server): Effect.Effect<void> =>
  Effect.callback((resume) => {
    server.close(() => resume(Effect.void))
  })

export interface Holder {
  readonly alive: boolean
  readonly pid: number | undefined
}

/**
 * Probes the lock's holder. The holder is dead only if the connection is refused or the socket is missing. After a
 * timeout, the holder counts as alive but busy.
 */
export const probe = (name: string): Effect.Effect<Holder> =>
  Effect.callback<Holder>((resume) => {
    const socket = net.connect(name)
    let text = ""
    const end = (alive: boolean) => {
      socket.destroy()
      const pid = Number.parseInt(text, 10)
      resume(Effect.succeed({ alive, pid: Number.isSafeInteger(pid) ? pid : undefined }))
    }
    socket.setTimeout(RESPONSE_WITHIN_MS, () => end(true))
    socket.on("data", (chunk) => {
      text += chunk.toString("latin1")
    })
    socket.on("end", () => end(true))
    socket.on("error", (cause) => end(codeOf(cause) !== "ECONNREFUSED" && codeOf(cause) !== "ENOENT"))
  })
