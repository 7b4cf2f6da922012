/**
 * Decides whether the lists of all nodes make up one whole list of groups or transactions. Each node lists only the
 * coordinator partitions that it leads, so a partition that moves between two requests is in no list, or in two.
 */

/** What a node says about each partition of the coordinator topic. */
export const Covered = { ELSEWHERE: 0, HERE: 1, NO_LEADER: 2 } as const

export type Coverage = ReadonlyArray<number>

/** `unknown` means that a broker has not said what it covers. */
export function judgeCoverage(all: ReadonlyArray<Coverage>): "whole" | "lacks-leader" | "moved" | "unknown" {
  if (all.length === 0 || all.some(({ length }) => length === 0)) return "unknown"
  let lacksLeader = false
  for (const partition of all[0]!.keys()) {
    const claims = all.map((coverage) => coverage[partition])
    if (claims.every((claim) => claim === Covered.NO_LEADER)) lacksLeader = true
    else if (claims.filter((claim) => claim === Covered.HERE).length !== 1) return "moved"
  }
  return lacksLeader ? "lacks-leader" : "whole"
}
