/**
 * Makes a node's disk full. No file can grow, and the write-ahead log (WAL) gives up the space that it has preallocated
 * for records. The node's own handling of a full disk does the rest.
 *
 * The disk has space while the node starts, as if it had a reserve.
 */
import type { Wal } from "@chronik-effect/server/storage/wal/Wal.ts"
import type { InstalledFault } from "./FaultTable.ts"
import type { Harness } from "./Harness.ts"

/** Fills the disk of one node, or of all nodes, until the fault is removed. */
export function fillDisk(harness: Harness, nodeId?: number): InstalledFault {
  const fault = harness.faults.install({
    description: nodeId === undefined ? "a full disk" : `a full disk on node ${nodeId}`,
    onRemove: () => {
      for (const free of frees) free()
    }
  })
  const nodes = harness.nodes.filter(({ values }) => (nodeId ?? values.nodeId) === values.nodeId)
  const frees = nodes.map(({ fullDisk }) => fullDisk.fill(() => fault.hit()))
  return fault
}

export class FullDisk {
  /** One callback for each reason why the disk is full. */
  readonly #fills = new Set<() => void>()
  #wal: Wal["Service"] | undefined = undefined

  /** Fills the disk until the returned function is called. `onRejected` is called for each rejected batch. */
  fill(onRejected: () => void): () => void {
    this.#fills.add(onRejected)
    this.#wal?.withholdSpace(this.rejected)
    return () => {
      if (this.#fills.delete(onRejected) && this.#fills.size === 0) this.#wal?.withholdSpace(undefined)
    }
  }

  /** Sets the WAL of the node's current run. */
  attach(wal: Wal["Service"] | undefined): void {
    this.#wal = wal
    if (this.#fills.size > 0) wal?.withholdSpace(this.rejected)
  }

  get isFull(): boolean {
    return this.#fills.size > 0
  }

  /** See `DiskGuard`. */
  errorOf(grows: boolean): string | undefined {
    return grows && this.#wal !== undefined && this.#fills.size > 0 ? "ENOSPC" : undefined
  }

  /** Counts a rejected batch. */
  readonly rejected = (): void => {
    for (const onRejected of this.#fills) onRejected()
  }
}
