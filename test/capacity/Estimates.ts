/** Compares a node's estimate of each kind of entry with the growth of its live heap. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { commit, createTopic, inTurn, PARTITIONS, repeat, TOPIC, withRetries } from "./Bugs.ts"
import { KINDS, type ROWS } from "./Kinds.ts"
import { SmallNodes } from "./SmallNodes.ts"

const LIMIT_BYTES = 2 ** 30
const IN_IMAGE: ReadonlyArray<string> = ["acls", "users", "quotas", "configs"]

export const startMeasured = async (count: 1 | 3): Promise<SmallNodes> => {
  const nodes = await SmallNodes.start({ count, mib: 2_048, args: ["--set", `stored.state.max.bytes=${LIMIT_BYTES}`] })
  const { errorCode } = await withRetries(createTopic(PARTITIONS), nodes, TOPIC)
  if (errorCode !== ErrorCode.NONE) throw new Error(`Cannot create the topic: ${errorCode}`)
  return nodes
}

/** The cache for displays has a fixed size of 32 MiB here, and belongs to no entry. Each of these groups takes 10 kB of it. */
const fillCache = (nodes: SmallNodes) =>
  repeat(nodes, "cached", inTurn(commit(PARTITIONS), commit(PARTITIONS)), { end: 3_500 * nodes.running.length })

const totals = async (nodes: SmallNodes): Promise<{ readonly estimated: number; readonly measured: number }> => {
  let [estimated, measured] = [0, 0]
  for (const node of nodes.running) {
    estimated += (await nodes.ratios(node)).memory! * LIMIT_BYTES
    // The first collection leaves what finalizers still hold.
    await nodes.liveBytes(node)
    measured += (await nodes.liveBytes(node)).heap
  }
  return { estimated, measured }
}

/** Returns the bytes per entry, summed over the nodes. A first few entries load the code and the coordinators. */
export const bytesPerEntry = async (
  nodes: SmallNodes,
  { kind, label, bug, sample }: (typeof ROWS)[number]
): Promise<{ readonly estimated: number; readonly measured: number }> => {
  if (kind.endsWith("groups") || kind === "share_partitions") await fillCache(nodes)
  const first = Math.ceil(sample / 5)
  await repeat(nodes, label, bug, { end: first })
  const before = await totals(nodes)
  const { accepted, rejection } = await repeat(nodes, label, bug, { first, end: first + sample })
  if (rejection !== undefined) throw new Error(`An entry of ${label} was rejected: ${JSON.stringify(rejection)}`)
  const after = await totals(nodes)
  const countsTwice = KINDS[kind].isCoordinated || IN_IMAGE.includes(kind)
  const copies = countsTwice && nodes.running.length > 1 ? 2 : 1
  return {
    estimated: Math.round((after.estimated - before.estimated) / copies / accepted),
    measured: Math.round((after.measured - before.measured) / accepted)
  }
}
