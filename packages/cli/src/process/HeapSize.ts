/**
 * Gives a node the heap that Node would give it, if Node had seen the memory limit of a parent cgroup.
 *
 * V8 sizes its heap before any JavaScript runs. The process therefore replaces itself, and keeps its id and its streams.
 */
import { heapBytesMax, memoryBytes, memoryBytesSeenByNode } from "@chronik-effect/platform/runtime/Host.ts"

const MIB = 1024 * 1024
/** The size of the old generation, divided by that of one semi-space of the young generation. */
const OLD_PER_SEMI_SPACE = 64
const HEAP_FLAG = /--max[-_](old[-_]space|heap)[-_]size/
const DESCRIPTOR = /\/(dev|proc\/self)\/fd\//

/** Call it before the process has any effect, because it may start again. A heap size from the user stays. */
export function fitHeapToMemory(): void {
  const bytes = memoryBytes()
  if (bytes >= memoryBytesSeenByNode() || bytes / 2 >= heapBytesMax()) return
  // Other runtimes have other flags, and a node of `dev` would lose the channel to its parent.
  if ("Bun" in globalThis || "Deno" in globalThis || process.send !== undefined) return
  // Node closes inherited descriptors when it starts again.
  if (process.argv.some((word) => DESCRIPTOR.test(word))) return
  if (HEAP_FLAG.test([process.env.NODE_OPTIONS, ...process.execArgv].join(" "))) return
  const oldMib = Math.floor(bytes / 2 / MIB)
  const flags = [`--max-old-space-size=${oldMib}`, `--max-semi-space-size=${Math.ceil(oldMib / OLD_PER_SEMI_SPACE)}`]
  process.execve?.(process.execPath, [process.argv0, ...flags, ...process.execArgv, ...process.argv.slice(1)])
}
