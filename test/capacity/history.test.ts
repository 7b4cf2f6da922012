/** A start needs memory for the present state, and not for what one log once held. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { expect, it } from "vitest"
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

const deleteGroups = async (nodes: SmallNodes): Promise<void> =>
  expect(await nodes.command("group", "delete", "--prefix", PREFIX, "--yes")).toMatchObject({ code: 0 })

const deleteSchemas = deleting(
  (name) => `/subjects/${name}`,
  (name) => `/subjects/${name}?permanent=true`
)

it.for([
  ["groups of one partition", groups, deleteGroups],
  ["schemas", schemas, deleteSchemas],
  ["settings of subjects", settings, deleting((name) => `/config/${name}`)]
] as const)(
  "a node starts after %s have filled it, were deleted, and gave their room to topics",
  { timeout: 600_000 },
  async ([, bug, remove]) => {
    const args = ["--set", "offsets.topic.num.partitions=1"]
    await using nodes = await SmallNodes.start({ count: 1, mib: 512, args })
    await withRetries(Bugs.createTopic(PARTITIONS), nodes, TOPIC)
    expect(await withRetries(bug, nodes, "kept")).toMatchObject({ errorCode: NONE })
    const { names } = await repeat(nodes, "past", bug)
    expect(names.length).toBeGreaterThan(200)
    await remove(nodes, names)
    await repeat(nodes, "present", Bugs.inTurn(Bugs.createTopic(100), Bugs.write(100)))
    const before = await nodes.ratios(nodes.running[0]!)
    expect(before.memory).toBeGreaterThan(0.95)

    await nodes.restart()
    expect(await withRetries(bug, nodes, "kept")).toMatchObject({ errorCode: NONE })
    await expect
      .poll(() => nodes.ratios(nodes.running[0]!), { timeout: 60_000 })
      .toMatchObject({ memory: before.memory })
  }
)
