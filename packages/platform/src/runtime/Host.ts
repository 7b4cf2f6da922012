/**
 * Information from the operating system: the host's addresses, and this process's resource limits and usage.
 */
import { readdirSync, readFileSync } from "node:fs"
import { availableParallelism, hostname, networkInterfaces, totalmem } from "node:os"
import { cgroupMemoryBytes } from "./Cgroups.ts"

/**
 * Returns an address at which other hosts can reach this one: the first external IPv4 address, or else the hostname.
 */
export const routableAddress = (): string => {
  for (const addresses of Object.values(networkInterfaces())) {
    for (const address of addresses ?? []) if (address.family === "IPv4" && !address.internal) return address.address
  }
  return hostname()
}

/** Returns the memory from which Node derives the size of the heap. It ignores the limit of a parent cgroup. */
export const memoryBytesSeenByNode = (): number => {
  const limit = process.constrainedMemory()
  return limit > 0 ? Math.min(limit, totalmem()) : totalmem()
}

/** Returns the memory available to this process, including page cache: the host's total, or the lowest limit on it. */
export const memoryBytes = (): number =>
  process.platform === "linux" ? Math.min(memoryBytesSeenByNode(), cgroupMemoryBytes()) : memoryBytesSeenByNode()

const OLD_SPACE_FLAG = /--max[-_]old[-_]space[-_]size=(\d+)/g
/** Without a flag, the young generation has three semi-spaces, each with at most a 64th of the old generation's size. */
const OLD_SHARE = 64 / 67

/**
 * Returns the size of long-lived objects at which the process exits. Bun has no such limit. V8's own figure includes the
 * young generation, which is large beside a heap that a flag has made small.
 */
export const heapBytesMax = (): number => {
  if ("Bun" in globalThis) return Number.POSITIVE_INFINITY
  const flags = [process.env.NODE_OPTIONS ?? "", ...process.execArgv].join(" ")
  const flaggedBytes = Number([...flags.matchAll(OLD_SPACE_FLAG)].at(-1)?.[1]) * 1024 * 1024
  const { heap_size_limit: limitBytes } = process.getBuiltinModule("node:v8").getHeapStatistics()
  return flaggedBytes > 0 ? Math.min(flaggedBytes, limitBytes) : Math.round(limitBytes * OLD_SHARE)
}

export const coreCount = (): number => availableParallelism()

export const hostName = (): string => hostname()

export interface ProcessUsage {
  readonly residentBytes: number
  readonly heapBytes: number
  /** Buffers and other memory outside the heap. */
  readonly externalBytes: number
  readonly cpuSeconds: number
  /** The process start time, in seconds since the Unix epoch. */
  readonly startedSeconds: number
  /** Undefined if the operating system does not report it. */
  readonly openFiles: number | undefined
}

export const uptimeMs = (): number => process.uptime() * 1_000

export const processUsage = (): ProcessUsage => {
  const { rss, heapUsed, external } = process.memoryUsage()
  const { user, system } = process.cpuUsage()
  return {
    residentBytes: rss,
    heapBytes: heapUsed,
    externalBytes: external,
    cpuSeconds: (user + system) / 1e6,
    startedSeconds: Date.now() / 1_000 - process.uptime(),
    openFiles: openFiles()
  }
}

const openFiles = (): number | undefined => {
  try {
    return readdirSync("/proc/self/fd").length
  } catch {
    // Only Linux has this folder.
    return undefined
  }
}

let shellLimit: string | undefined

const openFilesLimit = (): string | undefined => {
  if (process.platform === "linux")
    return /^Max open files +(\d+)/m.exec(readFileSync("/proc/self/limits", "latin1"))?.[1]
  // Node has no getrlimit, but a child inherits the limit.
  shellLimit ??= process
    .getBuiltinModule("node:child_process")
    .execSync("ulimit -n", { encoding: "latin1", stdio: "pipe" })
  return shellLimit
}

/** Returns this process's limit on open files and sockets, or undefined if it has none or the limit is unknown. */
export const openFilesMax = (): number | undefined => {
  if (process.platform === "win32") return undefined
  try {
    return Number(openFilesLimit()) || undefined
  } catch {
    // A sandbox may hide the file or forbid child processes.
    return undefined
  }
}
