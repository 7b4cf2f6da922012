/**
 * Prints `fibers` and `trace --in-flight` of every node when a test or a wait gives up, because a rare stall may never
 * recur. Whatever starts a node calls `watchNode`, and awaits `pendingReport` before it tears the node down.
 */
import type { AdminOptions } from "@chronik-effect/admin/api/AdminApi.ts"
import type { Link } from "@chronik-effect/admin/transport/InProcess.ts"

export interface WatchedNode {
  readonly name: string
  /** Returns how to reach the node's admin API, or a sentence that says why there is no way. */
  readonly locate: () => AdminOptions | Link | string
}

const nodes = new Set<WatchedNode>()
let report: Promise<void> | undefined
let findFailure = (): string | undefined => undefined

/** Includes a node in the report, until the returned function is called. */
export function watchNode(node: WatchedNode): () => void {
  nodes.add(node)
  return () => void nodes.delete(node)
}

/** Drops the nodes that an earlier test file has ended, but not disposed of. */
export const forgetNodes = (): void => nodes.clear()

/** Prints the report, once per test or program: later failures usually follow from the first. */
export async function reportStall(reason: string): Promise<void> {
  if (report === undefined && nodes.size > 0) {
    const watched = [...nodes]
    // A run that passes never loads the admin client.
    report = import("./NodeState.ts")
      .then(({ describeNode }) => Promise.all(watched.map((node) => describeNode(node))))
      .then((states) => console.error([`=== The nodes after: ${reason.split("\n", 1)[0]}`, ...states].join("\n")))
  }
  await report
}

/** Prints the report, and then rejects with the message. */
export async function giveUp(message: string): Promise<never> {
  await reportStall(message)
  throw new Error(message)
}

/** Returns the report that a teardown must wait for, or undefined if nothing has failed. */
export function pendingReport(): Promise<void> | undefined {
  const failure = nodes.size > 0 ? findFailure() : undefined
  return failure === undefined ? report : reportStall(failure)
}

/** Allows another report. `failure` returns the message of a failure that the test runner has recorded. */
export function rearmReport(failure: () => string | undefined): void {
  report = undefined
  findFailure = failure
}
