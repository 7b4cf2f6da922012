/**
 * Divides the process's file descriptors, so that idle connections can never use up the descriptors that writes need.
 *
 * The write-ahead log, its spare segments, the lock, directory syncs and the runtime get a fixed share. Partition files
 * get up to a quarter, and connections get the rest. If the limit is unknown, no bounds apply.
 */
import { closeSync, openSync } from "node:fs"
import { devNull } from "node:os"
import { MEMORY } from "@chronik-effect/platform/memory/MemoryBudgets.ts"

/** Keeping more partition files open than this has no benefit. */
const SEGMENT_FILES_MAX = 512
/**
 * The fixed share: 25 for an idle process, 21 for the WAL, and the rest for briefly open files (snapshots, indexes,
 * cleaned files).
 */
const RESERVED_DESCRIPTORS = 80

export interface DescriptorShares {
  readonly limit: number
  /** The number of partition files that are kept open. */
  readonly segmentFiles: number
  readonly connections: number
}

export const shareDescriptors = (limit: number | undefined): DescriptorShares | undefined => {
  if (limit === undefined) return undefined
  const segmentFiles = Math.max(8, Math.min(SEGMENT_FILES_MAX, Math.floor(limit / 4)))
  return { limit, segmentFiles, connections: Math.max(8, limit - RESERVED_DESCRIPTORS - segmentFiles) }
}

/** Returns whether the process or the host has no descriptor left. That can happen if a limit is lowered at run time. */
export function lacksDescriptors(): boolean {
  try {
    closeSync(openSync(devNull, "r"))
    return false
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    return code === "EMFILE" || code === "ENFILE"
  }
}

/** Moves up to a quarter of the connections' share to the schema registry's port. */
export const shareWithRegistry = (
  shares: DescriptorShares | undefined
): { readonly registry: number; readonly rest: DescriptorShares | undefined } => {
  const registry = Math.min(
    MEMORY.registryConnections,
    Math.floor((shares?.connections ?? Number.POSITIVE_INFINITY) / 4)
  )
  return { registry, rest: shares && { ...shares, connections: shares.connections - registry } }
}
