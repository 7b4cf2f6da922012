/**
 * An in-process node that exposes its internals, such as the memory that requests hold.
 */
import { GroupCoordinator } from "@chronik-effect/server/coordinator/GroupCoordinator.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { KafkaListener } from "@chronik-effect/server/network/KafkaListener.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Clock, Context } from "effect"
import { expect, vi } from "vitest"
import { type NodeOptions, type SiteNode, startNode } from "./Site.ts"
import { IN_TIME, runningClock } from "./Time.ts"

export interface OpenNode extends SiteNode {
  readonly listener: KafkaListener["Service"]
  readonly metadata: MetadataStore["Service"]
  readonly partitions: Partitions["Service"]
  readonly groups: GroupCoordinator["Service"]
  /** The node's log lines. At the log level "error", any line indicates a bug, whatever the client sent. */
  readonly errors: ReadonlyArray<string>
}

/** Starts a node whose clock stops while the event loop is busy, so that short sessions and quotas cannot outrun the test. */
export const openNode = async (
  config: Readonly<Record<string, string>> = {},
  logLevel: "error" | "info" = "error",
  overrides: Context.Context<never> = Context.empty(),
  options: NodeOptions = {}
): Promise<OpenNode> => {
  const errors: Array<string> = []
  const spy = vi.spyOn(console, "error").mockImplementation((line) => void errors.push(String(line)))
  const node = await startNode({
    config,
    logFormat: "json",
    logLevel,
    overrides: Context.add(overrides, Clock.Clock, runningClock()),
    ...options
  })
  const { services } = node
  return {
    ...node,
    listener: Context.get(services, KafkaListener),
    metadata: Context.get(services, MetadataStore),
    partitions: Context.get(services, Partitions),
    groups: Context.get(services, GroupCoordinator),
    errors,
    [Symbol.asyncDispose]: async () => {
      await node.close()
      spy.mockRestore()
    }
  }
}

/** Expects that only `open` connections remain, no memory is held, and the broker had no internal failure. */
export const expectNoLeaks = async ({ listener, groups, errors }: OpenNode, open: number): Promise<void> => {
  await vi.waitFor(() => expect(listener.stats.connectionsOpen).toBe(open), IN_TIME)
  await vi.waitFor(() => expect(listener.receivedBytesInUse()).toBe(0), IN_TIME)
  await vi.waitFor(() => expect(groups.waiting()).toBe(0), IN_TIME)
  expect(listener.hasReferences()).toBe(false)
  expect(listener.stats.outputBytes).toBe(0)
  expect(listener.stats.connectionsPaused).toBe(0)
  expect(listener.stats.closedFailed).toBe(0)
  expect(errors).toEqual([])
}
