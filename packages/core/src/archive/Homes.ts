/**
 * Tells a cluster from a copy of it. A copy has the same bytes, so only the file system knows the difference. The archiver
 * records each node's home, and compares them before it continues a timeline.
 */
import type { Home } from "./Calls.ts"

/** By node id. */
export type Homes = Readonly<Record<string, Home>>

export type Identity = "original" | "copy" | "unknown"

export interface HomeFacts {
  /** Undefined before archive format 3. */
  readonly recorded: Homes | undefined
  /** The time of the cluster's newest entry. */
  readonly writtenMs: number | undefined
  /** The nodes that have responded. A node may be unable to tell its home. */
  readonly reported: ReadonlyMap<number, Home | undefined>
  readonly nodeCount: number
}

/** A rename keeps the device, and a reboot keeps the path. A snapshot that is mounted beside its volume keeps neither. */
const isSamePlace = (a: Home, b: Home): boolean => {
  const known = (["inode", "createdMs"] as const).filter((key) => a[key] !== undefined && b[key] !== undefined)
  if (known.some((key) => a[key] !== b[key])) return false
  return a.path === b.path || (known.length > 0 && a.device === b.device)
}

const identityOfNode = ({ recorded, writtenMs }: HomeFacts, node: number, home: Home | undefined): Identity => {
  if (home === undefined) return "original"
  // A directory cannot have written an entry before it existed.
  if (recorded === undefined) return writtenMs !== undefined && (home.createdMs ?? 0) > writtenMs ? "copy" : "original"
  const before = recorded[node]
  if (before?.directoryId !== home.directoryId) return "unknown"
  return isSamePlace(before, home) ? "original" : "copy"
}

/** One node in its old place proves the original, so a cluster can replace its disks one at a time. */
export const identityOf = (facts: HomeFacts): Identity => {
  const all = Array.from(facts.reported, ([node, home]) => identityOfNode(facts, node, home))
  if (all.includes("original")) return "original"
  if (all.length < Math.min(2, facts.nodeCount)) return "unknown"
  return all.includes("copy") ? "copy" : "original"
}

/** Returns what to record for the cluster's nodes. A node that is down keeps its home. */
export const updatedHomes = (
  recorded: Homes | undefined,
  reported: HomeFacts["reported"],
  nodes: Iterable<number>
): Homes =>
  Object.fromEntries(
    [...nodes, ...reported.keys()].flatMap((node) => {
      const home = reported.get(node) ?? recorded?.[node]
      return home === undefined ? [] : [[node, home]]
    })
  )
