/**
 * Reads the memory limits of this process's cgroups on Linux.
 *
 * Node reads only the limit of the process's own cgroup. The limit of a systemd slice or an ECS task is on a parent.
 */
import { readFileSync } from "node:fs"
import { codeOf } from "./Thrown.ts"

/** For each version of cgroups: the process's line in `/proc/self/cgroup`, the mount point, and the files with limits. */
const VERSIONS = [
  { line: /^0::(\/.*)$/m, mount: "/sys/fs/cgroup", files: ["memory.max", "memory.high"], limit: /^(\d+)$/m },
  {
    line: /^\d+:(?:\w+,)*memory(?:,\w+)*:(\/.*)$/m,
    mount: "/sys/fs/cgroup/memory",
    // This figure includes the parents that a container cannot see.
    files: ["memory.stat"],
    limit: /^hierarchical_memory_limit (\d+)$/m
  }
] as const

/** Returns no text if a file is missing, or if a sandbox hides it. */
const readIfVisible = (path: string): string => {
  try {
    return readFileSync(path, "utf8")
  } catch (error) {
    if (codeOf(error) === undefined) throw error
    return ""
  }
}

/** Returns the lowest limit that the process can read, from its own cgroup up to the root, or else infinity. */
export const cgroupMemoryBytes = (read: (path: string) => string = readIfVisible): number => {
  const memberships = read("/proc/self/cgroup")
  let lowest = Number.POSITIVE_INFINITY
  for (const { line, mount, files, limit } of VERSIONS) {
    const names = line.exec(memberships)?.[1]?.split("/").filter(Boolean)
    // With "..", the process is outside the mounted part of the tree.
    if (names === undefined || names.includes("..")) continue
    for (let depth = names.length; depth >= 0; depth--) {
      for (const file of files) {
        const text = read([mount, ...names.slice(0, depth), file].join("/"))
        lowest = Math.min(lowest, Number(limit.exec(text)?.[1] ?? lowest))
      }
    }
  }
  return lowest
}
