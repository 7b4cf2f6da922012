/** A start needs memory for the present state, and not for what one log once held. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { OffsetFetchApi } from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import { expect, it } from "vitest"
import { untilSuccess } from "../support/Until.ts"
import * as Bugs from "./Bugs.ts"
import { type Bug, PARTITIONS, PREFIX, repeat, TOPIC, withRetries } from "./Bugs.ts"
import { SmallNodes } from "./SmallNodes.ts"

const { NONE } = ErrorCode

const groups = Bugs.commit(PARTITIONS, { metadata: "m".repeat(4_000) })
const settings = Bugs.configureSubject(60_000)
const schemas: Bug = (nodes, name) => {
  const schema = JSON.stringify({ type: "record", name: "Event", doc: name.padEnd(200_000, "d"), fields: [] })
  return Bugs.callRegistry(nodes, "POST", `/subjects/${name}/versions`, { schema })
}

const deleting =
  (...paths: ReadonlyArray<(name: string) => string>) =>
  async (nodes: SmallNodes, names: ReadonlyArray<string>): Promise<void> => {
    for (const pathOf of paths) {
      const remove: Bug = (_, name) => Bugs.callRegistry(nodes, "DELETE", pathOf(name))
      expect(await Bugs.useAll(nodes, remove, names)).toEqual([])
    }
  }

const deleteGroups = async (nodes: SmallNodes): Promise<void> => {
  // The plan of the deletion reads the offsets like this.
  const request = { groups: [{ groupId: "kept", topics: null }], omitsMetadata: true }
  const { topics } = (await (await nodes.peer()).call(OffsetFetchApi, 8, request)).groups[0]!
  expect(topics[0]!.partitions[0]).toMatchObject({ committedOffset: 0, metadata: "" })
  expect(await nodes.command("group", "delete", "--prefix", PREFIX, "--yes")).toMatchObject({ code: 0 })
}

const deleteSchemas = deleting(
  (name) => `/subjects/${name}`,
  (name) => `/subjects/${name}?permanent=true`
)

it.for([
  ["groups of one partition", groups, deleteGroups, 250],
  ["schemas", schemas, deleteSchemas, 250],
  ["settings of subjects", settings, deleting((name) => `/config/${name}`), 830]
] as const)(
  "a node starts with a heap that cannot hold the 50 MB of %s that were deleted",
  { timeout: 600_000 },
  async ([, bug, remove, count]) => {
    await using nodes = await SmallNodes.start({
      count: 1,
      mib: 512,
      args: ["--set", "offsets.topic.num.partitions=1", "--set", "stored.state.max.bytes=100000000"]
    })
    const node = nodes.running[0]!
    await withRetries(Bugs.createTopic(PARTITIONS), nodes, TOPIC)
    expect(await withRetries(bug, nodes, "kept")).toMatchObject({ errorCode: NONE })
    const { names } = await repeat(nodes, "past", bug, { end: count })
    expect(names).toHaveLength(count)
    await remove(nodes, names)
    const before = await nodes.ratios(node)

    node.env = { ...node.env, NODE_OPTIONS: `${node.env!.NODE_OPTIONS} --max-old-space-size=64` }
    await nodes.restart()
    expect(await withRetries(bug, nodes, "kept")).toMatchObject({ errorCode: NONE })
    await untilSuccess(async () => expect((await nodes.ratios(node)).memory).toBe(before.memory))
  }
)
