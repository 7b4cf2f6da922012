/**
 * Finds the process that listens on a local TCP port, for the "port in use" error message.
 *
 * It works only on Linux and uses only /proc: it finds the socket's inode in /proc/net/tcp{,6}, then the process that
 * has it open. Processes of other users are not visible. The result is only a hint, and nothing may depend on it.
 */
import { readdirSync, readFileSync, readlinkSync } from "node:fs"

const LISTEN = "0A"

/** Returns a description such as `process 4711 (java)`, or undefined if the process cannot be determined. */
export function portHolder(port: number): string | undefined {
  const inodes = new Set(["/proc/net/tcp", "/proc/net/tcp6"].flatMap((table) => listeningInodes(table, port)))
  if (inodes.size === 0) return undefined
  for (const pid of entries("/proc")) {
    if (!/^\d+$/.test(pid)) continue
    for (const fd of entries(`/proc/${pid}/fd`)) {
      const link = attempt(() => readlinkSync(`/proc/${pid}/fd/${fd}`))
      if (link === undefined || !inodes.has(link)) continue
      const name = attempt(() => readFileSync(`/proc/${pid}/comm`, "utf8").trim())
      return name === undefined ? `process ${pid}` : `process ${pid} (${name})`
    }
  }
  return undefined
}

/** Returns the listening sockets in the format of the /proc/<pid>/fd links: `socket:[12345]`. */
function listeningInodes(table: string, port: number): ReadonlyArray<string> {
  const hexPort = port.toString(16).toUpperCase().padStart(4, "0")
  const lines = (attempt(() => readFileSync(table, "utf8")) ?? "").split("\n")
  return lines.flatMap((line) => {
    const columns = line.trim().split(/\s+/)
    return columns[3] === LISTEN && columns[1]?.endsWith(`:${hexPort}`) ? [`socket:[${columns[9]}]`] : []
  })
}

const entries = (path: string): ReadonlyArray<string> => attempt(() => readdirSync(path)) ?? []

/** Treats any failure to read /proc (another platform, another user, a process that just exited) as "unknown". */
function attempt<A>(read: () => A): A | undefined {
  try {
    return read()
  } catch {
    return undefined
  }
}
