/**
 * Counts the partitions that this node has proposed to create and whose proposals are still pending. Round-robin
 * replica placement skips ahead by this count. Otherwise all topics that are created before the metadata changes would
 * start on the same node.
 */
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { Effect } from "effect"

export class Creations {
  partitions = 0

  /** Wraps the proposal of `command`, so that its new partitions are counted while the proposal is pending. */
  count(command: Command): <A, E>(proposal: Effect.Effect<A, E>) => Effect.Effect<A, E> {
    if (command._tag !== "CreateTopic" && command._tag !== "CreatePartitions") return (proposal) => proposal
    const add = (sign: number) =>
      Effect.sync(() => {
        this.partitions += sign * command.partitions.length
      })
    return (proposal) =>
      Effect.acquireUseRelease(
        add(1),
        () => proposal,
        () => add(-1)
      )
  }
}
