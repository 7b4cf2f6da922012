import { expect, it } from "vitest"
import { cgroupMemoryBytes } from "../../src/runtime/Cgroups.ts"

const NONE = Number.POSITIVE_INFINITY
const V1_STAT = "cache 1\nhierarchical_memory_limit 700\nhierarchical_memsw_limit 5\n"

it.each<[string, string, Record<string, string>, number]>([
  ["a slice", "0::/a.slice/b.service", { "a.slice/memory.max": "500\n", "a.slice/b.service/memory.max": "max\n" }, 500],
  ["the lowest of several", "0::/a/b/c", { "a/memory.max": "900", "a/b/memory.high": "600", "memory.max": "800" }, 600],
  ["a sibling", "0::/a/b", { "a/c/memory.max": "500" }, NONE],
  ["a hidden parent in version 1", "5:cpu:/x\n4:memory:/ecs/task/app\n0::/", { "memory/memory.stat": V1_STAT }, 700],
  ["a tree that the process is not in", "0::/../other", { "memory.max": "500" }, NONE],
  ["a system without cgroups", "", { "memory.max": "500" }, NONE]
])("reads the limit of %s", (_, memberships, files, bytes) => {
  const read = (path: string): string =>
    path === "/proc/self/cgroup" ? `${memberships}\n` : (files[path.replace("/sys/fs/cgroup/", "")] ?? "")
  expect(cgroupMemoryBytes(read)).toBe(bytes)
})
